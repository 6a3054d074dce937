//! Values to the model, where that is more than each field taking its own key: nothing is judged here.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::rc::Rc;

use super::schema::Host;
use super::tree::Span;
use super::value::{Data, NoBackups, NoVip, Take, Value, get, list, read, text};
use crate::cluster::settings::{Haproxy, Keepalived};
use crate::cluster::{
    Artifacts, Cluster, ClusterName, DefaultArchiveMode, Durability, EntryAddress, Firewall, Migration, Node, NodeName,
    NodeRole, Pgbouncer, Pin, PinKind, Pinned, PinnedFile, Preset, SecretName, SecretSource, Tags, Timings, Tls,
    TlsOrigin, Transition, Vip, WithoutBackups,
};

/// The default of `haproxy.health_port` in a cluster without a VIP.
const HEALTH_PORT: u16 = 8404;

/// Makes the cluster; `None` if there is no usable name (which was reported already).
pub(super) fn cluster(root: &Value, file: &Path) -> Option<Cluster> {
    let root = Some(root);
    let secrets = get(root, "secrets");
    let entry = entry(root)?;
    let vip = if let EntryAddress::Vip(vip) = &entry { Some(vip.address) } else { None };
    // 51 is what samples use; it stands in only where the VIP's last byte is no router id.
    let last_byte = vip.map(|address| match address {
        IpAddr::V4(address) => address.octets()[3],
        IpAddr::V6(address) => address.octets()[15],
    });
    let router_id = last_byte.filter(|byte| *byte != 0).map_or(51, i64::from);
    let mut keepalived =
        Keepalived::take(Some(&joined([get(root, "keepalived"), Some(&one("router_id", router_id))])))?;
    let mut nodes: Vec<Node> =
        list(root, "nodes").iter().filter_map(|value| node(Some(value), get(root, "ssh"), vip.is_some())).collect();
    for name in &mut keepalived.order {
        if let Some(node) = nodes.iter().find(|node| node.name.as_str().eq_ignore_ascii_case(name.as_str())) {
            name.clone_from(&node.name);
        }
    }
    order_candidates(&mut nodes, &keepalived.order);
    let mut haproxy: Haproxy = read(root, "haproxy")?;
    haproxy.health_port = haproxy.health_port.or(vip.is_none().then_some(HEALTH_PORT));
    let mut pgbouncer: Pgbouncer = read(root, "pgbouncer")?;
    pgbouncer.enabled &= get(root, "pgbouncer").is_some();
    for node in &mut nodes {
        node.has_pooler = pgbouncer.enabled && node.has_role(NodeRole::Proxy);
    }
    let durability = read(root, "durability");
    let mut cluster = Cluster {
        name: read(root, "cluster").or_else(|| ClusterName::new("unnamed").ok())?,
        nodes,
        entry,
        site: read(root, "site")?,
        migrate: migration(root),
        templates: read(root, "templates"),
        durability: Durability::Sync,
        has_default_durability: durability.is_none(),
        tls: read(root, "tls").unwrap_or(Tls::Allow),
        tls_origin: if get(root, "tls").is_some() { TlsOrigin::Inventory } else { TlsOrigin::Default },
        server_certificate: None,
        transition: Transition::NONE,
        default_archive_mode: DefaultArchiveMode::On,
        firewall: read(root, "firewall").or_else(|| Firewall::take(None))?,
        monitoring: read(root, "monitoring")?,
        timings: timings(get(root, "timings"))?,
        etcd: read(root, "etcd")?,
        postgresql: read(root, "postgresql")?,
        patroni: read(root, "patroni")?,
        haproxy,
        pgbouncer,
        keepalived,
        backup: read(root, "backup")?,
        without_backups: read::<NoBackups>(root, "backup").map_or(WithoutBackups::Unstated, |_| WithoutBackups::Chosen),
        artifacts: artifacts(root)?,
        secrets_file: read(secrets, "file").unwrap_or_else(|| file.with_extension("secrets.yml")),
        secrets_command: read(secrets, "command")?,
        secrets_editor: read(secrets, "edit")?,
        secret_sources: SecretName::of_section()
            .map(|name| name.key())
            .filter_map(|key| Some((key.clone(), SecretSource::take(Some(get(secrets, &key)?))?)))
            .collect(),
    };
    cluster.durability = durability.unwrap_or_else(|| cluster.default_durability());
    Some(cluster)
}

/// Reads the entry address. If `vip` is missing or invalid, the remaining rules assume a VIP.
fn entry(root: Option<&Value>) -> Option<EntryAddress> {
    if read::<NoVip>(root, "vip").is_some() {
        return Some(read(root, "balancer").map_or(EntryAddress::Proxies, EntryAddress::Balancer));
    }
    let (written, placeholder) = (get(root, "vip"), one("address", IpAddr::V4(Ipv4Addr::UNSPECIFIED)));
    let name = dns_name(written).map(|name| one("name", name.to_ascii_lowercase()));
    Vip::take(Some(&joined([written, name.as_ref(), Some(&placeholder)]))).map(EntryAddress::Vip)
}

/// Reads `migrate`. What its `ssh` does not say is in the common one.
fn migration(root: Option<&Value>) -> Option<Migration> {
    let written = Some(get(root, "migrate")?);
    let ssh = joined([get(written, "ssh"), get(root, "ssh"), Some(&one("host", String::new()))]);
    Migration::take(Some(&joined([Some(&group("ssh", ssh)), written])))
}

