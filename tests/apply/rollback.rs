//! What a rollback goes back to: also the versions that no inventory names, which another quorate chooses otherwise.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Daemon, Version};
use quorate::component::ask_for_versions;

use crate::fake::bench::{Bench, changed};

#[test]
fn versions_that_no_inventory_names_go_back_too() {
    // What an older quorate would choose by itself.
    let (etcd, haproxy) = (Version::new(3, 5, 35), Version::new(3, 0, 29));
    let older = changed(|cluster| {
        cluster.etcd.version = Some(etcd);
        cluster.haproxy.version = Some(haproxy);
    });
    let world = older.install();
    let mut now = Bench::new();
    now.run(&world).outcome.unwrap();
    let record = |number| world.machines().values().next().unwrap().generations[&number].record.clone();
    let (then, current) = (record(1), record(2));
    assert!(now.plan(&world).unwrap().is_empty(), "the same inventory without versions asks for those of today");
    let stays = ask_for_versions(&mut now.cluster, &then, &current);
    assert_eq!((stays.len(), now.cluster.asked(Daemon::Etcd).1), (0, Some(etcd)), "{stays:?}");
    assert_eq!((now.cluster.haproxy.version, now.cluster.postgresql.version), (Some(haproxy), Some(17)));
    let done = now.run(&world);
    assert!(
        done.planned.iter().any(|id| id.contains("/haproxy/")) && done.planned.iter().any(|id| id.contains("/etcd/"))
    );
    done.outcome.unwrap();
    // Data of etcd 3.5 is none for 3.4.
    let mut cluster = Bench::new().cluster;
    let stays = ask_for_versions(&mut cluster, &then.replace("3.5.35", "3.4.23"), &then);
    assert!(
        stays.len() == 1 && stays[0].english().starts_with("etcd is not rolled back and stays at version 3.5.35. "),
        "{stays:?}"
    );
    // A run that stopped half-way is taken back to the current generation.
    let mut cluster = Bench::new().cluster;
    assert!(ask_for_versions(&mut cluster, &then, &then).is_empty());
    assert_eq!((cluster.etcd.version, cluster.haproxy.version), (Some(etcd), Some(haproxy)));
}
