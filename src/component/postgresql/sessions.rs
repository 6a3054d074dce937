//! What sessions of one role or database begin with in place of the server's values, as `ALTER ROLE … SET` and `ALTER DATABASE … SET` give it.

use std::collections::{BTreeMap, BTreeSet};

use super::Object;
use super::deviation::{fits, wanted};
use super::roles::OWN_ROLES;
use super::sql::pasted_identifier;
use crate::cluster::{Cluster, NodeName, POOLER_ROLE, ParameterValue, elements, quantity};
use crate::health::{Database, ExpectedState, Finding, Own, plain};
use crate::message::{Message, ToMessage, msg};

/// The timeouts that cancel a statement or terminate a session.
pub const SESSION_LIMITS: [&str; 5] = [
    "idle_in_transaction_session_timeout",
    "idle_session_timeout",
    "lock_timeout",
    "statement_timeout",
    "transaction_timeout",
];

/// A login takes about this many milliseconds on an idle server.
const LOGIN_MILLISECONDS: f64 = 10.0;

/// Returns the timeouts that the inventory enables. The cluster's own roles are exempt from them, so that they cannot interrupt Patroni,
/// replication, a backup or quorate.
pub(super) fn exemptions(cluster: &Cluster) -> impl Iterator<Item = &'static str> {
    SESSION_LIMITS.into_iter().filter(|limit| {
        let of_nodes = cluster.database_nodes().flat_map(|node| &node.parameters);
        let mut all = of_nodes.chain(&cluster.postgresql.parameters);
        all.any(|(name, value)| name.as_str() == *limit && *value != ParameterValue::Integer(0))
    })
}

/// Returns whether a setting is a timeout that a session cannot meet.
fn prevents_login(own: &Own) -> bool {
    ["statement_timeout", "transaction_timeout"].contains(&own.name.as_str())
        && quantity::number(&own.value, true, "ms").is_some_and(|limit| limit > 0.0 && limit < LOGIN_MILLISECONDS)
}

/// The role, the database and the parameter of a setting.
type Key<'a> = (&'a str, &'a str, &'a str);

fn key(own: &Own) -> Key<'_> {
    (&own.role, &own.database, &own.name)
}

/// A value that the inventory gives the sessions of a role, or of a database.
struct Given<'a> {
    role: &'a str,
    database: &'a str,
    name: &'a str,
    value: &'a ParameterValue,
}

impl<'a> Given<'a> {
    fn key(&self) -> Key<'a> {
        (self.role, self.database, self.name)
    }

    const fn object(&self) -> Object<'a> {
        if self.role.is_empty() { Object::Database(self.database) } else { Object::Role(self.role) }
    }

    /// Compares the value with the server's setting.
    fn wrong(&self, own: Option<&Own>, database: &Database) -> Option<Message> {
        let (object, name, wanted) = (self.object(), self.name, self.value.to_string());
        let Some(own) = own else {
            return Some(msg!("{object} lacks the setting {name} = {wanted}"));
        };
        let same = match elements(name, &wanted) {
            Some(wanted) => elements(name, &own.value) == Some(wanted),
            None => database.parameters.get(name).map_or(own.value == wanted, |guc| guc.same(&own.value, &wanted)),
        };
        (!same).then(|| msg!("{object} has the setting {name} = {value} (expected: {wanted})", value = own.value))
    }
}

fn given(cluster: &Cluster) -> impl Iterator<Item = Given<'_>> {
    let (roles, databases) = (&cluster.postgresql.roles, &cluster.postgresql.databases);
    let of_roles = roles.iter().map(|one| (one.name.as_str(), "", &one.parameters));
    let of_databases = databases.iter().map(|one| ("", one.name.as_str(), &one.parameters));
    let declared = of_roles.chain(of_databases).flat_map(|(role, database, parameters)| {
        parameters.iter().map(move |(name, value)| Given { role, database, name: name.as_str(), value })
    });
    let own_roles = OWN_ROLES.into_iter().chain(cluster.has_pooler().then_some(POOLER_ROLE));
    let exempt = move |name| {
        own_roles.clone().map(move |role| Given { role, database: "", name, value: &ParameterValue::Integer(0) })
    };
    declared.chain(exemptions(cluster).flat_map(exempt))
}

