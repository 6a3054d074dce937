//! The switchover: the leader hands over to a standby, and starts again as one.
//!
//! Patroni does it. Around it, each HAProxy is told who stops and who leads as soon as that is so, the former leader is spared Patroni's own
//! pause between two looks, and a client of the VIP measures how long nobody can write.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::apply::call::Answer;
use crate::apply::{ApplyError, FailureKind, Run, StepFailure, step};
use crate::cluster::{ComponentName, Durability, Endpoint, NodeName, PROBE_ROLE, Secret, SecretName};
use crate::component::{patroni, postgresql};
use crate::health::ClusterState;
use crate::host::Command;
use crate::message::msg;
use crate::observe::{Event, Moved, millis};
use crate::plan::{Action, Verb};

/// How long Patroni may take until the lead has moved.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

/// How long all that is not on the leader's disk may take to get there.
pub(crate) const CHECKPOINT_LIMIT: Duration = Duration::from_secs(3600);

/// How often it is asked.
const TRIES: u32 = 3;

/// The program that asks for it, and measures.
const HANDOVER: &str =
    concat!(include_str!("../../health/http.py"), include_str!("../call.py"), include_str!("../handover.py"));

/// What lets `templates/patroni/handover` stop PostgreSQL: the second until which it may. A run that dies leaves nothing that lasts.
const MARK: &str = r#"
mark=/run/quorate-handover; echo "$(($(date +%s) + 60))" >$mark.new && chmod 0644 $mark.new && mv -f $mark.new $mark"#;

