//! Puts what follows from one fault behind it: a host that is down, or a service that does not run, shows in ten other checks too.

use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component::checks::logs;
use crate::component::{self, FindingKind, Names};
use crate::health::{Finding, Level};
use crate::message::Message;

/// A finding that shows in others too.
struct RootCause {
    /// Where.
    node: String,
    /// The service that does not run; none: the host is silent.
    service: Option<ComponentName>,
    /// Whether the fault also shows in the cheap queries of a health check, which read no log.
    is_always_known: bool,
}

impl RootCause {
    /// Returns what a finding says is wrong itself, if it shows in others.
    fn of(finding: &Finding) -> Option<Self> {
        let service = match finding.id {
            _ if finding.level == Level::Ok => return None,
            "host.answers" => None,
            "postgresql.tablespaces" => Some(ComponentName::Postgresql),
            logs::FAILURE if finding.unit.is_none() => Some(ComponentName::Postgresql),
            "units" | logs::FAILURE => Some(super::services().find(|one| finding.unit.as_ref() == Some(&one.unit()))?),
            _ => return None,
        };
        Some(Self {
            node: finding.subject.clone(),
            service,
            is_always_known: matches!(finding.id, "host.answers" | "units"),
        })
    }

    /// Returns whether the fault shows in findings of that kind.
    fn shows_in(&self, kind: FindingKind) -> bool {
        match self.service {
            Some(service) => logs::symptoms(service).contains(&kind.id),
            None => kind.shows_silence,
        }
    }
}

/// Puts faults first, and what follows from each right behind it. What other nodes are concerned in as well stays on its own.
pub fn fold(cluster: &Cluster, findings: Vec<Finding>) -> Vec<Finding> {
    let (mut rest, mut sorted): (Vec<Option<Finding>>, Vec<Finding>) =
        (findings.into_iter().map(Some).collect(), Vec::new());
    let faults: Vec<RootCause> = rest.iter().flatten().filter_map(RootCause::of).collect();
    let follows = |finding: &Finding, fault: &RootCause| {
        // A run excuses what follows from a skipped host. A line in another node's log must not widen that excuse.
        let counts = |other: &&RootCause| other.is_always_known || fault.service.is_some();
        let at_fault = |name: &NodeName| faults.iter().filter(counts).any(|other| other.node == name.as_str());
        let names = |name: &str| finding.nodes.contains(name) || finding.subject == name;
        let others = cluster.nodes.iter().any(|other| !at_fault(&other.name) && names(other.name.as_str()));
        let kind = component::finding_kind(finding.id);
        let concerned = match kind.names {
            Names::All => names(&fault.node),
            Names::Nobody => !others,
            Names::Concerned => !others && names(&fault.node),
        };
        finding.level != Level::Ok && fault.shows_in(kind) && concerned
    };
    for at in 0..rest.len() {
        let Some((finding, fault)) = rest.get_mut(at).and_then(|one| {
            let fault = RootCause::of(one.as_ref()?)?;
            Some((one.take()?, fault))
        }) else {
            continue;
        };
        let name = format!("{} {}", finding.id, finding.subject);
        sorted.push(finding);
        for other in &mut rest {
            if let Some(mut finding) = other.take_if(|other| RootCause::of(other).is_none() && follows(other, &fault)) {
                finding.follows = Some(name.clone());
                finding.remedy = Message::default();
                sorted.push(finding);
            }
        }
    }
    sorted.extend(rest.into_iter().flatten());
    sorted
}
