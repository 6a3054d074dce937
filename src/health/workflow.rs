//! The record of an unfinished workflow, which every host stores in `/var/lib/quorate/workflow`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cluster::{Cluster, words};

/// How long the record of a reboot is valid. A later command is a new request, and reboots all of its hosts.
pub const REBOOT_VALID_SECONDS: u64 = 24 * 3600;

words! {
    /// The workflows that keep a record, by its `name`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[allow(missing_docs, reason = "the word names the command")]
    pub enum WorkflowKind {
        Restore = "restore",
        Reboot = "reboot",
        Upgrade = "upgrade",
        SiteSwitchover = "site",
        Promotion = "site promote",
        Rejoin = "site rejoin",
        Cutover = "migrate cutover",
        Adoption = "adopt",
        Crossover = "os crossover",
    }
}

/// The stage in which a major upgrade or an adoption waits for `--finish` or `--undo`.
pub const AWAITS_FINISH: &str = "await-finish";

/// The point of no return of an adoption.
pub const ADOPTION_FINISHES: &str = "finish";

/// The stored record. Every version must keep the fields except `data`, so that an earlier release can name the commands.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkflowRecord {
    /// The format, which is [`Self::VERSION`] or that of a later release.
    pub version: u32,
    /// The workflow, such as `restore`.
    pub name: String,
    /// The stage that was started last.
    pub stage: String,
    /// The arguments of the command that continues the workflow. `None` if that command must not be repeated.
    pub resume: Option<String>,
    /// The arguments of the command that cancels it. They are empty if it can only be continued.
    pub cancel: String,
    /// Increases with each write. The hosts' copies differ after an interrupted one.
    pub sequence: u64,
    /// The age at which the record is ignored.
    pub valid_seconds: Option<u64>,
    /// Whether the workflow was canceled. Such a record outranks the copy on a host that was unreachable then.
    pub is_canceled: bool,
    /// The state that the workflow cannot query from the hosts again.
    pub data: Value,
}

/// A host's copy of the record, as the host returns it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct StoredWorkflow {
    /// The seconds since it was written. The value is negative if the clock was set back.
    pub age: i64,
    /// The content of the file.
    pub text: String,
}

/// The newest valid record of all hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfinishedWorkflow {
    /// Its content.
    pub record: WorkflowRecord,
    /// Its age in seconds.
    pub age: u64,
}

impl WorkflowRecord {
    /// The format that this release writes.
    pub const VERSION: u32 = 1;

    /// Returns `None` for an unreadable record. That is safe, because a stage checks the hosts before it changes them.
    fn parse(text: &str) -> Option<Self> {
        let value: Value = serde_json::from_str(text).ok()?;
        if value.get("version").is_some() { serde_json::from_value(value).ok() } else { Self::of_earlier_reboot(value) }
    }

    /// Converts `/var/lib/quorate/reboot` of an earlier release. Its content is the `data` of a reboot.
    fn of_earlier_reboot(data: Value) -> Option<Self> {
        let nodes = data.get("nodes")?.as_array()?.iter().filter_map(Value::as_str);
        let update = data.get("update")?.as_bool()?.then_some("--update");
        let resume = std::iter::once("reboot").chain(nodes).chain(update).collect::<Vec<_>>().join(" ");
        Some(Self {
            version: Self::VERSION,
            name: "reboot".to_owned(),
            stage: "reboot".to_owned(),
            resume: Some(resume),
            cancel: "reboot --cancel".to_owned(),
            sequence: data.get("boots")?.as_array()?.len() as u64,
            valid_seconds: Some(REBOOT_VALID_SECONDS),
            is_canceled: false,
            data,
        })
    }
}

