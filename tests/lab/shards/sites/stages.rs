//! A disaster in stages: first the link, then a change of the leader, then the site. The test reports all faults that it finds.

use super::{BETWEEN_SITES, OSAKA, TO_TOKYO, TOKYO, assert_roles, await_archive, drop_packets, text};
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::harness::until;
use crate::past::plain_restore;
use crate::safety::{Client, Mark, Mode};

pub(super) fn disaster(stage: &mut Stage) {
    let mut faults = Vec::new();
    // The backup timer also archives missing history files, but later, and not over SFTP. This lock makes it skip its work.
    stage.root(OSAKA.leader(stage), "systemd-run --unit=hold-backups flock /var/lib/pgbackrest sleep 900");
    // The replaced site keeps its primary until it is switched off. The writers run throughout.
    stage.safety().with_two_primaries(|| {
        faults.extend(promotion(stage));
        OSAKA.sql(stage, "CREATE TABLE promoted AS SELECT 1");
        if !plain_restore(stage.lab(), OSAKA.leader(stage)).contains_key("lab promoted") {
            faults.push("a plain restore follows the timeline of the lost site".to_owned());
        }
        stage.root(OSAKA.leader(stage), "systemctl stop hold-backups");
        faults.extend(failover_beside_the_replaced_site(stage));
    });
    faults.extend(boot_after_a_new_authority(stage));
    assert!(faults.is_empty(), "{faults:#?}");

    assert!(text(&TOKYO.run(stage, &["status"])).contains("cannot verify the role of osaka"));
    stage.root(OSAKA.leader(stage), "systemctl start quorate-backup.timer quorate-backup");
    until("the fence", || text(&TOKYO.run(stage, &["status"])).contains("kept stopped").then_some(()));
    TOKYO.run(stage, &["destroy", "--confirm", "lab"]).exits(0);
    TOKYO.run(stage, APPLY).exits(0);
    assert_roles(stage, OSAKA);
}

/// Only the repository has the last 40 rows, on a timeline that the standby site does not know. A stray timeline is archived last.
fn promotion(stage: &Stage) -> Option<String> {
    TOKYO.sql(stage, "CREATE TABLE late (n int)");
    until("the table", || stage.sql_in("lab", OSAKA.leader(stage), "SELECT count(*) FROM late"));
    drop_packets(stage, BETWEEN_SITES, "");
    TOKYO.run(stage, &["switchover", "--yes"]).exits(11);
    let leader = TOKYO.leader(stage);
    TOKYO.sql(stage, &"INSERT INTO late VALUES (1); SELECT pg_switch_wal();".repeat(40));
    let archived = stage.writer().since(Mark::default()).figures().acked;
    await_archive(stage, leader);

    let stray = TOKYO.sql(stage, "SELECT min(application_name) FROM pg_stat_replication WHERE sync_state <> 'sync' AND application_name < 'db04'");
    stage.root(&stray, "systemctl kill --kill-who=main -s STOP patroni");
    stage.lab().psql(&stray, "lab", "SELECT pg_promote(); SET synchronous_commit = local; DELETE FROM late").exits(0);
    await_archive(stage, &stray);
    stage.switch_off(&stray);

    // The replaced site must keep running for the next stages.
    for node in TOKYO.nodes.into_iter().filter(|node| *node != stray) {
        stage.lab().root(node, "systemctl stop quorate-site-guard");
    }
    drop_packets(stage, BETWEEN_SITES, TO_TOKYO);
    let promoted = text(&OSAKA.run(stage, &["site", "promote", "--yes", "--other-site-is-off"]).exits(0));
    assert!(promoted.contains("because no leader has recorded it"), "{promoted}");
    stage.safety().follow(OSAKA.entry());
    // Only the rows that were acknowledged after the last archived segment may be lost.
    let kept = format!("SELECT count(*) FROM ledger WHERE id = ANY (ARRAY{archived:?})");
    assert_eq!(OSAKA.sql(stage, &kept), archived.len().to_string(), "archived rows of the writer are lost");
    stage.safety().accept_missing_rows(stage.lab());
    let rows = OSAKA.sql(stage, "SELECT count(*) FROM late");
    (rows != "40").then(|| format!("the promoted site has {rows} of 40 archived rows"))
}

fn failover_beside_the_replaced_site(stage: &mut Stage) -> Option<String> {
    drop_packets(stage, "", "");
    assert!(text(&OSAKA.run(stage, &["status"])).contains("split brain"));
    let (client, former) = (Client::start(stage.name(), Mode::Login, &OSAKA.entry(), 1), OSAKA.leader(stage));
    client.good();
    stage.switch_off(former);
    until("another leader", || (OSAKA.leader(stage) != former).then_some(()));
    client.good();
    let forwarded = client.lines(Mark::default()).into_iter().find(|line| line.contains(" 192.168.13."));
    for node in TOKYO.nodes.into_iter().filter(|node| stage.state(node) == "running") {
        stage.switch_off(node);
    }
    stage.boot_host(former);
    forwarded.map(|line| format!("a client of the active site has reached the replaced site: {line}"))
}

fn boot_after_a_new_authority(stage: &mut Stage) -> Option<String> {
    let findings = |stage: &Stage| OSAKA.run(stage, &["verify", "--json"]).finding_ids(&["degraded", "down"]);
    until("a healthy site", || (findings(stage) == ["site.roles"]).then_some(()));
    let former = stage.secret_of("certificates").to_owned();
    stage.secret("certificates_former", &former);
    stage.secret("certificates", "theSeedOfAnotherAuthority0123456789");
    OSAKA.run(stage, &["apply", "--yes", "--rotate-secrets"]).exits(11);
    // The repository alone would fence the old site.
    stage.root(
        OSAKA.leader(stage),
        "systemctl stop quorate-backup.timer quorate-backup; rm -f /mnt/shared/quorate-lab-* /mnt/shared/archive/lab/*/quorate-site-mark",
    );
    stage.boot();
    let is_held = |node: &&str| stage.lab().root(node, "test -e /run/quorate-site-held").code == 0;
    until("the guard's decision", || (TOKYO.nodes.iter().all(is_held) || TOKYO.has_primary(stage)).then_some(()));
    TOKYO.has_primary(stage).then(|| "the replaced site starts after the CA was replaced".to_owned())
}
