//! Carries out a plan's actions, in its order: what may go together goes at once, what serves goes one node at a time behind gates.

use std::collections::BTreeSet;

use crate::apply::wait::health::Wait;
use crate::apply::{ApplyError, Run, all, step};
use crate::cluster::{ComponentName, NodeName};
use crate::component::{self, File, Gate, Inputs, patroni, postgresql};
use crate::health::Scope;
use crate::host::{Command, Host, commit, confirm};
use crate::message::{Message, msg, phrase};
use crate::plan::{Action, Begun, Verb};

const START: &str = include_str!("../start.sh");

impl Run<'_> {
    /// Does everything that the plan names, but what was prepared already.
    pub(crate) async fn activate(&self) -> Result<(), ApplyError> {
        let actions: Vec<&Action> = self.observation.plan.serving().collect();
        let mut rest = actions.as_slice();
        while let Some(first) = rest.first() {
            crate::apply::stop_here(self.events)?;
            let together = rest.iter().take_while(|action| at_once(first, action, self.serves())).count();
            let (wave, later) = rest.split_at(together);
            rest = later;
            let results = all(wave.iter().map(|action| self.action(action))).await;
            results.into_iter().collect::<Result<(), ApplyError>>()?;
            let after = rest.first().map(|action| (action.component, action.verb));
            self.settle(first, after).await?;
        }
        Ok(())
    }

    /// One action between its two events.
    async fn action(&self, action: &Action) -> Result<(), ApplyError> {
        self.events
            .action(&action.id, label(action), async {
                match action.verb {
                    Verb::Prepare | Verb::Unmanage => Ok(()),
                    Verb::Start => self.start(action).await,
                    Verb::Join => self.join(action).await,
                    Verb::Bootstrap => self.bootstrap(action).await,
                    Verb::Sql => self.roles().await,
                    Verb::Compact => self.compact().await,
                    Verb::EnableAuth | Verb::DisableAuth => self.switch_auth(action).await,
                    Verb::Reset => self.reset(action).await,
                    Verb::Write | Verb::Reload | Verb::Restart if action.node.is_some() => self.change(action).await,
                    Verb::Write | Verb::Reload | Verb::Restart => self.change_together(action).await,
                    Verb::Patch => self.patch().await,
                    Verb::PauseRestart => self.pause_restart(action).await,
                    // An operator may have paused it for what is not well yet.
                    Verb::Resume if action.requested => self.resume_for_an_operator().await,
                    Verb::Resume => self.resume().await,
                    Verb::Pause => self.pause_for_an_operator().await,
                    Verb::Reinit => self.reinit(action).await,
                    Verb::Upgrade => self.upgrade(action).await,
                    Verb::RestartDatabase => self.restart_database(action).await,
                    Verb::Switchover => self.switchover(action).await,
                    Verb::Failover => self.failover(action).await,
                    Verb::Leave => self.leave(action).await,
                    Verb::Recover => self.recover(action).await,
                    Verb::Restore => self.restore(action).await,
                    Verb::Remove => self.retire(action).await,
                }
            })
            .await
    }

    /// The gate behind services that were started: what comes next builds upon them.
    async fn settle(&self, done: &Action, next: Option<(ComponentName, Verb)>) -> Result<(), ApplyError> {
        let starts = |verb| matches!(verb, Verb::Start | Verb::Join);
        // Voters that were started can't be whole before the others have joined them.
        let goes_on = next.is_some_and(|(component, verb)| component == done.component && starts(verb));
        let started = starts(done.verb) && !goes_on;
        let component = component::of(done.component);
        if !started {
            return Ok(());
        }
        // A failed backup stops only the run that sets backups up, and not one that adds a node or restarts a timer.
        let had_backups = done.component == ComponentName::Pgbackrest
            && self.observation.states().any(|state| state.sums.contains_key(component::pgbackrest::PROGRAM));
        if let Some(gate) = component.rollout.gate_after_start().filter(|_| !had_backups) {
            self.wait(gate, done.component.as_str()).await?;
        }
        self.confirm_started(done.component).await
    }

    /// Settles what a dead run had changed of services that this one has started.
    async fn confirm_started(&self, component: ComponentName) -> Result<(), ApplyError> {
        let unit = &component.unit();
        let started =
            |action: &&Action| action.component == component && matches!(action.verb, Verb::Start | Verb::Join);
        let nodes = self.observation.plan.actions.iter().filter(started).filter_map(|action| action.node.as_ref());
        let open = nodes.filter(|name| self.observation.state(name).is_some_and(|node| node.undo.contains(unit)));
        let confirmed =
            open.map(|name| async move { step(self.events, self.on(name)?, confirm(unit)).await.map(drop) });
        all(confirmed).await.into_iter().collect()
    }

    /// Waits until a gate lets the run go on; `unit` is whose journals to show otherwise.
    pub(crate) async fn wait(&self, gate: Gate, unit: &str) -> Result<(), ApplyError> {
        self.wait_excusing(gate, self.unsettled(), unit).await
    }

    /// Findings that no gate asks for now: who is synchronous, while that is about to change. It is asked once the settings were changed.
    pub(crate) fn unsettled(&self) -> &'static [&'static str] {
        let changes = &self.observation.plan.settings.changes;
        if changes.iter().any(|change| change.path.starts_with("synchronous")) { &["patroni.sync"] } else { &[] }
    }

    /// Waits until a gate lets the run go on, whatever some findings say.
    pub(crate) async fn wait_excusing(&self, gate: Gate, excused: &[&str], unit: &str) -> Result<(), ApplyError> {
        let known = crate::apply::wait::health::known(self.observation);
        let wait = Wait { gate, excused, known, unit, nudge: gate.scope == Scope::Members, node: None };
        wait.wait(self.context, self.fleet, self.observation, self.events).await.map(drop)
    }

    /// Waits until all members are well.
    pub(crate) async fn all_well(&self, seconds: u64) -> Result<(), ApplyError> {
        self.wait(patroni::all_well(seconds), ComponentName::Patroni.as_str()).await
    }

    /// Waits until all members are well after a restart of PostgreSQL, which may have much to replay before it streams.
    pub(crate) async fn well_again(&self, seconds: u64) -> Result<(), ApplyError> {
        self.wait(patroni::all_well(seconds).patient(), ComponentName::Patroni.as_str()).await
    }

    /// Starts a service that does not run, or enables it for the boot; its files go live before.
    async fn start(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        let host = self.on(node)?;
        if action.component == ComponentName::Etcd {
            self.founds(host).await?;
        }
        self.start_now(host, action).await
    }

    /// A service's files go live, and it starts.
    pub(crate) async fn start_now(&self, host: &Host, action: &Action) -> Result<(), ApplyError> {
        self.go_live(host, action).await?;
        let title = msg!("starting {service}", service = action.component);
        let unit = action.component.unit();
        step(self.events, host, Command::new("start", title, START).arg(unit)).await.map(drop)
    }

    /// Files of a service that does not run go live; nothing reads them yet.
    async fn go_live(&self, host: &Host, action: &Action) -> Result<(), ApplyError> {
        let paths: Vec<String> = action
            .parts
            .get(&host.name)
            .into_iter()
            .flat_map(|part| &part.files)
            .map(|file| file.path.clone())
            .collect();
        if paths.is_empty() {
            return Ok(());
        }
        step(self.events, host, commit(paths)).await.map(drop)
    }

    /// The database is created by one node, from a file that alone can create it.
    async fn bootstrap(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(first) = &action.node else { return Ok(()) };
        let host = self.on(first)?;
        let bootstrap = [self.bootstrap_file(first)?];
        self.stage_files(host, &bootstrap).await.map_err(half_way)?;
        self.go_live(host, action).await?;
        let unit = ComponentName::Patroni.unit();
        step(
            self.events,
            host,
            Command::new("start", msg!("starting {service}", service = ComponentName::Patroni), START)
                .arg(unit.clone()),
        )
        .await?;
        let leads = Gate::new(
            phrase!("the first node to become the leader"),
            Scope::Leader,
            &["patroni.leader", "patroni.settings"],
            120,
        );
        self.wait(leads, action.component.as_str()).await?;
        // From now on no file can create a second database.
        let wanted = self.observation.desired.nodes.get(first);
        let last: Vec<File> = wanted
            .into_iter()
            .flat_map(|node| &node.files)
            .filter(|file| file.path == patroni::CONFIGURATION)
            .cloned()
            .collect();
        self.stage_files(host, &last).await.map_err(half_way)?;
        step(self.events, host, commit([patroni::CONFIGURATION.to_owned()])).await?;
        step(self.events, host, super::change::reload(&unit)).await.map(drop)
    }

    fn bootstrap_file(&self, node: &NodeName) -> Result<File, ApplyError> {
        let facts = self.observation.facts();
        let inputs = Inputs { cluster: self.context.cluster, facts: &facts, secrets: self.context.secrets };
        Ok(patroni::bootstrap_file(inputs, self.context.templates, node)?)
    }

    /// Makes roles and databases on the leader; the statements change only what is not so yet.
    async fn roles(&self) -> Result<(), ApplyError> {
        self.begin(&Begun { roles: self.observation.plan.roles.clone(), ..Begun::default() }).await?;
        for _ in 0..3 {
            // Every host is asked; only the one that leads acts.
            let asked = self.fleet.hosts().map(|host| self.roles_on(host, &self.observation.plan.roles));
            let made: Vec<bool> = crate::apply::all(asked).await.into_iter().collect::<Result<_, _>>()?;
            if made.contains(&true) {
                return Ok(());
            }
            // The lead was on its way from one to another.
            self.somebody_leads().await?;
        }
        Err(ApplyError::Moved(msg!("could not create the roles and databases because the leader kept changing")))
    }

    /// The same on one host, for the roles and databases that are named; returns whether it leads, so that they are made.
    pub(crate) async fn roles_on(&self, host: &Host, named: &BTreeSet<String>) -> Result<bool, ApplyError> {
        let Some(seen) = self.observation.hosts.get(&host.name) else { return Ok(false) };
        let sql = postgresql::roles_sql(&self.observation.desired.roles, named);
        let port = self.context.cluster.postgresql.port.to_string();
        let command = Command::new(
            "make-roles",
            msg!("creating or updating roles and databases"),
            include_str!("../database/roles.sh"),
        )
        .args([seen.programs.clone(), port])
        .stdin(sql.expose().to_owned())
        // Before PostgreSQL 15, each CREATE DATABASE waits for two checkpoints.
        .timeout(crate::apply::database::switchover::CHECKPOINT_LIMIT);
        step(self.events, host, command).await.map(|output| output.text().trim() == "made")
    }

    /// Whether the cluster had a leader when the run began.
    pub(crate) fn serves(&self) -> bool {
        self.observation.cluster_state.leader.is_some()
    }
}

/// Describes an action for the progress display.
pub(crate) fn label(action: &Action) -> Message {
    let description = action.description();
    action.node.as_ref().map_or_else(|| description.clone(), |node| msg!("{node}: {description}"))
}

/// What may be done at the same time as the one before it: starts of one component, and files that no process reads.
fn at_once(first: &Action, action: &Action, serves: bool) -> bool {
    let same = (first.component, first.verb) == (action.component, action.verb);
    let together = match first.verb {
        // The first node takes the VIP, so it does not have to move later.
        Verb::Start => first.component != ComponentName::Keepalived,
        Verb::Reload => first.component.is_firewall() && !serves,
        Verb::Write => first.node.is_some() && action.node.is_some(),
        _ => false,
    };
    first.id == action.id || (same && together)
}

/// A check that refuses after etcd was started: the run stopped half-way, and must not say that nothing was activated.
fn half_way(error: ApplyError) -> ApplyError {
    match error {
        ApplyError::Check(failure) => ApplyError::Step(failure),
        other => other,
    }
}
