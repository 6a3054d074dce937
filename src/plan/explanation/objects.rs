//! Describes the changes of roles, databases and tablespaces, and their effect on applications.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::values;
use crate::cluster::{Cluster, SUPERUSER};
use crate::component::Sensitive;
use crate::component::postgresql::{self, Object};
use crate::health::Database;
use crate::message::{Message, ToMessage, msg};
use crate::plan::edits::{Edit, Edits};
use crate::plan::{Difference, Plan, PlanInputs, Verb};

/// The sentences about all objects.
#[derive(Default)]
pub(super) struct Description {
    pub(super) changes: Vec<Message>,
    pub(super) effects: Vec<Message>,
}

/// Returns the object that an item of a list in the inventory defines.
pub(in crate::plan) fn object_of<'a>(list: &str, name: &'a str) -> Option<Object<'a>> {
    match list {
        "postgresql.roles" => Some(Object::Role(name)),
        "postgresql.databases" => Some(Object::Database(name)),
        "postgresql.tablespaces" => Some(Object::Tablespace(name)),
        _ => None,
    }
}

/// Describes each object from its keys in the inventory and from its state on the leader.
pub(super) fn describe(situation: PlanInputs<'_>, plan: &Plan, difference: &Difference, edits: &Edits) -> Description {
    let mut found = Description::default();
    let mut edited = BTreeSet::new();
    for (edit, (list, name, key)) in edits.of_kept_items() {
        let Some(object) = object_of(list, name) else { continue };
        found.add_edit(object, key, edit);
        edited.insert(object.key());
    }
    let leader = situation.leader_database();
    let faults: BTreeMap<String, Message> =
        leader.map_or_default(|leader| postgresql::wrong_roles(situation.cluster, leader));
    for one in &difference.objects {
        let Some(object) = Object::from_key(&one.name) else { continue };
        let is_missing = match (object, leader) {
            (Object::Role(name), Some(leader)) => !leader.roles.contains_key(name),
            (Object::Database(name), Some(leader)) => !leader.databases.contains_key(name),
            _ => one.new,
        };
        if is_missing {
            found.changes.push(if one.new {
                msg!("creates {object}")
            } else {
                msg!("creates {object} again, because it was dropped; its former contents and privileges are not restored")
            });
            continue;
        }
        let before = found.changes.len();
        found.changes.extend(one.new.then(|| msg!("starts managing {object}, which already exists")));
        let is_edited = edited.contains(&one.name);
        let is_repaired = leader.is_some_and(|leader| found.add_access(situation, plan, object, leader, is_edited));
        let fault = faults.get(&one.name).filter(|_| !is_edited && !is_repaired);
        found.changes.extend(fault.map(|fault| msg!("corrects this difference: {fault}")));
        if fault.is_some() && !matches!(object, Object::Tablespace(_)) {
            found
                .effects
                .push(msg!("open sessions of {object} keep the settings that they started with until they reconnect"));
        }
        if found.changes.len() == before && !is_edited && !situation.role_was_applied(&one.name) {
            found.changes.push(msg!("applies the definition of {object} again"));
        }
    }
    let unmanaged = plan.actions.iter().filter(|action| action.verb() == Verb::Unmanage);
    found.changes.extend(unmanaged.flat_map(|action| &action.why).map(ToMessage::to_message));
    found
}

/// Describes the roles that an edit no longer admits to a restricted database, and their members.
pub(super) fn lockouts(cluster: &Cluster, edits: &Edits) -> Vec<Message> {
    let of_database = |database: &crate::cluster::Database| {
        database.connect.as_ref()?;
        let name = database.name.as_str();
        let names_roles =
            |key: &str| matches!(key, "connect" | "owner") || (key.starts_with("grants[") && key.ends_with("].role"));
        let own = edits
            .of_kept_items()
            .filter(|(_, (list, item, key))| object_of(list, item) == Some(Object::Database(name)) && names_roles(key));
        let former = own.flat_map(|(edit, _)| edit.from.as_deref().unwrap_or_default().lines());
        let is_admitted = postgresql::admits(cluster, database);
        let has_left_group = |edit: &Edit| edit.lists()[0].iter().any(|group| is_admitted(group));
        let members = edits.of_kept_items().filter(|(edit, (.., key))| *key == "member_of" && has_left_group(edit));
        let former = former.chain(members.map(|(_, (_, role, _))| role)).filter(|role| *role != SUPERUSER);
        let lost = postgresql::with_members(cluster, &former.collect()).into_iter().filter(|role| !is_admitted(role));
        let roles: Vec<String> = lost.map(str::to_owned).collect();
        (!roles.is_empty()).then(|| Sensitive::Connect { database: name.to_owned(), roles }.to_message())
    };
    cluster.postgresql.databases.iter().filter_map(of_database).collect()
}

impl Description {
    /// Adds a changed key of an object.
    fn add_edit(&mut self, object: Object<'_>, key: &str, edit: &Edit) {
        let name = key.strip_prefix("parameters.").unwrap_or(key);
        self.changes.extend(values(name, edit).into_iter().map(|change| msg!("{object}: {change}")));
        match key {
            "login" if edit.to.as_deref() == Some("off") => {
                self.effects.push(msg!("{object} can no longer log in"));
            }
            "member_of" => {
                let [from, to] = edit.lists();
                let lost = from.into_iter().filter(|group| !to.contains(group));
                self.effects.extend(lost.map(|group| msg!("{object} loses the privileges of {group}")));
            }
            "login" | "extensions" | "connect" => {}
            _ if name != key => self.effects.push(msg!("new sessions of {object} start with the new value of {name}")),
            _ => self.effects.push(msg!("the new value of `{key}` applies to {object}")),
        }
    }

    /// Adds a new password, or the repair of an object that refuses connections. Returns whether there is either.
    fn add_access(
        &mut self,
        situation: PlanInputs<'_>,
        plan: &Plan,
        object: Object<'_>,
        leader: &Database,
        is_edited: bool,
    ) -> bool {
        let before = self.changes.len();
        match object {
            Object::Database(name) if leader.closed.contains(name) || leader.closed_to_owner.contains(name) => {
                self.changes.push(msg!("allows connections to {name} again"));
                self.effects.push(msg!("clients can connect to the database {name} again"));
            }
            Object::Role(name) => {
                let may_log_in =
                    situation.cluster.postgresql.roles.iter().any(|role| role.login && role.name.as_str() == name);
                let is_locked_out = leader.roles.get(name).is_some_and(|attributes| attributes.first() == Some(&false));
                if may_log_in && is_locked_out && !is_edited {
                    self.changes.push(msg!("allows {name} to log in again"));
                    self.effects.push(msg!("clients can log in as {name} again"));
                }
                if plan.new_passwords.contains(name) {
                    self.changes.push(if situation.role_was_applied(&object.key()) {
                        msg!("reverts a manual change of the password of {name}: clients need the one in the secrets")
                    } else {
                        msg!("changes the password of {name}: clients need the new one")
                    });
                }
            }
            Object::Database(_) | Object::Tablespace(_) => {}
        }
        self.changes.len() > before
    }
}