/// Returns the settings that the inventory gives to roles and databases.
pub(super) fn given_settings(cluster: &Cluster) -> impl Iterator<Item = Own> {
    given(cluster).map(|Given { role, database, name, value }| Own {
        database: database.to_owned(),
        role: role.to_owned(),
        name: name.to_owned(),
        value: value.to_string(),
    })
}

/// The roles and databases whose sessions don't begin with what the inventory gives them, each with what is wrong.
pub(super) fn deviations(cluster: &Cluster, database: &Database) -> impl Iterator<Item = (String, Message)> {
    let settings: BTreeMap<Key<'_>, &Own> = database.own.iter().map(|own| (key(own), own)).collect();
    given(cluster)
        .filter_map(move |one| Some((one.object().key(), one.wrong(settings.get(&one.key()).copied(), database)?)))
}

/// Sessions that begin with other values than the server's.
pub(super) fn judge(
    cluster: &Cluster,
    asked: ExpectedState<'_>,
    database: &Database,
    leader: Option<&NodeName>,
) -> Finding {
    const ID: &str = "postgresql.overrides";
    let wanted = wanted(cluster, None, asked.dcs);
    // What the inventory gives them is judged with the roles and databases themselves.
    let given: BTreeSet<Key<'_>> = given(cluster).map(|given| given.key()).collect();
    let other = |own: &&Own| {
        let pair = database.parameters.get(&own.name).zip(wanted.get(&own.name));
        let differs = pair.is_some_and(|(guc, value)| !fits(guc, &own.name, &own.value, &plain(value)));
        !given.contains(&key(own)) && (differs || prevents_login(own))
    };
    let (mut wrong, mut back) = (Vec::new(), Vec::new());
    for own in database.own.iter().filter(other) {
        let (role, in_database) = (pasted_identifier(&own.role), pasted_identifier(&own.database));
        let (object, statement) = match (own.role.as_str(), own.database.as_str()) {
            ("", "") => (Object::Role("ALL").to_message(), "ALTER ROLE ALL".to_owned()),
            ("", database) => (Object::Database(database).to_message(), format!("ALTER DATABASE {in_database}")),
            (name, "") => (Object::Role(name).to_message(), format!("ALTER ROLE {role}")),
            (name, database) => {
                (msg!("role {name} in database {database}"), format!("ALTER ROLE {role} IN DATABASE {in_database}"))
            }
        };
        let (name, value) = (&own.name, &own.value);
        wrong.push(match wanted.get(name).map(plain) {
            Some(wanted) => msg!("{object} overrides the server's {name} = {wanted} with {value}"),
            None => {
                msg!("{object} has the setting {name} = {value}, a timeout that is too short for a login to complete")
            }
        });
        back.push(format!("{statement} RESET {};", own.name));
    }
    if wrong.is_empty() {
        return Finding::ok(ID, "cluster", msg!("no role or database overrides a parameter of the inventory"));
    }
    // Where the statements have to be run.
    let place = leader.map_or("cluster", NodeName::as_str);
    // The superuser's own session may be read-only because of one of these settings.
    let read_only = database.parameters.get("default_transaction_read_only").is_some_and(|guc| guc.setting == "on");
    let writable = if read_only { "SET TRANSACTION READ WRITE; " } else { "" };
    let remedy = msg!(
        "Run `quorate psql -- -c '{writable}{statements}'` to remove the overrides. To keep a value, add it to the `parameters` of that role or database in the inventory.",
        statements = back.join(" ")
    );
    let open_sessions = if cluster.has_pooler() {
        msg!(
            "After removing them, run `quorate pool reconnect`. Direct sessions, and pooled ones in session mode, keep the old value until they reconnect."
        )
    } else {
        msg!("Open sessions keep the old value until they reconnect.")
    };
    Finding::degraded(ID, place, Message::clauses(wrong))
        .with_faults(back)
        .remedy(Message::sentences([remedy, open_sessions]))
}
