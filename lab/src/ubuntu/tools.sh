# Compiles the versions of uutils coreutils and sudo-rs that Ubuntu 26.04 ships into OUT/bin: tools.sh OUT
set -e
out=$1
mkdir -p "$out/pam"
cd "$out"
# sudo-rs links to PAM but needs none of its headers, so the runtime library is enough.
ln -s "$(cc -print-file-name=libpam.so.0)" pam/libpam.so
export LIBRARY_PATH="$out/pam"
# The release profiles of both projects take several times as long to compile.
export CARGO_PROFILE_RELEASE_LTO=off CARGO_PROFILE_RELEASE_OPT_LEVEL=1 CARGO_PROFILE_RELEASE_CODEGEN_UNITS=16
export CARGO_PROFILE_RELEASE_DEBUG=false CARGO_PROFILE_RELEASE_STRIP=true
cargo install --locked --root "$out" sudo-rs@0.2.13 --features pam-login
cargo install --locked --root "$out" coreutils@0.8.0 --features unix
rm -r pam
