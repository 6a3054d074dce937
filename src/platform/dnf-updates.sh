# Arguments: the origin of the packages, which does not matter to dnf, then the packages.
# Prints `upgrades PACKAGE` for each that dnf-automatic can upgrade, and `reboots` if it can reboot the host.
shift
configuration=/etc/dnf/automatic.conf
is_set() { grep -Eiqs "^$1[[:space:]]*=[[:space:]]*($2)[[:space:]]*$" "$configuration"; }
# The first timer installs updates whatever the configuration says.
systemctl is-enabled --quiet dnf-automatic-install.timer 2>/dev/null ||
    { systemctl is-enabled --quiet dnf-automatic.timer 2>/dev/null && is_set apply_updates 'yes|true|on|1'; } || exit 0
! is_set reboot 'when-changed|when-needed' || echo reboots
set -f
excluded=$(cat "$configuration" /etc/dnf/dnf.conf 2>/dev/null | sed -n 's/^exclude\(pkgs\)\{0,1\}[[:space:]]*=//p' | tr , ' ')
# `haproxy-0:2.8.14-1.el9.*`
locked=$(sed -n 's/^\([^#!].*\)-[0-9]*:.*/\1/p' /etc/dnf/plugins/versionlock.list 2>/dev/null)
for package; do
    for pattern in $excluded $locked; do
        # shellcheck disable=SC2254 # dnf's patterns are globs
        case $package in $pattern) continue 2 ;; esac
    done
    echo "upgrades $package"
done
