# Precedes every script that changes packages or package lists with apt. The script sets $log to a temporary file.
# On Ubuntu, needrestart restarts services after every apt run unless it is suspended.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
# An unattended upgrade can hold apt's locks for a long time. quorate abandons a package step after 30 minutes.
lock_deadline=$(($(date +%s) + 1200))
dpkg_repaired=
lists_deleted=
# apt_get ARGUMENT...: runs apt-get with its output in $log, and waits while another process holds one of apt's locks.
# shellcheck disable=SC2154 # see above
apt_get() {
    # Without these timeouts, apt waits for minutes for a repository that is unreachable.
    until apt-get -q -o DPkg::Lock::Timeout=0 -o Acquire::Retries::Delay=false -o Acquire::http::Timeout=20 \
        -o Acquire::https::Timeout=20 "$@" </dev/null >"$log" 2>&1; do
        code=$?
        if grep -q '^E: Could not get lock' "$log"; then
            # DPkg::Lock::Timeout would cover only dpkg's lock, not the locks of the package lists and of the download directory.
            [ "$(date +%s)" -lt "$lock_deadline" ] || return "$code"
            sleep 2
        elif grep -q 'dpkg --configure -a' "$log" && [ -z "$dpkg_repaired" ]; then
            # The host lost power during an installation.
            dpkg_repaired=1
            dpkg --force-confold --configure -a </dev/null >"$log" 2>&1 || return 1
        elif case " $* " in *' update '*) [ -z "$lists_deleted" ] ;; *) false ;; esac &&
            grep -q '^E: .* /var/lib/apt/lists/[^/ ]*_' "$log"; then
            # apt does not sync its package lists, and does not download one again that a power cut has damaged.
            lists_deleted=1
            rm -f /var/lib/apt/lists/*_*
        else
            return "$code"
        fi
    done
}
# apt_install PACKAGE...: installs without questions and without recommended packages. $only may hold more options.
# shellcheck disable=SC2086 # a list of options
apt_install() {
    set -- ${only-} -y --no-install-recommends -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold install -- "$@"
    # quorate upgrades installed packages on one host at a time: it calls the script again without the variable.
    if [ -n "${QUORATE_ADD_ONLY-}" ] && apt_get --simulate "$@" && grep -q '^Inst [^ ]* \[' "$log"; then exit 80; fi
    apt_get "$@"
}
