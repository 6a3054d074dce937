//! A database with a past, and the comparison that every workflow which moves data must pass.
//!
//! The fixture is in the database `lab`. A test declares it in the inventory, creates it, runs its workflow, and compares.

mod comparison;
mod outside;

use std::collections::BTreeSet;

pub(crate) use comparison::plain_restore;
use outside::OutsideServer;
use serde_json::{Value, json};

use crate::change::stage::Stage;
use crate::harness::{Lab, until};
use crate::safety::Pause;

/// The slot of the logical client.
pub(crate) const SLOT: &str = "feed";

/// Something that an old database has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    /// A subscription to a publisher outside the cluster.
    Subscription,
    /// A subscriber outside the cluster.
    LogicalClient,
    CronJob,
    Tablespace,
    UnloggedTable,
    LargeObjects,
    Sequences,
    /// An indexed column with an ICU collation.
    Collation,
    /// A partitioned table with a policy.
    RowSecurity,
    Md5Role,
    AlterSystem,
    /// A subdirectory of the data directory.
    LogDirectory,
    StrayFile,
}

/// How a part is created, and a query that is true while it is intact.
enum Recipe {
    /// SQL on the primary.
    Sql(&'static str, &'static str),
    /// SQL on every server.
    EveryServer(&'static str, &'static str),
    /// The part involves the outside server.
    Outside,
}

impl Part {
    const ALL: [Self; 13] = [
        Self::Subscription,
        Self::LogicalClient,
        Self::CronJob,
        Self::Tablespace,
        Self::UnloggedTable,
        Self::LargeObjects,
        Self::Sequences,
        Self::Collation,
        Self::RowSecurity,
        Self::Md5Role,
        Self::AlterSystem,
        Self::LogDirectory,
        Self::StrayFile,
    ];

