//! The backup repository in a promotion: only `--no-wait` gives up WAL that cannot be had, and the old site finds the mark.

use super::{BETWEEN_SITES, OSAKA, Site, TOKYO, assert_roles, await_archive, drop_packets, text};
use crate::change::stage::Stage;
use crate::harness::until;

const PROMOTE: &[&str] = &["site", "promote", "--yes"];
const HIDE: &str = "mount -t tmpfs none /mnt/shared";
const SHOW: &str = "umount -l /mnt/shared";

fn on_site(stage: &Stage, site: Site, script: &str) {
    for node in site.nodes {
        stage.root(node, script);
    }
}

fn rejoin(stage: &Stage, site: Site) {
    drop_packets(stage, "", "");
    site.run(stage, &["site", "rejoin", "--yes", "--discard"]).exits(0);
    assert_roles(stage, site.other());
}

/// The archive lacks a segment before the lost site's last timeline.
pub(super) fn gap(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    on_site(stage, OSAKA, HIDE);
    drop_packets(stage, BETWEEN_SITES, "");
    on_site(stage, TOKYO, "systemctl stop quorate-backup.timer");
    TOKYO.sql(stage, "CREATE TABLE numbers AS SELECT 1 AS n; SELECT pg_switch_wal(); INSERT INTO numbers VALUES (2)");
    let lost = TOKYO.sql(stage, "SELECT pg_walfile_name(pg_switch_wal())");
    TOKYO.run(stage, &["switchover", "--yes"]).exits(11);
    await_archive(stage, TOKYO.leader(stage));
    stage.root("db01", &format!("rm /mnt/shared/archive/lab/*/*/{lost}-*"));
    on_site(stage, OSAKA, SHOW);

    // Without `--yes`, the command only shows its effects.
    assert!(text(&OSAKA.run(stage, &["site", "promote", "--no-wait"])).contains("are not replayed"));
    assert!(text(&OSAKA.run(stage, PROMOTE).exits(5)).contains("add `--no-wait`"));
    assert!(!OSAKA.has_primary(stage));
    assert!(OSAKA.result(stage, &[PROMOTE, &["--no-wait"]].concat())["unreplayed_bytes"].as_u64() > Some(0));
    assert_eq!(OSAKA.sql(stage, "TABLE numbers"), "1");
    on_site(stage, TOKYO, "systemctl start quorate-backup.timer");
    rejoin(stage, TOKYO);
}

pub(super) fn unreachable(stage: &mut Stage) {
    let new = if TOKYO.has_primary(stage) { OSAKA } else { TOKYO };
    on_site(stage, new, HIDE);
    assert!(text(&new.run(stage, PROMOTE).exits(5)).contains("could not search the backup repository"));
    assert!(!new.has_primary(stage));
    let promoted = new.run(stage, &[PROMOTE, &["--no-wait"]].concat()).exits_with_any(&[0, 11]);
    assert!(text(&promoted).contains("could not read the backup repository"));
    assert!(new.has_primary(stage));
    on_site(stage, new, SHOW);
    new.run(stage, &["backup", "now"]).exits(0);
    rejoin(stage, new.other());
}

/// The replaced site reaches only the repository. At first, the promoted site cannot write its mark.
pub(crate) fn fence(stage: &mut Stage) {
    // pgBackRest writes each file under this name first.
    const BLOCKED: &str = "$(ls -d /mnt/shared/archive/lab/*-*)/quorate-site-mark.pgbackrest.tmp";
    let (old, bridge) = if TOKYO.has_primary(stage) { (TOKYO, "br0") } else { (OSAKA, "br1") };
    let new = old.other();
    let warnings = |stage: &Stage| new.run(stage, &["verify", "--json"]).finding_ids(&["degraded", "down"]);
    let pause = stage.safety().pause();
    stage.root("db01", &format!("mkdir {BLOCKED}"));
    drop_packets(stage, BETWEEN_SITES, &format!("oifname \"{bridge}\" drop;"));
    new.run(stage, &[PROMOTE, &["--other-site-is-off"]].concat()).exits_with_any(&[0, 11]);
    stage.safety().follow(new.entry());
    until("the warning", || warnings(stage).iter().any(|id| id == "site.mark").then_some(()));
    assert!(old.has_primary(stage));

    stage.root("db01", &format!("rmdir {BLOCKED}"));
    stage.run_services(new.leader(stage), "quorate-backup");
    until("the fence", || (!old.has_primary(stage)).then_some(()));
    assert_eq!(warnings(stage).into_iter().filter(|id| id != "version.known-bad").collect::<Vec<_>>(), ["site.roles"]);
    let verified =
        stage.root(new.leader(stage), "runuser -u postgres -- pgbackrest --stanza=lab --output=text --verbose verify");
    assert!(!verified.contains("quorate-site-mark"), "{verified}");
    drop(pause);
    rejoin(stage, old);
}
