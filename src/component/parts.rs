//! Pieces that several systems' desired states are put together from.

use serde::Serialize;

use super::desired::{Activation, Check, Content, DesiredNode, Directory, File, Program};
use super::inputs::{NodeInputs, RenderError};
use super::templates::Templates;
use crate::cluster::{ComponentName, Daemon, InstallMethod, NodeName, Version};

/// A folder.
pub fn directory(path: &str, owner: &str, group: &str, mode: u32) -> Directory {
    Directory { path: path.to_owned(), owner: owner.to_owned(), group: group.to_owned(), mode }
}

/// A file of root's that only root reads.
pub fn file(component: ComponentName, path: &str, text: String, check: Option<Check>, activation: Activation) -> File {
    File {
        component,
        path: path.to_owned(),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o600,
        content: Content::new(text),
        check,
        activation,
    }
}

/// What the template that every unit includes is given: what a daemon can't do, and what the inventory opens.
#[derive(Serialize)]
pub struct Protection<'a> {
    component: &'static str,
    systemd: u16,
    /// The program gets into its own `SELinux` domain as it is started, which `NoNewPrivileges=yes` would prevent.
    own_domain: bool,
    opened: &'a [String],
}

/// The protection of a component's unit; `opened` are the inventory's lines.
pub fn protection<'a>(node: &NodeInputs, component: ComponentName, opened: &'a [String]) -> Protection<'a> {
    let own_domain = Daemon::of(component)
        .is_some_and(|daemon| node.method(daemon) == InstallMethod::Package && node.platform.has_own_domain(daemon));
    Protection { component: component.program(), systemd: node.platform.systemd_version(), own_domain, opened }
}

/// A component's unit. It lies in `/etc/systemd/system`, where it wins over that of a package.
pub fn unit(node: &NodeInputs, component: ComponentName, text: String) -> File {
    let mut argv = vec!["systemd-analyze".to_owned(), "verify".to_owned(), "--man=no".to_owned()];
    // Without it, later versions exit with 0 whatever they find; earlier ones don't know it.
    if node.platform.systemd_version() >= 250 {
        argv.push("--recursive-errors=no".to_owned());
    }
    argv.push("{}".to_owned());
    let check = Check { argv, user: None, keep_name: true };
    let path = format!("/etc/systemd/system/{}", component.unit());
    File { mode: 0o644, ..file(component, &path, text, Some(check), Activation::Unit) }
}

/// The program that says whether a node is still a member of its cluster.
pub const MEMBER: &str = "/usr/local/sbin/quorate-member";

/// The name of the file that makes a unit ask it.
pub const MEMBER_ONLY: &str = "/quorate-member.conf";

/// Returns whether quorate itself writes the systemd drop-in at this path.
pub fn is_own_drop_in(path: &str) -> bool {
    let others = [
        super::patroni::RUNTIME,
        super::patroni::STORAGE_DROP_IN,
        super::patroni::UPGRADE_HOLD,
        super::patroni::site::GUARD_DROP_IN,
        super::pgbackrest::HOLD,
        super::haproxy::LIFECYCLE_DROP_IN,
        super::haproxy::SYSCTL_DROP_IN,
    ];
    path.ends_with(MEMBER_ONLY) || others.contains(&path)
}

#[derive(Serialize)]
struct MemberOnly<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    /// The script that decides whether the service may start, if the node has one.
    question: Option<&'static str>,
    voter: bool,
    vip: bool,
    data: Option<String>,
}

/// Keeps a component off on a host that was taken out of the cluster while it was away, and before its data is there: an addition to its unit, for which no service restarts.
///
/// # Errors
/// [`RenderError`].
pub fn member_only(
    node: &NodeInputs,
    component: ComponentName,
    templates: &Templates,
) -> Result<(Directory, File), RenderError> {
    let cluster = node.inputs.cluster.name.as_str();
    let vip = super::routing::carries_clients(component);
    let data = (component == ComponentName::Patroni).then(|| node.postgresql_data_dir());
    let voter = node.node.runs(ComponentName::Etcd);
    // Only a voter can look itself up in etcd's member list.
    let question = if voter { Some(MEMBER) } else { vip.then_some(super::keepalived::VIP_GUARD) };
    let context = MemberOnly { cluster, node: &node.node.name, question, voter, vip, data };
    let text = templates.render("systemd/member.conf", &context)?;
    let folder = format!("/etc/systemd/system/{component}.service.d");
    let file = file(component, &format!("{folder}{MEMBER_ONLY}"), text, None, Activation::None);
    Ok((directory(&folder, "root", "root", 0o755), File { mode: 0o644, ..file }))
}