    const fn recipe(self) -> Recipe {
        match self {
            Self::Subscription | Self::LogicalClient => Recipe::Outside,
            Self::CronJob => Recipe::Sql(
                "CREATE EXTENSION IF NOT EXISTS pg_cron; CREATE TABLE past.ticks (at timestamptz PRIMARY KEY DEFAULT now());
                SELECT cron.schedule(CASE WHEN extversion < '1.5' THEN '* * * * *' ELSE '2 seconds' END, 'INSERT INTO past.ticks DEFAULT VALUES')
                FROM pg_extension WHERE extname = 'pg_cron'",
                "SELECT count(*) = 1 AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'pg_cron launcher') FROM cron.job",
            ),
            Self::Tablespace => Recipe::Sql(
                "CREATE TABLE past.elsewhere (id int PRIMARY KEY USING INDEX TABLESPACE fast) TABLESPACE fast;
                INSERT INTO past.elsewhere SELECT generate_series(1, 5000)",
                "SELECT count(*) = 5000 AND pg_relation_filepath('past.elsewhere') LIKE 'pg_tblspc/%' FROM past.elsewhere",
            ),
            Self::UnloggedTable => Recipe::Sql(
                "CREATE UNLOGGED TABLE IF NOT EXISTS past.scratch (id int PRIMARY KEY);
                INSERT INTO past.scratch SELECT generate_series(1, 100) ON CONFLICT DO NOTHING",
                "SELECT count(*) = 100 FROM past.scratch",
            ),
            Self::LargeObjects => Recipe::Sql(
                "CREATE TABLE past.documents AS SELECT n, lo_from_bytea(0, repeat(md5(n::text), 200)::bytea) AS body FROM generate_series(1, 20) n",
                "SELECT count(*) = 20 FROM past.documents WHERE lo_get(body) = repeat(md5(n::text), 200)::bytea",
            ),
            Self::Sequences => Recipe::Sql(
                "CREATE TABLE past.numbered (id bigint GENERATED ALWAYS AS IDENTITY (START 5000000000) PRIMARY KEY, other serial UNIQUE);
                INSERT INTO past.numbered SELECT FROM generate_series(1, 50)",
                "SELECT nextval('past.numbered_id_seq') > max(id) AND nextval('past.numbered_other_seq') > max(other) FROM past.numbered",
            ),
            Self::Collation => Recipe::Sql(
                r#"CREATE TABLE past.words (word text COLLATE "de-x-icu" PRIMARY KEY);
                INSERT INTO past.words VALUES ('Zebra'), (U&'\00C4pfel'), ('birne')"#,
                r"SELECT array_agg(word ORDER BY word) = ARRAY[U&'\00C4pfel', 'birne', 'Zebra'] FROM past.words",
            ),
            Self::RowSecurity => Recipe::Sql(
                "CREATE TABLE past.accounts (id int PRIMARY KEY, tenant name) PARTITION BY HASH (id);
                CREATE TABLE past.accounts_0 PARTITION OF past.accounts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
                CREATE TABLE past.accounts_1 PARTITION OF past.accounts FOR VALUES WITH (MODULUS 2, REMAINDER 1);
                INSERT INTO past.accounts SELECT n, CASE WHEN n <= 10 THEN 'lab' ELSE 'other' END FROM generate_series(1, 100) n;
                ALTER TABLE past.accounts ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON past.accounts USING (tenant = current_user);
                GRANT USAGE ON SCHEMA past TO lab; GRANT SELECT ON past.accounts TO lab",
                "SET ROLE lab; SELECT count(*) = 10 FROM past.accounts",
            ),
            // With LOGIN, every command would end with the warning `postgresql.md5`. The migration of a Patroni cluster tests such a login.
            Self::Md5Role => Recipe::Sql(
                "SET password_encryption = md5; CREATE ROLE veteran PASSWORD 'old'",
                "SELECT rolpassword = 'md5' || md5('oldveteran') FROM pg_authid WHERE rolname = 'veteran'",
            ),
            Self::AlterSystem => Recipe::EveryServer(
                "ALTER SYSTEM SET cursor_tuple_fraction = 0.25; SELECT pg_reload_conf()",
                "SELECT current_setting('cursor_tuple_fraction') = '0.25'",
            ),
            Self::LogDirectory => Recipe::EveryServer(
                "COPY (SELECT 'audit') TO PROGRAM 'mkdir -p log && cat >log/postgresql-old.log && sync log/postgresql-old.log log .'",
                r"SELECT pg_read_file('log/postgresql-old.log', 0, 100, true) = E'audit\n'",
            ),
            Self::StrayFile => Recipe::EveryServer(
                "COPY (SELECT 'notes') TO PROGRAM 'cat >notes.txt && sync notes.txt .'",
                r"SELECT pg_read_file('notes.txt', 0, 100, true) = E'notes\n'",
            ),
        }
    }
}

#[track_caller]
fn sql(lab: &Lab, node: &str, script: &str) -> String {
    lab.psql(node, "lab", script).exits(0).out.trim().to_owned()
}

/// Returns the one server of the lab that accepts writes, at whichever site it is.
#[track_caller]
fn primary(lab: &Lab) -> String {
    let is_primary = |node: &String| lab.psql(node, "lab", "SELECT pg_is_in_recovery()").out.trim() == "f";
    until("a primary", || lab.pids().into_keys().find(is_primary))
}

#[track_caller]
fn on_primary(stage: &Stage, script: &str) -> String {
    sql(stage.lab(), &primary(stage.lab()), script)
}

/// The fixture.
pub(crate) struct Past {
    parts: BTreeSet<Part>,
    outside: OutsideServer,
}

impl Past {
    /// Adds what the fixture needs to the inventory. The hosts need the disks of `topology::storage::MOUNT`.
    pub(crate) fn declare(stage: &mut Stage) {
        stage.set("postgresql.parameters.wal_level", json!("logical"));
        stage.set("postgresql.databases.0.extensions", json!(["pg_cron", "pg_stat_statements", "amcheck"]));
        stage.set("postgresql.tablespaces", json!([{"name": "fast", "location": "/srv/fast/pg", "owner": "lab"}]));
    }

