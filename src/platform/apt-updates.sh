# Arguments: `pgdg` if the packages come from PGDG or else `distribution`, then the packages.
# Prints `upgrades PACKAGE` for each that unattended-upgrades can upgrade, and `reboots` if it can reboot the host.
origin=$1
shift
command -v unattended-upgrade >/dev/null || exit 0
systemctl is-enabled --quiet apt-daily-upgrade.timer || exit 0
enabled=1 interval=0 reboot=false
eval "$(apt-config shell enabled APT::Periodic::Enable interval APT::Periodic::Unattended-Upgrade \
    reboot Unattended-Upgrade::Automatic-Reboot/b)"
[ "$enabled" != 0 ] && [ "${interval:-0}" != 0 ] || exit 0
[ "$reboot" != true ] || echo reboots
list() { apt-config dump --no-empty --format '%v%n' "Unattended-Upgrade::$1"; }
# By default it takes packages only from the distribution.
if [ "$origin" = pgdg ]; then
    { list Origins-Pattern; list Allowed-Origins; } | grep -Eiq 'pgdg|postgresql|^([a-z]+=)?\*([,:]|$)' || exit 0
fi
# The entries are regular expressions that must match at the start of a package name.
excluded=$(list Package-Blacklist | sed 's/.*/^(&)/')
held=$(apt-mark showhold)
for package; do
    [ -n "$excluded" ] && printf '%s\n' "$package" | grep -Eq -e "$excluded" && continue
    printf '%s\n' "$held" | grep -Fqx "$package" || echo "upgrades $package"
done
