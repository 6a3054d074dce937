//! Whether HAProxy leads clients where it shall.

use super::routes::{PRIMARY, REPLICAS, up};
use super::sessions;
use crate::cluster::NodeName;
use crate::component::{Ends, FindingKind, Names, patroni};
use crate::health::{Evidence, Finding, Scope, Told};

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("haproxy.routes").shows_silence().names(Names::All).ends(Ends::ByItself),
    // How many connect is the clients' doing, and no run waits for that.
    FindingKind::new("haproxy.sessions").shuts_out().ends(Ends::Never),
];

pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    if evidence.scope >= Scope::Routes {
        findings.extend(routes(evidence));
    }
    if evidence.scope >= Scope::Everything {
        findings.extend(sessions::judge(evidence.cluster, evidence.answers));
    }
    findings
}

fn routes(evidence: &Evidence<'_>) -> Vec<Finding> {
    let Evidence { cluster, answers, silent, leader, .. } = *evidence;
    let offered = |node: &&crate::cluster::Node| Some(&node.name) != leader && !node.tags.noloadbalance;
    let mut wanted_replicas: Vec<&str> = cluster.nodes.iter().filter(offered).map(|node| node.name.as_str()).collect();
    wanted_replicas.sort_unstable();
    // HAProxy is right to exclude a replica that lags. `patroni.lag` reports that.
    let lagging = patroni::lagging(cluster, answers);
    let is_known = |name: &&str| {
        silent.iter().copied().chain(lagging.iter().map(|(name, _)| name)).all(|other| other.as_str() != *name)
    };
    let mut findings = Vec::new();
    for (name, probe) in answers {
        let stats = match &probe.haproxy {
            Told::Ok(stats) => stats,
            Told::Error(error) => {
                findings.push(
                    Finding::degraded("haproxy.routes", name, format!("{name} does not tell its routes: {error}"))
                        .naming([name])
                        .remedy("on the node: `systemctl status haproxy --no-pager`"),
                );
                continue;
            }
        };
        let (primary, mut replicas) = (up(stats, PRIMARY), up(stats, REPLICAS));
        replicas.sort_unstable();
        let right = match leader {
            Some(leader) => primary == [leader.as_str()],
            None => primary.is_empty(),
        };
        let shown = |names: &[&str]| if names.is_empty() { "nobody".to_owned() } else { names.join(", ") };
        let text = format!("on {name}, {PRIMARY} leads to {}, {REPLICAS} to {}", shown(&primary), shown(&replicas));
        // Whether one that could not be asked serves clients, nobody here knows.
        let known =
            replicas.iter().filter(|name| is_known(name)).eq(wanted_replicas.iter().filter(|name| is_known(name)));
        findings.push(if right && known {
            Finding::ok("haproxy.routes", name, text)
        } else {
            let named = [&primary, &replicas, &wanted_replicas].into_iter().flatten().copied();
            let named = named.chain(leader.map(NodeName::as_str)).chain([name.as_str()]);
            let leader = leader.map_or("nobody", NodeName::as_str);
            let text = format!("{text}; expected: {leader}, and {}", shown(&wanted_replicas));
            Finding::degraded("haproxy.routes", name, text)
                .naming(named)
                .remedy(format!(
                    "HAProxy asks each Patroni every few seconds: on {name}, `journalctl -u haproxy -n 20 --no-pager` shows what it heard"
                ))
        });
    }
    findings
}
