//! The first question to a host: what is it, and may a cluster be installed on it? Reads only.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::sections::{self, Section};
use crate::cluster::{Cluster, Daemon, InstalledServers, Node, NodeRole, Os, Standing, Version};
use crate::component;
use crate::health::{AddressFault, Disk, FileFault, Firewalls, Kernel, Listener, Survey};
use crate::platform;

/// The script. The slower looks (who answers the VIP, foreign VRRP, the disk's speed) run only on
/// a host that has no keepalived of ours yet: on a running cluster they would answer about ourselves.
const SCRIPT: &str = include_str!("survey.sh");

/// Returns the script with its shell functions.
pub fn script() -> String {
    [sections::PRELUDE, SCRIPT, include_str!("certificates.sh"), super::storage::SCRIPT].concat()
}

/// Returns the script's arguments: the VIP, the firewall mode, whether to look for a watchdog, the packages whose
/// versions matter, etcd's data directory, and PostgreSQL's data directory or the directories that may contain it. The VIP
/// and the directories are empty for a node without the role that needs them.
pub fn args(cluster: &Cluster, node: &Node) -> Vec<String> {
    let watchdog = if node.has_role(NodeRole::Database) { "wanted" } else { "off" };
    let daemons = platform::packaged(cluster).filter(|daemon| node.runs(daemon.component()));
    let others = crate::plan::versions::other_packages(cluster, node).into_iter().map(|(_, package)| package);
    let mut args = vec![
        cluster.vip_of(node).map_or_default(|vip| vip.address.to_string()),
        cluster.access_modes(crate::cluster::AccessModes::NEW).firewall.to_string(),
        watchdog.to_owned(),
        daemons.flat_map(platform::main_packages).map(str::to_owned).chain(others).collect::<Vec<_>>().join(" "),
    ];
    for (name, data) in component::all().filter_map(|component| Some((component.name, component.data?))) {
        args.extend(if node.runs(name) { (data.search_paths)(cluster) } else { vec![String::new()] });
    }
    args
}

impl Survey {
    /// Reads an answer.
    pub fn parse(answer: &[u8]) -> Option<Self> {
        let sections = sections::parse(answer)?;
        let text = |name: &str| sections.get(name).map_or("", |section| section.text.as_str());
        let release = assignments(text("os"));
        let tag = |name: &str| sections.get(&format!("{name}:")).map(|tag| tag.text.trim_matches(['\'', '"']));
        Some(Self {
            os: Os::of(&release),
            os_name: release.get("PRETTY_NAME").cloned().unwrap_or_else(|| "unknown".to_owned()),
            machine: text("machine").to_owned(),
            memory_bytes: memory(text("memory"), text("memory_limit")),
            cpus: cpus(text("process")).unwrap_or(1),
            addresses: text("addresses").lines().filter_map(address).collect(),
            address_faults: text("addresses").lines().filter_map(address_fault).collect(),
            source_addresses: text("sources").lines().filter_map(source_address).collect(),
            own: None,
            clock: text("clock").parse().ok()?,
            asked: 0.0,
            listeners: text("listeners").lines().filter_map(listener).collect(),
            failed: [("ip", "addresses"), ("ss", "listeners")]
                .into_iter()
                .filter_map(|(program, name)| Some((program, sections.get(name)?.code)).filter(|(_, code)| *code != 0))
                .collect(),
            disks: text("disks").lines().filter_map(disk).chain(super::storage::disks(text("storage"))).collect(),
            storage: super::storage::parse(&text),
            certificate_faults: component::postgresql::KEY_PAIR
                .into_iter()
                .filter_map(|parameter| Some((parameter, file_fault(text(parameter))?)))
                .collect(),
            store: text("store").to_owned(),
            database: text("database").to_owned(),
            sync_write_ms: slowest(text("sync_write")),
            vip_answers: sections.get("vip_answer").map(|answer| answer.text.lines().filter_map(answering).collect()),
            foreign_vrrp: sections.get("vrrp").and_then(vrrp),
            systemd: text("systemd") == "yes",
            timekeeper: Some(text("timekeeper").to_owned()).filter(|service| !service.is_empty()),
            volatile_journal: text("journal") == "volatile",
            no_watchdog: text("watchdog") == "none",
            has_watchdog: text("watchdog") == "wanted",
            others: text("others").split(' ').filter(|path| !path.is_empty()).map(str::to_owned).collect(),
            removed_ipc: text("ipc").parse().ok(),
            sessions: text("sshd").lines().find_map(most_sessions),
            kernel: Kernel {
                overcommit: text("overcommit").trim().parse().ok(),
                somaxconn: text("somaxconn").trim().parse().ok(),
                is_fips: text("fips").trim() == "1",
                lacks_socket_destroy: text("socket_destroy").starts_with('#'),
                huge_pages: meminfo(text("memory"), "HugePages_Total:"),
                huge_page_bytes: meminfo(text("memory"), "Hugepagesize:").and_then(|size| size.checked_mul(1024)),
            },
            firewall: firewalls(text("firewall")),
            selinux: matches!(text("selinux"), "Enforcing" | "Permissive"),
            rpm_keys: sections.get("rpm_keys").map(|keys| keys.text.clone()),
            holds_replay: text("replay-hold") == "yes",
            standing: Standing::of_tags(tag(Standing::DUTY_TAG), tag(Standing::LIBRARIES_TAG)),
            built_on: text("built").rsplit_once('-').map(|(release, _architecture)| release.to_owned()),
            archive: text("apt").lines().find_map(archive),
            network_files: text("addresses").lines().filter_map(|line| network_file(line, &text)).collect(),
            packages: text("versions").lines().filter_map(installed).collect(),
            package_versions: text("versions")
                .lines()
                .filter_map(|line| line.strip_prefix("installed ")?.split_once(' '))
                .map(|(package, version)| (package.to_owned(), version.to_owned()))
                .collect(),
            postgresql: InstalledServers {
                majors: text("servers").split_whitespace().filter_map(major_in_path).collect(),
                of_cluster: major_in_path(text("programs")),
                of_kept_data: major_in_path(text("former-programs")),
            },
            pythons: text("pythons").split_whitespace().map(str::to_owned).collect(),
            fapolicyd: (text("fapolicyd") == "active" && !is_permissive(text("fapolicyd_conf")))
                .then(|| text("fapolicyd_rules").to_owned()),
        })
    }
}

