//! The findings about a VIP that follows the leader.

use quorate::cluster::Follows;
use quorate::health::Level;
use serde_json::json;

use super::findings::{LEADER, Lab, SYNC};

fn following_the_leader() -> Lab {
    let mut lab = Lab::healthy();
    crate::plan::direct::follow(&mut lab.cluster, Follows::Leader);
    lab
}

#[test]
fn the_vip_on_a_replica_is_a_failure() {
    following_the_leader().finds(&[]);
    let moved = following_the_leader().set(LEADER, "/vip/ok", json!(false)).set(SYNC, "/vip/ok", json!(true));
    moved.finds(&[("vip.leader", Level::Down, "the leader db01 does not hold the VIP")]);
}

#[test]
fn a_failed_direct_write_is_a_failure_although_haproxy_works() {
    let refused = following_the_leader().set(LEADER, "/direct_sql", json!({"error": "Connection refused"}));
    refused.finds(&[("direct.write", Level::Down, ":5432: Connection refused")]);
}
