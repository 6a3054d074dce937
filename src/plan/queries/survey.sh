# Where data will lie: etcd's folder, then PostgreSQL's; of several the one that is there.
# The VIP and each directory are empty on a node without the role that needs them.
# In an IPv6 cluster, the variable ipv6_peers has the addresses of the other nodes.
vip=$1 firewall=$2 watchdog=$3 packaged=$4 store=$5
shift 5
for database; do [ ! -e "$database" ] || break; done
# A home has a folder for each release, where a disk may be mounted: the newest counts.
for release in "$database"/[1-9][0-9]; do [ -z "$database" ] || [ ! -d "$release" ] || database=$release; done
# What of a folder's way is there already: it lies on the file system that the folder will be on.
there() {
    there=$1
    while [ ! -e "$there" ]; do
        there=${there%/*}
        there=${there:-/}
    done
}
[ -z "$store" ] || { there "$store"; store=$there; }
[ -z "$database" ] || { there "$database"; database=$there; }
neighbour() {
    # Any packet to the VIP makes the kernel ask who has it; the packet itself (discard port) is never answered.
    ip -o addr show | grep -qF " $vip/" && return 0
    # An answer of long ago, by somebody who is gone, is no answer: the kernel would show it for minutes.
    ip neigh flush to "$vip"
    bash -c 'echo >"/dev/udp/$0/9"' "$vip" || return 0
    n=0
    while [ $n -lt 12 ]; do
        seen=$(ip neigh show to "$vip")
        case $seen in
        *lladdr*) echo "$seen"; return 0 ;;
        *FAILED*) return 0 ;;
        esac
        sleep 0.1
        n=$((n + 1))
    done
}
vrrp() {
    # Routers announce themselves every second; whoever is heard within 3.2 seconds is printed by its router id.
    [ ! -e /etc/keepalived/keepalived.conf ] || { echo skipped; return 0; }
    command -v perl >/dev/null || return 1
    # Each address family has its own router ids. IPv4 joins the multicast group by address, IPv6 by interface index.
    case $vip in
    *:*) own="6 $(ip -o -6 addr show | awk '$2 != "lo" && !seen[$1]++ {print $1 + 0}')" ;;
    *) own="4 $(ip -o -4 addr show | awk -v vip="$vip" '{split($4, a, "/"); if ($2 != "lo" && a[1] != vip) print a[1]}')" ;;
    esac
    timeout 8 perl -e '
        use Socket;
        my $ipv6 = shift(@ARGV) == 6;
        socket(my $s, $ipv6 ? PF_INET6 : PF_INET, SOCK_RAW, 112) or exit 1;
        for (@ARGV) {
            if ($ipv6) { setsockopt($s, 41, 20, Socket::inet_pton(AF_INET6, "ff02::12") . pack("I", $_)) }
            else { setsockopt($s, 0, 35, inet_aton("224.0.0.18") . inet_aton($_)) }
        }
        my ($end, %seen) = (time + 3.2);
        while ((my $left = $end - time) > 0) {
            vec(my $in = "", fileno($s), 1) = 1;
            last unless select($in, undef, undef, $left);
            recv($s, my $packet, 1500, 0);
            # A raw IPv6 socket delivers no IP header.
            my $head = $ipv6 ? 0 : (ord(substr($packet, 0, 1)) & 15) * 4;
            $seen{ord(substr($packet, $head + 1, 1))} = 1;
        }
        print "$_\n" for sort { $a <=> $b } keys %seen;
    ' $own
}
# The route to each other node of an IPv6 cluster, with the source address that the kernel selects. No packet is sent.
sources() { for peer in $ipv6_peers; do ip -o -6 route get "$peer"; done; }
# Whether the VIP is the one that our keepalived has. Nothing is started for that.
is_ours() {
    while read -r line; do
        case $line in "$vip/"*) return 0 ;; esac
    done </etc/keepalived/keepalived.conf
    return 1
}
sync_write() {
    # Seconds of each of 100 writes that wait for the disk, into room that the file has already: what etcd does for every change. Each has
    # a process of its own, which tells how long the write alone took. After 3 seconds it is known to be slow.
    [ ! -e /etc/etcd/etcd.env ] || return 0
    dd if=/dev/zero of="$written" bs=2048 count=100 conv=fsync oflag=nofollow || return 1
    n=0
    read -r up _ </proc/uptime
    end=$((${up%.*} + 3))
    while [ $n -lt 100 ] && [ "${up%.*}" -lt $end ]; do
        dd if=/dev/zero of="$written" bs=2048 count=1 seek=$n conv=notrunc oflag=dsync,nofollow 2>&1
        n=$((n + 1))
        read -r up _ </proc/uptime
    done | sed -n 's/.* copied, \([^ ]*\) s.*/\1/p'
    rm -f "$written"
}
# What keeps the clock right. A container has its host's; elsewhere a service that runs has a control group of its name, which costs no process
# to look at (below `systemd` where the groups are of the first version).
timekeeper() {
    if [ -e /run/systemd/container ]; then
        timekeeper=container
        return
    fi
    for timekeeper in systemd-timesyncd chronyd chrony ntpd ntp ntpsec openntpd ntpd-rs phc2sys; do
        for groups in /sys/fs/cgroup /sys/fs/cgroup/systemd; do
            [ ! -d "$groups/system.slice/$timekeeper.service" ] || return 0
        done
    done
    timekeeper=
}
# Who listens is looked up in every process; on a host of ours only whether somebody does.
owners=p
[ ! -e /var/lib/quorate/cluster ] || owners=
# Databases and voters of others, on a host that has none of ours: whoever built them by hand may have stopped them by now.
others=
if [ -n "$owners" ]; then
    for sign in /var/lib/postgresql/*/*/PG_VERSION /var/lib/pgsql/*/data/PG_VERSION /var/lib/pgsql/data/PG_VERSION /var/lib/etcd/*/member /var/lib/etcd/member; do
        [ ! -e "$sign" ] || others="$others ${sign%/*}"
    done
fi
# When the last session of a login account ends, systemd takes the shared memory of its services away too, unless it is told not to.
ipc=kept
while IFS=: read -r name _ uid _; do
    [ "$name" = postgres ] || continue
    [ "$uid" -lt 1000 ] || grep -qs '^RemoveIPC=no' /etc/systemd/logind.conf /etc/systemd/logind.conf.d/*.conf || ipc=$uid
done </etc/passwd
# Kernels from 6.1 on say in a file what uname says.
{ read -r machine </proc/sys/kernel/arch; } 2>/dev/null || machine=$(uname -m)
running=no
[ ! -d /run/systemd/system ] || running=yes
firewall() {
    # Where it is not installed, nobody is asked.
    if [ -e /usr/sbin/firewalld ] && systemctl is-active --quiet firewalld; then
        # Its bus answers in milliseconds; its own client is a program of Python that takes its time.
        version=$(busctl get-property org.fedoraproject.FirewallD1 /org/fedoraproject/FirewallD1 org.fedoraproject.FirewallD1 version |
            sed -n 's/^s "\(.*\)"$/\1/p')
        echo "firewalld ${version:-$(firewall-cmd --version)}"
        # A reload of ours would make it forget what it has only as it runs. Interfaces are given to it anew.
        if [ "$firewall" != leave ] && [ ! -e /etc/firewalld/policies/quorate.xml ] && [ "$(zones)" != "$(zones --permanent)" ]; then echo runtime; fi
    fi
    ! command -v ufw >/dev/null || ! grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf || echo ufw
}
zones() {
    firewall-cmd "$@" --list-all-zones | sed -e 's/^\([^ ][^ ]*\) (.*)$/\1/' -e '/^ *interfaces:/d'
    firewall-cmd "$@" --direct --get-all-rules
}
# The versions of the installed packages.
versions() {
    if [ -e /etc/redhat-release ]; then
        rpm -q --qf 'installed %{NAME} %{VERSION}\n' -- "$@"
    else
        dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' "$@"
    fi
}
clocks
# apt's own sources in either form: their first archive serves upstream's source archives and Debian's patches too.
set --
for path in /etc/apt/sources.list.d/*.sources /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do set -- "$@" apt "$path"; done
# How many commands a connection may run at once stands there.
for path in /etc/ssh/sshd_config.d/*.conf /etc/ssh/sshd_config; do set -- "$@" sshd "$path"; done
# systemd-networkd records which file configures each interface.
for path in /run/systemd/netif/links/*; do set -- "$@" "link:${path##*/}" "$path"; done
if [ -d /sys/fs/cgroup/system.slice/fapolicyd.service ] || [ -d /sys/fs/cgroup/systemd/system.slice/fapolicyd.service ]; then
    say fapolicyd active
    # Like the daemon, prefer the single file of its older releases.
    path=/etc/fapolicyd/fapolicyd.rules
    [ -e "$path" ] || path=/etc/fapolicyd/compiled.rules
    set -- "$@" fapolicyd_conf /etc/fapolicyd/fapolicyd.conf fapolicyd_rules "$path"
