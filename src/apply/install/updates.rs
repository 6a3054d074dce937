//! The check `host.updates`: whether automatic updates can upgrade the cluster's packages or reboot a host.

use futures_util::future::join_all;

use crate::cluster::{Cluster, NodeName, NodeRole, PackageSource};
use crate::health::Finding;
use crate::host::{Command, Fleet, Host};
use crate::message::{Message, ToMessage, msg};
use crate::observe::Observation;
use crate::platform::{self, AutomaticUpdates};

const ID: &str = "host.updates";

/// Queries all hosts, and returns a warning for each one whose automatic updates can affect the cluster.
pub(super) async fn check(cluster: &Cluster, fleet: &Fleet, observation: &Observation) -> Vec<Finding> {
    let query = async |host: &Host| {
        let view = observation.hosts.get(&host.name)?;
        let platform = platform::of(&view.facts.as_ref()?.os).ok()?;
        let updates = platform.automatic_updates();
        let node = cluster.node(&host.name)?;
        let daemons =
            platform::packaged(cluster).filter(|daemon| updates.upgrades_daemons && node.runs(daemon.component()));
        let daemons = daemons.filter_map(|daemon| platform.daemon_packages(daemon).first().copied());
        let origin = match cluster.postgresql.packages {
            PackageSource::Distribution => "distribution",
            PackageSource::Pgdg => "pgdg",
        };
        let title = msg!("checking for automatic updates");
        let server = platform.postgresql_packages(view.postgresql).pop().filter(|_| node.has_role(NodeRole::Database));
        let command = Command::new("automatic-updates", title, updates.script).arg(origin).args(server).args(daemons);
        match host.run(&command).await {
            Ok(output) => finding(&host.name, updates, &output.text()),
            Err(error) => {
                Some(Finding::degraded(ID, &host.name, error.to_message()).remedy(msg!("Run `quorate check` again.")))
            }
        }
    };
    join_all(fleet.hosts().map(query)).await.into_iter().flatten().collect()
}

fn finding(node: &NodeName, updates: AutomaticUpdates, output: &str) -> Option<Finding> {
    let packages = output.lines().filter_map(|line| line.strip_prefix("upgrades "));
    let (daemons, server): (Vec<&str>, Vec<&str>) = packages.partition(|name| platform::daemon_of(name).is_some());
    let (tool, mut texts, mut hints) = (updates.name, Vec::new(), Vec::new());
    let in_section = |section: &str| msg!("the section [{section}] of {file}", file = updates.file);
    let [exclusion_place, reboot_place] =
        updates.sections.map_or_else(|| [updates.file; 2].map(Message::verbatim), |sections| sections.map(in_section));
    if !server.is_empty() {
        texts.push(msg!(
            "{tool} can upgrade {package}, and PostgreSQL then runs the old version until it is restarted",
            package = server.join(", ")
        ));
    }
    if !daemons.is_empty() {
        texts.push(msg!(
            "{tool} can upgrade and restart {packages} on all nodes at the same time",
            packages = daemons.join(", ")
        ));
    }
    if !texts.is_empty() {
        hints.push(msg!(
            "Exclude the packages with `{setting}` in {file}, and use `quorate upgrade` for PostgreSQL.",
            setting = (updates.exclusion)(&daemons),
            file = exclusion_place
        ));
    }
    if output.lines().any(|line| line == "reboots") {
        texts.push(msg!("{tool} can reboot the host, possibly at the same time as the other nodes"));
        hints.push(msg!(
            "Set `{setting}` in {file}, or make sure that the nodes reboot at different times.",
            setting = updates.no_reboot,
            file = reboot_place
        ));
    }
    (!texts.is_empty()).then(|| Finding::degraded(ID, node, Message::clauses(texts)).remedy(Message::sentences(hints)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Os, OsFamily, Version};

    #[test]
    fn the_warning_names_each_risk_with_its_setting() {
        let os = Os { family: OsFamily::Rhel, id: "rhel".to_owned(), version: Version::of_two(9, 7) };
        let judge =
            |output| finding(&NodeName::new("db01").unwrap(), platform::of(&os).unwrap().automatic_updates(), output);
        assert!(judge("").is_none());
        let found = judge("reboots\nupgrades postgresql17-server\nupgrades haproxy\n").unwrap();
        for part in ["upgrade postgresql17-server", "restart haproxy", "reboot the host"] {
            assert!(found.text.english().contains(part), "{found:?}");
        }
        for part in
            ["`excludepkgs=postgresql*,haproxy*` in the section [base]", "`reboot=never` in the section [commands]"]
        {
            assert!(found.remedy.english().contains(part), "{found:?}");
        }
    }
}
