//! The admission table: whether a command may run in each condition of the cluster. design/admission.md gives the reasons.
//!
//! It is consulted before the confirmation, and again under the lock. A command that it admits still runs its own checks.

mod conditions;
mod table;

pub use conditions::{Admission, Conditions, WORKFLOW, mixed_releases};

use crate::cluster::words;

words! {
    /// A command that changes the cluster or its backups.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    #[allow(missing_docs, reason = "the word is the command line")]
    pub enum Command {
        /// Also `rollback`, and the checks of `plan` and `check`.
        Apply = "apply",
        Switchover = "switchover",
        Failover = "failover",
        Restart = "restart",
        MinorUpgrade = "upgrade",
        Reboot = "reboot",
        CancelReboot = "reboot --cancel",
        Pause = "pause",
        Resume = "resume",
        ReconnectPools = "pool reconnect",
        Reinit = "reinit",
        RemoveNode = "node remove",
        RecoverEtcd = "etcd recover",
        Drill = "drill run",
        /// Also `backup check`.
        Backup = "backup now",
        ExpireBackups = "backup expire",
        /// Also `restore --undo`.
        Restore = "restore",
        RestoreInPlace = "restore --in-place",
        RehearseRestore = "restore --rehearse",
        CancelRestore = "restore --cancel",
        ForgetRestore = "restore --forget",
        Extract = "extract",
        ExtractInto = "extract --into",
        ReleaseReplica = "extract --release",
        MajorUpgrade = "upgrade --major",
        RehearseUpgrade = "upgrade --major --rehearse",
        FinishUpgrade = "upgrade --major --finish",
        UndoUpgrade = "upgrade --major --undo",
        SiteSwitchover = "site switchover",
        SitePromote = "site promote",
        SiteRejoin = "site rejoin",
        Cutover = "migrate cutover",
        Adopt = "adopt",
        FinishAdoption = "adopt --finish",
        UndoAdoption = "adopt --undo",
        PrepareHost = "os prepare",
        CancelPreparation = "os prepare --cancel",
        Crossover = "os crossover",
        RehearseCrossover = "os crossover --rehearse",
        CancelCrossover = "os crossover --cancel",
        Destroy = "destroy",
    }
}

words! {
    /// A way in which a cluster differs from a plain one. The order is that of the table's columns.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    #[allow(missing_docs, reason = "the word is the description in the manual")]
    pub enum Condition {
        SecondSite = "The inventory has `site`",
        StandbySite = "This is the standby site",
        Fenced = "This site is fenced",
        UnknownRole = "With `site` or `migrate`, no Patroni member reports the cluster's role",
        Migration = "The inventory has `migrate`",
        FollowsSource = "The cluster follows the source of its migration",
        UndeclaredStandby = "Patroni runs a standby cluster without `site` or `migrate`",
        DelayedReplica = "The inventory has a delayed replica",
        CascadingReplica = "The inventory has a cascading replica",
        Maintenance = "Maintenance mode is on",
        StoppedForRestore = "A restore in place keeps Patroni stopped",
        HeldCandidate = "A restore or major upgrade keeps the node to promote stopped",
        Restore = "A restore is unfinished",
        Reboot = "A reboot is unfinished",
        Upgrade = "A major upgrade is unfinished",
        UpgradeAwaitsFinish = "A major upgrade waits for `--finish`",
        SiteSwitchover = "A site switchover is unfinished",
        Promotion = "The promotion of a site is unfinished",
        Rejoin = "The rejoin of a site is unfinished",
        Cutover = "A cutover is unfinished",
        NewerRelease = "A newer release of quorate has an unfinished operation",
        NoPrimarySite = "An unfinished site switchover has left no site with a primary",
        HeldReplica = "An extraction has held a delayed replica",
        HeldReplicaAffected = "The command would replace or remove a held replica, or end its delay",
        Adoption = "An adoption is unfinished",
        AdoptionAwaitsFinish = "An adoption waits for `--finish`",
        MixedReleases = "The database nodes run two releases of the operating system",
        Crossover = "A crossover is unfinished",
    }
}

/// One cell of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// The condition does not matter to the command.
    Allow,
    /// The command runs after a warning, and keeps its exit code.
    Warn,
    /// The command could lose data, allow two writers or leave no way out, or it cannot work.
    Refuse,
    /// The command leads out of the condition. For an unfinished workflow, it continues, cancels or replaces that workflow.
    End,
}

/// Returns a cell. A condition that a command does not list refuses it.
pub fn decide(command: Command, condition: Condition) -> Decision {
    let row = table::row(command);
    let lists = [
        (row.refuses, Decision::Refuse),
        (row.warns, Decision::Warn),
        (row.ends, Decision::End),
        (row.allows, Decision::Allow),
    ];
    lists.into_iter().find(|(list, _)| list.contains(&condition)).map_or(Decision::Refuse, |(_, decision)| decision)
}
