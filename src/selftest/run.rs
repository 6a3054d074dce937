//! One run of the self-test: performs each step on the test cluster, and records its result in the report.

use std::fs::File;
use std::io::{Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::error::last_lines;
use super::report::{Report, without_url_logins};
use super::workspace::{ROLE, Workspace, temporary_repository};
use super::{Backups, Deadline, Error, Login, Outcome, Scenario, Settings, Step, StepResult, hosts};
use crate::cluster::{AccessModes, Cluster, Secret, SecretName, Secrets, exit};
use crate::health::drill::Drill;
use crate::host::{Fleet, random_hex};
use crate::message::{Message, ToMessage, msg};

/// The parameter that the step `change` sets. It requires a restart, and has no effect on a small test cluster.
const PARAMETER: &str = "max_files_per_process";

/// The number of lines of the service logs in the report.
const LOG_LINES: usize = 3000;

/// A self-test on the hosts of an inventory.
pub struct SelfTest {
    workspace: Workspace,
    scenario: Scenario,
    backups: Backups,
    report: Report,
    report_file: Option<(PathBuf, File)>,
    began: Instant,
    step_began: Instant,
    /// Whether the installation has started and the cluster has not been destroyed since.
    has_cluster: bool,
    /// Whether the temporary backup repository may be mounted.
    has_mounts: bool,
}

impl SelfTest {
    /// Derives the test cluster from the user's inventory, given as its text and as the validated cluster. No host is contacted.
    pub fn prepare(settings: &Settings, text: &str, original: &Cluster) -> Result<Self, Error> {
        // Every command refuses hosts of a cluster with another name, so a random name protects all other clusters.
        let name = format!("self-test-{}", random_hex::<4>()?);
        let workspace = Workspace::create(settings, text, original, &name)?;
        let cluster = workspace.cluster.clone();
        let password = workspace.secrets.get(&SecretName::Role(ROLE.to_owned())).cloned();
        let missing = || Error::Local(cluster.secrets_file.clone(), std::io::ErrorKind::InvalidData.into());
        let login = Login { role: ROLE.to_owned(), password: password.ok_or_else(missing)? };
        let summary = vec![
            ("version", settings.version.clone()),
            ("control machine", format!("{} {}", std::env::consts::OS, std::env::consts::ARCH)),
            ("started", format!("{:.0}", jiff::Timestamp::now())),
            ("cluster", name),
            ("durability", cluster.durability.to_string()),
            ("tls", cluster.access_modes(AccessModes::NEW).tls.to_string()),
            ("firewall", cluster.access_modes(AccessModes::NEW).firewall.to_string()),
            ("watchdog", cluster.patroni.watchdog.to_string()),
            ("postgresql packages", cluster.postgresql.packages.to_string()),
            ("own templates", settings.templates.is_some().to_string()),
        ];
        let mut scenario = Scenario::new(settings.program.clone(), workspace.options(), cluster, login);
        scenario.bundle_options.clone_from(&settings.bundle_options);
        let mut prepared = Self {
            workspace,
            scenario,
            backups: settings.backups.clone(),
            report: Report { summary, ..Report::default() },
            report_file: None,
            began: Instant::now(),
            step_began: Instant::now(),
            has_cluster: false,
            has_mounts: false,
        };
        prepared.report.summary.push(("backups", prepared.describe_backups().english().to_owned()));
        Ok(prepared)
    }

    /// Returns the name of the test cluster.
    pub fn name(&self) -> &str {
        self.workspace.cluster.name.as_str()
    }

    /// Returns all secrets of the test.
    pub fn secrets(&self) -> &Secrets {
        &self.workspace.secrets
    }

    /// Gives the commands the password for sudo, without writing it to a disk.
    pub fn use_sudo_password(&mut self, password: Secret) -> Result<(), Error> {
        self.workspace.use_sudo_password(password)
    }

    /// Says where the test backups are stored.
    pub fn describe_backups(&self) -> Message {
        match &self.backups {
            Backups::Temporary => msg!(
                "Backup and restore are tested with a temporary file system at {path} on each database node, not with shared storage.",
                path = temporary_repository(self.name())
            ),
            Backups::Shared { repository, .. } => msg!(
                "Backup and restore are tested with {repository}. The test backups stay there under the name {name}.",
                name = self.name()
            ),
            Backups::Skipped => msg!("Backup and restore are not tested."),
        }
    }

    /// Fails unless all hosts are reachable and have no cluster, database process or data. Changes nothing.
    pub async fn require_unused_hosts(&mut self) -> Result<(), Error> {
        let fleet = hosts::connect(&self.scenario.cluster).await?;
        let signs = hosts::signs_of_use(&fleet).await?;
        if !signs.is_empty() {
            return Err(Error::InUse(signs));
        }
        self.report.hosts = hosts::facts(&fleet).await;
        Ok(())
    }

    /// Creates the report file, which must not exist.
    pub fn open_report(&mut self, path: &Path) -> std::io::Result<()> {
        self.report_file = Some((path.to_owned(), File::create_new(path)?));
        Ok(())
    }

    /// Writes the results so far to the report file.
    pub fn write_report(&mut self) -> Result<(), Error> {
        let text = self.report.render(&self.workspace.secrets);
        let Some((path, file)) = &mut self.report_file else { return Ok(()) };
        let written = file.rewind().and_then(|()| file.write_all(text.as_bytes()));
        written.and_then(|()| file.set_len(text.len() as u64)).map_err(Error::at(&*path))
    }

    /// Returns whether the settings or the topology exclude a step.
    pub fn skips(&self, step: Step) -> bool {
        match step {
            Step::Backup | Step::Restore => self.backups == Backups::Skipped,
            Step::Pooler => !self.scenario.cluster.has_endpoint(crate::cluster::Endpoint::PooledPrimary),
            // The VIP can move only if a second node can hold it, and only a switchover moves one that follows the leader.
            Step::Vip => {
                self.scenario.cluster.proxy_vip().is_none() || self.scenario.cluster.vip_candidates().count() < 2
            }
            _ => false,
        }
    }

    /// Runs a step and records its result.
    pub async fn run(&mut self, step: Step) -> Result<(), Error> {
        self.step_began = Instant::now();
        let result = self.perform(step).await;
        if let Err(error) = &result {
            self.scenario.notes.push(error.to_message());
            if let Error::Script { output, .. } = error {
                self.scenario.runner.log.extend([output, "\n"]);
            }
        }
        self.record(step, if result.is_ok() { Outcome::Passed } else { Outcome::Failed });
        result
    }

    async fn perform(&mut self, step: Step) -> Result<(), Error> {
        match step {
            Step::Check => self.scenario.runner.succeed(&["check"]).await.map(drop),
            Step::Install => {
                self.has_cluster = true;
                self.scenario.install().await?;
                self.update_facts().await
            }
            Step::SecondPlan => self.scenario.second_plan().await,
            Step::Change => {
                let value = if self.scenario.cluster.postgresql.number(PARAMETER) == Some(999) { 998 } else { 999 };
                self.workspace.set_parameter(PARAMETER, value)?;
                self.scenario.rolling_restart(PARAMETER, &value.to_string()).await
            }
            Step::Pooler => self.scenario.pooled_switchover().await,
            Step::Failover => {
                self.scenario.drill(Drill::KillPostgresql).await?;
                self.scenario.drill(Drill::StopPatroni).await
            }
            Step::Vip => self.scenario.drill(Drill::StopHaproxy).await,
            Step::Backup => self.backup().await,
            Step::Restore => self.scenario.restore().await,
            Step::Destroy => self.destroy().await,
        }
    }

    async fn backup(&mut self) -> Result<(), Error> {
        self.has_mounts = self.backups == Backups::Temporary;
        self.scenario.has_separate_repositories = self.has_mounts;
        if let Some(path) = self.mount_point() {
            let fleet = hosts::connect(&self.scenario.cluster).await?;
            hosts::temporary_repository(&fleet, &self.scenario.cluster, "mount", &path).await?;
        }
        self.workspace.enable_backups()?;
        self.scenario.backup().await?;
        // The replicas cannot read the leader's temporary repository.
        if !self.has_mounts {
            self.scenario.runner.succeed(&["backup", "check"]).await?;
        }
        self.update_facts().await
    }

    async fn destroy(&mut self) -> Result<(), Error> {
        self.scenario.destroy().await?;
        let fleet = hosts::connect(&self.scenario.cluster).await?;
        if let Some(path) = self.mount_point() {
            hosts::temporary_repository(&fleet, &self.scenario.cluster, "remove", &path).await?;
        }
        (self.has_cluster, self.has_mounts) = (false, false);
        let deadline = Deadline::after(Duration::from_secs(10));
        while !hosts::vip_holders(&fleet, &self.scenario.cluster).await?.is_empty() {
            deadline.retry(msg!("the nodes to release the VIP")).await?;
        }
        let signs = hosts::signs_of_use(&fleet).await?;
        if signs.is_empty() { Ok(()) } else { Err(Error::Unexpected(Message::clauses(signs))) }
    }

    /// Reads the package versions again. A host that is unreachable keeps its earlier description.
    async fn update_facts(&mut self) -> Result<(), Error> {
        let (fleet, _) = Fleet::connect(&self.scenario.cluster).await?;
        self.report.hosts.extend(hosts::facts(&fleet).await);
        Ok(())
    }

    /// Adds the health checks and the service logs to the report, after a failure.
    pub async fn collect_logs(&mut self) -> Result<(), Error> {
        self.update_facts().await?;
        if !self.has_cluster {
            return Ok(());
        }
        let since = format!("{}s", self.began.elapsed().as_secs() + 1);
        for command in [["verify"].as_slice(), &["logs", "--since", &since]] {
            self.scenario.runner.run(command, &[]).await?;
            self.report.diagnostics.extend([&last_lines(&self.scenario.take_log(), LOG_LINES), "\n"]);
        }
        Ok(())
    }

    /// Interrupts the command of a cancelled step, and waits until it exits.
    pub async fn stop_command(&mut self) -> Result<(), Error> {
        self.scenario.runner.stop().await
    }

    /// Records that a signal cancelled a step.
    pub fn record_interruption(&mut self, step: Step) {
        self.record(step, Outcome::Interrupted);
    }

    /// Records a step that does not run.
    pub fn omit(&mut self, name: Step, outcome: Outcome) {
        self.report.steps.push(StepResult { name, outcome, ms: None, notes: Vec::new(), log: String::new() });
    }

    fn record(&mut self, name: Step, outcome: Outcome) {
        let ms = u64::try_from(self.step_began.elapsed().as_millis()).ok();
        let redact = |text: &str| without_url_logins(&self.workspace.secrets.redact(text));
        let notes = self.scenario.notes.drain(..).map(|note| note.map_verbatim(&redact)).collect();
        self.report.steps.push(StepResult { name, outcome, ms, notes, log: self.scenario.take_log() });
    }

    /// Returns the result of the latest step.
    pub fn last_result(&self) -> Option<&StepResult> {
        self.report.steps.last()
    }

    /// Returns the number of steps with an outcome.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.report.steps.iter().filter(|result| result.outcome == outcome).count()
    }

    /// Returns whether the test cluster, or a part of it, may be on the hosts.
    pub const fn has_cluster(&self) -> bool {
        self.has_cluster
    }

    /// Returns the mount point of the temporary backup repository, if it may be mounted.
    pub fn mount_point(&self) -> Option<String> {
        self.has_mounts.then(|| temporary_repository(self.name()))
    }

    /// Keeps the inventory and the secrets of the test cluster after this process exits, and returns the path of the inventory.
    pub fn keep_files(&mut self) -> PathBuf {
        self.workspace.keep();
        self.workspace.inventory()
    }
}

impl Step {
    /// Returns the exit code of a self-test that failed in this step. Codes 2 to 8 promise that no service was started.
    pub fn exit_code(self, error: &Error) -> u8 {
        let has_started_nothing =
            self == Self::Check || (self == Self::Install && matches!(error, Error::Command { .. }));
        match error.exit_code() {
            exit::USAGE..=exit::BUILD if !has_started_nothing => exit::HALF_WAY,
            code => code,
        }
    }
}
