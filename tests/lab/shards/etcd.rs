//! etcd's versions, its members, and the loss of its quorum. Debian 13.

use serde_json::json;

use crate::base::Base;
use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{etcd_versions, rare, store};

#[test]
fn versions() {
    Stage::copy("releases").play(parts![etcd_versions::all_minor_releases, etcd_versions::pinned]);
}

#[test]
fn upgrade_from_the_package() {
    Stage::install(Base::Vacated.copy("steps"), |stage| stage.set("etcd.install", json!("package")))
        .play(parts![etcd_versions::from_the_package]);
}

#[test]
fn lost_quorum() {
    Stage::copy("store").play(parts![
        store::two_folders_lost,
        store::one_lost_and_one_stopped,
        store::two_folders_lost_without_the_third,
        store::two_hosts_lost,
        store::last_replica
    ]);
}

#[test]
fn restarts_and_tokens() {
    Stage::copy("tokens").play(parts![
        rare::a_voter_taken_out,
        store::no_token_without_a_majority,
        store::restarted_again_and_again
    ]);
}

#[test]
fn nodes_join_and_leave() {
    crate::change::nodes::come_and_go();
}
