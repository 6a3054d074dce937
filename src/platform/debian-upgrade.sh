# Arguments: a package, and the release that is wanted, if not the newest. Stands between debian-siblings.sh and debian-install.sh, which gets
# all that belong to the package.
server=$1 release=${2-} installed=$(dpkg-query -W -f '${Version}' "$1") kept=/var/lib/quorate/packages
# shellcheck disable=SC2046 # names of packages, without blanks in them
set -- $(siblings "$1")
[ $# -gt 0 ] || exit 1
# file PACKAGE RELEASE: its name where apt keeps it.
file() { dpkg-query -W -f '${Package}_'"$(printf %s "$2" | sed s/:/%3a/)"'_${Architecture}.deb' "$1"; }
# keep PACKAGE...: puts the installed release aside for the way back: most archives offer the newest alone. A library may come from the source of
# a newer server by then: it serves this one too.
keep() {
    rm -rf "$kept/.new" && mkdir -p "$kept/.new" && cd "$kept/.new" || return
    for package; do
        cp "/var/cache/apt/archives/$(file "$package" "$installed")" . 2>/dev/null ||
            apt-get -q -o APT::Sandbox::User=root -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20 download "$package=$installed" ||
            [ "$package" != "$server" ] || return
    done
    sync -d "$kept"/.new/* && mv "$kept/.new" "$kept/$installed"
}
# Nobody offers it any more: then there is no way back, and newer packages matter more.
[ -d "$kept/$installed" ] || (keep "$@" >/dev/null 2>&1) || rm -rf "$kept/.new"
for folder in "$kept"/*; do
    case ${folder##*/} in "$installed" | "$release") ;; *) rm -rf "$folder" ;; esac
done
# Whatever else depends on them (extensions) stays: apt would take it away without a word.
only='-o APT::Get::Remove=false'
if [ -n "$release" ]; then
    only="$only -o APT::Get::allow-downgrades=true"
    for package; do
        deb=$kept/$release/$(file "$package" "$release")
        [ -e "$deb" ] || deb=$package=$release
        shift
        { [ -e "$deb" ] || apt-cache show "$deb" >/dev/null 2>&1 || [ "$package" = "$server" ]; } && set -- "$@" "$deb"
    done
fi