/// Returns the interface of a line of `ip -o addr` with the name of the systemd-networkd file that configures it.
fn network_file<'a>(line: &str, text: &impl Fn(&str) -> &'a str) -> Option<(String, String)> {
    let (index, _) = line.split_once(':')?;
    let path = text(&format!("link:{index}")).lines().find_map(|line| line.strip_prefix("NETWORK_FILE="))?;
    let name = path.trim_matches('"').rsplit('/').next()?;
    let is_valid = name.strip_suffix(".network").is_some() && !name.contains(|c: char| c.is_control() || c == '\\');
    is_valid.then_some((address(line)?.0, name.to_owned()))
}

/// Reads `installed etcd-server 3.5.16-4`.
fn installed(line: &str) -> Option<(Daemon, Version)> {
    let (package, version) = line.strip_prefix("installed ")?.split_once(' ')?;
    Some((platform::daemon_of(package)?, platform::upstream_version(version)?))
}

/// Returns whether `fapolicyd.conf` turns the enforcement off.
fn is_permissive(configuration: &str) -> bool {
    let mut settings = configuration.lines().filter_map(|line| line.split_once('='));
    settings.any(|(key, value)| key.trim() == "permissive" && value.trim() == "1")
}

/// How many commands a connection may run at once, from a line of sshd's settings; the first one counts.
fn most_sessions(line: &str) -> Option<u32> {
    let mut words = line.split_whitespace();
    words.next().filter(|word| word.eq_ignore_ascii_case("MaxSessions"))?;
    words.next()?.parse().ok()
}

/// `KEY=value` lines, quotes removed.
fn assignments(text: &str) -> BTreeMap<String, String> {
    text.lines()
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.to_owned(), value.trim_matches('"').to_owned()))
        .collect()
}

/// `firewalld 1.3.4`, `runtime`, `ufw`, each in a line of its own.
fn firewalls(text: &str) -> Firewalls {
    Firewalls {
        firewalld: text.lines().find_map(|line| line.strip_prefix("firewalld ")).map(str::to_owned),
        runtime_rules: text.lines().any(|line| line == "runtime"),
        ufw: text.lines().any(|line| line == "ufw"),
    }
}

/// `MemTotal`, or the control group's limit where that is lower.
fn memory(total: &str, limit: &str) -> u64 {
    let total = meminfo(total, "MemTotal:").unwrap_or(0).saturating_mul(1024);
    limit.parse().map_or(total, |limit: u64| limit.min(total))
}

/// A number of `/proc/meminfo`, in its own unit.
fn meminfo(text: &str, key: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?.parse().ok()
}

/// The 99th percentile of writes, in milliseconds, by the seconds that each took.
fn slowest(text: &str) -> Option<f64> {
    let mut seconds: Vec<f64> = text.lines().filter_map(|line| line.parse().ok()).collect();
    seconds.sort_by(f64::total_cmp);
    // Of a hundred the last but one: a single slow write is nobody's fault.
    seconds.get((seconds.len() * 99).div_ceil(100).checked_sub(1)?).map(|seconds| seconds * 1000.0)
}

/// The processors that a process may run on, by its own status: `Cpus_allowed_list: 0-3,6`.
fn cpus(status: &str) -> Option<u32> {
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"))?;
    list.trim().split(',').try_fold(0_u32, |sum, range| {
        let (from, to) = range.split_once('-').unwrap_or((range, range));
        let (from, to): (u32, u32) = (from.parse().ok()?, to.parse().ok()?);
        sum.checked_add(to.checked_sub(from)?.checked_add(1)?)
    })
}

