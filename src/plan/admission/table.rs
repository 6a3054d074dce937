//! The decisions of each command, as named lists of conditions.

use super::Command;
#[allow(clippy::enum_glob_use, reason = "the lists name every condition")]
use super::Condition::{self, *};

/// The decisions of one command. Each condition is in exactly one list, which a test checks.
pub(super) struct Row {
    pub(super) ends: &'static [Condition],
    pub(super) refuses: &'static [Condition],
    pub(super) warns: &'static [Condition],
    pub(super) allows: &'static [Condition],
}

#[rustfmt::skip]
#[expect(clippy::too_many_lines, reason = "it is a table")]
pub(super) const fn row(command: Command) -> Row {
    match command {
        Command::Apply => Row {
            ends: &[SecondSite, UnknownRole, Migration, DelayedReplica, CascadingReplica, MixedReleases],
            refuses: &[UndeclaredStandby, Maintenance, StoppedForRestore, Upgrade, UpgradeAwaitsFinish, HeldReplicaAffected, Adoption,
                AdoptionAwaitsFinish, Crossover],
            warns: &[Fenced, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease],
            allows: &[StandbySite, FollowsSource, HeldCandidate, NoPrimarySite, HeldReplica],
        },
        Command::Switchover => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, Maintenance, Upgrade, UpgradeAwaitsFinish, HeldReplicaAffected, Adoption, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, AdoptionAwaitsFinish],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate,
                NoPrimarySite, HeldReplica, MixedReleases],
        },
        Command::Failover => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, HeldCandidate, Adoption],
            warns: &[StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease,
                AdoptionAwaitsFinish, Crossover],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance,
                NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::Restart => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, Maintenance, Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate,
                NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::MinorUpgrade => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, Maintenance, Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, MixedReleases],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate,
                NoPrimarySite, HeldReplica, HeldReplicaAffected],
        },
        Command::Reboot => Row {
            ends: &[Reboot],
            refuses: &[Fenced, Maintenance, Restore, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, NewerRelease, Adoption, AdoptionAwaitsFinish,
                Crossover],
            warns: &[StoppedForRestore, Promotion, Rejoin, Cutover],
            allows: &[SecondSite, StandbySite, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                HeldCandidate, NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::CancelReboot => Row {
            ends: &[Reboot],
            refuses: &[NewerRelease],
            warns: &[],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, HeldCandidate, Restore, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover,
                NoPrimarySite, HeldReplica, HeldReplicaAffected, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
        },
        Command::Pause => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, Upgrade, UpgradeAwaitsFinish, Adoption],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, AdoptionAwaitsFinish, Crossover],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance,
                HeldCandidate, NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::Resume => Row {
            ends: &[Maintenance],
            refuses: &[Upgrade, Adoption],
            warns: &[NewerRelease, AdoptionAwaitsFinish],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                StoppedForRestore, HeldCandidate, Restore, Reboot, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite,
                HeldReplica, HeldReplicaAffected, MixedReleases, Crossover],
        },
        Command::ReconnectPools => Row {
            ends: &[],
            refuses: &[],
            warns: &[NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, HeldCandidate, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin,
                Cutover, NoPrimarySite, HeldReplica, HeldReplicaAffected, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
        },
        Command::Reinit => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, Maintenance, Upgrade, UpgradeAwaitsFinish, NoPrimarySite, HeldReplicaAffected, Adoption],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, AdoptionAwaitsFinish, Crossover],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate,
                HeldReplica, MixedReleases],
        },
        Command::RemoveNode => Row {
            ends: &[],
            refuses: &[Fenced, UnknownRole, Maintenance, Upgrade, UpgradeAwaitsFinish, NoPrimarySite, HeldReplicaAffected, Adoption,
                AdoptionAwaitsFinish],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, Crossover],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate,
                HeldReplica, MixedReleases],
        },
        Command::RecoverEtcd => Row {
            ends: &[UnknownRole],
            refuses: &[Adoption, AdoptionAwaitsFinish],
            warns: &[Fenced, StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover,
                NewerRelease, Crossover],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance,
                HeldCandidate, NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::Drill => Row {
            ends: &[],
            refuses: &[StandbySite, Fenced, UnknownRole, FollowsSource, Maintenance, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease],
            allows: &[SecondSite, Migration, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate, NoPrimarySite, HeldReplica,
                HeldReplicaAffected],
        },
        Command::Backup => Row {
            ends: &[],
            refuses: &[StandbySite, Fenced, FollowsSource, Adoption, AdoptionAwaitsFinish],
            warns: &[UnknownRole, StoppedForRestore, Restore, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, Crossover],
            allows: &[SecondSite, Migration, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance, HeldCandidate, Reboot, Upgrade,
                UpgradeAwaitsFinish, NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::ExpireBackups => Row {
            ends: &[],
            refuses: &[StandbySite, Fenced, FollowsSource, StoppedForRestore, Restore, Upgrade, NewerRelease, Adoption, AdoptionAwaitsFinish],
            warns: &[UnknownRole, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover],
            allows: &[SecondSite, Migration, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance, HeldCandidate, Reboot, NoPrimarySite,
                HeldReplica, HeldReplicaAffected, MixedReleases, Crossover],
        },
        Command::Restore => Row {
            ends: &[Restore],
            refuses: &[StandbySite, Fenced, UnknownRole, FollowsSource, Maintenance, StoppedForRestore, Reboot, Upgrade, UpgradeAwaitsFinish,
                SiteSwitchover, NewerRelease, HeldReplica, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[DelayedReplica, Promotion, Rejoin, Cutover, MixedReleases],
            allows: &[SecondSite, Migration, UndeclaredStandby, CascadingReplica, HeldCandidate, NoPrimarySite, HeldReplicaAffected],
        },
        Command::RestoreInPlace => Row {
            ends: &[StoppedForRestore, Restore],
            refuses: &[StandbySite, Fenced, UnknownRole, FollowsSource, Maintenance, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover,
                NewerRelease, HeldReplica, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[DelayedReplica, Promotion, Rejoin, Cutover, MixedReleases],
            allows: &[SecondSite, Migration, UndeclaredStandby, CascadingReplica, HeldCandidate, NoPrimarySite, HeldReplicaAffected],
        },
        Command::RehearseRestore => Row {
            ends: &[],
            refuses: &[StoppedForRestore, Adoption, AdoptionAwaitsFinish],
            warns: &[NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, HeldCandidate, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite,
                HeldReplica, HeldReplicaAffected, MixedReleases, Crossover],
        },
        Command::CancelRestore => Row {
            ends: &[StoppedForRestore, HeldCandidate, Restore],
            refuses: &[NewerRelease],
            warns: &[],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite, HeldReplica,
                HeldReplicaAffected, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
        },
        Command::ForgetRestore => Row {
            ends: &[Restore],
            refuses: &[NewerRelease],
            warns: &[],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, HeldCandidate, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover,
                NoPrimarySite, HeldReplica, HeldReplicaAffected, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
        },
        Command::Extract => Row {
            ends: &[],
            refuses: &[StoppedForRestore, Upgrade, Adoption, AdoptionAwaitsFinish],
            warns: &[Restore, NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, HeldCandidate, Reboot, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite, HeldReplica,
                HeldReplicaAffected, MixedReleases, Crossover],
        },
        Command::ExtractInto => Row {
            ends: &[],
            refuses: &[StandbySite, Fenced, UnknownRole, FollowsSource, UndeclaredStandby, StoppedForRestore, Upgrade, SiteSwitchover, Rejoin,
                Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[Restore, Reboot, UpgradeAwaitsFinish, Promotion, Cutover, NewerRelease],
            allows: &[SecondSite, Migration, DelayedReplica, CascadingReplica, Maintenance, HeldCandidate, NoPrimarySite, HeldReplica,
                HeldReplicaAffected, MixedReleases],
        },
        Command::ReleaseReplica => Row {
            ends: &[HeldReplica, HeldReplicaAffected],
            refuses: &[],
            warns: &[NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, HeldCandidate, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin,
                Cutover, NoPrimarySite, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
        },
        Command::MajorUpgrade => Row {
            ends: &[Upgrade, UpgradeAwaitsFinish],
            refuses: &[SecondSite, Migration, DelayedReplica, CascadingReplica, Maintenance, Restore, Reboot, SiteSwitchover, NewerRelease,
                HeldReplica, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
            warns: &[StoppedForRestore, Promotion, Rejoin, Cutover],
            allows: &[StandbySite, Fenced, UnknownRole, FollowsSource, UndeclaredStandby, HeldCandidate, NoPrimarySite, HeldReplicaAffected],
        },
        Command::RehearseUpgrade => Row {
            ends: &[],
            refuses: &[Maintenance, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, Upgrade, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                HeldCandidate, NoPrimarySite, HeldReplica, HeldReplicaAffected],
        },
        Command::FinishUpgrade | Command::UndoUpgrade => Row {
            ends: &[HeldCandidate, Upgrade, UpgradeAwaitsFinish],
            refuses: &[NewerRelease, Adoption, AdoptionAwaitsFinish],
            warns: &[],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite, HeldReplica,
                HeldReplicaAffected, MixedReleases, Crossover],
        },
        Command::SiteSwitchover => Row {
            ends: &[StandbySite, SiteSwitchover, Promotion, Rejoin, NoPrimarySite],
            refuses: &[Fenced, UnknownRole, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, NewerRelease, Adoption, AdoptionAwaitsFinish,
                MixedReleases, Crossover],
            warns: &[Maintenance, StoppedForRestore, Cutover],
            allows: &[SecondSite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, HeldCandidate, HeldReplica,
                HeldReplicaAffected],
        },
        Command::SitePromote => Row {
            ends: &[StandbySite, Fenced, SiteSwitchover, Promotion, Rejoin, NoPrimarySite],
            refuses: &[UnknownRole, Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, Cutover, NewerRelease, MixedReleases],
            allows: &[SecondSite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance, HeldCandidate,
                HeldReplica, HeldReplicaAffected],
        },
        Command::SiteRejoin => Row {
            ends: &[Fenced, UnknownRole, SiteSwitchover, Promotion, Rejoin, NoPrimarySite],
            refuses: &[Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, Cutover, NewerRelease, MixedReleases],
            allows: &[SecondSite, StandbySite, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance,
                HeldCandidate, HeldReplica, HeldReplicaAffected],
        },
        Command::Cutover => Row {
            ends: &[FollowsSource, Cutover],
            refuses: &[Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, MixedReleases, Crossover],
            warns: &[StoppedForRestore, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, UndeclaredStandby, DelayedReplica, CascadingReplica, Maintenance,
                HeldCandidate, NoPrimarySite, HeldReplica, HeldReplicaAffected],
        },
        Command::Adopt => Row {
            ends: &[Adoption, AdoptionAwaitsFinish],
            refuses: &[SecondSite, Migration, UndeclaredStandby, StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover,
                Promotion, Rejoin, Cutover, NewerRelease, MixedReleases, Crossover],
            warns: &[],
            allows: &[StandbySite, Fenced, UnknownRole, FollowsSource, DelayedReplica, CascadingReplica, Maintenance, HeldCandidate, NoPrimarySite,
                HeldReplica, HeldReplicaAffected],
        },
        Command::FinishAdoption => Row {
            ends: &[AdoptionAwaitsFinish],
            refuses: &[SecondSite, Migration, UndeclaredStandby, Maintenance, StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish,
                SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, Adoption, MixedReleases, Crossover],
            warns: &[],
            allows: &[StandbySite, Fenced, UnknownRole, FollowsSource, DelayedReplica, CascadingReplica, HeldCandidate, NoPrimarySite, HeldReplica,
                HeldReplicaAffected],
        },
        Command::UndoAdoption => Row {
            ends: &[Adoption, AdoptionAwaitsFinish],
            refuses: &[Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, Crossover],
            warns: &[],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, HeldCandidate, NoPrimarySite, HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::PrepareHost => Row {
            ends: &[],
            refuses: &[SecondSite, Migration, UndeclaredStandby, Maintenance, StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish,
                SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[],
            allows: &[StandbySite, Fenced, UnknownRole, FollowsSource, DelayedReplica, CascadingReplica, HeldCandidate, NoPrimarySite, HeldReplica,
                HeldReplicaAffected, MixedReleases],
        },
        Command::CancelPreparation => Row {
            ends: &[],
            refuses: &[StoppedForRestore, Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish, Crossover],
            warns: &[Restore, Reboot, NewerRelease],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, HeldCandidate, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite, HeldReplica, HeldReplicaAffected,
                MixedReleases],
        },
        Command::Crossover => Row {
            ends: &[Crossover],
            refuses: &[SecondSite, Migration, UndeclaredStandby, Maintenance, StoppedForRestore, Restore, Reboot, Upgrade, UpgradeAwaitsFinish,
                SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease, Adoption, AdoptionAwaitsFinish],
            warns: &[],
            allows: &[StandbySite, Fenced, UnknownRole, FollowsSource, DelayedReplica, CascadingReplica, HeldCandidate, NoPrimarySite, HeldReplica,
                HeldReplicaAffected, MixedReleases],
        },
        Command::RehearseCrossover => Row {
            ends: &[],
            refuses: &[SecondSite, Migration, UndeclaredStandby, StoppedForRestore, Upgrade, UpgradeAwaitsFinish, Adoption, AdoptionAwaitsFinish,
                Crossover],
            warns: &[Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NewerRelease],
            allows: &[StandbySite, Fenced, UnknownRole, FollowsSource, DelayedReplica, CascadingReplica, Maintenance, HeldCandidate, NoPrimarySite,
                HeldReplica, HeldReplicaAffected, MixedReleases],
        },
        Command::CancelCrossover => Row {
            ends: &[Crossover],
            refuses: &[Maintenance, NewerRelease],
            warns: &[],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                StoppedForRestore, HeldCandidate, Restore, Reboot, Upgrade, UpgradeAwaitsFinish, SiteSwitchover, Promotion, Rejoin, Cutover,
                NoPrimarySite, HeldReplica, HeldReplicaAffected, Adoption, AdoptionAwaitsFinish, MixedReleases],
        },
        Command::Destroy => Row {
            ends: &[],
            refuses: &[Adoption, AdoptionAwaitsFinish],
            warns: &[Upgrade, UpgradeAwaitsFinish, NewerRelease, HeldReplica],
            allows: &[SecondSite, StandbySite, Fenced, UnknownRole, Migration, FollowsSource, UndeclaredStandby, DelayedReplica, CascadingReplica,
                Maintenance, StoppedForRestore, HeldCandidate, Restore, Reboot, SiteSwitchover, Promotion, Rejoin, Cutover, NoPrimarySite,
                HeldReplicaAffected, MixedReleases, Crossover],
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_decides_each_condition_once() {
        for command in Command::ALL {
            let Row { ends, refuses, warns, allows } = row(command);
            let mut listed = [ends, refuses, warns, allows].concat();
            listed.sort();
            assert_eq!(listed, Condition::ALL, "{command}");
        }
    }
}