/// Returns the `address` of a node or of the VIP, if it is written as a DNS name.
fn dns_name(owner: Option<&Value>) -> Option<&str> {
    text(owner, "address").filter(|text| matches!(text.parse(), Ok(Host::Name(_))))
}

/// Sorts the VIP candidates by `keepalived.order`. All other nodes keep their positions.
fn order_candidates(nodes: &mut [Node], order: &[NodeName]) {
    let mut candidates: Vec<Node> =
        nodes.iter().filter(|node| node.has_role(NodeRole::VipCandidate)).cloned().collect();
    // A stable sort: nodes that the order does not name keep their places behind those that it does.
    candidates.sort_by_key(|node| order.iter().position(|name| *name == node.name).unwrap_or(order.len()));
    for (place, node) in nodes.iter_mut().filter(|node| node.has_role(NodeRole::VipCandidate)).zip(candidates) {
        *place = node;
    }
}

/// Returns the roles of an entry of `nodes`.
pub(super) fn roles(node: Option<&Value>, has_vip: bool) -> BTreeSet<NodeRole> {
    get(node, "roles").and_then(|_| read(node, "roles")).unwrap_or_else(|| NodeRole::defaults(has_vip))
}

/// Reads `artifacts`. A pinned source archive of etcd, which earlier releases used, causes a warning and is dropped here.
fn artifacts(root: Option<&Value>) -> Option<Artifacts> {
    let mut artifacts: Artifacts = read(root, "artifacts")?;
    artifacts.pins.retain(|pin| !(pin.component.had_source_archive() && matches!(pin.what, Pinned::Source(_))));
    Some(artifacts)
}

/// The timings: what is written counts before the preset. The defaults of their table are those of `normal`.
fn timings(written: Option<&Value>) -> Option<Timings> {
    let of_preset: &[(&'static str, i64)] = match Timings::take(written)?.preset {
        Preset::Safe => &[("ttl", 60), ("retry_timeout", 25), ("check_interval", 3), ("advert_interval", 2)],
        Preset::Normal => &[],
        Preset::Fast => &[("ttl", 20), ("loop_wait", 5), ("retry_timeout", 5), ("check_interval", 1)],
    };
    let groups = of_preset.iter().map(|(key, seconds)| one(key, *seconds));
    let of_preset = groups.fold(joined([]), |all, group| joined([Some(&all), Some(&group)]));
    Timings::take(Some(&joined([written, Some(&of_preset)])))
}

/// A node; what its own `ssh` does not say is in the common one.
fn node(node: Option<&Value>, common: Option<&Value>, has_vip: bool) -> Option<Node> {
    let (address, name) = (read::<IpAddr>(node, "address")?, dns_name(node));
    let host = one("host", name.map_or_else(|| address.to_string(), str::to_owned));
    let ssh = joined([get(node, "ssh"), common, Some(&host)]);
    let written = Node::take(Some(&joined([Some(&group("ssh", ssh)), node])))?;
    let mut node = Node { roles: roles(node, has_vip), dns_name: name.map(str::to_ascii_lowercase), ..written };
    // The rules warn about keys for a role that the node does not have.
    if !node.has_role(NodeRole::Database) {
        node.tags = Tags::take(None)?;
        node.parameters.clear();
        node.delay = None;
    }
    node.complete_replica_settings();
    if !node.has_role(NodeRole::VipCandidate) {
        node.interface = None;
    }
    Some(node)
}

/// One group of several: where two have the same key, the first one's counts.
fn joined<const COUNT: usize>(groups: [Option<&Value>; COUNT]) -> Value {
    let entries = groups.into_iter().flatten().filter_map(|group| match &group.data {
        Data::Section(entries) => Some(entries.clone()),
        _ => None,
    });
    Value { data: Data::Section(entries.flatten().collect()), span: Span::START, is_quoted: false }
}

/// A group with one key.
fn group(key: &'static str, value: Value) -> Value {
    Value { data: Data::Section(vec![(key, Span::START, value)]), span: Span::START, is_quoted: false }
}

/// A group with one key, whose value follows from other keys.
fn one<T: 'static>(key: &'static str, value: T) -> Value {
    group(key, Value { data: Data::One(String::new(), Rc::new(value)), span: Span::START, is_quoted: false })
}

impl Take for SecretSource {
    fn take(value: Option<&Value>) -> Option<Self> {
        let command: Vec<String> = read(value, "command")?;
        Some(if let Some(path) = read(value, "file") {
            Self::File(path)
        } else if let Some(name) = read(value, "env_file") {
            Self::EnvFile(name)
        } else if command.is_empty() {
            Self::SecretsFile
        } else {
            Self::Command(command)
        })
    }
}

/// A pin that the rules let through; those that they refuse are none.
impl Take for Pin {
    fn take(value: Option<&Value>) -> Option<Self> {
        let file = || {
            let file = text(value, "file")?.to_owned();
            Some(PinnedFile { file, sha256: read(value, "sha256")?, url: read(value, "url")? })
        };
        Some(Self {
            component: read(value, "component")?,
            version: read(value, "version")?,
            what: match read(value, "kind")? {
                PinKind::Source => Pinned::Source(file()?),
                PinKind::Release => Pinned::Release(read(value, "arch")?, file()?),
                PinKind::Modules => Pinned::Modules(read(value, "file")?),
                PinKind::Requirements => Pinned::Requirements(read(value, "file")?),
            },
        })
    }
}