impl UnfinishedWorkflow {
    /// Returns the newest of the hosts' copies, unless it has expired or was canceled.
    pub fn newest<'a>(copies: impl IntoIterator<Item = &'a StoredWorkflow>) -> Option<Self> {
        let parse = |copy: &StoredWorkflow| {
            Some(Self { record: WorkflowRecord::parse(&copy.text)?, age: copy.age.unsigned_abs() })
        };
        let valid = copies
            .into_iter()
            .filter_map(parse)
            .filter(|copy| copy.record.valid_seconds.is_none_or(|limit| copy.age <= limit));
        valid.max_by_key(|copy| copy.record.sequence).filter(|copy| !copy.record.is_canceled)
    }

    /// Returns the workflow, unless only a newer release knows it.
    pub fn kind(&self) -> Option<WorkflowKind> {
        WorkflowKind::of_word(&self.record.name)
    }

    /// Returns whether a newer release has written the record.
    pub const fn is_newer(&self) -> bool {
        self.record.version > WorkflowRecord::VERSION
    }

    /// Returns whether the record still applies. Without its section in the inventory, no command could end the workflow.
    pub fn applies_to(&self, cluster: &Cluster) -> bool {
        match self.kind() {
            Some(WorkflowKind::SiteSwitchover | WorkflowKind::Promotion | WorkflowKind::Rejoin) => {
                cluster.site.is_some()
            }
            Some(WorkflowKind::Cutover) => cluster.migrate.is_some(),
            Some(
                WorkflowKind::Restore
                | WorkflowKind::Reboot
                | WorkflowKind::Upgrade
                | WorkflowKind::Adoption
                | WorkflowKind::Crossover,
            )
            | None => true,
        }
    }

    /// Returns whether it promotes a standby cluster. While that cluster streams from a primary, nothing needs to be continued.
    pub fn is_promotion(&self) -> bool {
        matches!(self.kind(), Some(WorkflowKind::Promotion | WorkflowKind::Cutover))
    }

    /// Returns whether it is a major upgrade.
    pub fn is_upgrade(&self) -> bool {
        self.kind() == Some(WorkflowKind::Upgrade)
    }

    /// Returns whether it is a major upgrade whose new version serves clients.
    pub fn awaits_finish(&self) -> bool {
        self.is_upgrade() && self.record.stage == AWAITS_FINISH
    }

    /// Returns whether it is an adoption whose cluster runs quorate's services.
    pub fn is_adopted(&self) -> bool {
        self.kind() == Some(WorkflowKind::Adoption)
            && [AWAITS_FINISH, ADOPTION_FINISHES].contains(&self.record.stage.as_str())
    }
}

impl Serialize for UnfinishedWorkflow {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let WorkflowRecord { name, stage, resume, cancel, .. } = &self.record;
        let command = |words: &String| format!("quorate {words}");
        let cancel = (!cancel.is_empty()).then(|| command(cancel));
        serde_json::json!({"name": name, "stage": stage, "continue": resume.as_ref().map(command), "cancel": cancel})
            .serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn newest(copies: &[(i64, &str)]) -> Option<UnfinishedWorkflow> {
        let copies: Vec<_> =
            copies.iter().map(|(age, text)| StoredWorkflow { age: *age, text: (*text).to_owned() }).collect();
        UnfinishedWorkflow::newest(&copies)
    }

    #[test]
    fn the_newest_readable_copy_counts() {
        let copy = |sequence| {
            format!(r#"{{"version": 1, "name": "restore", "stage": "s{sequence}", "sequence": {sequence}}}"#)
        };
        assert_eq!(newest(&[(5, &copy(2)), (900_000, &copy(3)), (1, "{")]).unwrap().record.stage, "s3");
        assert_eq!(newest(&[(5, &copy(2)), (1, r#"{"version": 1, "sequence": 3, "is_canceled": true}"#)]), None);
        assert_eq!(newest(&[(1, "{"), (1, "[]")]), None);
    }

    #[test]
    fn the_reboot_of_an_earlier_release_is_read_until_it_expires() {
        let text = r#"{"nodes":["db01","db02"],"update":true,"boots":[["db02","old"]]}"#;
        assert_eq!(newest(&[(-5, text)]).unwrap().record.resume.unwrap(), "reboot db01 db02 --update");
        assert_eq!(newest(&[(30 * 86400, text)]), None);
    }
}
