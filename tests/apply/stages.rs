//! A change with several stages continues after an interruption, and does not take a node back to an earlier stage.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::{BTreeMap, BTreeSet};

use quorate::cluster::{Identifier, ParameterValue, Secret, SecretName, Tls};

use crate::fake::bench::{Bench, changed};
use crate::fake::{Fault, Shared};

/// The successive contents of each configuration file, by `NODE:PATH`.
#[derive(Default)]
struct Versions(BTreeMap<String, Vec<String>>);

impl Versions {
    fn record(&mut self, world: &Shared) {
        for (node, machine) in world.machines() {
            for (path, file) in
                machine.live.iter().filter(|(path, file)| path.starts_with("/etc/") && !file.is_folder())
            {
                let versions = self.0.entry(format!("{node}:{path}")).or_default();
                versions.push(file.text());
                versions.dedup();
            }
        }
    }

    /// Returns the files that have changed back to an earlier content.
    fn reverted(&self) -> Vec<&str> {
        let has_duplicate = |versions: &[String]| versions.iter().collect::<BTreeSet<_>>().len() < versions.len();
        self.0.iter().filter(|(_, versions)| has_duplicate(versions)).map(|(file, _)| file.as_str()).collect()
    }
}

/// Applies the stages until the change is complete or a run fails, and records the files after each run.
fn apply_stages(bench: &Bench, world: &Shared, versions: &mut Versions) {
    for _ in 0..10 {
        let outcome = bench.run(world).outcome;
        versions.record(world);
        if !outcome.is_ok_and(|outcome| outcome.has_next_stage && outcome.changed) {
            return;
        }
    }
    panic!("the change is not complete after 10 stages");
}

/// Kills the change from `from` to `to` at each of its `last` activations and confirmations, and applies it again.
fn assert_no_file_reverts(from: &Bench, to: &Bench, last: usize) {
    let uninterrupted = Bench::installed();
    apply_stages(from, &uninterrupted, &mut Versions::default());
    assert!(from.plan(&uninterrupted).unwrap().is_empty());
    uninterrupted.with(|world| world.seen.clear());
    let start = uninterrupted.with(|world| world.clone());
    apply_stages(to, &uninterrupted, &mut Versions::default());

    let mut commands: Vec<_> = uninterrupted.ids(0).into_iter().enumerate().collect();
    commands.retain(|(_, id)| ["activate", "confirm"].contains(id));
    assert!(!commands.is_empty());
    for (number, command) in commands.into_iter().rev().take(last) {
        let (world, mut versions) = (Shared::of(start.clone()), Versions::default());
        versions.record(&world);
        world.with(|world| world.fault = Some((number, Fault::Dead)));
        apply_stages(to, &world, &mut versions);
        // The lock expires in this time, but the rollback timers do not.
        world.with(|world| {
            world.assert_fault_fired();
            world.pass(30.0);
        });
        apply_stages(to, &world, &mut versions);

        let case = format!("killed at command {number} ({command})");
        assert!(to.plan(&world).unwrap().is_empty(), "{case}");
        assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new(), "{case}");
        assert_eq!(versions.reverted(), Vec::<&str>::new(), "{case}");
    }
}

fn without_tls() -> Bench {
    changed(|cluster| cluster.tls = Tls::Off)
}

/// Returns an inventory in which a parameter names a certificate file of the user.
fn with_own_file(parameter: &str) -> Bench {
    let file = ParameterValue::Text("/etc/company.pem".to_owned());
    changed(|cluster| drop(cluster.postgresql.parameters.insert(Identifier::new(parameter).unwrap(), file)))
}

fn with_new_certificates() -> Bench {
    let mut bench = Bench::new();
    let former = bench.secrets.get(&SecretName::Certificates).unwrap().clone();
    bench.secrets.insert(SecretName::FormerCertificates, former);
    bench.secrets.insert(SecretName::Certificates, Secret::new("another-canary-0123456789".to_owned()));
    bench
}

#[test]
fn replicas_keep_the_users_client_ca() {
    assert_no_file_reverts(&Bench::new(), &with_own_file("ssl_ca_file"), 3);
}

#[test]
fn replicas_keep_requiring_the_clusters_client_certificates() {
    assert_no_file_reverts(&with_own_file("ssl_ca_file"), &Bench::new(), 3);
}

#[test]
fn enabling_tls_keeps_the_users_server_certificate() {
    let parameters = [("ssl", "on"), ("ssl_cert_file", "/etc/db.crt"), ("ssl_key_file", "/etc/db.key")];
    let world = Bench::installed();
    for tls in [Tls::Off, Tls::Allow, Tls::Require] {
        let bench = changed(|cluster| {
            cluster.tls = tls;
            for (name, value) in parameters {
                let value = ParameterValue::Text(value.to_owned());
                cluster.postgresql.parameters.insert(Identifier::new(name).unwrap(), value);
            }
        });
        let mut versions = Versions::default();
        apply_stages(&bench, &world, &mut versions);
        assert!(bench.plan(&world).unwrap().is_empty(), "{tls}");
        let settings = bench.preview(&world).unwrap().0.desired.dcs;
        for (name, value) in parameters {
            assert_eq!(settings["postgresql"]["parameters"][name], value, "{tls}");
        }
        assert!(versions.0.keys().all(|file| !file.contains(":/etc/db.")), "{tls}");
        // A replica that verified the leader with the cluster's CA could not connect, in any stage.
        let mut stages = versions.0["db02:/etc/patroni/patroni.yml"].iter();
        assert!(tls == Tls::Off || stages.all(|text| !text.contains("sslmode:")), "{tls}");
    }
    assert_eq!(world.with(|world| world.violations.clone()), Vec::<String>::new());
}

#[test]
fn nodes_do_not_trust_the_former_ca_again() {
    assert_no_file_reverts(&Bench::new(), &with_new_certificates(), 3);
}

#[test]
#[ignore = "a complete sweep: `make test-full SHARD=offline`"]
fn no_interruption_reverts_a_file() {
    let mut changes =
        vec![(without_tls(), Bench::new()), (Bench::new(), without_tls()), (Bench::new(), with_new_certificates())];
    for parameter in ["ssl_ca_file", "ssl_cert_file"] {
        changes.extend([(Bench::new(), with_own_file(parameter)), (with_own_file(parameter), Bench::new())]);
    }
    for (from, to) in changes {
        assert_no_file_reverts(&from, &to, usize::MAX);
    }
}
