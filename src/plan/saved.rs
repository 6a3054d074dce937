//! A plan in a file, bound to the inventory and to the state of the cluster when it was saved.
//!
//! The file contains no secrets, only salted checksums of values that depend on them. Process ids, clocks and lag are not recorded.

mod fingerprint;
mod labels;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Action, ObservedNode, Plan, PlanInputs, host};
use crate::cluster::{NodeName, sha256};
use crate::component;
use crate::component::Sensitive;
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase};

/// What the file is; a reader of another number does not read it.
const FORMAT: &str = "quorate-plan/1";
/// How much of what moved is named.
const NAMED: usize = 6;

/// What one place looked like: by subject, in words or sums.
type Seen = BTreeMap<String, String>;

/// A plan as it is kept in a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedPlan {
    /// What this file is.
    pub format: String,
    /// The version of quorate that made it.
    pub quorate: String,
    /// The cluster's name.
    pub cluster: String,
    /// The sum of the inventory's text.
    pub inventory: String,
    /// What the sums are salted with.
    pub salt: String,
    /// The salted sum of everything that all nodes shall hold.
    pub desired: String,
    /// What was observed, by node, and `cluster` for the rest.
    pub observed: BTreeMap<String, Seen>,
    /// What is to be done, as `plan --json` shows it.
    pub actions: Vec<Value>,
    /// The settings, roles, databases and slots that each action is about, by its id. Plans of earlier releases do not have this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subjects: Option<BTreeMap<String, BTreeSet<String>>>,
    /// The salted checksums of all inputs, by node and subject. Plans of earlier releases do not have this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<BTreeMap<String, Seen>>,
}

/// Why a text is no plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SavedPlanError {
    /// Something else altogether; a clause says what.
    Foreign(Phrase),
    /// A plan in another form.
    Form(String),
    /// It was cut off or edited.
    Broken(Message),
}

impl ToMessage for SavedPlanError {
    fn to_message(&self) -> Message {
        match self {
            Self::Foreign(what) => what.to_message(),
            Self::Form(format) => msg!(
                "the plan has the format `{format}`, but this version of quorate reads `{expected}`",
                expected = FORMAT
            ),
            Self::Broken(error) => msg!("the plan file is damaged: {error}"),
        }
    }
}

impl_error!(SavedPlanError);

impl SavedPlan {
    /// Records a plan. `inventory` is the inventory's text, and `salt` is a random string.
    pub fn of(situation: PlanInputs<'_>, plan: &Plan, inventory: &str, salt: &str) -> Self {
        let actions = &plan.actions;
        let salted = |text: &str| sha256(format!("{salt}\n{text}").as_bytes());
        let mut observed: BTreeMap<String, Seen> = host::states(situation.hosts)
            .map(|(name, node)| (name.to_string(), of_node(situation, name, node, &salted)))
            .collect();
        observed.insert("cluster".to_owned(), of_cluster(situation));
        let fingerprint = fingerprint::of(situation, plan, &salted);
        let targets: String = fingerprint.values().filter_map(|seen| seen.get(fingerprint::TARGET).cloned()).collect();
        Self {
            format: FORMAT.to_owned(),
            quorate: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: situation.cluster.name.to_string(),
            inventory: sha256(inventory.as_bytes()),
            salt: salt.to_owned(),
            desired: salted(&targets),
            observed,
            actions: actions.iter().map(|action| serde_json::json!(action.json())).collect(),
            fingerprint: Some(fingerprint),
            subjects: Some(actions.iter().map(|action| (action.id.clone(), subjects(action))).collect()),
        }
    }

    /// Reads a file's text.
    ///
    /// # Errors
    /// [`SavedPlanError`] says what the text is instead.
    pub fn parse(text: &str) -> Result<Self, SavedPlanError> {
        let foreign = SavedPlanError::Foreign;
        let value: Value = match serde_json::from_str(text) {
            Ok(value) => value,
            Err(_) if text.trim().is_empty() => return Err(foreign(phrase!("the file is empty"))),
            Err(_) if text.contains("\"quorate-plan/") => {
                return Err(SavedPlanError::Broken(msg!("unexpected end of file")));
            }
            Err(_) if text.lines().any(|line| line.starts_with("cluster:")) => {
                return Err(foreign(phrase!("the file is an inventory (for `-i FILE`), not a plan")));
            }
            Err(_) if text.contains("\"format_version\"") => {
                return Err(foreign(phrase!(
                    "the file contains `--json` output, not a plan saved with `quorate plan -o FILE`"
                )));
            }
            Err(_) => return Err(foreign(phrase!("the file is not a plan: it is not valid JSON"))),
        };
        match value.get("format").and_then(Value::as_str) {
            Some(FORMAT) => {
                serde_json::from_value(value).map_err(|error| SavedPlanError::Broken(Message::verbatim(error)))
            }
            Some(other) if other.starts_with("quorate-plan/") => Err(SavedPlanError::Form(other.to_owned())),
            _ => Err(foreign(phrase!("the file is JSON, but not a quorate plan"))),
        }
    }

