//! Files that earlier releases wrote still work, and files of later releases are refused. `README.md` describes the fixtures.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command as Process, Stdio};

use quorate::artifact::bundle::{BundleWriter, Manifest, Sum, program_entry};
use quorate::artifact::{Bundle, Store};
use quorate::cluster::{Cluster, Daemon, NodeName, SecretName, Tls, TlsOrigin, Version, sha256};
use quorate::host::{self, Command, Ending, generations, journal};
use quorate::inventory;
use quorate::observe::ObserveError;
use quorate::plan::{self, DataFate, ObservedNode, SavedPlan};
use serde_json::Value;

use crate::common;
use crate::fake::bench::{Bench, archive, changed};

const BEFORE_TLS: &str = "fbd1309";
const RELEASES: [&str; 6] = [BEFORE_TLS, "0d85876", "3a96dad4", "e02e7eda", "2625b2dd", "68cf0835"];

fn fixture(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat").join(release).join(name)
}

fn read(release: &str, name: &str) -> String {
    fs::read_to_string(fixture(release, name)).unwrap()
}

/// A directory with the inventory and the secrets file of a release.
struct Files(tempfile::TempDir);

impl Files {
    fn of(release: &str) -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        files.write("quorate.yml", &read(release, "inventory.yml"));
        files.write("quorate.secrets.yml", &read(release, "secrets.yml"));
        files
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn append(&self, name: &str, text: &str) {
        self.write(name, &(fs::read_to_string(self.0.path().join(name)).unwrap() + text));
    }

    fn cluster(&self) -> Cluster {
        inventory::load(&self.0.path().join("quorate.yml")).unwrap()
    }

    /// Runs quorate, checks its exit code and returns its standard error. Without a `PATH`, it cannot start ssh.
    #[track_caller]
    fn run(&self, line: &str, code: i32) -> String {
        let mut command = Process::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(line.split(' ')).current_dir(&self.0).env_clear().env("HOME", self.0.path());
        let output = command.env("PATH", "/nowhere").stdin(Stdio::null()).output().unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "quorate {line}: {errors}");
        errors
    }
}

/// Runs the script of a command on the state that a release left on a host.
fn on_state(release: &str, command: &Command) -> Vec<u8> {
    // Both paths have the same length, because answers contain the lengths of their parts.
    let (real, relative) = ("/var/lib/quorate", "./././././/state");
    let mut shell = Process::new("/bin/sh");
    shell.args(["-c", &command.script.replace(real, relative), "sh"]).args(&command.args);
    let output = shell.current_dir(fixture(release, "")).env("LC_ALL", "C").output().unwrap();
    String::from_utf8(output.stdout).unwrap().replace(relative, real).into_bytes()
}

/// Returns a bundle with this manifest, in which each program is an empty build for the system in its key.
fn write_bundle(manifest: &Manifest, path: &Path) {
    let programs = manifest.programs.iter();
    let entries: BTreeMap<String, Vec<u8>> =
        programs.map(|held| (program_entry(&held.key), archive(held.key.split('/').next().unwrap()))).collect();
    let sum =
        |(name, bytes): (&String, &Vec<u8>)| (name.clone(), Sum { sha256: sha256(bytes), size: bytes.len() as u64 });
    let mut writer = BundleWriter::begin(path, manifest, entries.iter().map(sum).collect(), None).unwrap();
    for (name, bytes) in &entries {
        writer.add(name, bytes).unwrap();
    }
    writer.finish().unwrap();
}

fn manifest(release: &str) -> Manifest {
    serde_json::from_str(&read(release, "manifest.json")).unwrap()
}

#[test]
fn every_command_accepts_the_inventory_and_the_secrets() {
    for release in RELEASES {
        let files = Files::of(release);
        for line in ["render --with-secrets -o out", "sudoers", "secrets rotate role_app"] {
            files.run(line, 0);
        }
        let of_hosts = ["verify", "check", "plan", "diff", "apply", "logs", "history", "rollback", "switchover"];
        for line in of_hosts.into_iter().chain(["restart db02", "pause", "upgrade", "bundle create -o b", "unlock"]) {
            assert!(files.run(line, 4).contains("could not run ssh"), "{release}: {line}");
        }
    }
}

#[test]
fn files_from_before_tls_keep_it_off_until_the_secret_is_added() {
    let files = Files::of(BEFORE_TLS);
    let uses_tls = || {
        let warnings = files.run("render --with-secrets -o out", 0);
        (files.0.path().join("out/db01/etc/etcd/tls/etcd.pem").exists(), warnings.contains("warning[Q0704]"))
    };
    assert_eq!(uses_tls(), (false, true));
    for line in ["certs ca", "secrets rotate certificates"] {
        assert!(files.run(line, 2).contains("certificates"), "{line}");
    }
    assert!(files.run("secrets add", 0).contains("`tls: allow` to enable it"));
    assert_eq!(uses_tls(), (true, false));
}