/// The archive of a line of apt's sources, in either form: `URIs: http://…`, `deb [signed-by=…] http://… trixie main`.
fn archive(line: &str) -> Option<String> {
    let rest = match line.strip_prefix("URIs:") {
        Some(rest) => rest,
        None => line.strip_prefix("deb").filter(|rest| rest.starts_with([' ', '\t']))?,
    };
    let rest = rest.trim_start();
    let rest = if rest.starts_with('[') { rest.split_once(']')?.1 } else { rest };
    let url = rest.split_whitespace().next()?;
    (url.starts_with("http") && !url.contains("security")).then(|| url.to_owned())
}

/// Reads `2: host0    inet 192.168.13.45/24 brd …`, or the same with `inet6`. Skips link-local IPv6 addresses.
fn address(line: &str) -> Option<(String, IpAddr, u8)> {
    let mut words = line.split_whitespace();
    let name = words.nth(1)?.split('@').next()?.to_owned();
    let (address, prefix) = words.nth(1)?.split_once('/')?;
    let address: IpAddr = address.parse().ok()?;
    let is_link_local = matches!(address, IpAddr::V6(address) if address.is_unicast_link_local());
    (!is_link_local).then_some((name, address, prefix.parse().ok()?))
}

/// Reads the flags of `2: eth0    inet6 fd00::45/64 scope global dadfailed tentative \ …`.
fn address_fault(line: &str) -> Option<(IpAddr, AddressFault)> {
    let (_, address, _) = address(line).filter(|(_, address, _)| address.is_ipv6())?;
    let faults = [
        ("dadfailed", AddressFault::Duplicate),
        ("tentative", AddressFault::Tentative),
        ("temporary", AddressFault::Temporary),
    ];
    let (_, fault) = faults.into_iter().find(|(flag, _)| line.split_whitespace().skip(4).any(|word| word == *flag))?;
    Some((address, fault))
}

/// Reads `fd00::46 from :: dev eth0 proto kernel src fd00::45 metric 256 pref medium`.
fn source_address(line: &str) -> Option<IpAddr> {
    line.split_whitespace().skip_while(|word| *word != "src").nth(1)?.parse().ok()
}

/// `0 4096 *:2379 *:* users:(("etcd",pid=811,fd=7))`.
fn listener(line: &str) -> Option<Listener> {
    let port = line.split_whitespace().nth(2)?.rsplit(':').next()?.parse().ok()?;
    let program = line.split("((\"").nth(1).and_then(|rest| rest.split('"').next()).unwrap_or("").to_owned();
    let pid = line.split("pid=").nth(1).and_then(|rest| rest.split(',').next()).and_then(|pid| pid.parse().ok());
    Some(Listener { port, program, pid })
}

/// Parses the available blocks, the free blocks including the reserved ones, the total blocks, the block size and the path.
/// Reserved blocks do not count towards the total, as in `df`.
pub(super) fn disk(line: &str) -> Option<(String, Disk)> {
    let mut words = line.splitn(5, ' ');
    let mut number = || words.next()?.parse::<u64>().ok();
    let (available, free, blocks, size) = (number()?, number()?, number()?, number()?);
    let total = blocks.saturating_sub(free.saturating_sub(available));
    Some((words.next()?.to_owned(), Disk { free: available.saturating_mul(size), total: total.saturating_mul(size) }))
}

/// A line of `ip neigh` with a hardware address in it.
fn answering(line: &str) -> Option<String> {
    let mut words = line.split_whitespace().skip_while(|word| *word != "lladdr");
    words.next()?;
    words.next().map(str::to_owned)
}

fn file_fault(word: &str) -> Option<FileFault> {
    match word {
        "missing" => Some(FileFault::Missing),
        "unreadable" => Some(FileFault::Unreadable),
        _ => None,
    }
}

/// Router ids heard; `None` when the host could not listen.
fn vrrp(section: &Section) -> Option<Vec<u8>> {
    (section.code == 0 && section.text != "skipped")
        .then(|| section.text.lines().filter_map(|line| line.trim().parse().ok()).collect())
}

/// Returns the major version in a path such as `/usr/lib/postgresql/17/bin` or `/usr/pgsql-17/bin`.
fn major_in_path(path: &str) -> Option<u16> {
    path.split(['/', '-']).find_map(|part| part.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::SCRIPT;

    /// The second question runs in the same shell, and its `$folder` is PostgreSQL's data folder.
    #[test]
    fn a_look_removes_only_what_it_made() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().to_str().unwrap();
        std::fs::create_dir_all(root.path().join("data/base")).unwrap();
        let looks = SCRIPT.split_once("if [ ! -e /etc/keepalived").unwrap().1.replace("/run", path);
        let script = format!(
            "for name in section vrrp neighbour sync_write; do eval \"$name() {{ :; }}\"; done\n\
             store=$1 vip=192.0.2.1\nif [ ! -e {path}/none{looks}\nfolder=$1/data written=$1/data\n"
        );
        for shell in ["sh", "bash"] {
            let run = std::process::Command::new(shell).args(["-c", &script, "sh", path]).status().unwrap();
            let left: Vec<_> =
                std::fs::read_dir(root.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
            assert!(run.success() && left == ["data"], "{shell} left {left:?}");
        }
    }
}
