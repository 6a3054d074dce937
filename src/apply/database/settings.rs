//! Patroni's settings in the DCS: changed, proven on every member, and taken back if a member does not live with them.

use std::time::Duration;

use crate::apply::{ApplyError, Run};
use crate::cluster::{ComponentName, NodeName};
use crate::component::{Gate, patroni, postgresql, rules};
use crate::health::{Finding, Scope};
use crate::host::journal::ActionState;
use crate::host::{Command, Host, generations};
use crate::message::{Message, msg, phrase};
use crate::observe::probe::{self, Depth};
use crate::plan::{Action, Begun, Verb};
use crate::verify;

impl Run<'_> {
    /// Writes down on every host what is about to be changed.
    pub(crate) async fn begin(&self, begun: &Begun) -> Result<(), ApplyError> {
        let begun = serde_json::to_string(begun).map_err(|error| ApplyError::Bug(Message::verbatim(error)))?;
        crate::apply::on_all(self.fleet, |host| async {
            crate::apply::step(self.events, host, generations::begin(&begun)).await.map(drop)
        })
        .await
    }

    /// Changes the settings in the DCS, and waits until every member has them.
    pub(crate) async fn patch(&self) -> Result<(), ApplyError> {
        let change = &self.observation.plan.settings;
        self.begin(&Begun { patch: change.patch.clone(), undo: change.undo.clone(), ..Begun::default() }).await?;
        let leader = self.leader().await?;
        let limit = Duration::from_secs(10);
        let title = msg!("updating Patroni's dynamic configuration");
        self.patroni(&leader, title, "PATCH", "/config", Some(change.patch.clone()), limit).await?;
        // Members look for themselves only every `loop_wait` seconds; what they do not bear shows once they have looked.
        self.nudge(None).await;
        let patroni = ComponentName::Patroni.as_str();
        let judged = async {
            self.wait_excusing(patroni::HAS_SETTINGS, &[], patroni).await?;
            self.runs_with_parameters().await?;
            // A setting that every new session reads may keep all of them out, while those that are open know nothing of it.
            // Where clients get another port, nobody serves it yet.
            let moves = |action: &Action| action.rules.contains(&rules::CLIENTS_PORTS);
            let moves = self.observation.plan.actions.iter().any(moves);
            if self.observation.cluster_state.vip_holder.is_some() && !moves {
                let writes =
                    Gate::new(phrase!("a new session to write through the VIP"), Scope::Everything, &["sql.write"], 30);
                self.wait(writes, patroni).await?;
            }
            Ok(())
        };
        match judged.await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.patch_back("cluster/patroni/patch", error).await),
        }
    }

    /// Waits until PostgreSQL on every member runs with those new parameters that it takes over as it runs.
    async fn runs_with_parameters(&self) -> Result<(), ApplyError> {
        let until = msg!("all members to apply the new PostgreSQL parameters");
        let live = self.poll(until.clone(), Duration::from_secs(30), None, async || {
            let missing = self.not_live().await;
            if missing.is_empty() { Ok(()) } else { Err(missing) }
        });
        self.events.step("", crate::apply::waiting_for(&until), live).await
    }

    /// The parameters that a member runs without, though nothing but a reload is needed. What a node has of its own wins there.
    async fn not_live(&self) -> Vec<Finding> {
        let wanted: Vec<(&str, &serde_json::Value)> = self.observation.plan.settings.parameters().collect();
        if wanted.is_empty() {
            return Vec::new();
        }
        let mut probes = probe::ask(self.context, self.fleet, &self.observation.hosts, Depth::Database).await;
        probes.retain(|name, _| !self.fleet.left_out().contains_key(name));
        let mut missing = verify::silent(&probes);
        for (node, database) in verify::cluster_state(self.context.cluster, &probes).databases {
            let own = |name: &str| self.context.cluster.node(&node).is_some_and(|node| node.has_own(name));
            for (name, value) in wanted.iter().filter(|(name, _)| !own(name) && !postgresql::is_in_nodes_files(name)) {
                let guc = database.parameters.get(*name).filter(|guc| !guc.postmaster && !guc.is_of_session());
                let Some(guc) = guc.filter(|guc| !guc.runs_with(value)) else { continue };
                let text = msg!("{node} is still running with {name} = {value}", value = guc.shown());
                let remedy = msg!(
                    "Check whether ALTER SYSTEM overrides the parameter. The `source` and `sourcefile` columns of `pg_settings` show where the value comes from."
                );
                missing.push(Finding::degraded("postgresql.parameters", &node, text).remedy(remedy));
            }
        }
        missing
    }

    /// Removes parameters from `postgresql.conf` on the hosts whose server rejects new sessions, and returns those hosts. A failure is
    /// ignored, because the rest of the rollback may still succeed.
    pub(crate) async fn unlock_logins<'h>(
        &self,
        hosts: impl Iterator<Item = &'h Host>,
        names: &[&str],
    ) -> Vec<&'h Host> {
        let unlock = |host: &'h Host| async move {
            let seen = self.observation.hosts.get(&host.name).filter(|_| !names.is_empty())?;
            let port = self.context.cluster.postgresql.port.to_string();
            let title = msg!("checking that PostgreSQL accepts new sessions");
            let command = Command::new("unlock-logins", title, include_str!("unlock-logins.sh"))
                .args([seen.programs.as_str(), &port, seen.folder(ComponentName::Postgresql)])
                .args(names.iter().copied());
            let output = crate::apply::step(self.events, host, command).await.ok()?;
            (output.text().trim() == "removed").then_some(host)
        };
        crate::apply::all(hosts.map(unlock)).await.into_iter().flatten().collect()
    }

    /// Takes the settings back, and restarts what had taken them over already.
    pub(crate) async fn patch_back(&self, action: &str, cause: ApplyError) -> ApplyError {
        let undo = self.observation.plan.settings.undo.clone();
        let result = async {
            if undo.as_object().is_some_and(|undo| !undo.is_empty()) {
                let names: Vec<&str> = self.observation.plan.settings.parameters().map(|(name, _)| name).collect();
                let unlocked = self.unlock_logins(self.fleet.hosts(), &names).await;
                let leader = self.leader().await?;
                let title = msg!("rolling back Patroni's dynamic configuration");
                self.patroni(&leader, title, "PATCH", "/config", Some(undo), Duration::from_secs(10)).await?;
                // Patroni rewrites postgresql.conf on a reload even if it missed the change that is rolled back.
                for host in unlocked {
                    crate::apply::step(
                        self.events,
                        host,
                        crate::apply::rollout::change::reload(&ComponentName::Patroni.unit()),
                    )
                    .await?;
                }
            }
            self.all_well(120).await?;
            // Those that this run had restarted have the new value still; all others never took it over.
            let states = self.events.actions();
            let done = |action: &Action| states.contains(&(action.id.clone(), ActionState::Done));
            let restarted = |node: &NodeName| {
                let mut actions = self.observation.plan.actions.iter().filter(|one| one.node.as_ref() == Some(node));
                actions.any(|action| action.verb == Verb::RestartDatabase && done(action))
            };
            let leader = self.leader().await?;
            for node in self.context.cluster.nodes.iter().map(|node| &node.name).filter(|node| **node != leader) {
                if !restarted(node) || !self.waits(node).await? {
                    continue;
                }
                self.restart_now(node).await?;
                self.all_well(120).await?;
            }
            Ok::<_, ApplyError>(())
        }
        .await;
        let (action, place, cause) = (action.to_owned(), msg!("Patroni's dynamic configuration"), Box::new(cause));
        match result {
            Ok(()) => ApplyError::RolledBack { action, place, cause },
            Err(again) => ApplyError::RollbackFailed { action, place, cause, again: Box::new(again) },
        }
    }
}
