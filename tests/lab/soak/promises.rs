//! Tests what a green `verify` promises, without its findings.

use super::hosts::{self, sql};
use super::invariant::Invariant;
use super::operations::is_success;
use super::run::Soak;
use crate::change::workload::remote_client;
use crate::harness::{DEADLINE, Run, poll, until};

impl Soak {
    /// The switchover comes last, because it could repair what the other checks look for.
    pub(super) fn check_promises(&mut self, moment: Option<usize>) {
        self.check_clients();
        self.check_subscriber();
        let leader = self.leader();
        self.check_slots(&leader);
        self.rehearse(moment);

        self.wait_for_backups();
        let run = self.execute(&["switchover"]);
        if !is_success(run.code) || self.leader() == leader {
            Invariant::Switchover.violated(format!("exit code {}\n{}", run.code, run.err));
        }
        self.recover();
    }

    fn leader(&self) -> String {
        until("the leader of a green cluster", || hosts::leader(&self.stage))
    }

    /// Each client gets one attempt.
    fn check_clients(&self) {
        for script in ["psql -Xqc 'INSERT INTO pooled VALUES (0)'", "psql -Xp 5001 -c 'TABLE pooled LIMIT 1'"] {
            let run = Run::of(&mut remote_client(&self.stage, &format!("timeout 60 {script}")));
            if run.code != 0 {
                Invariant::Clients.violated(format!("`{script}` exited with {}: {}", run.code, run.err));
            }
        }
    }

    /// A subscriber can skip rows only when it reconnects, which may be after the last `verify`. So `verify` runs once more.
    fn check_subscriber(&mut self) {
        let mut skipped = self.load.skipped_rows(&self.stage, &self.leader());
        if !skipped.is_empty() && self.verify().code != 0 {
            self.recover();
            skipped = self.load.skipped_rows(&self.stage, &self.leader());
        }
        if let Some(first) = skipped.first() {
            Invariant::Subscriber.violated(format!("it has skipped {} rows, the first is {first}", skipped.len()));
        }
    }

    /// Every slot on every node must move past the present transaction and WAL position.
    fn check_slots(&self, leader: &str) {
        let lab = self.stage.lab();
        let present = "SELECT format('greatest(age(xmin), age(catalog_xmin)) >= age(%L::xid) OR restart_lsn < %L', \
            pg_current_xact_id(), pg_current_wal_lsn())";
        let is_behind = sql(lab, leader, 60, present).expect("the leader of a green cluster");
        let query = format!(
            "SELECT slot_name, active, xmin, catalog_xmin, restart_lsn FROM pg_replication_slots WHERE {is_behind}"
        );
        let lagging = || {
            // A logical slot advances only at these records.
            sql(lab, leader, 60, "SELECT pg_log_standby_snapshot()");
            let on_host = |host: String| {
                Some((sql(lab, &host, 60, &query), host)).filter(|(slots, _)| slots.as_deref() != Some(""))
            };
            hosts::with_role(&self.stage, "postgresql").into_iter().filter_map(on_host).collect::<Vec<_>>()
        };
        if poll(DEADLINE, || lagging().is_empty().then_some(())).is_none() {
            Invariant::Slots.violated(format!("these slots have {is_behind}: {:#?}", lagging()));
        }
    }
}
