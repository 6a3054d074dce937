//! The newest releases of PostgreSQL, pgBackRest, PgBouncer and HAProxy, as PGDG has them. Debian 13, with packages of Debian's
//! `testing` and `experimental`. design/undocumented.md names the test for each undocumented interface.

mod upgrades;

use std::process::Command;

use quorate::cluster::ComponentName;
use quorate::component::tested;
use serde_json::json;

use super::{diagnosis, extract, routes, sequences, sites};
use crate::base::{Base, first_hosts, on_all_hosts};
use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{archiving, recovery_target, reloads, restores};
use crate::harness::{Lab, Run};
use crate::self_test;

/// The newest released major version of PostgreSQL, and the one that is in development.
const RELEASED: u16 = 18;
const NEXT: u16 = 19;

/// A mirror's copy of these two suites can be older than the week for which it is valid. apt still verifies its signature.
/// HAProxy and PgBouncer are installed only for their libraries, which apt would not take from a suite of low priority.
pub(crate) const INSTALL_PACKAGES: &str = r#"set -e; export DEBIAN_FRONTEND=noninteractive
    install='apt-get install -qy --no-install-recommends'
    for suite in testing experimental; do
        sed -nE 's/^deb (\S+) trixie main$/deb [check-valid-until=no] \1 '$suite' main/p' /etc/apt/sources.list
    done >/etc/apt/sources.list.d/newest.list
    pin='Package: %s\nPin: release a=testing\nPin-Priority: %s\n\n'
    printf "$pin" '*' 100 'haproxy pgbouncer' 990 >/etc/apt/preferences.d/newest
    apt-get -q update; $install postgresql-common python3 libpcre2-posix3
    echo 'create_main_cluster = false' >>/etc/postgresql-common/createcluster.conf
    $install -t testing postgresql-18 postgresql-18-cron pgbackrest pgbouncer haproxy
    dpkg --purge pgbouncer haproxy"#;

const INSTALL_NEXT: &str =
    "DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends -t experimental postgresql-19";

/// quorate allows these versions on Debian 13 only with PGDG. The hosts have the packages, so they never contact that repository.
fn require_version(stage: &mut Stage, major: u16) {
    stage.set("postgresql.version", json!(major));
    stage.set("postgresql.packages", json!("pgdg"));
}

/// Sets the newest released versions in the inventory.
pub(crate) fn declare(stage: &mut Stage) {
    stage.short_loop();
    require_version(stage, RELEASED);
    stage.set("haproxy.install", json!("package"));
}

fn copy(name: &str) -> Stage {
    Stage::copy_of(Base::Newest, name)
}

/// Requires that the self-test passes, and returns its report.
fn self_test_with(lab: Lab, major: u16) -> String {
    let mut stage = Stage::for_clients(lab);
    declare(&mut stage);
    require_version(&mut stage, major);
    let lab = stage.into_lab();
    let report = self_test::passes(&lab);
    lab.down();
    report
}

#[test]
fn self_test() {
    assert!(self_test_with(first_hosts(Base::NewestPackages, "newest-test", 3), RELEASED).contains("  haproxy 3.2."));
}

/// This also keeps the table of the tested versions true.
#[test]
fn self_test_of_the_next_versions() {
    let lab = first_hosts(Base::NewestPackages, "next-test", 3);
    let haproxy = r"apt-get install -qy --no-install-recommends -t experimental haproxy && dpkg --purge haproxy &&
        printf 'Package: haproxy\nPin: release a=experimental\nPin-Priority: 995\n' >/etc/apt/preferences.d/haproxy";
    on_all_hosts(&lab, &format!("{INSTALL_NEXT} && {haproxy}"));
    let report = self_test_with(lab, NEXT).replace('~', "");
    for one in tested::ALL {
        let package = match one.component {
            ComponentName::Postgresql => format!("postgresql-{NEXT}"),
            ComponentName::Haproxy | ComponentName::PgbouncerRw | ComponentName::Pgbackrest => {
                one.component.program().to_owned()
            }
            _ => continue,
        };
        let line = format!("  {package} {}-", one.newest_text());
        assert!(report.contains(&line), "update src/component/tested.rs, because the hosts lack `{line}`:\n{report}");
    }
}

#[test]
fn restore_of_a_database_with_a_past() {
    copy("newest-past").play(parts![restores::with_a_past]);
}

#[test]
fn restore_of_a_dropped_database() {
    copy("newest-dropped").play(parts![recovery_target::dropped_database]);
}

#[test]
fn extraction_from_a_database_with_a_past() {
    let (stage, _past) = extract::add_a_past(copy("newest-extract"));
    stage.play(parts![extract::from_backup::table_and_database, extract::from_backup::time_of_the_last_commit]);
}

#[test]
fn two_sites() {
    let stage = sites::install_on(Base::NewestPackages.copy("newest-sites"), declare);
    stage.play(parts![sites::switchover::there_and_back, sites::repository::fence]);
}

#[test]
fn routes_and_reloads() {
    copy("newest-routes").play(parts![
        diagnosis::runtime::haproxy_settings,
        diagnosis::runtime::keepalived_backups,
        reloads::run,
        routes::add,
        routes::leader_changes,
        routes::remove,
        drill_with_a_known_bug
    ]);
}

/// The newest package can be older than the fix of a known bug. The self-test then ignores that warning, but a drill must not.
fn drill_with_a_known_bug(stage: &mut Stage) {
    let has_known_bug = stage.wait_until_healthy().code != 0;
    let refusals = stage.run(&["drill", "run", "switchover", "--json"]).finding_ids(&["down"]);
    assert_eq!(refusals, if has_known_bug { vec!["version.known-bad"] } else { vec![] });
}

#[test]
fn old_haproxy_processes() {
    sequences::proxies::hung_patroni_after_reloads(copy("newest-hung"));
}

#[test]
fn private_files_of_the_daemons() {
    copy("newest-files").play(parts![
        diagnosis::backups::deleted_files,
        archiving::demoted_leader,
        sequences::shutdowns::slow_shutdown_is_not_escalated,
        // This leaves a slot that retains WAL.
        sequences::shutdowns::stalled_logical_client
    ]);
}

/// These tests start servers of their own, with the newest PostgreSQL on the host.
#[test]
fn node_program() {
    const TESTS: &str = "site_marks pgbackrest_versions restore promotion expire upgrade_servers grants";
    let lab = first_hosts(Base::NewestPackages, "newest-node", 1);
    let mut copy = Command::new("cp");
    copy.args(["-r", "node", "templates", "src"]).arg(lab.folder().join("shared"));
    Run::of(copy.current_dir(env!("CARGO_MANIFEST_DIR"))).exits(0);
    let run = format!(
        "cd /mnt/shared/node && python3 -B -m unittest $(printf 'tests.test_%s ' {TESTS}) tests.long_extract_dump"
    );
    for script in [run.as_str(), INSTALL_NEXT, &run] {
        lab.root("db01", script).exits(0);
    }
    lab.down();
}
