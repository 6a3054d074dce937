//! A PostgreSQL server of this machine in the lab's network. It is the publisher of the cluster's subscription, and its logical client.

use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::harness::{Run, fed, until};

/// The lab's router, which every host reaches.
pub(super) const CONNECTION: &str = "host=192.168.13.1 port=5432 user=postgres dbname=postgres";

/// It has its own files, so it outlives a power cut of the hosts.
pub(super) struct OutsideServer {
    server: Child,
    directory: TempDir,
    feeder: Option<Child>,
}

/// Returns a shell command that runs as the postgres user, with the newest PostgreSQL of this machine.
fn shell(network: Option<&str>, directory: &TempDir, script: &str) -> Command {
    let mut command = Command::new("nsenter");
    command
        .arg(network.map_or_else(|| "--net=/proc/self/ns/net".to_owned(), |lab| format!("--net=/run/netns/ql-{lab}")));
    command.args(["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "sh", "-ec"]);
    command.arg(format!("PATH=$(ls -vd /usr/lib/postgresql/*/bin | tail -n 1):$PATH; {script}"));
    command.current_dir(directory).env("PGHOST", directory.path()).env("LC_ALL", "C").stdin(Stdio::null());
    command
}

impl OutsideServer {
    #[track_caller]
    pub(super) fn start(lab: &str) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        Run::of(Command::new("chown").arg("postgres").arg(directory.path())).exits(0);
        let script = r#"initdb -N -A trust -E UTF8 data >/dev/null; echo 'host all all 192.168.0.0/16 trust' >>data/pg_hba.conf
            exec postgres -D data -k "$PWD" -h 192.168.13.1 -c fsync=off -c shared_buffers=16MB -c wal_level=logical \
                -c wal_sender_timeout=10s -c wal_receiver_timeout=10s -c wal_retrieve_retry_interval=1s 2>log"#;
        let server = shell(Some(lab), &directory, script).spawn().expect("the server starts");
        let outside = Self { server, directory, feeder: None };
        until("the outside server", || (outside.try_sql("SELECT").code == 0).then_some(()));
        outside.sql(
            "CREATE SCHEMA past;
            CREATE TABLE past.received (id bigserial PRIMARY KEY, value text DEFAULT md5(random()::text));
            CREATE PUBLICATION outside FOR TABLE past.received;
            CREATE TABLE ledger (id bigint PRIMARY KEY);",
        );
        outside
    }

    fn try_sql(&self, script: &str) -> Run {
        fed(&mut shell(None, &self.directory, "exec psql -XAtq -v ON_ERROR_STOP=1"), script)
    }

    #[track_caller]
    pub(super) fn sql(&self, script: &str) -> String {
        self.try_sql(script).exits(0).out.trim().to_owned()
    }

    /// Starts to publish 100 rows a second, for an hour at most.
    pub(super) fn start_feed(&mut self) {
        let script = r"printf '%s\n' 'INSERT INTO past.received SELECT FROM generate_series(1, 10)' '\watch 0.1' >feed.sql
            PGAPPNAME=feeder exec timeout 3600 psql -Xq -f feed.sql >/dev/null 2>&1";
        self.feeder = Some(shell(None, &self.directory, script).spawn().expect("psql starts"));
    }

    #[track_caller]
    pub(super) fn stop_feed(&mut self) {
        let Some(mut feeder) = self.feeder.take() else { return };
        until("the feed to end", || {
            self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'feeder'");
            feeder.try_wait().expect("a child")
        });
    }
}

/// The feed ends with its connection.
impl Drop for OutsideServer {
    fn drop(&mut self) {
        let _ = Run::of(Command::new("kill").args(["-QUIT", &self.server.id().to_string()]));
        for child in self.feeder.iter_mut().chain([&mut self.server]) {
            let _ = child.wait();
        }
    }
}