    /// As a file's text.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).map_or_default(|text| text + "\n")
    }

    /// What of the operator's side has moved, which can be said before any host is asked.
    pub fn moved_here(&self, cluster: &str, inventory: &str) -> Option<Message> {
        if self.cluster != cluster {
            return Some(msg!(
                "the plan is for the cluster {planned}, but the inventory describes {cluster}",
                planned = self.cluster
            ));
        }
        if self.inventory != sha256(inventory.as_bytes()) {
            return Some(msg!("the inventory has changed since the plan was saved"));
        }
        let version = env!("CARGO_PKG_VERSION");
        (self.quorate != version).then(|| {
            msg!("the plan was saved by quorate {planned}, but this is quorate {version}", planned = self.quorate)
        })
    }

    /// Returns whether another plan has the same actions. The wording of reasons and effects is ignored.
    fn has_actions_of(&self, other: &Self) -> bool {
        let without_prose = |action: &Value| {
            let mut fields = action.as_object().cloned().unwrap_or_default();
            fields.retain(|name, _| name != "why" && name != "effect");
            fields
        };
        self.actions.iter().map(without_prose).eq(other.actions.iter().map(without_prose))
            && self.subjects.as_ref().zip(other.subjects.as_ref()).is_none_or(|(own, others)| own == others)
    }

    /// Describes the differences from the plan that is computed `now` with the same salt, if there are any.
    pub fn moved(&self, now: &Self) -> Option<Message> {
        let mut moved = differences(&self.observed, &now.observed);
        if moved.is_empty() && self.desired != now.desired {
            moved.push(msg!("the generated configuration has changed since the plan was saved, because the secrets, the templates or quorate itself changed"));
        }
        if moved.is_empty() && !self.has_actions_of(now) {
            moved.push(msg!("the cluster now needs different actions than the plan contains"));
        }
        if let (true, Some(before), Some(after)) = (moved.is_empty(), &self.fingerprint, &now.fingerprint) {
            moved = differences(before, after);
        }
        let more = moved.len().saturating_sub(NAMED);
        moved.truncate(NAMED);
        moved.extend((more > 0).then(|| msg!("and {more} more")));
        (!moved.is_empty()).then(|| Message::clauses(moved))
    }
}

/// Returns the names that the reasons and the effect of an action mention.
fn subjects(action: &Action) -> BTreeSet<String> {
    let slots = action.switchover().into_iter().flat_map(|switchover| &switchover.local_slots);
    let keys = action.why.iter().filter_map(|why| why.key.as_ref()).chain(slots).cloned();
    // A plan that was saved before a database was dropped does not approve an empty one.
    let dropped = action.risks.iter().filter_map(|risk| match risk {
        Sensitive::DroppedDatabase(name) => Some(format!("dropped database {name}")),
        _ => None,
    });
    keys.chain(dropped).collect()
}

/// Describes each subject whose value differs.
fn differences(before: &BTreeMap<String, Seen>, after: &BTreeMap<String, Seen>) -> Vec<Message> {
    let subjects =
        before.iter().chain(after).flat_map(|(place, seen)| seen.keys().map(move |subject| (place, subject)));
    let difference = |(place, subject): (&String, &String)| {
        let [before, after] = [before, after].map(|places| places.get(place)?.get(subject));
        (before != after).then(|| labels::change(place, subject, before, after))
    };
    subjects.collect::<BTreeSet<_>>().into_iter().filter_map(difference).collect()
}

/// The subjects and values are part of the file format and must not be reworded. [`labels`] has their text for users.
fn of_node(situation: PlanInputs<'_>, name: &NodeName, node: &ObservedNode, salted: &impl Fn(&str) -> String) -> Seen {
    let mut seen = Seen::new();
    let mut see = |subject: String, what: String| drop(seen.insert(subject, what));
    for (path, entry) in &node.entries {
        let owner = format!("{}:{} {:04o}", entry.owner, entry.group, entry.mode);
        let sum = node.sums.get(path).map_or_default(|sum| format!(" {}", salted(sum)));
        see(path.clone(), format!("{owner}{sum}"));
    }
    for (name, unit) in &node.units {
        let words = [&unit.load, &unit.active, &unit.enabled, &unit.program];
        let words: Vec<&str> = words.into_iter().map(String::as_str).filter(|word| !word.is_empty()).collect();
        see(name.clone(), words.join(" "));
    }
    for (link, target) in &node.links {
        see(link.clone(), target.clone());
    }
    for (root, sum) in &node.programs {
        see(root.clone(), sum.clone());
    }
    for folder in &node.data {
        see(folder.clone(), "not empty".to_owned());
    }
    let missing =
        |kind: &str, missing: Vec<&str>| (!missing.is_empty()).then(|| (format!("missing {kind}"), missing.join(" ")));
    let wanted = situation.desired.nodes.get(name);
    let packages = wanted.iter().flat_map(|wanted| &wanted.packages).filter(|one| !node.packages.contains(*one));
    let accounts = wanted.iter().flat_map(|wanted| &wanted.accounts).map(|one| &one.name);
    let accounts = accounts.filter(|one| !node.accounts.contains(*one));
    let missing = [
        missing("packages", packages.map(String::as_str).collect()),
        missing("accounts", accounts.map(String::as_str).collect()),
        missing("confirmations of a run that died", node.undo.iter().map(String::as_str).collect()),
    ];
    for (subject, what) in missing.into_iter().flatten() {
        see(subject, what);
    }
    let generation = node.applied.as_ref().map_or_else(|| "none".to_owned(), |applied| applied.generation.to_string());
    see("the generation".to_owned(), generation);
    seen
}

