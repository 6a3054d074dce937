#!/bin/sh
# Looks for what building and testing quorate needs, and installs what is missing on a Debian machine, saying what.
#
#   scripts/setup.sh build    to build and run it
#   scripts/setup.sh dist     to build its packages too
#   scripts/setup.sh lint     to lint it too
#   scripts/setup.sh test     to test it too
#   scripts/setup.sh full     for `make test-full`: applications in Go, Node, Java and Python too
#
# What only the lab needs, `quorate lab up` installs itself.
set -eu
cd "$(dirname "$0")/.."
for_what=${1:-test}

die() { echo "setup: $*" >&2; exit 1; }
older() { [ "$1" != "$2" ] && [ "$(printf '%s\n%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]; }

# Rust is not taken from the distribution: Debian 12 has 1.63.
wanted=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
command -v rustc >/dev/null ||
    die "Rust is not installed; quorate needs $wanted or later. Install it (https://rustup.rs), then run this again."
have=$(rustc --version | cut -d' ' -f2)
older "${have%%-*}" "$wanted" && die "this machine has Rust $have, quorate needs $wanted or later: \`rustup update\`"
if [ "$for_what" != build ] && [ "$for_what" != dist ]; then
    for component in clippy rustfmt; do
        [ "$component" = clippy ] && verb=clippy || verb=fmt
        cargo "$verb" --version >/dev/null 2>&1 && continue
        echo "setup: adding Rust's $component"
        rustup component add "$component" || die "Rust's $component is missing: \`rustup component add $component\`"
    done
fi

# install_cargo_plugin NAME VERSION: prefers conda-forge's build, because compiling a plugin takes up to ten minutes.
install_cargo_plugin() {
    plugin=cargo-$1 version=$2
    directory=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/$1
    if command -v "$plugin" >/dev/null || [ -x "$directory/bin/$plugin" ]; then return; fi
    echo "setup: installing $plugin $version in $directory"
    command -v micromamba >/dev/null && micromamba create -qy -p "$directory" -c conda-forge "$plugin=$version" && return
    cargo install "$plugin" --version "$version" --locked --debug --root "$directory"
}

# The S3 server of the lab tests. Debian 12's rclone is too old for that.
install_rclone() {
    directory=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/rclone
    if [ -x "$directory/bin/rclone" ] || rclone serve s3 --help 2>/dev/null | grep -q -e --auth-key; then return; fi
    command -v micromamba >/dev/null || die "the tests need rclone 1.65 or later. Install it or micromamba, then run this again."
    echo "setup: installing rclone in $directory"
    micromamba create -qy -p "$directory" -c conda-forge rclone
}

packages=
# need PROGRAM PACKAGE…
need() { program=$1; shift; command -v "$program" >/dev/null || packages="$packages $*"; }
# One of the libraries (TLS for the downloads) has parts in C and assembler.
need cc gcc libc6-dev
need ssh openssh-client
# The authorities that downloads are judged by.
[ -s /etc/ssl/certs/ca-certificates.crt ] || [ -s /etc/pki/tls/certs/ca-bundle.crt ] || [ -s /etc/ssl/ca-bundle.pem ] ||
    packages="$packages ca-certificates"
if [ "$for_what" != build ]; then
    [ "$for_what" = dist ] || need shellcheck shellcheck
    # ruff, mypy and zig are installed in virtual environments.
    python3 -c 'import ensurepip' 2>/dev/null || packages="$packages python3 python3-venv"
fi
if [ "$for_what" = dist ]; then
    need readelf binutils
    need dpkg-deb dpkg
    need rpmbuild rpm
fi
if [ "$for_what" = test ] || [ "$for_what" = full ]; then
    need ps procps
    # The test of build.rs creates repositories.
    need git git
    # Servers with a certificate of their own, and a client as a host has it.
    need openssl openssl
    need curl curl
    need wget wget
    need readelf binutils
    # An archive of packages is signed.
    need gpg gnupg
    # The node program's tests restore a scratch instance.
    need pgbackrest pgbackrest
    ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || packages="$packages postgresql"
    # They also compare the reader of patroni.yml with PyYAML.
    /usr/bin/python3 -c 'import yaml' 2>/dev/null || packages="$packages python3-yaml"
    # The clients of the lab tests.
    /usr/bin/python3 -c 'import psycopg2' 2>/dev/null || packages="$packages python3-psycopg2"
fi
if [ "$for_what" = full ]; then
    need go golang-go
    need node nodejs
    need npm npm
    need javac default-jdk-headless
    need mvn maven
    need python3 python3
    python3 -m pip --version >/dev/null 2>&1 || packages="$packages python3-pip"
fi
if [ -n "$packages" ]; then
    command -v apt-get >/dev/null || die "install these Debian packages, or their equivalents:$packages"
    [ "$(id -u)" = 0 ] || die "run this as root, or install the packages yourself: apt-get install$packages"
    echo "setup: installing$packages"
    export DEBIAN_FRONTEND=noninteractive
    # shellcheck disable=SC2086 # a list of names
    install() { apt-get -y -q --no-install-recommends -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 install $packages; }
    # The lists may be there and fresh enough; if not, they are fetched.
    install >/dev/null 2>&1 || { apt-get -q -o DPkg::Lock::Timeout=300 update && install; }
fi
if [ "$for_what" = test ] || [ "$for_what" = full ]; then
    install_cargo_plugin nextest 0.9.132
    for version in oldest newest; do scripts/python.sh "$version" --install >/dev/null; done
fi
if [ "$for_what" != build ] && [ "$for_what" != dist ]; then install_cargo_plugin deny 0.19.0; fi
if [ "$for_what" = full ]; then install_rclone; fi
