//! Compares a cluster that runs without quorate with its inventory: what prevents the adoption, what it loses, and what it changes.
//!
//! No finding shows the value of a parameter, a command, a variable or an option of a rule, because each can be a secret.

mod changes;
mod losses;
mod proxies;
mod servers;
mod services;
mod unfinished;

pub(super) use unfinished::unfinished;

use std::fmt::Display;

use crate::cluster::Cluster;
use crate::existing::{Existing, ExistingHost};
use crate::health::{Finding, Level};
use crate::message::{Message, Phrase, ToMessage, msg, phrase};

const HOST: &str = "adopt.host";
const INSTALLED: &str = "adopt.installed";
const HEALTH: &str = "adopt.health";
const SERVER: &str = "adopt.server";
const ROLE: &str = "adopt.role";
const UNIT: &str = "adopt.unit";
const PATRONI: &str = "adopt.patroni";
const ETCD: &str = "adopt.etcd";
const PROXY: &str = "adopt.proxy";
const PORT: &str = "adopt.port";
const INVENTORY: &str = "adopt.inventory";

const CALLBACKS: &str = "adopt.callbacks";
const ARCHIVING: &str = "adopt.archiving";
const HBA: &str = "adopt.hba";
const PARAMETERS: &str = "adopt.parameters";
const SLOTS: &str = "adopt.slots";
const ENVIRONMENT: &str = "adopt.environment";
const SETTINGS: &str = "adopt.settings";
const HAPROXY: &str = "adopt.haproxy";
const KEEPALIVED: &str = "adopt.keepalived";

const CHANGES: &str = "adopt.changes";

/// The ids of the losses, which `adopt --ignore` accepts. Every other failing finding is an obstacle.
pub const CONSENTS: &[&str] =
    &[CALLBACKS, ARCHIVING, HBA, PARAMETERS, SLOTS, ENVIRONMENT, SETTINGS, HAPROXY, KEEPALIVED];

/// The subject of a finding that concerns no single host.
const CLUSTER: &str = "cluster";

/// The hint for an obstacle without a remedy.
const MIGRATE: Phrase = phrase!("Copy the database to new hosts with `quorate migrate` instead.");

/// The two sides of the comparison, and its findings so far.
struct Review<'a> {
    existing: &'a Existing,
    cluster: &'a Cluster,
    findings: Vec<Finding>,
}

impl Review<'_> {
    fn add(&mut self, finding: Finding) {
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }

    fn refuse(&mut self, id: &'static str, subject: impl Display, text: Message, hint: impl ToMessage) {
        self.add(Finding::down(id, subject, text).remedy(hint.to_message()));
    }

    /// Reports a loss. `hint` says how to avoid it, and what it costs.
    fn lose(&mut self, id: &'static str, subject: impl Display, text: Message, hint: Message) {
        let consent = msg!("To accept the loss, run `quorate adopt --ignore {id}`.");
        self.refuse(id, subject, text, Message::sentences([hint, consent]));
    }

    fn note(&mut self, subject: impl Display, text: Message, hint: Message) {
        self.add(Finding::degraded(CHANGES, subject, text).remedy(hint));
    }
}

/// Lists names from the hosts, or returns `None` if there are none.
fn listed<T: Display>(names: impl IntoIterator<Item = T>) -> Option<Message> {
    let shown = |name: T| Message::verbatim(format!("`{}`", name.to_string().replace(char::is_control, " ")));
    let names: Vec<Message> = names.into_iter().map(shown).collect();
    (!names.is_empty()).then(|| Message::list(names))
}

/// Returns whether a finding prevents the adoption even with the user's consent.
pub fn is_obstacle(finding: &Finding) -> bool {
    finding.level == Level::Down && !CONSENTS.contains(&finding.id)
}

/// The hint for a host that could not be read completely.
const UNREADABLE: Phrase = phrase!(
    "quorate reads Patroni's files and REST API, and logs in to PostgreSQL through the socket. If that login fails, put `local all postgres peer` first in pg_hba.conf, or give `quorate adopt inspect` the option `--password-file`."
);

/// Returns why no inventory can be written for these hosts.
pub fn undescribable(existing: &Existing) -> Vec<Finding> {
    let errors = existing.hosts.iter().flat_map(|host| host.errors.iter().map(move |error| (host, error)));
    let refusal = |(host, error): (&ExistingHost, &Message)| {
        Finding::down(HOST, &host.name, error.clone()).remedy(UNREADABLE.to_message())
    };
    let mut findings: Vec<Finding> = errors.map(refusal).collect();
    if findings.is_empty() && existing.primary().is_none() {
        let hint = msg!(
            "Name a host on which the cluster's PostgreSQL runs outside a container. A standby cluster cannot be adopted."
        );
        findings.push(Finding::down(HEALTH, CLUSTER, msg!("none of these hosts runs a primary")).remedy(hint));
    } else if findings.is_empty() && existing.hosts.len() < 3 {
        let hint = msg!(
            "Name empty hosts after the first one. Without Patroni, they become replicas; otherwise, they run etcd."
        );
        findings.push(Finding::down(HOST, CLUSTER, msg!("etcd needs at least three hosts")).remedy(hint));
    }
    findings
}

/// Returns the obstacles, then the losses, and then the notes on what will change.
pub fn findings(existing: &Existing, cluster: &Cluster) -> Vec<Finding> {
    let mut review = Review { existing, cluster, findings: Vec::new() };
    servers::check(&mut review);
    services::check(&mut review);
    proxies::check(&mut review);
    losses::check(&mut review);
    changes::describe(&mut review);
    let mut findings = review.findings;
    findings.sort_by_key(|finding| (!is_obstacle(finding), finding.level != Level::Down, finding.id));
    findings
}