    /// Creates all parts except the logical client, which [`Self::add_client`] adds, and those in `without`.
    #[track_caller]
    pub(crate) fn create(stage: &Stage, without: &[Part]) -> Self {
        on_primary(
            stage,
            "CREATE SCHEMA past; CREATE EXTENSION IF NOT EXISTS amcheck; CREATE PUBLICATION feed FOR TABLE ledger;
            CREATE ROLE follower LOGIN REPLICATION PASSWORD 'following'; GRANT SELECT ON ledger TO follower",
        );
        let mut past = Self { parts: BTreeSet::new(), outside: OutsideServer::start(stage.name()) };
        for part in Part::ALL.into_iter().filter(|part| *part != Part::LogicalClient && !without.contains(part)) {
            past.add(stage, part);
        }
        past
    }

    /// Creates a part, or creates it again after a command has announced its loss.
    #[track_caller]
    pub(crate) fn add(&mut self, stage: &Stage, part: Part) {
        let lab = stage.lab();
        match part.recipe() {
            Recipe::Sql(create, _) => drop(on_primary(stage, create)),
            Recipe::EveryServer(create, _) => {
                for node in lab.pids().into_keys().filter(|node| lab.psql(node, "lab", "SELECT").code == 0) {
                    sql(lab, &node, create);
                }
            }
            Recipe::Outside if part == Part::Subscription => {
                let table = "CREATE TABLE IF NOT EXISTS past.received (id bigint PRIMARY KEY, value text); TRUNCATE past.received";
                let subscribe =
                    format!("CREATE SUBSCRIPTION outside CONNECTION '{}' PUBLICATION outside", outside::CONNECTION);
                on_primary(stage, &format!("{table}; {subscribe}"));
                self.outside.start_feed();
            }
            Recipe::Outside => panic!("`add_client` creates the logical client"),
        }
        self.parts.insert(part);
    }

    /// Drops the subscription and its slot at the publisher.
    #[track_caller]
    pub(crate) fn drop_subscription(&mut self, stage: &Stage) {
        self.outside.stop_feed();
        on_primary(stage, "DROP SUBSCRIPTION outside");
        // A major upgrade detaches the subscription from its slot.
        self.outside
            .sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'outside'");
        self.parts.remove(&Part::Subscription);
    }

    /// Requires that the subscription cannot run, and so cannot skip changes or take them from another subscriber.
    #[track_caller]
    pub(crate) fn assert_detached(stage: &Stage) {
        assert_eq!(on_primary(stage, "SELECT NOT subenabled AND subslotname IS NULL FROM pg_subscription"), "t");
    }

    /// Returns `postgresql.slots` for the logical client. Its publication must be older than the slot, so this follows [`Self::create`].
    pub(crate) fn permanent_slot() -> Value {
        json!([{"name": SLOT, "database": "lab", "plugin": "pgoutput"}])
    }

    /// Subscribes the outside server to the writers' table, through their entry address. It creates the slot unless that exists.
    #[track_caller]
    pub(crate) fn add_client(&mut self, stage: &Stage, _: &Pause) {
        let has_slot =
            on_primary(stage, &format!("SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{SLOT}'"));
        // The copy of the table has the rows up to now.
        on_primary(
            stage,
            &format!(
                "SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots WHERE slot_name = '{SLOT}'"
            ),
        );
        let entry = stage.safety().entry();
        self.outside.sql(&format!(
            "TRUNCATE ledger; CREATE SUBSCRIPTION {SLOT} CONNECTION $$host={} port={} user=follower dbname=lab password=following$$
            PUBLICATION feed WITH (create_slot = {})",
            entry.hosts.join(","),
            entry.port,
            has_slot == "0"
        ));
        let is_ready = "SELECT bool_and(srsubstate IN ('s', 'r')) FROM pg_subscription_rel";
        until("the logical client's copy", || (self.outside.sql(is_ready) == "t").then_some(()));
        self.parts.insert(Part::LogicalClient);
    }

