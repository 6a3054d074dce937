//! Brings everything a host lacks, on all hosts at once, up to files that stand checked beside their places.

use std::time::Duration;

use super::build::{Order, Programs};
use super::packages::{PackageChange, UpgradeQueue};
use crate::apply::packages_error::most_urgent;
use crate::apply::{ApplyError, Run, all, failure, on_all, step};
use crate::component::{self, File};
use crate::host::{CHECK_FAILED, Command, Host, StagedFile, discard, stage};
use crate::message::{ToMessage, msg, plural};
use crate::plan::{Action, NodePlan, Verb};
use crate::platform::{self, Platform};

/// Packages come over whatever line the site has.
pub(crate) const PACKAGES_LIMIT: Duration = Duration::from_secs(1800);

/// Marks the host as this cluster's, before the first thing is made on it that another run could take for foreign.
const CLAIM: &str =
    r#"mkdir -p /var/lib/quorate && chmod 0700 /var/lib/quorate && printf '%s\n' "$1" >/var/lib/quorate/cluster"#;

/// Masks units; those that are masked already were not given.
const MASK: &str = concat!(
    include_str!("made.sh"),
    r#"
for unit; do made mask "$unit" || exit 1; done
systemctl mask -- "$@" 2>&1"#
);

pub(crate) const ACCOUNTS: &str = concat!(include_str!("made.sh"), include_str!("make-accounts.sh"));

const DIRECTORIES: &str =
    concat!(include_str!("../account.sh"), include_str!("made.sh"), include_str!("make-folders.sh"));

/// Puts a program in its place, if it is whole, for this host, and runs there.
pub(crate) const PROGRAM: &str = concat!(include_str!("archive.sh"), include_str!("ship-program.sh"));

/// The exit code of [`PROGRAM`] for what is not fit for the host.
pub(crate) const UNFIT: i32 = 93;

