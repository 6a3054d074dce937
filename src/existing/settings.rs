//! The inventory keys that have a counterpart in the existing cluster. `adopt inspect` writes them, and the findings compare them.

use std::path::Path;

use super::{Existing, ExistingHost, OldMember, OldPatroni, OldRoute, Program};
use crate::cluster::{Cluster, Durability, Namespace, Node, NodeName, full_prefix, quantity};
use crate::health::truth;

/// The highest lag limit that an inventory can have. It stands for a port without a limit.
pub const NO_LAG_LIMIT: u64 = 1 << 40;

/// The highest idle timeout that an inventory can have.
const NO_TIMEOUT: u32 = 30 * 86_400;

/// The default of `etcd.data_dir`, and the directory for a host on which the old etcd uses that one.
const ETCD_DIRECTORIES: [&str; 2] = ["/var/lib/etcd/data", "/var/lib/quorate-etcd/data"];

/// How an inventory's value is compared with the old one.
#[derive(Clone, Copy)]
enum Reader {
    /// The old cluster has no such value, so the user may choose another.
    Proposal,
    Cluster(fn(&Cluster) -> String),
    Node(fn(&Node) -> String),
}

/// A key of the inventory with the value that describes the existing cluster.
#[derive(Clone)]
pub struct Setting {
    /// The node, for a key below `nodes[]`.
    pub node: Option<NodeName>,
    /// The key, with its section.
    pub key: &'static str,
    /// The value, as the inventory writes it.
    pub value: String,
    /// Whether adoption cannot change it. Another value of any other key is a loss.
    pub is_fixed: bool,
    reader: Reader,
}

impl Setting {
    /// Returns the inventory's value if it is another one.
    pub fn difference(&self, cluster: &Cluster) -> Option<String> {
        let value = match self.reader {
            Reader::Proposal => return None,
            Reader::Cluster(read) => read(cluster),
            Reader::Node(read) => read(cluster.node(self.node.as_ref()?)?),
        };
        (value != self.value).then_some(value)
    }
}

fn with_unit(number: u64, units: &[(&str, u64)]) -> String {
    let unit = units.iter().find(|(_, size)| number > 0 && number.is_multiple_of(*size));
    unit.map_or_else(|| number.to_string(), |(name, size)| format!("{}{name}", number / size))
}

/// Formats a number of bytes as an inventory writes it.
pub fn size(bytes: u64) -> String {
    with_unit(bytes, &[("TB", 1 << 40), ("GB", 1 << 30), ("MB", 1 << 20), ("kB", 1 << 10)])
}

fn time(seconds: u32) -> String {
    with_unit(seconds.into(), &[("d", 86_400), ("h", 3600), ("min", 60), ("s", 1)])
}

fn shown(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "none".to_owned(), |value| value.to_string())
}

#[derive(Default)]
struct Settings(Vec<Setting>);

impl Settings {
    fn push(&mut self, key: &'static str, value: &dyn ToString, is_fixed: bool, reader: Reader) {
        self.0.push(Setting { node: None, key, value: value.to_string(), is_fixed, reader });
    }

    fn fixed(&mut self, key: &'static str, value: &dyn ToString, read: fn(&Cluster) -> String) {
        self.push(key, value, true, Reader::Cluster(read));
    }

    fn kept(&mut self, key: &'static str, value: &dyn ToString, read: fn(&Cluster) -> String) {
        self.push(key, value, false, Reader::Cluster(read));
    }

    fn proposed(&mut self, key: &'static str, value: &dyn ToString) {
        self.push(key, value, false, Reader::Proposal);
    }

    fn of_node(&mut self, host: &ExistingHost, key: &'static str, value: &dyn ToString, read: fn(&Node) -> String) {
        let node = Some(host.name.clone());
        self.0.push(Setting { node, key, value: value.to_string(), is_fixed: false, reader: Reader::Node(read) });
    }

    fn dynamic(&mut self, patroni: &OldPatroni) {
        let number = |path: &str| patroni.get(path).and_then(|text| text.parse::<u32>().ok());
        self.fixed("cluster", &patroni.scope, |new| new.name.to_string());
        self.fixed("durability", &patroni.durability(), |new| new.durability.to_string());
        self.kept("timings.ttl", &time(number("/ttl").unwrap_or(30)), |new| time(new.timings.ttl));
        self.kept("timings.loop_wait", &time(number("/loop_wait").unwrap_or(10)), |new| time(new.timings.loop_wait));
        let retry = time(number("/retry_timeout").unwrap_or(10));
        self.kept("timings.retry_timeout", &retry, |new| time(new.timings.retry_timeout));
        let start = time(number("/primary_start_timeout").or_else(|| number("/master_start_timeout")).unwrap_or(300));
        self.kept("timings.primary_start_timeout", &start, |new| time(new.primary_start_timeout()));
        self.kept("patroni.failsafe_mode", &patroni.is_on("/failsafe_mode"), |new| {
            new.patroni.failsafe_mode.to_string()
        });
        if patroni.durability() == Durability::Async {
            let lag = patroni.get("/maximum_lag_on_failover").and_then(|text| text.parse().ok()).unwrap_or(1 << 20);
            self.kept("patroni.maximum_lag_on_failover", &size(lag), |new| size(new.patroni.maximum_lag_on_failover));
        } else {
            let count = number("/synchronous_node_count").unwrap_or(1).max(1);
            self.fixed("patroni.synchronous_node_count", &count, |new| new.patroni.synchronous_node_count.to_string());
        }
    }