/// A check run as root as soon as its program is there.
pub fn check(argv: &[&str]) -> Check {
    Check { argv: argv.iter().map(|&word| word.to_owned()).collect(), user: None, keep_name: false }
}

/// The packages that a daemon needs to run, by the way it is installed.
pub fn packages(node: &NodeInputs, daemon: Daemon) -> Vec<String> {
    let names = match node.method(daemon) {
        InstallMethod::Source | InstallMethod::Release => {
            [node.platform.archive_packages(), node.platform.runtime_packages(daemon)].concat()
        }
        InstallMethod::Package => node.platform.daemon_packages(daemon).to_vec(),
    };
    names.into_iter().map(str::to_owned).collect()
}

/// Returns the folder of a program that quorate brings itself.
pub fn program_root(component: ComponentName, version: Version) -> String {
    format!("/opt/quorate/{component}-{version}")
}

/// The end of the directory of a build with HAProxy's exporter. It lies beside the plain build, which old bundles contain.
pub(super) const WITH_EXPORTER: &str = "+exporter";

/// Follows the version in the directory of a build with Debian's patches. It names the revision in the catalogue.
pub(super) const WITH_PATCHES: &str = "+deb13u6";

/// Returns whether a daemon is built with Debian's patches. A version in the inventory, or a pinned source, means upstream's release.
pub(super) fn has_patches(node: &NodeInputs, daemon: Daemon) -> bool {
    let cluster = node.inputs.cluster;
    daemon == Daemon::Haproxy
        && node.method(daemon) == InstallMethod::Source
        && cluster.haproxy.version.is_none()
        && !cluster.artifacts.pins.iter().any(|pin| pin.component == daemon && pin.version == node.version(daemon))
}

/// Returns the directory of a daemon on a node.
pub(super) fn daemon_root(node: &NodeInputs, daemon: Daemon) -> String {
    let has_exporter = daemon == Daemon::Haproxy && node.inputs.cluster.has_haproxy_exporter();
    program_root(daemon.component(), node.version(daemon))
        + if has_patches(node, daemon) { WITH_PATCHES } else { "" }
        + if has_exporter { WITH_EXPORTER } else { "" }
}

/// Returns the version of a program in such a folder, such as `/opt/quorate/etcd-3.6.16/bin/etcd`.
pub fn program_version(component: ComponentName, program: &str) -> Option<Version> {
    let (name, _) = program.strip_prefix("/opt/quorate/")?.split_once('/')?;
    Version::parse(name.split('+').next()?.strip_prefix(component.as_str())?.strip_prefix('-')?).ok()
}

/// A program under `/opt/quorate` with links to its executables in `/usr/local`; none if a package brings it.
pub fn program(node: &NodeInputs, daemon: Daemon, names: &[&str]) -> Vec<Program> {
    let (component, method, version, folder) =
        (daemon.component(), node.method(daemon), node.version(daemon), daemon.folder());
    if method == InstallMethod::Package {
        return Vec::new();
    }
    let link = |name: &&str| (format!("/usr/local/{folder}/{name}"), format!("{folder}/{name}"));
    let root = daemon_root(node, daemon);
    vec![Program { component, method, version, interpreter: None, root, links: names.iter().map(link).collect() }]
}

/// Names of nodes for people, if there are any.
pub fn names<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> String {
    let names: Vec<&str> = nodes.into_iter().map(NodeName::as_str).collect();
    if names.is_empty() { "nobody".to_owned() } else { names.join(" ") }
}

/// Returns the names of nodes with commas between them.
pub fn listed<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> String {
    nodes.into_iter().map(NodeName::as_str).collect::<Vec<_>>().join(", ")
}

/// Joins a component's part to what the node already has; what both name is kept once.
pub fn merge(whole: &mut DesiredNode, part: DesiredNode) {
    fn join<T: PartialEq>(whole: &mut Vec<T>, part: Vec<T>) {
        for item in part {
            if !whole.contains(&item) {
                whole.push(item);
            }
        }
    }
    join(&mut whole.packages, part.packages);
    join(&mut whole.accounts, part.accounts);
    join(&mut whole.directories, part.directories);
    whole.files.extend(part.files);
    join(&mut whole.programs, part.programs);
    join(&mut whole.services, part.services);
    join(&mut whole.masked, part.masked);
    join(&mut whole.reload_only_services, part.reload_only_services);
    join(&mut whole.repositories, part.repositories);
    join(&mut whole.booleans, part.booleans);
    whole.labelled |= part.labelled;
}
