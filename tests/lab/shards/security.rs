//! TLS, secrets, firewalls, logins and the limits of the services. Debian 13.

use crate::base::Base;
use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::{admitted, company, encryption, guarded, logins, rare, rows, strangers, table, ufw};

#[test]
fn tls_changes() {
    Stage::copy("tls").play(parts![encryption::patroni_turned, encryption::replaced, encryption::turned_off_and_on]);
}

#[test]
fn admitted_clients() {
    Stage::copy("admitted").play(parts![
        admitted::superuser,
        admitted::connect,
        admitted::removed_roles,
        admitted::pooled_state,
        admitted::required_tls
    ]);
}

#[test]
fn certificates() {
    Stage::copy("encryption").play(parts![
        strangers::kept_out,
        strangers::patroni_is_limited,
        strangers::without_a_certificate,
        strangers::wrong_servers,
        encryption::lost,
        company::certificate
    ]);
}

#[test]
fn secrets() {
    crate::change::canaries::all();
}

#[test]
fn local_accounts() {
    Stage::copy("guarded").play(parts![
        guarded::ports_taken,
        guarded::removal_raced,
        guarded::forged_generation,
        guarded::hostile_answers,
        guarded::passwords_asked_for,
        guarded::rest_port_taken,
        rare::folders_exchanged
    ]);
}

#[test]
fn service_limits() {
    Stage::copy("limits").play(parts![
        guarded::closed_ports,
        guarded::needs,
        guarded::secrets_unseen,
        rare::two_that_take_writes,
        rare::needrestart
    ]);
}

#[test]
fn ufw() {
    Stage::install(Base::Vacated.copy("ufw"), ufw::turn_on).play(parts![ufw::is_told]);
}

#[test]
fn unusual_logins() {
    let mut stage = Stage::install(Base::Vacated.copy("odd"), logins::odd);
    logins::sessions(&stage);
    table::run(&mut stage, rows::SAMPLE);
    stage.down();
}
