//! Checks that each host has the programs and files of its own roles, and none of the others.

use super::cluster::Cluster;

/// The paths that belong to one role, as shell patterns.
struct RoleFiles {
    role: &'static str,
    unit: &'static str,
    /// The main configuration file. It is removed together with the role.
    configuration: &'static str,
    /// Other paths that a node with the role has.
    installed: &'static str,
    /// Paths that only a node with the role may have.
    optional: &'static str,
}

const ROLES: [RoleFiles; 4] = [
    RoleFiles {
        role: "etcd",
        unit: "etcd",
        configuration: "/etc/etcd/etcd.env",
        installed: "/opt/quorate/etcd-* /usr/local/bin/etcd /var/lib/etcd",
        optional: "/etc/etcd/tls/token.key",
    },
    RoleFiles {
        role: "postgresql",
        unit: "patroni",
        configuration: "/etc/patroni/patroni.yml",
        installed: "/opt/quorate/patroni-* /etc/patroni /usr/lib/postgresql /usr/bin/psql /var/lib/postgresql",
        optional: "/etc/pgbackrest /usr/bin/pgbackrest /usr/local/sbin/quorate-backup",
    },
    RoleFiles {
        role: "haproxy",
        unit: "haproxy",
        configuration: "/etc/haproxy/haproxy.cfg",
        installed: "/opt/quorate/haproxy-* /usr/local/sbin/haproxy /etc/haproxy",
        optional: "",
    },
    RoleFiles {
        role: "keepalived",
        unit: "keepalived",
        configuration: "/etc/keepalived/keepalived.conf",
        installed: "/opt/quorate/keepalived-* /usr/local/sbin/keepalived /usr/libexec/keepalived /etc/keepalived",
        optional: "",
    },
];

impl RoleFiles {
    fn service_files(&self) -> String {
        format!("{} /etc/systemd/system/{}.service", self.configuration, self.unit)
    }
}

/// Returns the patterns that exist on a host, or with `exists` false, those that do not.
fn paths(cluster: &Cluster, node: &str, patterns: &str, exists: bool) -> String {
    let operator = if exists { "!" } else { "" };
    let script = format!("for path in {patterns}; do [ {operator} -e \"$path\" ] || echo \"$path\"; done");
    cluster.lab.root(node, &script).exits(0).out
}

/// Asserts that each of `nodes` has the files of its roles and no others. The nodes must never have had another role.
#[track_caller]
pub(crate) fn assert_only_own_roles(cluster: &Cluster, nodes: &[String]) {
    for node in nodes {
        for files in &ROLES {
            let (role, required) = (files.role, format!("{} {}", files.service_files(), files.installed));
            if cluster.has_role(node, role) {
                assert_eq!(paths(cluster, node, &required, false), "", "{node} lacks files of the role {role}");
            } else {
                let all = format!("{required} {}", files.optional);
                assert_eq!(paths(cluster, node, &all, true), "", "{node} has files of the role {role}");
            }
        }
    }
}

/// Asserts that a role's service is stopped on a node, and that its unit and configuration are gone. Packages and data may remain.
#[track_caller]
pub(crate) fn assert_removed(cluster: &Cluster, node: &str, role: &str) {
    let files = ROLES.iter().find(|files| files.role == role).expect("a role");
    let state = cluster.lab.root(node, &format!("systemctl is-active {}", files.unit)).out;
    assert!(matches!(state.trim(), "inactive" | "failed"), "{} on {node} is {state}", files.unit);
    assert_eq!(paths(cluster, node, &files.service_files(), true), "", "{node} still has files of the role {role}");
}

/// Asserts that no role is left on any node.
#[track_caller]
pub(crate) fn assert_all_removed(cluster: &Cluster) {
    for node in cluster.nodes() {
        for files in &ROLES {
            assert_removed(cluster, &node, files.role);
        }
    }
}
