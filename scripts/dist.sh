#!/bin/sh
# Builds the release packages in target/dist: a tar.gz, a .deb and an .rpm for each architecture, and SHA256SUMS.
#
#   scripts/dist.sh                  every architecture whose Rust standard library is installed
#   scripts/dist.sh amd64 arm64      these architectures; fails if a standard library is missing
#
# zig links the programs against the oldest supported glibc, whatever this machine has.
set -eu
cd "$(dirname "$0")/.."
umask 022
export LC_ALL=C

# The glibc of RHEL 8.
glibc=2.28
# The versions are pinned, so that a new release cannot change the packages of an unchanged commit.
tools="ziglang==0.15.2 cargo-zigbuild==0.23.4"
environment=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/dist-tools
programs="quorate quorate-lab"

die() { echo "dist: $*" >&2; exit 1; }

# Prints the name that Rust and rpm use for a Debian architecture.
machine_of() {
    case $1 in
    amd64) echo x86_64 ;;
    arm64) echo aarch64 ;;
    *) die "unknown architecture \"$1\": use amd64 or arm64" ;;
    esac
}

has_standard_library() {
    set -- "$(rustc --print target-libdir --target "$1")"/libstd-*.rlib
    [ -f "$1" ]
}

# Sets `architectures` from the arguments.
choose_architectures() {
    architectures=
    named=$#
    [ "$named" != 0 ] || set -- amd64 arm64
    for architecture; do
        machine=$(machine_of "$architecture")
        target=$machine-unknown-linux-gnu
        if has_standard_library "$target"; then
            architectures="$architectures $architecture"
            continue
        fi
        missing="Rust's standard library for $architecture is not installed; run \`rustup target add $target\`"
        [ "$named" = 0 ] || die "$missing"
        skipped="${skipped}dist: skipped $architecture: $missing
"
    done
    printf %s "$skipped" >&2
    [ -n "$architectures" ] || die "no architecture can be built"
}

# Sets the commit that `--version` shows, and the time of the packaged files. Without a repository, build.rs finds the commit.
identify_source() {
    if head=$(git --git-dir=.git rev-parse --verify HEAD 2>/dev/null); then
        changes=$(git --git-dir=.git status --porcelain)
        export QUORATE_COMMIT="${QUORATE_COMMIT:-$(printf %.12s "$head")${changes:+-modified}}"
        committed=$(git --git-dir=.git log -1 --no-show-signature --format=%ct)
    fi
    time=${SOURCE_DATE_EPOCH:-${committed:-$(stat -c %Y Cargo.toml)}}
}

install_tools() {
    python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' ||
        die "python3 is $(python3 --version), but 3.9 or later is required; put a newer python3 first in PATH"
    if [ "$(cat "$environment/installed" 2>/dev/null)" != "$tools" ] || ! "$environment/bin/python3" -c 'import ziglang' 2>/dev/null; then
        echo "dist: installing $tools in $environment"
        python3 -m venv --clear "$environment"
        # shellcheck disable=SC2086 # a list of requirements
        "$environment/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: $tools
        echo "$tools" >"$environment/installed"
    fi
}

# compile TARGET
compile() {
    echo "dist: compiling for $1 with glibc $glibc"
    PATH=$environment/bin:$PATH cargo-zigbuild zigbuild --profile dist --locked --target "$1.$glibc" --target-dir "$build"
    for program in $programs; do packaging/check-glibc.sh "$glibc" "$build/$1/dist/$program"; done
}