    /// Stops the logical client, and leaves its slot.
    #[track_caller]
    pub(crate) fn drop_client(&mut self) {
        let alter = format!("ALTER SUBSCRIPTION {SLOT}");
        self.outside.sql(&format!("{alter} DISABLE; {alter} SET (slot_name = NONE); DROP SUBSCRIPTION {SLOT}"));
        self.parts.remove(&Part::LogicalClient);
    }

    /// Requires the same rows on the leader, on this many standbys and in the backups, and that every part is intact except those whose
    /// loss the command has `announced`. The writers are paused, and this stops the subscription and the job meanwhile.
    #[track_caller]
    pub(crate) fn compare(&mut self, stage: &Stage, _: &Pause, standbys: usize, announced: &[Part]) {
        let kept: Vec<Part> = self.parts.iter().copied().filter(|part| !announced.contains(part)).collect();
        self.outside.stop_feed();
        if kept.contains(&Part::Subscription) {
            // The publisher is asked, because a read on the leader could repair a standby.
            let position = self.outside.sql("SELECT pg_current_wal_lsn()");
            let is_applied = format!("SELECT bool_and(confirmed_flush_lsn >= '{position}') FROM pg_replication_slots");
            until("the subscription to catch up", || (self.outside.sql(&is_applied) == "t").then_some(()));
        }
        self.set_workers(stage, &kept, false);
        let compared = comparison::compare(stage.lab(), standbys);

        for part in &kept {
            match part.recipe() {
                Recipe::Sql(_, query) => assert_eq!(on_primary(stage, query), "t", "{part:?} is lost"),
                Recipe::EveryServer(_, query) => {
                    for node in compared.iter().chain([&primary(stage.lab())]) {
                        assert_eq!(sql(stage.lab(), node, query), "t", "{part:?} is lost on {node}");
                    }
                }
                Recipe::Outside => {
                    let table = if *part == Part::Subscription { "past.received" } else { "ledger" };
                    let rows = format!("SELECT count(*), sum(id) FROM {table}");
                    let last = format!("SELECT max(id) FROM {table}");
                    until("the last row", || (self.outside.sql(&last) == on_primary(stage, &last)).then_some(()));
                    let is_same = || (self.outside.sql(&rows) == on_primary(stage, &rows)).then_some(());
                    until(&format!("{part:?} to have all rows"), is_same);
                }
            }
        }
        self.set_workers(stage, &kept, true);
        if kept.contains(&Part::Subscription) {
            self.outside.start_feed();
        }
    }

    /// Starts or stops the job and the subscription. A subscription whose loss was announced stays stopped.
    #[track_caller]
    fn set_workers(&self, stage: &Stage, kept: &[Part], is_on: bool) {
        if self.parts.contains(&Part::Subscription) {
            let verb = if is_on && kept.contains(&Part::Subscription) { "ENABLE" } else { "DISABLE" };
            on_primary(stage, &format!("ALTER SUBSCRIPTION outside {verb}"));
        }
        if self.parts.contains(&Part::CronJob) {
            on_primary(stage, &format!("UPDATE cron.job SET active = {is_on}"));
        }
        // pg_cron notices the change within a second, and then records the end of its last run.
        let workers = "SELECT count(*) FROM pg_sleep(2), LATERAL (SELECT pg_sleep::text FROM pg_stat_activity
            WHERE backend_type = 'pg_cron' OR backend_type LIKE 'logical replication%worker') workers";
        until("the workers to end", || (is_on || on_primary(stage, workers) == "0").then_some(()));
    }
}