#[test]
fn only_files_that_do_not_mention_tls_may_lack_the_secret() {
    let origin = |inventory: &str, secrets: &str| {
        let files = Files::of(BEFORE_TLS);
        files.append("quorate.yml", inventory);
        files.append("quorate.secrets.yml", secrets);
        let mut cluster = files.cluster();
        let read = inventory::read_secrets_with_warnings(&mut cluster).ok();
        read.map(|(_, warnings)| (cluster.tls, cluster.tls_origin, warnings.count()))
    };
    assert_eq!(origin("", ""), Some((Tls::Off, TlsOrigin::MissingSecret, 1)));
    assert_eq!(origin("tls: off\n", ""), Some((Tls::Off, TlsOrigin::Inventory, 0)));
    for inventory in ["tls: allow\n", "tls: require\n"] {
        assert_eq!(origin(inventory, ""), None, "{inventory}");
    }
    assert_eq!(origin("", &format!("certificates_former: {}\n", "a".repeat(40))), None);
}

#[test]
fn a_missing_secret_neither_installs_a_cluster_without_tls_nor_turns_tls_off() {
    let mut bench = changed(|cluster| (cluster.tls, cluster.tls_origin) = (Tls::Off, TlsOrigin::MissingSecret));
    let all = std::mem::take(&mut bench.secrets);
    for (name, secret) in all.iter().filter(|(name, _)| **name != SecretName::Certificates && !name.is_derived()) {
        bench.secrets.insert(name.clone(), secret.clone());
    }
    for (world, reason) in [(bench.world(), "a new cluster needs it"), (Bench::installed(), "the cluster uses TLS")] {
        let (before, ran) = (world.machines(), bench.run(&world));
        assert_eq!((ran.code(), world.machines()), (2, before));
        assert!(ran.outcome.unwrap_err().to_string().contains(reason), "{reason}");
    }
    assert!(matches!(bench.verify(&Bench::installed()), Err(ObserveError::LostCertificates)));

    let unencrypted = changed(|cluster| cluster.tls = Tls::Off).install();
    assert!(bench.plan(&unencrypted).unwrap().is_empty());
    bench.destroy(&unencrypted, DataFate::Goes).unwrap();
}

#[test]
fn a_pinned_source_archive_of_etcd_is_ignored_with_a_warning() {
    let files = Files::of(BEFORE_TLS);
    let pin =
        format!("{{component: etcd, version: 3.5.21, kind: source, file: etcd.tar.gz, sha256: {}}}", "a".repeat(64));
    files.append("quorate.yml", &format!("  pins: [{pin}]\n"));
    assert!(files.run("render -o out", 0).contains("`artifacts.pins[0]` is ignored"));
    assert!(files.cluster().artifacts.pins.is_empty());
}

#[test]
fn the_generations_on_a_host_are_read() {
    for release in RELEASES {
        let current = generations::parse(&on_state(release, &generations::current())).unwrap();
        assert_eq!((current.number, current.kept.as_slice()), (2, [1, 2].as_slice()), "{release}");
        assert_eq!(current.inventory, read(release, "inventory.yml"));
        assert_eq!(current.sums.len(), read(release, "state/generations/2/sums").lines().count());

        // What `rollback` reads.
        let text = |command| String::from_utf8(on_state(release, &command)).unwrap();
        let own = Files::of(release).cluster();
        let mut first = inventory::load_former(&text(generations::inventory(1)), Path::new("first"), &own).unwrap();
        assert_ne!(first.postgresql.parameters, own.postgresql.parameters);
        assert_eq!(
            quorate::component::ask_for_versions(&mut first, &text(generations::record(1)), &current.record),
            []
        );

        // What `plan` reads.
        let query = Command::new("state", quorate::message::Message::default(), plan::state_script("true"));
        let node = ObservedNode::parse(&on_state(release, &query)).unwrap();
        let applied = node.applied.unwrap();
        assert_eq!((node.owner.as_deref(), applied.generation, &applied.sums), (Some("lab"), 2, &current.sums));
        assert_eq!(applied.settings, serde_json::from_str::<Value>(&current.dcs).unwrap());
        assert!(applied.roles.contains_key("role app") && !applied.salt.is_empty(), "{release}");
    }
}

#[test]
fn the_run_history_on_a_host_is_read() {
    for release in RELEASES {
        let records = journal::records(&String::from_utf8(on_state(release, &journal::last(1000))).unwrap());
        assert_eq!(records.len(), read(release, "state/journal").lines().count(), "{release}");
        let runs = host::runs(&BTreeMap::from([(NodeName::new("db01").unwrap(), records)]), &BTreeSet::new());
        let runs: Vec<_> = runs.iter().map(|run| (run.command.as_str(), run.generation, run.result)).collect();
        assert_eq!(runs, [("apply change.plan", Some(2), Ending::Ok), ("apply", Some(1), Ending::Ok)], "{release}");
    }
}

