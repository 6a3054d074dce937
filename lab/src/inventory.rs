//! The inventory of a lab: what `quorate -i "$(quorate lab path)/inventory.yml"` reads.

use std::fmt::Write;
use std::path::PathBuf;

use super::like::{Like, Rhel};
use super::spec::{Lab, LabName, Suite};
use super::{pgdg, ssh, ubuntu};

/// The inventory's file.
pub(super) fn path(name: &LabName) -> PathBuf {
    name.folder().join("inventory.yml")
}

/// The inventory's text. Names and addresses are the lab's own; what comes from outside is quoted.
pub(super) fn render(lab: &Lab) -> String {
    // keepalived cannot move an address between subnets.
    let vip = if lab.uses_second_subnet() { "none".to_owned() } else { lab.vip_address().to_string() };
    let mut text = format!(
        "# The inventory of lab {name}. You can edit it: `quorate lab up` does not overwrite it.\n\
         cluster: lab\nvip: {vip}\n\nssh:\n  user: {user}\n  key: {key}\n  config: {config}\n\nnodes:\n",
        name = lab.name,
        user = ssh::USER,
        key = ssh::key(&lab.name).display(),
        config = ssh::config(&lab.name).display(),
    );
    for node in &lab.nodes {
        let _ = writeln!(text, "  - name: {}\n    address: {}", node.name, lab.address(node));
    }
    let version = match (lab.like, lab.suite) {
        (Some(Like::Rhel(Rhel::Rhel9)), _) => Some(15),
        (Some(Like::Rhel(Rhel::Rhel8)), _) | (None, Suite::Bullseye) => Some(13),
        (Some(Like::Ubuntu(_)), _) => Some(ubuntu::POSTGRESQL),
        (None, suite) if lab.has_pgdg() => pgdg::postgresql(suite).ok(),
        _ => None,
    };
    if let Some(version) = version {
        let _ = writeln!(text, "\npostgresql:\n  version: {version}");
    }
    if lab.has_pgdg() || matches!(lab.like, Some(Like::Ubuntu(_))) {
        text.push_str("  packages: pgdg\n");
    }
    let _ = write!(
        text,
        "\n# Download the upstream source tarballs from the Debian mirror that this machine uses.\nartifacts:\n  debian_archive: {}\n",
        quoted(&lab.archive)
    );
    // The first of a list; Go's words for no proxy are none.
    let proxy = std::env::var("GOPROXY").unwrap_or_default();
    if let Some(proxy) = proxy.split([',', '|']).next().filter(|proxy| proxy.starts_with("http")) {
        let _ = writeln!(text, "  go_proxy: {}", quoted(proxy));
    }
    text
}

/// A text in quotes, as YAML and JSON have them.
fn quoted(text: &str) -> serde_json::Value {
    serde_json::Value::from(text)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn the_inventory_names_the_version_that_the_hosts_have_and_their_archive() {
        let lab = Lab {
            name: "test".parse().unwrap(),
            suite: Suite::Bookworm,
            like: Some(Like::Rhel(Rhel::Rhel9)),
            nodes: Lab::new_nodes(3, &[]).unwrap(),
            ipv6: false,
            vip: Lab::default_vip(),
            gateway: Lab::default_gateway(),
            archive: "http://archive.example/debian".to_owned(),
            uplink: Ipv4Addr::LOCALHOST,
            image: PathBuf::new(),
            repository: None,
            base: None,
        };
        let read: serde_json::Value = serde_yaml::from_str(&render(&lab)).unwrap();
        assert_eq!(read["postgresql"]["version"], 15);
        assert_eq!(read["artifacts"]["debian_archive"], "http://archive.example/debian");
        assert_eq!(read["vip"], "192.168.13.48");
        let routed = Lab { nodes: Lab::new_nodes(3, &["db03".to_owned()]).unwrap(), ..lab.clone() };
        let read: serde_json::Value = serde_yaml::from_str(&render(&routed)).unwrap();
        assert_eq!(read["vip"], "none");
        assert_eq!(read["nodes"][2]["address"], "192.168.14.47");
        let read: serde_json::Value = serde_yaml::from_str(&render(&Lab { ipv6: true, ..lab.clone() })).unwrap();
        assert_eq!(read["vip"], "fd00:13::48");
        assert_eq!(read["nodes"][2]["address"], "fd00:13::47");
        let ubuntu = Lab { like: Some(Like::Ubuntu(crate::Ubuntu::Ubuntu24)), ..lab.clone() };
        let read: serde_json::Value = serde_yaml::from_str(&render(&ubuntu)).unwrap();
        assert_eq!(read["postgresql"], serde_json::json!({"version": 17, "packages": "pgdg"}));
        let served = Lab { like: None, repository: Some(PathBuf::new()), ..lab.clone() };
        let read: serde_json::Value = serde_yaml::from_str(&render(&served)).unwrap();
        assert_eq!(read["postgresql"], serde_json::json!({"version": 15, "packages": "pgdg"}));
        let read: serde_json::Value = serde_yaml::from_str(&render(&Lab { like: None, ..lab })).unwrap();
        assert!(read.get("postgresql").is_none());
    }
}