impl Run<'_> {
    /// Installs the packages while the programs are being built, and returns the programs.
    pub(crate) async fn provide(&self, order: Order<'_>) -> Result<Programs, ApplyError> {
        let workshop = self.workshop();
        let lacking: Vec<&Host> = self.fleet.hosts().filter(|host| self.preparation(host).is_some()).collect();
        let queue = UpgradeQueue::default();
        let work = async {
            let packages = all(lacking.iter().map(|host| self.bring_packages(host, &queue)));
            let (programs, packages) = tokio::join!(workshop.make(order, &queue), packages);
            let (programs, built) = match programs {
                Ok(programs) => (programs, None),
                Err(error) => (Programs::new(), Some(error)),
            };
            most_urgent(packages.into_iter().filter_map(Result::err).chain(built)).map_or(Ok(programs), Err)
        };
        workshop.with_certificates(&lacking, work).await
    }

    /// Brings accounts, folders and programs, then stages every file that can be judged already: all of them, and PostgreSQL's parameters too.
    pub(crate) async fn install(&self, programs: &Programs) -> Result<(), ApplyError> {
        on_all(self.fleet, |host| self.prepare(host, programs)).await?;
        let staged = on_all(self.fleet, |host| async {
            self.stage_files(host, &self.missing(host).files).await?;
            self.judge_certificates(host).await?;
            self.judge_parameters(host).await
        })
        .await;
        if staged.is_err() {
            // The other hosts' staged files must not lie about; the failing one has removed its own.
            let _ = on_all(self.fleet, |host| self.unstage(host)).await;
        }
        staged
    }

    pub(crate) fn missing(&self, host: &Host) -> NodePlan {
        self.observation.plan.nodes.get(&host.name).cloned().unwrap_or_default()
    }

    /// The plan's action that brings a host what it lacks, if it lacks anything.
    fn preparation(&self, host: &Host) -> Option<&Action> {
        let mut actions = self.observation.plan.actions.iter();
        actions.find(|action| action.verb == Verb::Prepare && action.node.as_ref() == Some(&host.name))
    }

    async fn prepare(&self, host: &Host, programs: &Programs) -> Result<(), ApplyError> {
        match self.preparation(host) {
            Some(action) => {
                self.events
                    .action(&action.id, crate::apply::rollout::activate::label(action), self.bring(host, programs))
                    .await
            }
            None => Ok(()),
        }
    }

    /// Marks a host as this cluster's, sets up the archives that it lacks, and installs packages from them.
    async fn bring_packages(&self, host: &Host, queue: &UpgradeQueue) -> Result<(), ApplyError> {
        let (plan, workshop) = (self.missing(host), self.workshop());
        let claim = Command::new("claim", msg!("marking the host as a node of this cluster"), CLAIM)
            .arg(self.context.cluster.name.as_str());
        step(self.events, host, claim).await?;
        if !plan.mask.is_empty() {
            let mask =
                Command::new("mask", msg!("masking the distribution's PostgreSQL services"), MASK).args(&plan.mask);
            step(self.events, host, mask).await?;
        }
        for repository in &plan.repositories {
            workshop.set_up(host, self.platform(host)?, queue, repository).await?;
        }
        if plan.packages.is_empty() {
            return Ok(());
        }
        let platform = self.platform(host)?;
        let title = plural!(plan.packages.len(), "installing {count} package", "installing {count} packages");
        let change = match self.supplies.get(&host.name) {
            Some(supply) => PackageChange {
                command: supply.install(title, platform).args(&plan.packages),
                installer: supply.install(PackageChange::repair_title(), platform),
            },
            None => workshop.online(
                platform,
                Command::new("install-packages", title, platform.install_script()).args(&plan.packages),
            ),
        };
        workshop.change_packages(host, queue, change).await
    }

    fn platform(&self, host: &Host) -> Result<&'static dyn Platform, ApplyError> {
        let facts = self.observation.facts_of(&host.name);
        let facts = facts.ok_or_else(|| {
            ApplyError::Bug(msg!("no system information was collected from {host}", host = host.name))
        })?;
        platform::of(&facts.os).map_err(|error| ApplyError::Bug(error.to_message()))
    }

    /// Brings what does not come as a package.
    async fn bring(&self, host: &Host, programs: &Programs) -> Result<(), ApplyError> {
        let plan = self.missing(host);
        if !plan.accounts.is_empty() {
            let args = plan.accounts.into_iter().flat_map(|account| [account.name, account.home]);
            step(
                self.events,
                host,
                Command::new("make-accounts", msg!("creating system accounts"), ACCOUNTS).args(args),
            )
            .await?;
        }
        for program in &plan.programs {
            let Some(archive) = programs.get(&(host.name.clone(), program.root.clone())) else { continue };
            let title = msg!("installing {program} {version}", program = program.component, version = program.version);
            let build = component::of(program.component).render.build(program.method);
            let command = Command::new("ship-program", title, PROGRAM)
                .args([program.root.clone(), archive.sha256.clone(), archive.system.clone()])
                .args(build.iter().flat_map(|build| build.smoke_test).copied())
                .shared_stdin(std::sync::Arc::clone(&archive.bytes))
                .timeout(Duration::from_secs(600));
            step(self.events, host, command).await.map_err(|error| match error {
                ApplyError::Step(failure) if failure.code == UNFIT => ApplyError::Unfit(failure),
                other => other,
            })?;
        }
        if !plan.links.is_empty() {
            let args = plan.links.into_iter().flat_map(|(link, target)| [link, target]);
            step(
                self.events,
                host,
                Command::new(
                    "link-programs",
                    msg!("creating symbolic links to the programs"),
                    include_str!("link-programs.sh"),
                )
                .args(args),
            )
            .await?;
        }
        if !plan.directories.is_empty() {
            let args = plan
                .directories
                .into_iter()
                .flat_map(|folder| [folder.path, folder.owner, folder.group, format!("{:04o}", folder.mode)]);
            step(self.events, host, Command::new("make-folders", msg!("creating directories"), DIRECTORIES).args(args))
                .await?;
        }
        // Last: what has just been brought has the label of wherever it was made.
        let booleans = plan.booleans.into_iter().map(|name| ("boolean".to_owned(), name));
        let labels = plan.labels.into_iter().map(|path| ("path".to_owned(), path));
        let args: Vec<String> = booleans.chain(labels).flat_map(|(kind, what)| [kind, what]).collect();
        if !args.is_empty() {
            let command = Command::new(
                "selinux",
                msg!("setting SELinux booleans and file labels"),
                self.platform(host)?.selinux_script(),
            )
            .args(args);
            step(self.events, host, command.timeout(Duration::from_secs(300))).await?;
        }
        Ok(())
    }

    /// Stages files on a host; a refusal by a check is [`ApplyError::Check`]: right only as long as nothing is live yet.
    pub(crate) async fn stage_files(&self, host: &Host, files: &[File]) -> Result<(), ApplyError> {
        if files.is_empty() {
            return Ok(());
        }
        let candidates: Vec<StagedFile> = files.iter().map(candidate).collect();
        let command = stage(&candidates);
        let title = command.step.clone();
        self.events
            .step(host.name.as_str(), title, async {
                let output = host.run(&command).await.map_err(ApplyError::Lost)?;
                match output.code {
                    0 => Ok(()),
                    CHECK_FAILED => Err(ApplyError::Check(Box::new(failure(host, &command, &output)))),
                    _ => Err(ApplyError::Step(Box::new(failure(host, &command, &output)))),
                }
            })
            .await
    }

    /// Throws away what was staged and did not go live.
    pub(crate) async fn unstage(&self, host: &Host) -> Result<(), ApplyError> {
        let paths: Vec<String> = self.missing(host).files.into_iter().map(|file| file.path).collect();
        host.run(&discard(paths)).await.map(drop).map_err(ApplyError::Lost)
    }
}

fn candidate(file: &File) -> StagedFile {
    StagedFile {
        path: file.path.clone(),
        owner: file.owner.clone(),
        group: file.group.clone(),
        mode: file.mode,
        bytes: file.content.expose().as_bytes().to_vec(),
        sha256: file.content.sha256(),
        check: file.check.as_ref().map(|check| check.argv.clone()),
        check_user: file.check.as_ref().and_then(|check| check.user.clone()),
        keep_name: file.check.as_ref().is_some_and(|check| check.keep_name),
    }
}
