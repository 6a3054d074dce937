//! What of a plan is asked for by itself: see [`Sensitive`].

use std::collections::BTreeSet;

use super::{HostView, Hosts, Plan, PlanInputs, applied};
use crate::cluster::hba::access_losses;
use crate::cluster::{Cluster, ComponentName, NodeName, REPLICATION_ROLE, REWIND_ROLE, SUPERUSER, shell_word};
use crate::component::postgresql::Object;
use crate::component::{self, Sensitive, changes, patroni};
use crate::message::{Message, msg};

/// Returns such changes of a running cluster, each once however many nodes it is on.
pub fn sensitive(plan: &Plan, hosts: &Hosts) -> BTreeSet<Sensitive> {
    let mut found = BTreeSet::new();
    let mut judge = |key: &str, from: &str, to: &str| {
        found.extend(component::all().flat_map(|component| component.rollout.sensitive(key, from, to)));
    };
    for (name, node) in &plan.nodes {
        for file in &node.files {
            let Some(live) = hosts.get(name).and_then(|host| host.live.get(&file.path)) else { continue };
            for (key, [from, to]) in changes(&file.path, live, file.content.expose()) {
                judge(&key, &from.join("\n"), &to.join("\n"));
            }
        }
    }
    for change in &plan.settings.changes {
        judge(&change.path, &change.from.to_string(), &change.to.to_string());
    }
    // `samenet` refers to the subnet of a database node.
    let databases = hosts.values().filter(|host| host.folders.contains_key(&ComponentName::Postgresql));
    let prefix = databases.chain(hosts.values()).find_map(|host| Some(host.facts.as_ref()?.prefix));
    let versions: BTreeSet<&[Vec<String>; 2]> = plan.hba.values().collect();
    let losses = versions.into_iter().flat_map(|[from, to]| access_losses(from, to, prefix));
    found.extend(losses.map(|loss| if plan.without_vip { loss.without_vip() } else { loss }).map(Sensitive::Access));
    let emptied = plan.actions.iter().filter_map(|action| action.switchover()?.unlogged.as_ref());
    found.extend(emptied.map(|tables| Sensitive::UnloggedTables(tables.count)));
    found.extend(plan.new_passwords.iter().cloned().map(Sensitive::Login));
    found.extend(plan.risks().cloned());
    found
}

impl Plan {
    /// Returns the risks of its actions.
    pub fn risks(&self) -> impl Iterator<Item = &Sensitive> {
        self.actions.iter().flat_map(|action| &action.risks)
    }

    /// Returns what to do before the plan hides a loss of data, or `None` if it hides none.
    pub fn recovery_hint(&self, cluster: &Cluster) -> Option<Message> {
        let has_backups = cluster.backup.is_some();
        let hint = |risk: &Sensitive| match risk {
            Sensitive::DroppedDatabase(name) if has_backups => {
                let name = shell_word(name);
                Some(msg!(
                    "To get the database back, run `quorate extract --time TIME --database={name} --into={name}` first, with a time just before it was dropped."
                ))
            }
            Sensitive::DroppedDatabase(name) => Some(msg!(
                "If you have a dump of {name}, restore it first. If the database is no longer needed, remove it from the inventory."
            )),
            Sensitive::DroppedExtension(extension) if has_backups => Some(msg!(
                "To get a copy of the database with the extension's data, run `quorate extract --time TIME --database={name} --output FILE`, with a time just before it was dropped.",
                name = shell_word(&extension.database)
            )),
            Sensitive::LostData => Some(msg!("Check first that the data disks are mounted.")),
            _ => None,
        };
        let mut hints: Vec<Message> = self.risks().filter_map(hint).collect();
        hints.dedup();
        hints.push(msg!("To continue without the data, run `quorate apply --yes`."));
        self.risks().any(Sensitive::hides_loss).then(|| Message::sentences(hints))
    }
}

impl PlanInputs<'_> {
    /// Returns the databases of the inventory that the last generation had, and that the leader lacks.
    pub(super) fn dropped_databases(self) -> impl Iterator<Item = Sensitive> {
        let is_dropped = move |name: &&str| {
            applied(self.hosts).is_some_and(|last| last.roles.contains_key(&Object::Database(name).key()))
                && self.leader_database().is_some_and(|leader| !leader.databases.contains_key(*name))
        };
        let names = self.cluster.postgresql.databases.iter().map(|database| database.name.as_str());
        names.filter(is_dropped).map(|name| Sensitive::DroppedDatabase(name.to_owned()))
    }

    /// Returns the internal passwords that change, if no node has a `patroni.yml` to compare them with. The leader's verifiers decide
    /// then, or else the last generation. `destroy --keep-data` leaves neither of them, and no file of Patroni, so no change is known.
    pub(super) fn passwords_without_files(self) -> impl Iterator<Item = Sensitive> {
        let has_file = |(name, host): (&NodeName, &HostView)| {
            let mut files = self.desired.nodes.get(name).into_iter().flat_map(|node| &node.files);
            files.any(|file| file.path == patroni::CONFIGURATION && host.intact_sum(&file.path).is_some())
        };
        let has_data = self.hosts.values().any(|host| host.has_data(ComponentName::Postgresql) == Some(true));
        let has_patroni = |(name, host): (&NodeName, &HostView)| {
            let files = self.desired.nodes.get(name).into_iter().flat_map(|node| &node.files);
            let mut files = files.filter(|file| file.component == ComponentName::Patroni);
            files.any(|file| host.state.as_ref().is_some_and(|state| state.sums.contains_key(&file.path)))
        };
        let is_installed = applied(self.hosts).is_some() || self.hosts.iter().any(has_patroni);
        let is_blind = has_data && is_installed && !self.hosts.iter().any(has_file);
        let changes = move |role: &&str| match self.leader_database() {
            Some(leader) => leader.wrong_passwords.contains(*role),
            None => !self.role_was_applied(&Object::Role(role).key()),
        };
        let roles = [SUPERUSER, REPLICATION_ROLE, REWIND_ROLE].into_iter().filter(move |_| is_blind);
        roles.filter(changes).map(Sensitive::Password)
    }
}