# Generates the files that are the same for all architectures. This needs a quorate that runs on this machine.
generate_shared_files() {
    native=$(uname -m)-unknown-linux-gnu
    quorate=$build/$native/dist/quorate
    if [ "$("$quorate" --version 2>/dev/null)" != "quorate $version (${QUORATE_COMMIT:-})" ] || [ -n "${changes:-}" ]; then
        compile "$native"
    fi
    shared=$work/share
    mkdir -p "$shared/bash-completion/completions" "$shared/zsh/site-functions" "$shared/fish/vendor_completions.d" \
        "$shared/quorate" "$shared/doc/quorate"
    env -i "$quorate" completions bash >"$shared/bash-completion/completions/quorate"
    env -i "$quorate" completions zsh >"$shared/zsh/site-functions/_quorate"
    env -i "$quorate" completions fish >"$shared/fish/vendor_completions.d/quorate.fish"
    env -i "$quorate" schema >"$shared/quorate/quorate.schema.json"
    env -i "$quorate" man --output "$shared/man/man1"
    gzip -9n "$shared"/man/man1/*.1
    cp -R LICENSE ./*.md docs design "$shared/doc/quorate/"
    # A toolchain from rustup has the notices of the standard library and its dependencies.
    notices=$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html
    [ ! -f "$notices" ] || cp "$notices" "$shared/doc/quorate/COPYRIGHT-rust-library.html"
}

# Gives the files in a directory the modes and the time that they have in a package.
normalize() {
    chmod -R u+w,go-w,a+rX "$1"
    find "$1" -exec touch -d "@$time" {} +
}

# stage TARGET PREFIX
stage() {
    mkdir -p "$2/bin"
    for program in $programs; do install -m 0755 "$build/$1/dist/$program" "$2/bin/"; done
    cp -R "$shared" "$2/share"
    python3 packaging/licenses.py "$1" >"$2/share/doc/quorate/THIRD-PARTY-LICENSES"
    normalize "$2"
}

# make_deb PREFIX ARCHITECTURE
make_deb() {
    root=$work/deb-$2
    mkdir -p "$root/DEBIAN"
    cp -R "$1" "$root/usr"
    mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
    # Minimal systems exclude all documentation except this file.
    cat "$1/share/doc/quorate/LICENSE" "$1/share/doc/quorate/THIRD-PARTY-LICENSES" >"$root/usr/share/doc/quorate/copyright"
    sed -e "s/@VERSION@/$package_version-1/" -e "s/@ARCHITECTURE@/$2/" -e "s/@GLIBC@/$glibc/" \
        -e "s/@SIZE@/$(du -sk --apparent-size "$root/usr" | cut -f 1)/" packaging/control >"$root/DEBIAN/control"
    (cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
    normalize "$root"
    # The dpkg of Debian 11 cannot read zstd, which is the default on Ubuntu.
    SOURCE_DATE_EPOCH=$time dpkg-deb --root-owner-group -Zxz --build "$root" "$work/out" >/dev/null
}

# make_rpm PREFIX MACHINE
make_rpm() {
    SOURCE_DATE_EPOCH=$time rpmbuild -bb --quiet --nodeps --target "$2-linux" --define "_topdir $work/rpm" --define "_dbpath $work/rpm/db" \
        --define "_rpmdir $work/out" --define "staged $1" --define "package_version $package_version" --define "glibc $glibc" \
        --define '_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' packaging/quorate.spec >/dev/null
}

skipped=
for architecture; do machine_of "$architecture" >/dev/null; done
scripts/setup.sh dist
choose_architectures "$@"
identify_source
install_tools
version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
# dpkg and rpm sort 1.0.0~rc.1 before 1.0.0.
package_version=$(echo "$version" | sed 's/-/~/g')
build=$(realpath -m "${CARGO_TARGET_DIR:-target}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
mkdir "$work/out"

for architecture in $architectures; do compile "$(machine_of "$architecture")-unknown-linux-gnu"; done
generate_shared_files
for architecture in $architectures; do
    echo "dist: packaging $architecture"
    machine=$(machine_of "$architecture")
    name=quorate-$version-linux-$architecture
    stage "$machine-unknown-linux-gnu" "$work/$name"
    tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --use-compress-program 'gzip -9n' -cf "$work/out/$name.tar.gz" "$name"
    make_deb "$work/$name" "$architecture"
    make_rpm "$work/$name" "$machine"
done
(cd "$work/out" && sha256sum -- quorate* >SHA256SUMS)

# The directory never mixes the packages of two runs.
rm -rf "$build/dist"
mv "$work/out" "$build/dist"
echo "dist: the packages of $("$quorate" --version) are in $build/dist:"
ls -1sh "$build/dist"
printf %s "$skipped" >&2