    fn member(&mut self, host: &ExistingHost, member: &OldMember) {
        self.fixed("patroni.port", &member.api_port(), |new| new.patroni.port.to_string());
        if let Some(namespace) = member.get("/namespace").and_then(|path| Namespace::new(path.trim_matches('/')).ok()) {
            self.proposed("patroni.namespace", &namespace);
        }
        self.kept("patroni.watchdog", &host.watchdog(), |new| new.patroni.watchdog.to_string());
        if let Some(rate) = member.effective("/postgresql/basebackup/max-rate") {
            let kilobytes = quantity::whole(&rate, "kB").or_else(|| quantity::whole(&format!("{rate}B"), "kB"));
            let rate = kilobytes.and_then(|rate| u64::try_from(rate).ok()).map_or(rate, |rate| size(rate << 10));
            self.kept("patroni.copy_rate", &rate, |new| shown(new.patroni.copy_rate.map(size)));
        }
        // The priority 0 means the same as the tag that excludes the member.
        let priority = |tag: &str| member.get(tag).and_then(|text| text.parse::<i64>().ok());
        let excludes = |tag: &str, rank: &str| member.is_on(tag) || priority(rank).is_some_and(|rank| rank <= 0);
        let upstream = member.get("/tags/replicatefrom").filter(|name| truth(name).is_none() && !name.is_empty());
        let nofailover = excludes("/tags/nofailover", "/tags/failover_priority");
        let nosync = excludes("/tags/nosync", "/tags/sync_priority") || upstream.is_some();
        self.of_node(host, "tags.nofailover", &nofailover, |new| new.tags.nofailover.to_string());
        self.of_node(host, "tags.nosync", &nosync, |new| new.tags.nosync.to_string());
        self.of_node(host, "tags.noloadbalance", &member.is_on("/tags/noloadbalance"), |new| {
            new.tags.noloadbalance.to_string()
        });
        self.of_node(host, "tags.clonefrom", &member.is_on("/tags/clonefrom"), |new| new.tags.clonefrom.to_string());
        if let Some(rank) = priority("/tags/failover_priority").filter(|_| !nofailover) {
            self.of_node(host, "tags.failover_priority", &rank, |new| new.tags.priority().to_string());
        }
        if let Some(rank) = priority("/tags/sync_priority").filter(|_| !nosync) {
            self.of_node(host, "tags.sync_priority", &rank, |new| new.tags.sync_priority.unwrap_or(1).to_string());
        }
        if let Some(name) = upstream {
            self.of_node(host, "tags.replicatefrom", &name, |new| shown(new.tags.replicatefrom.as_ref()));
        }
    }

    fn etcd(&mut self, existing: &Existing) {
        let old = || existing.hosts.iter().filter_map(|host| Some((host, host.etcd.as_ref()?)));
        let replaced = old().find(|(host, _)| host.service(Program::Etcd).is_some()).map(|(_, etcd)| etcd);
        self.proposed(
            "etcd.client_port",
            &replaced.map_or_else(|| existing.free_port(2379, 10), |etcd| etcd.client_port),
        );
        self.proposed("etcd.peer_port", &replaced.map_or_else(|| existing.free_port(2380, 10), |etcd| etcd.peer_port));
        let [usual, other] = ETCD_DIRECTORIES;
        if old().any(|(_, etcd)| {
            Path::new(usual).starts_with(&etcd.data_dir) || Path::new(&etcd.data_dir).starts_with(usual)
        }) {
            self.proposed("etcd.data_dir", &other);
        }
        if let Some(heartbeat) = replaced.and_then(|etcd| etcd.heartbeat_ms) {
            self.kept("etcd.heartbeat_ms", &heartbeat, |new| new.etcd.heartbeat_ms.to_string());
        }
        if let Some(election) = replaced.and_then(|etcd| etcd.election_ms) {
            self.kept("etcd.election_ms", &election, |new| new.etcd.election_ms.to_string());
        }
    }

