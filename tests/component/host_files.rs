//! The files that protect the cluster from systemd-networkd, unattended-upgrades and udev.

#![allow(clippy::unwrap_used, reason = "a test fails if it cannot render")]

use quorate::cluster::{Cluster, InstallMethod, OsFamily, Watchdog};
use quorate::component::{Inputs, Templates, desired};

use crate::common;

/// Returns the lines of a rendered file without its comments, or `None` if the file is not rendered.
fn rendered(cluster: &Cluster, family: OsFamily, network_file: Option<&str>, path: &str) -> Option<Vec<String>> {
    let os = match family {
        OsFamily::Debian => common::os(family, "ubuntu", "24.04"),
        OsFamily::Rhel => common::os(family, "rhel", "9.7"),
    };
    let mut facts = common::facts(cluster, &os);
    for facts in facts.values_mut() {
        facts.network_file = network_file.map(str::to_owned);
    }
    let inputs = Inputs { cluster, facts: &facts, secrets: &common::secrets(cluster) };
    let desired = desired(&inputs, &Templates::embedded().unwrap()).unwrap();
    let file = desired.nodes.values().next().unwrap().files.iter().find(|file| file.path == path)?;
    Some(
        file.content
            .expose()
            .lines()
            .filter(|line| !line.starts_with('#'))
            .map(|line| line.trim().to_owned())
            .collect(),
    )
}

#[test]
fn networkd_keeps_the_vip_on_the_interface_that_it_manages() {
    let (cluster, path) = (common::cluster(3), "/etc/systemd/network/10-netplan-ens3.network.d/60-quorate.conf");
    let lines = rendered(&cluster, OsFamily::Debian, Some("10-netplan-ens3.network"), path);
    assert_eq!(lines.unwrap(), ["[Network]", "KeepConfiguration=yes"]);
    assert_eq!(rendered(&cluster, OsFamily::Debian, None, path), None);
}

#[test]
fn unattended_upgrades_skip_only_the_packaged_daemons() {
    let (mut cluster, path) = (common::cluster(3), "/etc/apt/apt.conf.d/60quorate");
    assert_eq!(rendered(&cluster, OsFamily::Debian, None, path), None);
    cluster.haproxy.install = Some(InstallMethod::Package);
    let lines = rendered(&cluster, OsFamily::Debian, None, path).unwrap();
    assert_eq!(lines, ["Unattended-Upgrade::Package-Blacklist {", "\"haproxy$\";", "};"]);
    assert_eq!(rendered(&cluster, OsFamily::Rhel, None, path), None);
}

#[test]
fn udev_gives_the_watchdog_to_postgres_only_if_patroni_uses_it() {
    let (mut cluster, path) = (common::cluster(3), "/etc/udev/rules.d/60-quorate-watchdog.rules");
    assert_eq!(rendered(&cluster, OsFamily::Rhel, None, path), None);
    cluster.patroni.watchdog = Watchdog::Required;
    let lines = rendered(&cluster, OsFamily::Rhel, None, path).unwrap();
    assert_eq!(lines, [r#"SUBSYSTEM=="misc", KERNEL=="watchdog", OWNER="postgres""#]);
}