impl Run<'_> {
    /// Hands the lead over; the former leader starts again as a replica, with all that waited for a restart.
    ///
    /// Patroni gives a switchover up, and stays as it is, where the next leader was silent or behind at that moment. So it is asked again.
    pub(crate) async fn switchover(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(leader) = &action.node else { return Ok(()) };
        let mut tries = 1;
        loop {
            match self.try_switchover(action, leader).await {
                Err(ApplyError::Step(failure)) if given_up(&failure) && tries < TRIES => {
                    tries += 1;
                    self.standby_chosen().await;
                }
                Err(ApplyError::Step(mut failure)) if given_up(&failure) => {
                    // Only there it says why, behind each member's whole answer.
                    let journal =
                        crate::apply::wait::health::journal(self.on(leader)?, ComponentName::Patroni.as_str()).await;
                    let why = journal.lines().filter(|line| !line.contains("Got response"));
                    failure.said = std::iter::once(&*failure.said).chain(why).collect::<Vec<_>>().join("\n");
                    return Err(ApplyError::Step(failure));
                }
                done => return done,
            }
        }
    }

    /// Makes a replica the leader where nobody leads: Patroni itself lets nobody lead that may lack a commit.
    pub(crate) async fn failover(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        let body = Some(json!({"candidate": node}));
        match self.patroni(node, msg!("promoting the replica to leader"), "POST", "/failover", body, LIMIT).await {
            // Patroni did not see the end of it in its time: who leads then says more.
            Err(ApplyError::Step(failure)) if failure.code == 503 => {}
            answer => drop(answer?),
        }
        self.somebody_leads().await
    }

    /// Waits until Patroni has chosen a synchronous standby, if it has to: to no other one it hands over.
    async fn standby_chosen(&self) {
        let until = Instant::now() + Duration::from_secs(15);
        while self.context.cluster.durability != Durability::Async
            && self.cluster_state().await.synchronous.is_empty()
            && Instant::now() < until
        {
            self.nudge(None).await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn try_switchover(&self, action: &Action, leader: &NodeName) -> Result<(), ApplyError> {
        self.all_well(60).await?;
        // A moment without an answer is no other leader.
        let leads = self.leader().await?;
        let cluster_state = self.cluster_state().await;
        if leads != *leader {
            // The lead moved by itself meanwhile, which restarted the former leader; mostly with what it waited for, but before its new packages.
            let mut actions = self.observation.plan.actions.iter();
            let upgraded = actions.any(|one| one.verb == Verb::Upgrade && one.node.as_ref() == Some(leader));
            if upgraded || cluster_state.pending.contains(leader) {
                self.restart_now(leader).await?;
            }
            self.all_well(90).await?;
            // Whoever named a node, and gives no other reason, wants that one to lead.
            return match &action.to {
                Some(to) if action.requested && *to != leads => {
                    Err(ApplyError::Moved(msg!("{leads} became the leader in the meantime, instead of {to}")))
                }
                _ => Ok(()),
            };
        }
        // Where no setting is the reason, there is none that Patroni has to learn of before.
        if !action.requested {
            self.waits(leader).await?;
        }
        let candidate = self.ready_candidate(leader, action.to.as_ref(), cluster_state.clone()).await?;
        let gap_ms = self.hand_over(leader, &candidate, &cluster_state).await?;
        let began = Instant::now();
        match self.well_again(120).await {
            Err(error) if action.requested => Err(error),
            // The lead stays where it is; the settings that the former leader does not start with go back.
            Err(error) => Err(self.parameters_back(action, leader, error).await),
            Ok(()) => {
                let redundant_ms = millis(began.elapsed());
                self.events.send(Event::Moved(Moved { from: leader.clone(), to: candidate, gap_ms, redundant_ms }));
                Ok(())
            }
        }
    }

    /// Writes a checkpoint before a server is stopped. PostgreSQL writes another one then, which is short by this; Patroni and systemd give up
    /// on one that takes long.
    pub(crate) async fn checkpoint(&self, node: &NodeName) -> Result<(), ApplyError> {
        let statements = "SET statement_timeout = 0;\nCHECKPOINT;\n".to_owned();
        let checkpoint = self.psql(node, "checkpoint", msg!("running a checkpoint"), statements);
        step(self.events, self.on(node)?, checkpoint.timeout(CHECKPOINT_LIMIT)).await.map(drop)
    }

    /// The switchover itself; returns for how long a client could not write, if that was measured.
    async fn hand_over(
        &self,
        leader: &NodeName,
        candidate: &NodeName,
        cluster_state: &ClusterState,
    ) -> Result<Option<u64>, ApplyError> {
        let host = self.on(leader)?;
        self.checkpoint(leader).await?;
        step(self.events, host, Command::new("mark-handover", msg!("preparing the switchover"), MARK)).await?;
        let asked = async {
            match self.ask_to_hand_over(leader, candidate, cluster_state).await {
                // Patroni did not see the end of it in its time: who leads then says more.
                Err(ApplyError::Step(failure)) if failure.code == 503 && !given_up(&failure) => Ok(None),
                answer => answer.map(|answer| answer.gap_ms),
            }
        };
        let moved = tokio::try_join!(asked, self.follow(candidate, Some(leader)));
        // It ends by itself too.
        let _ = host
            .run(&Command::new(
                "unmark-handover",
                msg!("cleaning up after the switchover"),
                "rm -f /run/quorate-handover",
            ))
            .await;
        moved.map(|(gap_ms, ())| gap_ms)
    }

    /// Asks Patroni, from a host that neither leads nor shall, if there is one: a client there loses its connection and nothing else.
    async fn ask_to_hand_over(
        &self,
        leader: &NodeName,
        candidate: &NodeName,
        cluster_state: &ClusterState,
    ) -> Result<Answer, ApplyError> {
        let third = self.fleet.hosts().find(|host| host.name != *leader && host.name != *candidate);
        let host = third.map_or_else(|| self.on(candidate), Ok)?;
        // A cluster that was not turned to TLS yet, or back, speaks as before.
        let scheme = if cluster_state.api_in_the_clear.contains(leader) { "http" } else { "https" };
        let url = self.url(Endpoint::Patroni, leader)?;
        let place = url.split_once(':').map_or(&*url, |(_, place)| place);
        let mut asked = json!({
            "method": "POST",
            "url": format!("{scheme}:{place}/switchover"),
            "body": {"leader": leader, "candidate": candidate},
            "login": true,
            "timeout": LIMIT.as_secs(),
        });
        asked["client"] = self.client();
        let title = msg!("requesting the switchover from {leader} to {candidate}");
        self.answered(host, self.python("switchover", host, title, HANDOVER, &[]), &asked, LIMIT).await
    }

    /// How a client logs in through the VIP, and what it writes there.
    fn client(&self) -> Value {
        let cluster = self.context.cluster;
        let password = self.context.secrets.get(&SecretName::Probe).map(Secret::expose);
        // Without a value, psycopg leaves it out.
        let certificate = cluster.own_roles_show_certificates().then_some(patroni::CLIENT_CERTIFICATE);
        let statement = format!(
            "INSERT INTO {} (id, token, at) VALUES (2, 'switchover', now()) ON CONFLICT (id) DO UPDATE SET at = excluded.at",
            postgresql::PROBE_TABLE
        );
        json!({
            "login": {
                "host": cluster.vip.address,
                "port": cluster.port(Endpoint::Primary),
                "dbname": "postgres",
                "user": PROBE_ROLE,
                "password": password,
                "connect_timeout": 2,
                "application_name": "quorate switchover",
                "sslcert": certificate,
                "sslkey": certificate,
            },
            "statement": statement,
        })
    }
}

/// Returns whether Patroni did nothing: it refused at once, or looked at the members and stayed as it was (api.py, `poll_failover_result`).
fn given_up(failure: &StepFailure) -> bool {
    /// Patroni sends status 503 both for this result and for "status unknown", so only its response body tells them apart.
    const PATRONI_GAVE_UP: &str = "Switchover failed";
    failure.kind == FailureKind::Http && (failure.code == 412 || failure.said.trim() == PATRONI_GAVE_UP)
}