    /// The findings compare the ports and what they lead to route by route.
    fn haproxy(&mut self, existing: &Existing) {
        let [primary, replicas] = existing.main_routes();
        let port =
            |route: Option<&OldRoute>, first| route.map_or_else(|| existing.free_port(first, 10), |route| route.port);
        self.proposed("haproxy.primary_port", &port(primary, 5000));
        self.proposed("haproxy.replica_port", &port(replicas, 5001));
        let stats = existing.hosts.iter().find_map(|host| host.haproxy.as_ref()?.stats_port);
        self.proposed("haproxy.stats_port", &stats.unwrap_or_else(|| existing.free_port(7000, 10)));
        if let Some(route) = replicas {
            self.proposed("haproxy.replica_max_lag", &size(route.max_lag.unwrap_or(NO_LAG_LIMIT)));
            self.proposed("haproxy.replica_balance", &if route.balance == "source" { "source" } else { "leastconn" });
        }
        let routes = existing.routes();
        if routes.is_empty() {
            return;
        }
        // All ports share these keys. The longest timeout disconnects no client that could stay connected before.
        let values = |name: &'static str| routes.iter().map(move |(_, route)| route.timings.get(name).copied());
        let idle =
            |name| values(name).map(|value| value.filter(|value| *value > 0).unwrap_or(NO_TIMEOUT)).fold(0, u32::max);
        self.kept("haproxy.timeout_client", &time(idle("client")), |new| time(new.haproxy.timeout_client));
        self.kept("haproxy.timeout_server", &time(idle("server")), |new| time(new.haproxy.timeout_server));
        if let Some(timeout) = values("connect").flatten().max() {
            self.kept("haproxy.timeout_connect", &time(timeout), |new| time(new.haproxy.timeout_connect));
        }
        if let Some(timeout) = values("queue").flatten().max() {
            self.kept("haproxy.timeout_queue", &time(timeout), |new| time(new.haproxy.timeout_queue));
        }
        let check = |name: &str, default| primary.and_then(|route| route.timings.get(name).copied()).unwrap_or(default);
        self.kept("timings.check_interval", &time(check("inter", 2)), |new| time(new.timings.check_interval));
        self.kept("timings.check_fall", &check("fall", 3), |new| new.timings.check_fall.to_string());
        self.kept("timings.check_rise", &check("rise", 2), |new| new.timings.check_rise.to_string());
    }

    fn keepalived(&mut self, existing: &Existing) {
        let mut all: Vec<_> =
            existing.hosts.iter().filter_map(|host| Some((host, host.keepalived.as_ref()?))).collect();
        all.sort_by_key(|(_, old)| std::cmp::Reverse(old.priority));
        for (host, old) in &all {
            if let Some((address, prefix)) = old.addresses.first() {
                self.fixed("vip.address", address, |new| shown(new.vip().map(|vip| vip.address)));
                if *prefix < full_prefix(*address) {
                    self.kept("vip.prefix", prefix, |new| shown(new.vip().and_then(|vip| vip.prefix)));
                }
            }
            if let Some(interface) = &old.interface {
                self.of_node(host, "interface", interface, |new| shown(new.interface.as_ref()));
            }
            if let Some(id) = old.router_id {
                self.proposed("keepalived.router_id", &id);
            }
            if let Some(interval) = old.advert_interval {
                self.kept("timings.advert_interval", &time(interval), |new| time(new.timings.advert_interval));
            }
        }
        if !all.is_empty() {
            self.proposed(
                "keepalived.order",
                &all.iter().map(|(host, _)| host.name.as_str()).collect::<Vec<_>>().join(", "),
            );
        }
    }
}

impl ExistingHost {
    /// Returns the value of `patroni.watchdog` that keeps its behavior. Unlike Patroni, quorate's `automatic` provides a device.
    pub fn watchdog(&self) -> &'static str {
        let Some(member) = &self.member else { return "off" };
        match member.effective("/watchdog/mode").unwrap_or_else(|| "automatic".to_owned()).to_lowercase().as_str() {
            "require" | "required" => "required",
            "auto" | "automatic" if self.has_watchdog => "automatic",
            _ => "off",
        }
    }
}

impl Existing {
    /// Returns the keys that describe the cluster. A key appears once for each host that has a value for it, with the primary first.
    pub fn settings(&self) -> Vec<Setting> {
        let mut all = Settings::default();
        match &self.patroni {
            Some(patroni) => all.dynamic(patroni),
            None => all.proposed("patroni.port", &self.free_port(8008, 10)),
        }
        for (host, server) in self.servers() {
            all.fixed("postgresql.version", &server.major, |new| shown(new.postgresql.version));
            if host.has_pgdg_package {
                all.proposed("postgresql.packages", &"pgdg");
            }
            all.fixed("postgresql.port", &server.port, |new| new.postgresql.port.to_string());
            all.fixed("postgresql.data_dir", &server.data_dir, |new| {
                shown(new.postgresql.data_dir.as_ref().map(|path| path.display()))
            });
            if let Some(link) = &server.wal_link {
                let directory = link.strip_suffix("/pg_wal").unwrap_or(link);
                if directory != link {
                    all.kept("postgresql.wal_dir", &directory, |new| {
                        shown(new.postgresql.wal_dir.as_ref().map(|path| path.display()))
                    });
                }
            }
            if let Some(member) = &host.member {
                all.member(host, member);
            }
        }
        all.etcd(self);
        all.haproxy(self);
        all.keepalived(self);
        all.0
    }
}