#[test]
fn a_saved_plan_is_read_completely() {
    for release in RELEASES {
        let text = read(release, "change.plan");
        let saved = SavedPlan::parse(&text).unwrap();
        assert_eq!(serde_json::to_value(&saved).unwrap(), serde_json::from_str::<Value>(&text).unwrap());
        assert_eq!(saved.inventory, sha256(read(release, "inventory.yml").as_bytes()));
        assert_eq!((saved.actions.len(), saved.observed.len()), (1, 4), "{release}");
    }
}

#[test]
fn a_cluster_is_installed_from_the_programs_in_a_bundle() {
    for release in RELEASES {
        let (manifest, path) = (manifest(release), tempfile::NamedTempFile::new().unwrap());
        let text = serde_json::to_string_pretty(&manifest).unwrap() + "\n";
        assert_eq!(text, read(release, "manifest.json"), "a field of the manifest is lost");
        write_bundle(&manifest, path.path());
        let mut bench = Bench::new();
        let selected = manifest.select_earlier_versions(&mut bench.cluster);
        let outdated = match release {
            BEFORE_TLS => 4,
            "e02e7eda" | "2625b2dd" | "68cf0835" => 2,
            _ => 3,
        };
        assert_eq!(selected.len(), outdated, "{release}");
        (bench.bundle, bench.store) = (Some(Bundle::open(path.path()).unwrap()), Store::new("/nowhere"));
        let world = bench.world();
        assert!(bench.run(&world).outcome.unwrap().changed, "{release}");
        let roots = manifest.programs.iter().map(|held| format!("/opt/quorate/{}-{}", held.component, held.version));
        let roots: BTreeSet<String> = roots.collect();
        for machine in world.machines().values() {
            assert_eq!(machine.programs.keys().cloned().collect::<BTreeSet<_>>(), roots, "{release}");
        }
    }
}

#[test]
fn a_version_in_the_inventory_overrides_the_version_in_an_earlier_bundle() {
    let mut cluster = common::cluster(3);
    cluster.etcd.version = Some(Version::new(3, 6, 16));
    let selected = manifest(BEFORE_TLS).select_earlier_versions(&mut cluster);
    assert_eq!(
        selected,
        [
            (Daemon::Keepalived, Version::new(2, 3, 3)),
            (Daemon::Haproxy, Version::new(3, 0, 11)),
            (Daemon::Patroni, Version::new(4, 1, 5))
        ]
    );
    assert_eq!(cluster.etcd.version, Some(Version::new(3, 6, 16)));
}

#[test]
fn files_in_a_newer_format_are_refused_by_name() {
    let release = RELEASES[1];
    let files = Files::of(release);
    files.write("next.plan", &read(release, "change.plan").replace("quorate-plan/1", "quorate-plan/2"));
    assert!(files.run("apply next.plan", 2).contains("format `quorate-plan/2`"));

    let next = Manifest { format_version: "2.0".to_owned(), quorate: "3.1.0".to_owned(), ..manifest(release) };
    let path = files.0.path().join("next.bundle");
    write_bundle(&next, &path);
    // Everything after the manifest may have another layout.
    fs::write(&path, &fs::read(&path).unwrap()[..2048]).unwrap();
    for line in ["bundle verify next.bundle", "apply --bundle next.bundle"] {
        let errors = files.run(line, 7);
        assert!(errors.contains("quorate 3.1.0 wrote the bundle next.bundle in format 2.0"), "{errors}");
        assert!(!errors.contains("damaged"), "{errors}");
    }

    files.append("quorate.secrets.yml", "secret_of_a_later_release: abcdefgh\n");
    assert!(files.run("render --with-secrets -o out", 0).contains("warning[Q0703]"));

    files.append("quorate.yml", "format: 2\nkey_of_a_later_release: 1\n");
    let errors = files.run("verify", 2);
    assert!(errors.contains("the inventory has format 2") && errors.contains("Upgrade quorate"), "{errors}");
    assert!(errors.contains(": 1 error"), "{errors}");
}

#[test]
fn the_sudoers_rules_need_no_setting_that_sudo_rs_lacks() {
    let rules = host::sudoers("ops", quorate::cluster::Sudo::Free);
    let active: Vec<&str> = rules.lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(active, [r#""ops" ALL=(root) NOPASSWD: /usr/bin/timeout, /bin/sh"#]);
    assert!(rules.contains("# Defaults:\"ops\" !requiretty\n"), "{rules}");
}

#[test]
fn yaml_that_is_not_strictly_valid_is_still_read() {
    for text in ["x-rules:\n  - 'host all all\n  samenet'", "x-words: [cat, |x, >y]"] {
        let files = Files::of(RELEASES[4]);
        files.append("quorate.yml", &format!("{text}\n"));
        assert_eq!(files.cluster().nodes.len(), 3, "{text}");
    }
}
