//! The admission table: whether a command may run in each condition of the cluster. design/admission.md gives the reasons.
//!
//! It is consulted before the confirmation, and again under the lock. A command that it admits still runs its own checks.

mod conditions;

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

/// Returns a cell. A new command or condition does not compile until all its cells are decided.
#[rustfmt::skip]
#[expect(clippy::match_same_arms, reason = "each command has a row of its own")]
pub const fn decide(command: Command, condition: Condition) -> Decision {
    use Decision::{Allow as o, End as E, Refuse as R, Warn as W};
    let row: [Decision; Condition::ALL.len()] = match command {
        //                           SecondSite    Migration  DelayedReplica    Restore        SiteSwitchover  NewerRelease
        //                           |  StandbySite|  FollowsSource             |  Reboot      |  Promotion    |  NoPrimarySite
        //                           |  |  Fenced  |  |  UndeclaredStandby      |  |  Upgrade  |  |  Rejoin    |  |    HeldReplica
        //                           |  |  |  UnknownRole     |  CascadingReplica  |  |  UpgradeAwaitsFinish   |  |    |  HeldReplicaAffected
        //                           |  |  |  |    |  |  |    |  |  Maintenance |  |  |  |     |  |  |  Cutover|  |    |  |    Adoption
        //                           |  |  |  |    |  |  |    |  |  |  StoppedForRestore |     |  |  |  |      |  |    |  |    |  AdoptionAwaitsFinish
        //                           |  |  |  |    |  |  |    |  |  |  |  HeldCandidate  |     |  |  |  |      |  |    |  |    |  |    MixedReleases
        //                           |  |  |  |    |  |  |    |  |  |  |  |     |  |  |  |     |  |  |  |      |  |    |  |    |  |    |  Crossover
        Command::Apply           => [E, o, W, E,   E, o, R,   E, E, R, R, o,    W, W, R, R,    W, W, W, W,     W, o,   o, R,   R, R,   E, R],
        Command::Switchover      => [o, o, R, R,   o, o, o,   o, o, R, W, o,    W, W, R, R,    W, W, W, W,     W, o,   o, R,   R, W,   o, R],
        Command::Failover        => [o, o, R, R,   o, o, o,   o, o, o, W, R,    W, W, W, W,    W, W, W, W,     W, o,   o, o,   R, W,   o, W],
        Command::Restart         => [o, o, R, R,   o, o, o,   o, o, R, W, o,    W, W, R, R,    W, W, W, W,     W, o,   o, o,   R, R,   o, R],
        Command::MinorUpgrade    => [o, o, R, R,   o, o, o,   o, o, R, W, o,    W, W, R, R,    W, W, W, W,     W, o,   o, o,   R, R,   W, R],
        Command::Reboot          => [o, o, R, o,   o, o, o,   o, o, R, W, o,    R, E, R, R,    R, W, W, W,     R, o,   o, o,   R, R,   o, R],
        Command::CancelReboot    => [o, o, o, o,   o, o, o,   o, o, o, o, o,    o, E, o, o,    o, o, o, o,     R, o,   o, o,   o, o,   o, o],
        Command::Pause           => [o, o, R, R,   o, o, o,   o, o, o, W, o,    W, W, R, R,    W, W, W, W,     W, o,   o, o,   R, W,   o, W],
        Command::Resume          => [o, o, o, o,   o, o, o,   o, o, E, o, o,    o, o, R, o,    o, o, o, o,     W, o,   o, o,   R, W,   o, o],
        Command::ReconnectPools  => [o, o, o, o,   o, o, o,   o, o, o, o, o,    o, o, o, o,    o, o, o, o,     W, o,   o, o,   o, o,   o, o],
        Command::Reinit          => [o, o, R, R,   o, o, o,   o, o, R, W, o,    W, W, R, R,    W, W, W, W,     W, R,   o, R,   R, W,   o, W],
        Command::RemoveNode      => [o, o, R, R,   o, o, o,   o, o, R, W, o,    W, W, R, R,    W, W, W, W,     W, R,   o, R,   R, R,   o, W],
        Command::RecoverEtcd     => [o, o, W, E,   o, o, o,   o, o, o, W, o,    W, W, W, W,    W, W, W, W,     W, o,   o, o,   R, R,   o, W],
        Command::Drill           => [o, R, R, R,   o, R, o,   o, o, R, W, o,    W, W, W, W,    W, W, W, W,     W, o,   o, o,   R, R,   R, R],
        Command::Backup          => [o, R, R, W,   o, R, o,   o, o, o, W, o,    W, o, o, o,    W, W, W, W,     W, o,   o, o,   R, R,   o, W],
        Command::ExpireBackups   => [o, R, R, W,   o, R, o,   o, o, o, R, o,    R, o, R, W,    W, W, W, W,     R, o,   o, o,   R, R,   o, o],
        Command::Restore         => [o, R, R, R,   o, R, o,   W, o, R, R, o,    E, R, R, R,    R, W, W, W,     R, o,   R, o,   R, R,   W, R],
        Command::RestoreInPlace  => [o, R, R, R,   o, R, o,   W, o, R, E, o,    E, R, R, R,    R, W, W, W,     R, o,   R, o,   R, R,   W, R],
        Command::RehearseRestore => [o, o, o, o,   o, o, o,   o, o, o, R, o,    o, o, o, o,    o, o, o, o,     W, o,   o, o,   R, R,   o, o],
        Command::CancelRestore   => [o, o, o, o,   o, o, o,   o, o, o, E, E,    E, o, o, o,    o, o, o, o,     R, o,   o, o,   o, o,   o, o],
        Command::ForgetRestore   => [o, o, o, o,   o, o, o,   o, o, o, o, o,    E, o, o, o,    o, o, o, o,     R, o,   o, o,   o, o,   o, o],
        Command::Extract         => [o, o, o, o,   o, o, o,   o, o, o, R, o,    W, o, R, o,    o, o, o, o,     W, o,   o, o,   R, R,   o, o],
        Command::ExtractInto     => [o, R, R, R,   o, R, R,   o, o, o, R, o,    W, W, R, W,    R, W, R, W,     W, o,   o, o,   R, R,   o, R],
        Command::ReleaseReplica  => [o, o, o, o,   o, o, o,   o, o, o, o, o,    o, o, o, o,    o, o, o, o,     W, o,   E, E,   o, o,   o, o],
        Command::MajorUpgrade    => [R, o, o, o,   R, o, o,   R, R, R, W, o,    R, R, E, E,    R, W, W, W,     R, o,   R, o,   R, R,   R, R],
        Command::RehearseUpgrade => [o, o, o, o,   o, o, o,   o, o, R, W, o,    W, W, W, R,    W, W, W, W,     W, o,   o, o,   R, R,   R, R],
        Command::FinishUpgrade   => [o, o, o, o,   o, o, o,   o, o, o, o, E,    o, o, E, E,    o, o, o, o,     R, o,   o, o,   R, R,   o, o],
        Command::UndoUpgrade     => [o, o, o, o,   o, o, o,   o, o, o, o, E,    o, o, E, E,    o, o, o, o,     R, o,   o, o,   R, R,   o, o],
        Command::SiteSwitchover  => [o, E, R, R,   o, o, o,   o, o, W, W, o,    R, R, R, R,    E, E, E, W,     R, E,   o, o,   R, R,   R, R],
        Command::SitePromote     => [o, E, E, R,   o, o, o,   o, o, o, W, o,    W, W, R, R,    E, E, E, W,     W, E,   o, o,   R, R,   W, R],
        Command::SiteRejoin      => [o, o, E, E,   o, o, o,   o, o, o, W, o,    W, W, R, R,    E, E, E, W,     W, E,   o, o,   R, R,   W, R],
        Command::Cutover         => [o, o, o, o,   o, E, o,   o, o, o, W, o,    W, W, R, R,    W, W, W, E,     W, o,   o, o,   R, R,   R, R],
        Command::Adopt           => [R, o, o, o,   R, o, R,   o, o, o, R, o,    R, R, R, R,    R, R, R, R,     R, o,   o, o,   E, E,   R, R],
        Command::FinishAdoption  => [R, o, o, o,   R, o, R,   o, o, R, R, o,    R, R, R, R,    R, R, R, R,     R, o,   o, o,   R, E,   R, R],
        Command::UndoAdoption    => [o, o, o, o,   o, o, o,   o, o, o, o, o,    R, R, R, R,    R, R, R, R,     R, o,   o, o,   E, E,   o, R],
        Command::PrepareHost     => [R, o, o, o,   R, o, R,   o, o, R, R, o,    R, R, R, R,    R, R, R, R,     R, o,   o, o,   R, R,   o, R],
        Command::CancelPreparation=>[o, o, o, o,   o, o, o,   o, o, o, R, o,    W, W, R, R,    o, o, o, o,     W, o,   o, o,   R, R,   o, R],
        Command::Crossover       => [R, o, o, o,   R, o, R,   o, o, R, R, o,    R, R, R, R,    R, R, R, R,     R, o,   o, o,   R, R,   o, E],
        Command::RehearseCrossover=>[R, o, o, o,   R, o, R,   o, o, o, R, o,    W, W, R, R,    W, W, W, W,     W, o,   o, o,   R, R,   o, R],
        Command::CancelCrossover => [o, o, o, o,   o, o, o,   o, o, R, o, o,    o, o, o, o,    o, o, o, o,     R, o,   o, o,   o, o,   o, E],
        Command::Destroy         => [o, o, o, o,   o, o, o,   o, o, o, o, o,    o, o, W, W,    o, o, o, o,     W, o,   W, o,   R, R,   o, o],
    };
    row[condition as usize]
}