fi
# shellcheck disable=SC2086,SC2154 # a list of words, from the lines before this script
files os /etc/os-release memory /proc/meminfo memory_limit /sys/fs/cgroup/memory.max process /proc/self/status \
    overcommit /proc/sys/vm/overcommit_memory somaxconn /proc/sys/net/core/somaxconn fips /proc/sys/crypto/fips_enabled $kept "$@"
say machine "$machine"
read -r release </proc/sys/kernel/osrelease
[ ! -e "/boot/config-$release" ] || section socket_destroy grep -w CONFIG_INET_DIAG_DESTROY "/boot/config-$release"
# With this setting, dnf installs the package of a new repository only if rpm already has its key.
if [ -e /etc/dnf/dnf.conf ] && grep -qiE '^localpkg_gpgcheck *= *(1|true|yes|on)' /etc/dnf/dnf.conf; then
    section rpm_keys rpm -q --qf '%{SUMMARY}\n' gpg-pubkey
fi
# shellcheck disable=SC2086 # names of packages
[ -z "$packaged" ] || section versions versions $packaged
section addresses ip -o addr show
[ -z "${ipv6_peers-}" ] || section sources sources
# By state: `-l` means closed sockets too, for which some kernels go through a table of 64,000 rows.
section listeners ss "-Htn$owners" state listening
# The state directory may be a separate file system.
there /var/lib/quorate
section disks stat -f -c '%a %f %b %S %n' /var/lib /opt /var/tmp "$there" ${store:+"$store"} ${database:+"$database"}
say store "$store"
say database "$database"
timekeeper
say timekeeper "$timekeeper"
if [ "$watchdog" != off ]; then
    # Patroni's unit loads softdog where there is none.
    [ -c /dev/watchdog ] || modprobe -n -q softdog || watchdog=none
    say watchdog "$watchdog"