fn of_cluster(situation: PlanInputs<'_>) -> Seen {
    let told = component::health().flat_map(|health| health.summary(situation.cluster_state));
    told.map(|(subject, what)| (subject.to_owned(), what)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan() -> SavedPlan {
        let seen =
            |pairs: &[(&str, &str)]| pairs.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())).collect::<Seen>();
        let sum = "ab".repeat(32);
        SavedPlan {
            format: FORMAT.to_owned(),
            quorate: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: "ha".to_owned(),
            inventory: sha256(b"cluster: ha\n"),
            salt: "s".to_owned(),
            desired: "d".to_owned(),
            observed: BTreeMap::from([
                (
                    "db02".to_owned(),
                    seen(&[("/etc/x", &format!("root:root 0600 {sum}")), ("x.service", "active enabled")]),
                ),
                ("cluster".to_owned(), seen(&[("the leader", "db01")])),
            ]),
            actions: vec![serde_json::json!({"id": "db02/haproxy/reload"})],
            subjects: None,
            fingerprint: None,
        }
    }

    #[test]
    fn a_plan_comes_back_as_it_was_written() {
        assert_eq!(SavedPlan::parse(&plan().text()), Ok(plan()));
    }

    #[test]
    fn what_is_no_plan_is_named() {
        let whole = plan().text();
        let cut: String = whole.chars().take(whole.len() / 2).collect();
        let other = whole.replace("quorate-plan/1", "quorate-plan/2");
        for (text, says) in [
            ("", "empty"),
            ("cluster: ha\nnodes: []\n", "an inventory"),
            ("{\"a\": 1}", "not a quorate plan"),
            ("{\"type\":\"version\",\"format_version\":\"1.0\"}\n{}\n", "--json"),
            ("hello", "not valid JSON"),
            ("{\"format\":\"quorate-plan/1\"}", "damaged"),
            (&cut, "damaged"),
            (&other, "quorate-plan/2"),
        ] {
            let said = SavedPlan::parse(text).unwrap_err().to_string();
            assert!(said.contains(says), "{text:?}: {said}");
        }
    }

    #[test]
    fn the_operators_side_is_looked_at_first() {
        assert_eq!(plan().moved_here("ha", "cluster: ha\n"), None);
        assert!(plan().moved_here("other", "cluster: ha\n").unwrap().english().contains("other"));
        assert!(plan().moved_here("ha", "cluster: ha \n").unwrap().english().contains("inventory"));
        let old = SavedPlan { quorate: "0.0.1".to_owned(), ..plan() };
        assert!(old.moved_here("ha", "cluster: ha\n").unwrap().english().contains("0.0.1"));
    }

    #[test]
    fn what_moved_is_named_with_its_place() {
        assert_eq!(plan().moved(&plan()), None);
        let mut now = plan();
        now.observed.get_mut("cluster").unwrap().insert("the leader".to_owned(), "db03".to_owned());
        now.observed.get_mut("db02").unwrap().remove("x.service");
        let sum = "cd".repeat(32);
        now.observed.get_mut("db02").unwrap().insert("/etc/x".to_owned(), format!("root:root 0600 {sum}"));
        assert_eq!(
            plan().moved(&now).unwrap().english(),
            "cluster: the leader changed from db01 to db03; db02: /etc/x changed from root:root 0600 abababab… to root:root 0600 cdcdcdcd…; \
             db02: x.service changed from active enabled to (none)"
        );
        let secrets = SavedPlan { desired: "e".to_owned(), ..plan() };
        assert!(plan().moved(&secrets).unwrap().english().contains("secrets"));
        let actions = SavedPlan { actions: Vec::new(), ..plan() };
        assert!(plan().moved(&actions).unwrap().english().contains("different actions"));
    }
}
