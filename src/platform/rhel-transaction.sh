# Functions for the scripts that install packages. The caller defines `run` (dnf with its options) and `log` (the file with run's output).
# Exit codes, which src/apply/install/packages.rs reads:
#   80  QUORATE_ADD_ONLY is set, and the transaction would replace installed packages; it was not run
#   81  the transaction would change OpenSSL's release series, and OpenSSH cannot be upgraded with it; it was not run
#   82  the transaction broke sshd and was rolled back
#   83  a package needs a newer system library than the repositories have
#   84  Python cannot import pyexpat, even after an upgrade of expat
# shellcheck disable=SC2154 # `log` is the caller's
kept=/var/lib/quorate/packages

# A process that dnf leaves behind must not hold the lock of `transaction`.
dnf() { command dnf "$@" 9<&-; }
sshd_works() { /usr/sbin/sshd -t >/dev/null 2>&1; }
installed_packages() { rpm -qa --qf '%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}\n'; }
release_of() { rpm -q --qf '%{VERSION}-%{RELEASE}' "$1"; }

# Prints the end of dnf's output and exits.
failed() {
    tail -n 20 "$log" >&2
    ! grep -Eq 'nothing provides lib[^ ]*\.so[^ ]*\((OPENSSL|GLIBC|GLIBCXX|ZLIB)_[0-9]' "$log" || exit 83
    exit 1
}

# resolves ARGUMENT...: whether dnf has a transaction for these arguments. It lists the transaction in the log and does not run it.
resolves() {
    run --assumeno "$@"
    resolved=$?
    grep -q '^Transaction Summary' "$log"
}

# Sets `openssh` to the available upgrades of the installed OpenSSH packages, with their versions: without `best`, dnf
# installs nothing for the bare name of an installed package.
find_openssh() {
    run -q repoquery --upgrades --latest-limit=1 --qf '+%{name}-%{version}-%{release}.%{arch}' 'openssh*' || return
    openssh=$(sed -n 's/^+//p' "$log")
}

# with_openssh ARGUMENT...: sets `openssh` to the packages that the transaction in the log must include. An sshd that was built
# against OpenSSL 3.0 refuses to start with 3.2 or later, and its package does not declare that.
with_openssh() {
    openssh=
    # dnf wraps the row of a package: name, architecture, version.
    series=$(tr -s ' \n' '\n' <"$log" | grep -x -m 1 -A 2 openssl-libs | sed -n '3s/^\([0-9]*:\)\{0,1\}\([0-9]*\.[0-9]*\).*/\2/p')
    [ -n "$series" ] && rpm -q openssh-server >/dev/null || return 0
    find_openssh || return
    if [ -n "$openssh" ]; then
        # `repoquery` ignores a version lock, and `upgrade` skips a locked package without failing.
        # shellcheck disable=SC2086 # package names
        if resolves "$@" $openssh && grep -Eq '^ openssh-server( |$)' "$log"; then return 0; fi
        openssh=
    else
        # The installed OpenSSH is the one that the repositories publish with this OpenSSL, unless they have none.
        run -q repoquery --available --qf '+%{name}' openssh-server || return
        ! grep -q '^+' "$log" || return 0
    fi
    case $(release_of openssl-libs) in "$series".*) return 0 ;; esac
    tail -n 10 "$log" >&2
    exit 81
}

# Upgrades OpenSSH. If sshd still fails, restores the packages in `former` and removes those that were added.
repair_sshd() {
    # shellcheck disable=SC2086 # package names
    find_openssh && [ -n "$openssh" ] && run upgrade -- $openssh
    ! complaint=$(/usr/sbin/sshd -t 2>&1) || return 0
    # shellcheck disable=SC2046 # package names
    set -- $(printf '%s\n' "$former" | grep -Fxv "$(installed_packages)")
    for one; do
        shift
        for rpm in "$kept"/*/"$one.rpm"; do [ ! -e "$rpm" ] || one=$rpm; done
        set -- "$@" "$one"
    done
    names=$(printf '%s\n' "$former" | sed 's/-[^-]*-[^-]*$//')
    # Only packages that the transaction added can conflict with the former versions.
    [ $# -gt 0 ] && run --allowerasing --setopt=clean_requirements_on_remove=False install -- "$@" || return 0
    # dnf may have downgraded an added package instead of removing it, and the next run would accept that older version.
    added=$(rpm -qa --qf '%{NAME}\n' | grep -Fxv -e gpg-pubkey -e "$names")
    # shellcheck disable=SC2086 # package names
    [ -z "$added" ] || run --setopt=clean_requirements_on_remove=False remove -- $added
    printf '%s\n' "$complaint" >&2
    exit 82
}

# transaction ARGUMENT...: runs an `install` or `upgrade` of dnf, whose last arguments are packages, and keeps sshd working.
transaction() {
    # The trial run and the rollback assume that no other script of quorate changes packages meanwhile.
    [ -n "${locked-}" ] || { exec 9</etc/dnf && flock 9 && locked=1; } || exit 1
    resolves "$@" || return "$resolved"
    if ! grep -Eq '^(Upgrading|Downgrading|Removing)|^ +replacing ' "$log"; then
        run "$@"
        return
    fi
    [ -z "${QUORATE_ADD_ONLY-}" ] || exit 80
    with_openssh "$@" || return
    former=
    ! sshd_works || former=$(installed_packages)
    # shellcheck disable=SC2086 # package names
    run "$@" $openssh
    result=$?
    [ -z "$former" ] || sshd_works || repair_sshd
    return "$result"
}

# repair_python PACKAGE...: upgrades expat if the Python among these packages cannot import pyexpat. New builds of Python use
# symbols of a newer expat without requiring it. Only pip cannot work without the module.
repair_python() {
    for one; do
        case $one in
        python3 | python3.[0-9] | python3.[0-9][0-9]) python=/usr/bin/$one ;;
        patroni) python=/usr/bin/python3.12 ;;
        *) continue ;;
        esac
        if [ ! -x "$python" ] || "$python" -c 'import pyexpat' 2>/dev/null; then continue; fi
        transaction upgrade -- expat || tail -n 10 "$log" >&2
        case " $* " in *" $one-pip "*) "$python" -c 'import pyexpat' || exit 84 ;; esac
    done
}

# siblings PACKAGE: prints the installed packages that were built from the same source.
siblings() {
    source=$(rpm -q --qf '%{SOURCERPM}' "$1") || return
    rpm -qa --qf '%{SOURCERPM} %{NAME}\n' | awk -v source="$source" '$1 == source { print $2 }'
}

# keep_packages PACKAGE: downloads the installed release of a package and its siblings for `upgrade --to`. A repository may
# drop a release as soon as it publishes the next one.
keep_packages() {
    keep=$kept/$(release_of "$1") || return
    [ ! -d "$keep" ] || return 0
    rm -rf "$kept/.new" && mkdir -p "$kept/.new" || return
    # shellcheck disable=SC2046 # package names
    run --setopt=keepcache=True --downloadonly --downloaddir="$kept/.new" reinstall -- $(siblings "$1") &&
        [ -e "$kept/.new/$(rpm -q "$1").rpm" ] && sync -d "$kept"/.new/* && mv "$kept/.new" "$keep"
    rm -rf "$kept/.new"
}
