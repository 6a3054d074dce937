//! An SFTP repository whose download rate can be limited and measured, and a table that takes a while to download.

use serde_json::{Value, json};

use super::sql;
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::harness::{Run, fed, until};

const SERVER: &str = "db03";

/// The size of the table `payload`, which has one partition of random bytes for each MiB.
pub(crate) const PAYLOAD_BYTES: u64 = 64 << 20;

pub(crate) const PAYLOAD_CHECKSUM: &str = "SELECT md5(string_agg(md5(bytes), '' ORDER BY n)) FROM payload";

/// Creates the table and the repository unless they exist, and takes a backup.
pub(crate) fn set_up(stage: &mut Stage) {
    const START: &str = r"
        if ! id downloader >/dev/null 2>&1; then
            useradd -m -s /bin/sh downloader
            install -d -m 700 -o downloader ~downloader/.ssh
            ssh-keygen -q -t ecdsa -N '' -f /srv/downloads.key
        fi
        systemctl -q is-active downloads ||
            systemd-run -q --unit downloads /usr/sbin/sshd -D -p 2022 -h /srv/downloads.key -o PidFile=none
        cut -d ' ' -f 1,2 /srv/downloads.key.pub";
    let table = format!(
        "SET ROLE lab; CREATE TABLE IF NOT EXISTS payload (n int, bytes bytea) PARTITION BY LIST (n);
        DO $$BEGIN FOR n IN 1..{0} LOOP
            EXECUTE format('CREATE TABLE IF NOT EXISTS payload_%s PARTITION OF payload FOR VALUES IN (%1$s)', n);
        END LOOP; END$$;
        RESET ROLE;
        INSERT INTO payload SELECT n, pg_read_binary_file('/dev/urandom', 0, 1 << 20) FROM generate_series(1, {0}) n
        WHERE NOT EXISTS (SELECT FROM payload)",
        PAYLOAD_BYTES >> 20
    );
    sql(stage, &table);
    // Without this, a later vacuum would write the whole table to the WAL again.
    sql(stage, "VACUUM FREEZE payload");
    if stage.get("backup").is_null() {
        let host_key = stage.root(SERVER, START);
        let repository = format!("sftp://downloader@{}:2022/home/downloader/lab", stage.address(SERVER));
        stage.set("backup", json!({"repository": repository, "host_key": host_key}));
        stage.secret("backup_passphrase", "the-passphrase-of-backups");
        stage.secret("backup_key", "the-seed-of-the-key-for-the-backups");
        let key = stage.run(&["backup", "key"]).exits(0).out;
        stage.root(SERVER, &format!("echo '{}' >~downloader/.ssh/authorized_keys", key.trim()));
        stage.run(APPLY).exits(0);
    }
    stage.run(&["backup", "now"]).exits(0);
}

/// Limits the rate at which the repository sends data, until it is dropped.
pub(crate) struct Throttle<'a>(&'a Stage, u32);

impl<'a> Throttle<'a> {
    /// The rate while the test only waits for the download. It still leaves time to show progress.
    const FAST_KILOBYTES_PER_SECOND: u32 = 2000;

    pub(crate) fn start(stage: &'a Stage, kilobytes_per_second: u32) -> Self {
        let throttle = Self(stage, kilobytes_per_second);
        throttle.set_rate(kilobytes_per_second);
        throttle
    }

    fn set_rate(&self, kilobytes_per_second: u32) {
        // Acknowledgments of uploads are small, and are neither limited nor counted.
        let rules = format!(
            "table inet downloads {{ counter sent {{ }}; chain out {{ type filter hook postrouting priority 0; }}; }}
            flush chain inet downloads out
            add rule inet downloads out tcp sport 2022 meta length > 1000 limit rate over {kilobytes_per_second} kbytes/second drop
            add rule inet downloads out tcp sport 2022 meta length > 1000 counter name sent"
        );
        fed(&mut self.0.in_network_of(SERVER, &["nft", "-f", "-"]), &rules).exits(0);
    }

    /// Lets the download run faster until the next wait has ended.
    pub(crate) fn speed_up(&self) {
        self.set_rate(Self::FAST_KILOBYTES_PER_SECOND);
    }

    /// Returns the number of bytes that the repository has sent.
    pub(crate) fn sent(&self) -> u64 {
        let list = ["nft", "--json", "list", "counter", "inet", "downloads", "sent"];
        let listed = Run::of(&mut self.0.in_network_of(SERVER, &list)).exits(0).out;
        let listed: Value = serde_json::from_str(&listed).expect("JSON");
        listed["nftables"][1]["counter"]["bytes"].as_u64().expect("a counter")
    }

    /// Waits until the repository has sent this many more bytes.
    #[track_caller]
    pub(crate) fn wait_for_more(&self, bytes: u64) {
        let goal = self.sent() + bytes;
        self.speed_up();
        until("the download continues", || (self.sent() >= goal).then_some(()));
        self.set_rate(self.1);
    }
}

impl Drop for Throttle<'_> {
    fn drop(&mut self) {
        Run::of(&mut self.0.in_network_of(SERVER, &["nft", "delete", "table", "inet", "downloads"]));
    }
}
