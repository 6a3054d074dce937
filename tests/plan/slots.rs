//! The preflight check of permanent replication slots.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Decoding, Identifier, ObjectName, ParameterValue, Slot};
use quorate::health::Level;

use crate::apply::forecast::problem;
use crate::fake::bench::Bench;

#[test]
fn a_logical_slot_needs_alter_system() {
    let name = |text| Identifier::new(text).unwrap();
    let check = |bench: &Bench| problem(bench, &bench.world(), "change.slots");
    let mut bench = Bench::new();
    bench.cluster.postgresql.parameters.insert(name("allow_alter_system"), ParameterValue::Bool(false));
    assert_eq!(check(&bench), None);

    let decoding = Some(Decoding { database: ObjectName::new("postgres").unwrap(), plugin: name("pgoutput") });
    bench.cluster.postgresql.slots = vec![Slot { name: name("cdc"), decoding }];
    let refusal = check(&bench).unwrap();
    assert!(refusal.level == Level::Down && refusal.text.english().contains("allow_alter_system"), "{refusal:?}");

    let awaited = ParameterValue::Text("db02".to_owned());
    bench.cluster.postgresql.parameters.insert(name("synchronized_standby_slots"), awaited);
    assert_eq!(check(&bench), None);
}
