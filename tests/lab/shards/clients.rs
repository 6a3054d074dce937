//! What sessions, pools and drivers notice of HAProxy and keepalived. Debian 13.

use crate::base::Base;
use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{direct, drivers, events, pools, reloads, second_faults, sessions, vanished};

#[test]
fn pools_of_drivers() {
    Stage::copy("drivers").play(parts![drivers::run]);
}

#[test]
fn vip_on_the_leader() {
    Stage::copy("leader-vip").play(parts![
        direct::follow_the_leader,
        direct::switchovers,
        direct::frozen_patroni,
        direct::restarts,
        direct::maintenance_and_lost_etcd,
        direct::isolated_leader,
        direct::broken_keepalived,
        direct::busy_leader,
        direct::without_tls
    ]);
}

#[test]
fn forms_of_direct_connections() {
    Stage::copy("direct-forms").play(parts![
        direct::follow_the_leader,
        direct::drivers_on_the_vip,
        direct::list_of_hosts,
        direct::drivers_with_a_list,
        direct::only_proxies_again
    ]);
}

#[test]
fn all_events() {
    Stage::copy("events").play(parts![vanished::awaited_answer, events::each_once]);
}

#[test]
fn haproxy_2_6() {
    Stage::copy_of(Base::Older, "haproxy26").play(parts![
        vanished::awaited_answer,
        events::leader_changes,
        vanished::leader
    ]);
}

#[test]
fn open_sessions() {
    Stage::copy("sessions").play(parts![
        sessions::stalled_transfers,
        sessions::vip_move,
        sessions::cancel_on_replica,
        sessions::full_servers,
        sessions::idle_api_connections,
        sessions::vanished_proxy,
        sessions::killed_backend
    ]);
}

#[test]
fn reloads_and_a_full_port() {
    Stage::copy("reloads").play(parts![reloads::run, pools::full_port]);
}

#[test]
fn holders_that_cannot_serve() {
    Stage::copy("deaf").play(parts![second_faults::deaf_holder, second_faults::disabled_script]);
}

#[test]
fn package_upgrades() {
    crate::change::updates::packages();
}

#[test]
fn vip_check() {
    crate::topology::vip_check::run();
}

#[test]
fn connection_strings_and_logs() {
    crate::topology::connection::run();
}