fi
say systemd "$running"
# journald writes to /run unless its storage is persistent. It removes that file when it moves to /var.
journal=volatile
for path in /var/log/journal/*/system.journal; do [ ! -e "$path" ] || journal=persistent; done
for path in /run/log/journal/*/system.journal; do [ ! -e "$path" ] || journal=volatile; done
say journal "$journal"
say others "${others# }"
say ipc "$ipc"
# RHEL 8 offers two versions of Python, and a node keeps the one that it was installed with.
pythons=
if [ -z "$owners" ]; then
    for path in /usr/bin/python3.1[12] /opt/quorate/patroni-*/bin/python3.1[12]; do
        if [ -e "$path" ] || [ -L "$path" ]; then pythons="$pythons $path"; fi
    done
fi
say pythons "$pythons"
# The servers that are installed, and the programs that the cluster has used. The system's repositories may no longer offer them.
servers='' programs='' python=''
for path in /usr/lib/postgresql/[1-9][0-9]/bin/postgres /usr/pgsql-[1-9][0-9]/bin/postgres; do
    [ ! -e "$path" ] || servers="$servers $path"
done
say servers "$servers"
{ read -r python programs </var/lib/quorate/probing; } 2>/dev/null
say programs "$programs"
programs=
{ read -r _ programs </var/lib/quorate/former-programs; } 2>/dev/null
say former-programs "$programs"
# The system that Patroni was built for. `former-build` keeps it from a new build until the end of that run.
built=
{ read -r built </var/lib/quorate/former-build || read -r built <"${python%/bin/*}/.quorate-build"; } 2>/dev/null
say built "$built"
{
    while read -r tag value; do
        case $tag in os_change: | indexed_with:) say "$tag" "$value" ;; esac
    done </etc/patroni/patroni.yml
} 2>/dev/null
section firewall firewall
[ ! -e /var/lib/quorate/replay-hold ] || say replay-hold yes
# Its own tool, or the kernel's word where that is not installed.
if command -v getenforce >/dev/null; then
    section selinux getenforce
elif { read -r enforce </sys/fs/selinux/enforce; } 2>/dev/null; then
    case $enforce in 1) say selinux Enforcing ;; 0) say selinux Permissive ;; esac
fi
if [ ! -e /etc/keepalived/keepalived.conf ] && { [ -n "$vip" ] || { [ -n "$store" ] && [ ! -e /etc/etcd/etcd.env ]; }; }; then
    # The three looks that take time, at the same time. The subshell limits the scope of the traps.
    (
        # The folder of the data may be another account's, so no name that can be foreseen.
        folder=$(mktemp -d -p /run) written=
        [ -z "$store" ] || written=$(mktemp "$store/.quorate-sync-XXXXXX")
        # Also when the line breaks or time runs out: nothing of ours stays behind.
        trap 'rm -rf "$folder" "$written"' EXIT
        trap 'exit 1' HUP INT PIPE TERM
        if [ -n "$vip" ]; then
            vrrp >"$folder/vrrp" 2>/dev/null & heard=$!
            neighbour >"$folder/vip" 2>/dev/null & asked=$!
        fi
        [ -z "$store" ] || sync_write >"$folder/sync" 2>/dev/null
        if [ -n "$vip" ]; then
            wait "$asked"
            wait "$heard" && section vrrp cat "$folder/vrrp"
            section vip_answer cat "$folder/vip"
        fi
        [ -z "$store" ] || section sync_write cat "$folder/sync"
    )
elif [ -n "$vip" ] && ! is_ours; then
    # Another VIP than the one that is ours: somebody else may have it.
    section vip_answer neighbour
fi
