# Arguments: the packages that must keep their versions, together with the others from the same source. Precedes debian-install.sh,
# which calls `apt_install` and keeps services from restarting.
export UCF_FORCE_CONFFOLD=1
kept=$(for package; do siblings "$package" 2>/dev/null; done)
set --
reporting=
# shellcheck disable=SC2154 # `log` is set by debian-install.sh
apt_install() {
    [ -n "$reporting" ] || report_progress
    reporting=1
    # Unlike a hold, these pins do not outlast a job that is killed. apt uses the first entry that matches.
    pins=$log.pins
    # shellcheck disable=SC2086 # package names
    { [ -z "$kept" ] || dpkg-query -W -f 'Package: ${Package}\nPin: version ${Version}\nPin-Priority: 1001\n\n' $kept; } >"$pins" || return
    [ ! -e /etc/apt/preferences ] || cat /etc/apt/preferences >>"$pins" || return
    # By default, an unreachable repository is only a warning. `--with-new-pkgs` installs new kernels, and never removes a package.
    apt_get -o APT::Update::Error-Mode=any update &&
        apt_get -y -o Dir::Etc::Preferences="$pins" -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold --with-new-pkgs upgrade
    result=$?
    rm -f "$pins"
    return "$result"
}
