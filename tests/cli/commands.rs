//! The real binary, without any host: help, usage errors, the files it writes, and what it prints where.

#![allow(clippy::unwrap_used, reason = "a program that can't be started has failed")]

use std::collections::BTreeMap;
use std::io::{BufReader, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// The binary in a folder of its own, with nothing of the user's environment that could change it.
fn quorate(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.current_dir(folder).env_clear().env("PATH", "/usr/bin:/bin").env("HOME", folder).stdin(Stdio::null());
    command
}

pub(super) fn run(folder: &Path, args: &[&str]) -> Output {
    quorate(folder).args(args).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[track_caller]
pub(super) fn exits(output: &Output, code: i32) -> (String, String) {
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(code), "\n--- stdout\n{out}\n--- stderr\n{err}");
    (out, err)
}

const INIT: &[&str] = &[
    "init",
    "--name",
    "ha",
    "--vip",
    "192.168.13.48",
    "db01=192.168.13.45",
    "db02=192.168.13.46",
    "db03=192.168.13.47",
];

/// A folder with a fresh inventory.
fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    exits(&run(folder.path(), INIT), 0);
    folder
}

fn files(root: &Path) -> BTreeMap<PathBuf, (u32, Vec<u8>)> {
    let mut all = BTreeMap::new();
    for entry in std::fs::read_dir(root).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            all.extend(files(&path));
        } else {
            let mode = path.metadata().unwrap().permissions().mode() & 0o777;
            all.insert(path.clone(), (mode, std::fs::read(&path).unwrap()));
        }
    }
    all
}

/// Returns a directory whose inventory has nodes with different roles. The tests with it end before any host is contacted.
pub(super) fn folder_with_roles() -> tempfile::TempDir {
    let folder = folder();
    let inventory = "cluster: ha\nvip: none\nnodes:\n- {name: db01, address: 192.0.2.1}\n\
        - {name: db02, address: 192.0.2.2, roles: [postgresql, haproxy]}\n\
        - {name: db03, address: 192.0.2.3, roles: [etcd]}\n- {name: db04, address: 192.0.2.4, roles: [etcd]}\n\
        ssh: {config: ssh_config}\nbackup: {repository: /mnt/backup}\n";
    std::fs::write(folder.path().join("quorate.yml"), inventory).unwrap();
    std::fs::write(folder.path().join("ssh_config"), "ProxyCommand /bin/false\n").unwrap();
    exits(&run(folder.path(), &["secrets", "add"]), 0);
    folder
}

#[test]
fn a_node_argument_must_have_the_role_that_the_command_needs() {
    let folder = folder_with_roles();
    let refuses = |command: &str, error: &str, hint: &str| {
        let (_, err) = exits(&run(folder.path(), &command.split(' ').collect::<Vec<_>>()), 2);
        assert!(err.contains(error) && err.contains(hint), "{command}: {err}");
    };
    for command in [
        "switchover --to db03",
        "failover db03",
        "reinit db03",
        "restart db01 db03",
        "upgrade db03",
        "psql db03",
        "logs db03 postgresql",
        "restore --latest --rehearse --node db03",
    ] {
        refuses(command, "node `db03` does not have the role `postgresql`", "these nodes: db01, db02.");
    }
    refuses("etcd recover --survivor db02", "node `db02` does not have the role `etcd`", "db01, db03, db04.");
    refuses("logs db01 keepalived", "does not have the role `keepalived`", "No node in the inventory");
    refuses("node remove db01 db02 --role postgresql", "only one node", "once for each node");
    refuses("node remove db09 --role etcd", "node `db09` is not in the inventory", "db01, db02, db03, db04.");
    refuses("node remove db01 --role haproxy", "expected `etcd` or `postgresql`", "`keepalived`");
}

#[test]
fn help_is_an_answer() {
    let folder = tempfile::tempdir().unwrap();
    let (out, err) = exits(&run(folder.path(), &["--help"]), 0);
    assert!(err.is_empty());
    insta::assert_snapshot!("help", out);
    // What changes a running cluster is read in a hurry: the whole text is recorded.
    for verb in ["diff", "plan", "apply", "status", "history", "rollback", "destroy", "unlock"] {
        let (help, _) = exits(&run(folder.path(), &[verb, "-h"]), 0);
        insta::assert_snapshot!(format!("help-{verb}"), help);
    }
    for verb in ["create", "verify"] {
        let (help, _) = exits(&run(folder.path(), &["bundle", verb, "-h"]), 0);
        insta::assert_snapshot!(format!("help-bundle-{verb}"), help);
    }
    let verbs = [
        "init",
        "schema",
        "render",
        "check",
        "diff",
        "plan",
        "apply",
        "status",
        "verify",
        "bundle",
        "history",
        "rollback",
        "destroy",
        "unlock",
        "explain",
        "completions",
        "man",
    ];
    assert!(out.contains("\n  lab "), "the lab is not in the help");
    for verb in verbs {
        assert!(out.contains(&format!("\n  {verb} ")), "{verb} is not in the help");
        let (help, _) = exits(&run(folder.path(), &[verb, "--help"]), 0);
        assert!(help.contains("Usage: quorate "), "{help}");
    }
    let (version, _) = exits(&run(folder.path(), &["--version"]), 0);
    assert_eq!(version, format!("quorate {}\n", env!("QUORATE_VERSION")));
}

/// Runs the program at a Japanese terminal of 80 columns, and returns the screen.
fn in_japanese(folder: &Path, words: &str) -> String {
    let shell = format!("stty cols 80 rows 24; {} {words}", env!("CARGO_BIN_EXE_quorate"));
    let mut command = Command::new("script");
    command.args(["-qec", &shell, "/dev/null"]).current_dir(folder).env_clear().stdin(Stdio::null());
    command.envs([("PATH", "/usr/bin:/bin"), ("LANG", "ja_JP.UTF-8"), ("NO_COLOR", "1")]).env("HOME", folder);
    text(&command.output().unwrap().stdout).replace('\r', "")
}

#[test]
fn a_japanese_terminal_shows_help_and_errors_in_japanese() {
    let folder = folder();
    let lines = [
        "--help",
        "status --help",
        "node remove --help",
        "statu",
        "logs -w",
        "render",
        "rollback 0",
        "plan --max-impact huge",
        "init --name 'a b'",
        "reinit db09",
        "destroy --confirm pg",
        "secrets add",
        "secrets rotate certificates",
        "explain Q0201",
    ];
    let screens = lines.map(|words| format!("$ quorate {words}\n{}", in_japanese(folder.path(), words)));
    // The secrets file is shown with its absolute path, whose length decides where lines are wrapped.
    let (with_path, screens): (Vec<_>, Vec<_>) =
        screens.into_iter().partition(|screen| screen.contains(".secrets.yml"));
    assert!(with_path.iter().all(|screen| screen.contains("ヒント: ") && !screen.contains("hint:")), "{with_path:#?}");
    insta::assert_snapshot!("japanese", screens.join("\n"));
    let json = in_japanese(folder.path(), "reinit db09 --json");
    assert!(json.contains("\"message\":\"node `db09` is not in the inventory\""), "{json}");
}

/// `quorate lab` is a door: behind it is the program beside this one, with the same arguments.
#[test]
fn the_lab_is_a_program_of_its_own() {
    // On the disk of the binary, which gets a second name there.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let own = folder.path().join("quorate");
    std::fs::hard_link(env!("CARGO_BIN_EXE_quorate"), &own).unwrap();
    let run = |args: &[&str]| Command::new(&own).env("PATH", folder.path()).args(args).output().unwrap();
    let (out, err) = exits(&run(&["lab", "up"]), 2);
    assert!(out.is_empty() && err.contains("could not find quorate-lab") && err.contains("`cargo install`"), "{err}");

    // A file that is not executable is an unexpected failure, which names the step, the cause and the version.
    std::fs::write(folder.path().join("quorate-lab"), "").unwrap();
    let (_, err) = exits(&run(&["lab", "up"]), 1);
    assert!(err.contains("could not start ") && err.contains("quorate-lab: Permission denied"), "{err}");
    assert!(err.contains(env!("QUORATE_VERSION")), "{err}");
    std::fs::remove_file(folder.path().join("quorate-lab")).unwrap();

    std::os::unix::fs::symlink("/bin/echo", folder.path().join("quorate-lab")).unwrap();
    for (args, passed) in [
        (&["lab", "--help", "up"][..], "--help up"),
        (&["lab", "-h"], "-h"),
        (&["lab"], ""),
        (&["lab", "ps", "--name", "a", "--json", "--color", "never"], "ps --name a --json --color never"),
        (&["lab", "ssh", "db01", "--", "ls", "--help"], "ssh db01 -- ls --help"),
        (&["--json", "--color", "always", "-i", "lab", "lab", "ps"], "--json --color=always ps"),
        (&["lab", "--json", "ps"], "--json ps"),
    ] {
        assert_eq!(exits(&run(args), 0).0.trim_end(), passed, "{args:?}");
    }
}

#[test]
fn wrong_use_ends_with_2_and_says_so_on_standard_error() {
    let folder = tempfile::tempdir().unwrap();
    let wrong: &[&[&str]] = &[
        &[],
        &["aply"],
        &["apply", "--no-such-option"],
        &["render"],
        &["init"],
        &["init", "--vip", "nowhere", "a=1.2.3.4"],
        &["explain", "no-such-code"],
        &["completions", "no-such-shell"],
        &["check"],
        &["apply"],
        &["verify"],
        &["status"],
        &["status", "--format", "xml"],
        &["apply", "-i", "/nowhere/at/all.yml"],
        &["render", "-o", "x", "-i", "missing.yml"],
        &["diff"],
        &["diff", "extra"],
        &["plan"],
        &["plan", "--max-impact", "huge"],
        &["plan", "-o", "no/such/folder/x.plan"],
        &["apply", "--max-impact", "restart"],
        &["apply", "--ignore", "net.vip"],
        &["apply", "missing.plan"],
        &["history"],
        &["history", "extra"],
        &["rollback"],
        &["rollback", "0"],
        &["rollback", "latest"],
        &["rollback", "1", "2"],
        &["destroy"],
        &["destroy", "--confirm", "pg"],
        &["destroy", "--yes"],
        &["unlock"],
        &["unlock", "db01"],
    ];
    for args in wrong {
        let (out, err) = exits(&run(folder.path(), args), 2);
        assert!(out.is_empty() && !err.is_empty(), "{args:?}: {out:?}");
        assert!(!err.contains('\u{1b}') && !err.contains("panicked"), "{args:?}: {err}");
    }
    let (_, err) = exits(&run(folder.path(), &["apply"]), 2);
    assert!(err.contains("quorate.yml") && err.contains("quorate init"), "{err}");
}

#[test]
fn a_file_that_is_no_plan_is_named_and_never_written_over() {
    let folder = folder();
    let (_, err) = exits(&run(folder.path(), &["apply", "quorate.yml"]), 2);
    assert!(err.contains("an inventory") && err.contains("-i FILE"), "{err}");
    let before = files(folder.path());
    let (_, err) = exits(&run(folder.path(), &["plan", "-o", "quorate.yml"]), 2);
    assert!(err.contains("already exists and is not a saved plan"), "{err}");
    assert_eq!(files(folder.path()), before);
    for (text, says) in [("", "empty"), ("{\"format\":\"quorate-plan/9\"}", "quorate-plan/9"), ("[1]", "JSON")] {
        std::fs::write(folder.path().join("x.plan"), text).unwrap();
        let (_, err) = exits(&run(folder.path(), &["apply", "x.plan"]), 2);
        assert!(err.contains(says), "{text}: {err}");
    }
}

/// A pipe or a device has no end that one could read it to.
#[test]
fn a_plan_is_written_to_a_plain_file_alone() {
    let folder = folder();
    for place in ["/dev/stdout", "/dev/full", "."] {
        let (_, told) = exits(&run(folder.path(), &["plan", "-o", place]), 2);
        assert!(told.contains("is not a regular file"), "{place}: {told}");
    }
}

#[test]
fn a_plan_of_another_inventory_is_stale_before_any_host_is_asked() {
    let folder = folder();
    let plan = |cluster: &str, quorate: &str, inventory: &str| {
        let plan = serde_json::json!({
            "format": "quorate-plan/1", "quorate": quorate, "cluster": cluster, "inventory": inventory, "salt": "",
            "desired": "", "observed": {}, "actions": [],
        });
        std::fs::write(folder.path().join("x.plan"), plan.to_string()).unwrap();
        exits(&run(folder.path(), &["apply", "x.plan"]), 6).1
    };
    let version = env!("CARGO_PKG_VERSION");
    assert!(plan("other", version, "").contains("the cluster other"));
    let err = plan("ha", version, "0123");
    assert!(err.contains("the inventory has changed") && err.contains("`quorate plan`"), "{err}");
}

#[test]
fn init_writes_an_inventory_and_guarded_secrets_once() {
    let folder = folder();
    let mode = |name: &str| folder.path().join(name).metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode("quorate.secrets.yml"), 0o600);
    assert!(std::fs::read_to_string(folder.path().join(".gitignore")).unwrap().contains("quorate.secrets.yml"));
    let before = files(folder.path());
    let (_, err) = exits(&run(folder.path(), INIT), 2);
    assert!(err.contains("already exists"), "{err}");
    assert_eq!(files(folder.path()), before);
    // Secrets without their inventory are not written over either.
    std::fs::remove_file(folder.path().join("quorate.yml")).unwrap();
    exits(&run(folder.path(), INIT), 2);
    assert!(!folder.path().join("quorate.yml").exists());
}

#[test]
fn an_unfit_cluster_is_refused_by_init_with_nothing_written() {
    let folder = tempfile::tempdir().unwrap();
    for nodes in [&["db01=192.168.13.45"][..], &["db01=192.168.13.45", "db02=192.168.13.45", "db03=192.168.13.47"]] {
        let args = [&["init", "--vip", "192.168.13.48"], nodes].concat();
        exits(&run(folder.path(), &args), 2);
        assert!(files(folder.path()).is_empty());
    }
}

#[test]
fn what_is_made_from_the_program_is_well_formed() {
    let folder = tempfile::tempdir().unwrap();
    let (schema, _) = exits(&run(folder.path(), &["schema"]), 0);
    let schema: serde_json::Value = serde_json::from_str(&schema).unwrap();
    assert!(schema["properties"]["nodes"].is_object());
    let (script, _) = exits(&run(folder.path(), &["completions", "bash"]), 0);
    let path = folder.path().join("quorate.bash");
    std::fs::write(&path, script).unwrap();
    assert!(Command::new("bash").arg("-n").arg(&path).status().unwrap().success());
    exits(&run(folder.path(), &["man", "-o", "man"]), 0);
    let pages = files(&folder.path().join("man"));
    assert!(pages.len() > 10 && pages.values().all(|(_, page)| text(page).contains(".TH ")));
    let (codes, _) = exits(&run(folder.path(), &["explain", "exit-codes"]), 0);
    for code in ["2", "4", "5", "7", "8", "9", "11", "12", "130"] {
        assert!(codes.contains(code), "{code} is not explained");
    }
}

#[test]
fn two_renders_are_the_same_bytes_and_hold_no_secret() {
    let folder = folder();
    exits(&run(folder.path(), &["render", "-o", "a"]), 0);
    exits(&run(folder.path(), &["render", "-o", "b"]), 0);
    let relative = |name: &str| -> Vec<(PathBuf, (u32, Vec<u8>))> {
        let root = folder.path().join(name);
        let all = files(&root).into_iter().map(|(path, file)| (path.strip_prefix(&root).unwrap().to_owned(), file));
        // Certificates follow from the secret, and show it to nobody.
        all.filter(|(path, _)| path.extension().is_none_or(|ending| ending != "pem")).collect()
    };
    let (a, b) = (relative("a"), relative("b"));
    assert!(a.len() > 20 && a == b);
    let secrets = std::fs::read_to_string(folder.path().join("quorate.secrets.yml")).unwrap();
    let values: Vec<&str> = secrets
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| Some(line.split_once(": ")?.1.trim_matches(['"', '\''])))
        .collect();
    assert!(values.len() >= 6, "{values:?}");
    let holds = |files: &[(PathBuf, (u32, Vec<u8>))]| {
        values.iter().filter(|value| files.iter().any(|(_, (_, bytes))| text(bytes).contains(**value))).count()
    };
    assert_eq!(holds(&a), 0, "a secret was rendered");
    // The search would find them where they are: and such files are the owner's alone.
    exits(&run(folder.path(), &["render", "-o", "c", "--with-secrets"]), 0);
    let c = relative("c");
    assert!(holds(&c) >= 4);
    assert!(
        c.iter().all(|(path, (mode, _))| *mode == 0o600 || path.ends_with("dcs.json") || path.ends_with(".rendered"))
    );
}

#[test]
fn colour_only_where_it_was_asked_for() {
    let folder = folder();
    std::fs::write(folder.path().join("bad.yml"), "cluster: [\n").unwrap();
    for (args, coloured) in [(&["--color", "always"][..], true), (&["--color", "never"], false), (&[], false)] {
        let render = run(folder.path(), &[&["render", "-o", "x"], args].concat());
        assert_eq!(text(&render.stderr).contains('\u{1b}'), coloured, "render {args:?}");
    }
    let piped = run(folder.path(), &["apply", "-i", "bad.yml"]);
    assert!(!text(&piped.stderr).contains('\u{1b}'));
}

#[test]
fn json_errors_are_json_lines() {
    let folder = tempfile::tempdir().unwrap();
    let (out, err) = exits(&run(folder.path(), &["verify", "--json"]), 2);
    let records: Vec<serde_json::Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(records[0]["format_version"].is_string());
    assert_eq!(records.last().unwrap()["exit"], 2);
    assert!(!err.is_empty());
}

#[test]
fn a_reader_that_went_away_is_no_panic() {
    let folder = folder();
    for args in [
        &["schema"][..],
        &["completions", "zsh"],
        &["explain", "exit-codes"],
        &["--help"],
        &["verify", "--json", "-i", "no"],
    ] {
        let mut child =
            quorate(folder.path()).args(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let output = child.wait_with_output().unwrap();
        let err = text(&output.stderr);
        assert!(!err.contains("panicked"), "{args:?}: {err}");
        assert!(output.status.code().is_some_and(|code| code == 0 || code == 2), "{args:?}: {:?} {err}", output.status);
    }
}

/// The verb that deletes data is never taken at a default: nobody is contacted before the name stands there.
#[test]
fn destroy_wants_the_clusters_name() {
    let folder = folder();
    let (out, err) = exits(&run(folder.path(), &["destroy"]), 2);
    assert!(out.is_empty() && err.contains("quorate destroy --confirm ha"), "{err}");
    let (_, err) = exits(&run(folder.path(), &["destroy", "--keep-data", "--json"]), 2);
    assert!(err.contains("quorate destroy --keep-data --confirm ha"), "{err}");
    for name in ["", "HA", "ha ", "pg"] {
        let (_, err) = exits(&run(folder.path(), &["destroy", "--confirm", name]), 2);
        assert!(err.contains("does not match the cluster name in the inventory, `ha`"), "{name:?}: {err}");
    }
}

#[test]
fn a_bundle_that_is_none_contacts_nobody() {
    let folder = tempfile::tempdir().unwrap();
    let place = |name: &str| folder.path().join(name);
    std::fs::write(place("html"), "<html>".repeat(400)).unwrap();
    for (file, entry) in [("html", "is not a bundle"), ("missing", "No such file")] {
        let (_, err) = exits(&run(folder.path(), &["bundle", "verify", file]), 7);
        assert!(err.contains(file) && err.contains(entry) && err.contains("hint:"), "{err}");
    }
    let (out, _) = exits(&run(folder.path(), &["bundle", "verify", "html", "--json"]), 7);
    assert!(out.contains("\"exit\":7"), "{out}");
    let (_, err) = exits(&run(folder.path(), &["bundle", "create", "-o", "html"]), 2);
    assert!(err.contains("is not a bundle"), "{err}");
    exits(&run(folder.path(), &["bundle", "create", "-o", "no/such/folder"]), 2);
    exits(&run(folder.path(), &["apply", "--allowed-signers", "x", "--signer", "y"]), 2);
    exits(&run(folder.path(), &["bundle", "verify", "html", "--signer", "y"]), 2);
}

#[test]
fn words_of_other_tools_are_answered_with_what_to_type_here() {
    let folder = tempfile::tempdir().unwrap();
    for (args, said) in [
        (&["promote"][..], "quorate switchover"),
        (&["list"], "quorate status"),
        (&["stop"], "pause"),
        (&["uninstall"], "quorate destroy --dry-run"),
        (&["apply", "--dry-run"], "Use `quorate plan` as the dry run"),
        (&["apply", "--limit=db01"], "only the nodes that differ"),
        (&["plan", "-v"], "--json"),
        (&["verfy"], "Did you mean 'verify'?"),
    ] {
        let (out, err) = exits(&run(folder.path(), args), 2);
        assert!(out.is_empty() && err.contains(said), "{args:?}: {err}");
    }
    // A misspelling leads to no verb that changes hosts.
    for word in ["destory", "aply", "unlok"] {
        let (_, err) = exits(&run(folder.path(), &[word]), 2);
        assert!(!["destroy", "apply", "unlock"].iter().any(|verb| err.contains(verb)), "{word}: {err}");
    }
}

#[test]
fn secrets_that_are_missing_are_added_and_the_others_stay() {
    let folder = folder();
    let file = folder.path().join("quorate.secrets.yml");
    let before = std::fs::read_to_string(&file).unwrap();
    let inventory = folder.path().join("quorate.yml");
    let text = std::fs::read_to_string(&inventory).unwrap();
    std::fs::write(&inventory, format!("{text}\npostgresql: {{roles: [{{name: app}}, {{name: report}}]}}\n")).unwrap();
    let (_, err) = exits(&run(folder.path(), &["render", "-o", "a", "--with-secrets"]), 2);
    assert!(err.contains("role_app") && err.contains("quorate secrets add"), "{err}");
    exits(&run(folder.path(), &["secrets", "add", "role_nobody"]), 2);
    exits(&run(folder.path(), &["secrets", "add", "role_app"]), 0);
    exits(&run(folder.path(), &["secrets", "add"]), 0);
    let after = std::fs::read_to_string(&file).unwrap();
    let added = after.strip_prefix(&before).unwrap();
    assert!(added.starts_with("role_app: \"") && added.contains("\nrole_report: \"") && added.lines().count() == 2);
    exits(&run(folder.path(), &["render", "-o", "a", "--with-secrets"]), 0);
    let (_, err) = exits(&run(folder.path(), &["secrets", "add"]), 0);
    assert!(err.contains("nothing to add"), "{err}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), after);
}

#[test]
fn secrets_are_replaced_by_name_and_all_else_stays() {
    let folder = folder();
    let file = folder.path().join("quorate.secrets.yml");
    let read = || std::fs::read_to_string(&file).unwrap();
    let before = read().replace("superuser: ", "superuser : ") + "# a note of mine\n";
    std::fs::write(&file, &before).unwrap();
    let (_, err) = exits(&run(folder.path(), &["secrets", "rotate", "superuser"]), 0);
    assert!(err.contains("`quorate apply`"), "{err}");
    let after = read();
    let changed: Vec<&str> =
        before.lines().zip(after.lines()).filter(|(old, new)| old != new).map(|(old, _)| old).collect();
    assert!(changed.len() == 1 && changed[0].starts_with("superuser : "), "{changed:?}");
    assert_eq!(
        (before.lines().count(), file.metadata().unwrap().permissions().mode() & 0o777),
        (after.lines().count(), 0o600)
    );
    for (key, why) in [("backup_passphrase", "existing backups"), ("nobody", "one of these keys: superuser")] {
        let (_, err) = exits(&run(folder.path(), &["secrets", "rotate", key]), 2);
        assert!(err.contains(why), "{err}");
    }
    let on_two_lines = before.replace("replication: ", "replication: >-\n  ");
    std::fs::write(&file, &on_two_lines).unwrap();
    let (_, err) = exits(&run(folder.path(), &["secrets", "rotate", "replication"]), 2);
    assert!(err.contains("does not have one secret per line") && read() == on_two_lines, "{err}");
    std::fs::write(&file, &after).unwrap();
    let certificates = |text: &str| text.lines().find(|line| line.starts_with("certificates:")).unwrap().to_owned();
    let (_, err) = exits(&run(folder.path(), &["secrets", "rotate", "--all"]), 0);
    assert!(err.contains("apply --rotate-secrets"), "{err}");
    assert_eq!(certificates(&after), certificates(&read()));
    let (_, err) = exits(&run(folder.path(), &["secrets", "rotate", "certificates"]), 0);
    assert!(err.contains("quorate certs ca"), "{err}");
    let former = certificates(&after).replace("certificates:", "certificates_former:");
    assert!(read().contains(&former) && certificates(&read()) != certificates(&after), "{former}");
    let (out, _) = exits(&run(folder.path(), &["certs", "ca"]), 0);
    assert_eq!(out.matches("BEGIN CERTIFICATE").count(), 2);
    let (_, err) = exits(&run(folder.path(), &["secrets", "rotate", "certificates"]), 2);
    assert!(err.contains("already in progress"), "{err}");
    exits(&run(folder.path(), &["render", "-o", "a", "--with-secrets"]), 0);
}

#[test]
fn without_the_secrets_file_render_shows_the_same_masked_files() {
    let folder = folder();
    exits(&run(folder.path(), &["render", "-o", "with"]), 0);
    std::fs::remove_file(folder.path().join("quorate.secrets.yml")).unwrap();
    let (_, err) = exits(&run(folder.path(), &["render", "-o", "without"]), 0);
    assert!(err.contains("quorate.secrets.yml") && err.contains("(secret)"), "{err}");
    let under = |name: &str| -> BTreeMap<PathBuf, (u32, Vec<u8>)> {
        let root = folder.path().join(name);
        let all = files(&root).into_iter().map(|(path, file)| (path.strip_prefix(&root).unwrap().to_owned(), file));
        // Certificates follow from the secret: without it there are only examples.
        all.filter(|(path, _)| path.extension().is_none_or(|ending| ending != "pem")).collect()
    };
    assert_eq!(under("with"), under("without"));
    let (_, err) = exits(&run(folder.path(), &["render", "-o", "c", "--with-secrets"]), 2);
    assert!(err.contains("would change all passwords"), "{err}");
}

#[test]
fn a_command_can_give_the_whole_secrets_file() {
    let folder = folder();
    std::fs::rename(folder.path().join("quorate.secrets.yml"), folder.path().join("kept")).unwrap();
    let inventory = folder.path().join("quorate.yml");
    let text = std::fs::read_to_string(&inventory).unwrap();
    std::fs::write(&inventory, format!("{text}\nsecrets: {{command: [cat, kept]}}\n")).unwrap();
    exits(&run(folder.path(), &["render", "-o", "a", "--with-secrets"]), 0);
    std::fs::write(&inventory, format!("{text}\nsecrets: {{command: ['false']}}\n")).unwrap();
    let (_, err) = exits(&run(folder.path(), &["render", "-o", "a", "--with-secrets"]), 2);
    assert!(err.contains("the command that prints the secrets file failed"), "{err}");
}

#[test]
fn init_writes_how_to_log_in_and_the_schema_that_it_names() {
    let folder = tempfile::tempdir().unwrap();
    exits(&run(folder.path(), &[INIT, &["--user", "deploy", "--key", "keys/it's"]].concat()), 0);
    let text = std::fs::read_to_string(folder.path().join("quorate.yml")).unwrap();
    assert!(text.contains("\nssh:\n  user: 'deploy'\n  key: 'keys/it''s'\n"), "{text}");
    let schema = std::fs::read_to_string(folder.path().join("quorate.schema.json")).unwrap();
    assert_eq!(schema, exits(&run(folder.path(), &["schema"]), 0).0);
    exits(&run(folder.path(), &["render", "-o", "a"]), 0);
}

#[test]
fn init_writes_the_choice_about_backups() {
    for (option, is_open, has_secret) in
        [(&[][..], true, false), (&["--backup", "none"], false, false), (&["--backup", "/mnt/backup"], false, true)]
    {
        let folder = tempfile::tempdir().unwrap();
        let (_, err) = exits(&run(folder.path(), &[INIT, option].concat()), 0);
        assert_eq!(err.contains("no backups yet"), is_open, "{err}");
        let secrets = std::fs::read_to_string(folder.path().join("quorate.secrets.yml")).unwrap();
        assert_eq!(secrets.contains("backup_passphrase:"), has_secret);
        exits(&run(folder.path(), &["render", "-o", "a"]), 0);
    }
}

#[test]
fn ctrl_c_at_a_question_ends_the_program() {
    let folder = tempfile::tempdir().unwrap();
    // The shell gets the signal too, and says how the program ended. Whether `script` ends then is no matter of ours.
    let shell = format!("trap : INT; {} init; echo ended: $?.", env!("CARGO_BIN_EXE_quorate"));
    let mut command = Command::new("timeout");
    command.args(["120", "script", "-qec", &shell, "/dev/null"]).current_dir(&folder);
    let mut child = command.env("TERM", "xterm").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut said = Vec::new();
    let mut out = BufReader::new(child.stdout.take().unwrap()).bytes().map_while(Result::ok);
    let mut reads = |words: &str| {
        while !text(&said).contains(words) {
            let Some(byte) = out.next() else { panic!("no {words:?} in: {}", text(&said)) };
            said.push(byte);
        }
    };
    reads("Cluster name");
    child.stdin.as_mut().unwrap().write_all(b"\x03").unwrap();
    reads("ended: 130.");
    let _ = child.kill();
    child.wait().unwrap();
}

#[test]
fn output_that_does_not_fit_on_the_disk_is_a_failure() {
    let folder = folder();
    for args in [&["certs", "ca"][..], &["schema"], &["explain", "exit-codes"]] {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        let output = quorate(folder.path()).args(args).stdout(full).output().unwrap();
        let (_, err) = exits(&output, 1);
        assert!(err.contains("could not write to standard output: No space left"), "{args:?}: {err}");
    }
}

/// All passwords of a running cluster may be in a secrets file that can't be read: nobody is told to make a new one.
#[test]
fn an_empty_secrets_file_is_offered_only_where_there_is_none() {
    let folder = folder();
    let secrets = folder.path().join("quorate.secrets.yml");
    let said = || exits(&run(folder.path(), &["certs", "ca"]), 2).1;
    std::fs::write(&secrets, "superuser: [a]\n").unwrap();
    let wrong = said();
    assert!(wrong.contains("quorate.secrets.yml:1") && !wrong.contains("/dev/null"), "{wrong}");
    std::fs::remove_file(&secrets).unwrap();
    assert!(said().contains("/dev/null"));
    // The hint's two steps create a complete file.
    assert!(Command::new("install").args(["-m", "600", "/dev/null"]).arg(&secrets).status().unwrap().success());
    exits(&run(folder.path(), &["secrets", "add"]), 0);
    exits(&run(folder.path(), &["certs", "ca"]), 0);
}

#[test]
fn render_leaves_nothing_of_an_earlier_inventory() {
    let folder = folder();
    let (inventory, rendered) = (folder.path().join("quorate.yml"), folder.path().join("out"));
    let text = std::fs::read_to_string(&inventory).unwrap();
    let rules = rendered.join("db01/etc/quorate/firewall.nft");
    exits(&run(folder.path(), &["render", "-o", "out"]), 0);
    assert!(rules.exists());
    std::fs::write(rendered.join("db01/notes"), "mine").unwrap();
    std::fs::write(&inventory, text.replace("firewall: close", "firewall: leave")).unwrap();
    exits(&run(folder.path(), &["render", "-o", "out"]), 0);
    assert!(!rules.exists() && rendered.join("db01/notes").exists());
    exits(&run(folder.path(), &["render", "-o", "again"]), 0);
    let names = |root: &str| {
        files(&folder.path().join(root))
            .into_keys()
            .map(|path| path.to_str().unwrap().replacen(root, "", 1))
            .collect::<Vec<_>>()
    };
    std::fs::remove_file(rendered.join("db01/notes")).unwrap();
    assert_eq!(names("out"), names("again"));
}

#[test]
fn render_needs_no_secrets_for_an_s3_repository() {
    let folder = folder();
    std::fs::remove_file(folder.path().join("quorate.secrets.yml")).unwrap();
    append(folder.path(), "backup: {repository: 's3://s3.example.com/backups'}");
    exits(&run(folder.path(), &["render", "-o", "out"]), 0);
    let text = std::fs::read_to_string(folder.path().join("out/db01/etc/pgbackrest/pgbackrest.conf")).unwrap();
    assert!(text.contains("s3-key=ACCESS_KEY_ID\n") && text.contains("s3-key-secret=(secret)\n"), "{text}");
}

#[test]
fn an_override_of_a_retired_template_is_ignored_with_a_warning() {
    let folder = folder();
    std::fs::remove_file(folder.path().join("quorate.secrets.yml")).unwrap();
    append(folder.path(), "backup: {repository: /mnt/backup}");
    std::fs::create_dir_all(folder.path().join("own/pgbackrest")).unwrap();
    for name in quorate::component::Templates::RETIRED {
        std::fs::write(folder.path().join("own").join(name), "#!/bin/sh\n{% not a template").unwrap();
    }
    let output = run(folder.path(), &["render", "-o", "out", "--templates", "own"]);
    exits(&output, 0);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(errors.matches("warning: the custom template pgbackrest/quorate-").count(), 2, "{errors}");
    let program = std::fs::read_to_string(folder.path().join("out/db01/usr/local/sbin/quorate-backup")).unwrap();
    assert!(program.starts_with("#!/usr/bin/python3 ") && program.contains("\"node\": \"db01\""));
}

#[test]
fn an_override_of_the_api_guard_is_used_only_if_patroni_has_no_timeouts() {
    for (version, is_used) in [("4.1.5", true), ("4.1.6", false)] {
        let folder = folder();
        append(folder.path(), &format!("patroni: {{version: {version}}}"));
        std::fs::create_dir_all(folder.path().join("own/patroni")).unwrap();
        std::fs::write(folder.path().join("own/patroni/api-guard"), "#!/bin/sh\n").unwrap();
        let output = run(folder.path(), &["render", "-o", "out", "--templates", "own"]);
        exits(&output, 0);
        assert_eq!(folder.path().join("out/db01/etc/patroni/api-guard").exists(), is_used, "{version}");
        assert_eq!(
            String::from_utf8_lossy(&output.stderr).contains("`restapi.request_timeout`"),
            !is_used,
            "{version}"
        );
    }
}

#[test]
fn the_inventory_names_its_templates_relative_to_itself() {
    let folder = folder();
    std::fs::create_dir_all(folder.path().join("own/patroni")).unwrap();
    std::fs::write(folder.path().join("own/patroni/handover"), "#!/bin/sh\n# overridden\n").unwrap();
    append(folder.path(), "templates: own");
    let elsewhere = folder.path().join("own");
    exits(&run(&elsewhere, &["render", "-i", "../quorate.yml", "-o", "../out"]), 0);
    let script = std::fs::read_to_string(folder.path().join("out/db01/etc/patroni/handover")).unwrap();
    assert!(script.contains("# overridden"), "{script}");
}

#[test]
fn render_says_what_could_not_be_installed() {
    let folder = folder();
    let inventory = folder.path().join("quorate.yml");
    let text = std::fs::read_to_string(&inventory).unwrap().replace("192.168.13.48", "10.0.0.5");
    std::fs::write(&inventory, format!("{text}\nhaproxy: {{ version: 9.9.9 }}\n")).unwrap();
    let (_, err) = exits(&run(folder.path(), &["render", "-o", "out"]), 0);
    assert!(err.contains("haproxy 9.9.9 (source) is not in the catalog of pinned downloads"), "{err}");
    assert!(err.contains("10.0.0.5 is not in the same /24 subnet as db01, db02, db03"), "{err}");
}

/// Adds lines to a folder's inventory.
fn append(folder: &Path, lines: &str) {
    let mut file = std::fs::File::options().append(true).open(folder.join("quorate.yml")).unwrap();
    writeln!(file, "{lines}").unwrap();
}

#[test]
fn secrets_are_edited_where_they_are_kept_and_checked_afterwards() {
    let folder = folder();
    let folder = folder.path();
    let edit = |editor: &str, code| {
        exits(&quorate(folder).env("EDITOR", editor).args(["secrets", "edit"]).output().unwrap(), code).1
    };
    assert!(edit("true", 0).contains("no secret was changed"));
    let said = edit("sed -i 's/^probe:.*/probe: a-new-canary/'", 0);
    assert!(said.contains("changed secrets: probe\n") && !said.contains("canary"), "{said}");
    assert!(edit("sed -i s/a-new-canary/short/", 2).contains("shorter than 8"));
    edit("sed -i s/short/long-enough/", 0);
    assert!(edit("false", 2).contains("the editor failed") && edit("", 2).contains("no terminal"));
    append(folder, "secrets:\n  command: [cat, quorate.secrets.yml]");
    assert!(edit("true", 2).contains("edit: [sops"));
    append(folder, "  edit: [sed, -i, s/long-enough/by-the-command/, quorate.secrets.yml]");
    assert!(edit("false", 0).contains("changed secrets: probe\n"));
}

#[test]
fn a_server_certificate_that_is_none_is_refused_with_its_line() {
    let folder = folder();
    let folder = folder.path();
    let (request, _) = exits(&run(folder, &["certs", "request"]), 0);
    append(folder, "server_certificate: server.crt");
    let refused = || exits(&run(folder, &["render", "-o", "out"]), 2).1;
    assert!(refused().contains("No such file"), "{}", refused());
    std::fs::write(folder.join("server.crt"), request).unwrap();
    assert!(refused().contains("the file contains no certificate"), "{}", refused());
    append(folder, "postgresql: {parameters: {ssl_cert_file: /etc/a.pem, ssl_key_file: /etc/a.pem}}");
    assert!(refused().contains("cannot be combined with `ssl_cert_file`"), "{}", refused());
}

#[test]
fn pinned_modules_must_be_whole_and_of_their_version() {
    let folder = folder();
    let (folder, pinned) = (folder.path(), folder.path().join("etcd-3.6.15"));
    // Without Go nothing is left behind.
    let failed = quorate(folder).env("GOPROXY", "off").args(["etcd", "pin", "3.6.15"]).output().unwrap();
    assert!(exits(&failed, 7).1.contains("Go 1.24") && !pinned.exists());
    std::fs::create_dir(&pinned).unwrap();
    append(folder, &exits(&run(folder, &["etcd", "pin", "3.6.15"]), 0).0);
    let render = |code| exits(&run(folder, &["render", "-o", "out"]), code).1;
    assert!(render(2).contains("etcd-3.6.15/go.mod"));
    for (version, code) in [("v3.6.16", 2), ("v3.6.15", 0)] {
        for name in ["go.mod", "go.sum", "toolchains.txt"] {
            std::fs::write(pinned.join(name), version).unwrap();
        }
        assert_eq!(render(code).contains("are not for version 3.6.15"), code == 2);
    }
}

#[test]
fn a_tip_fits_the_command() {
    let folder = tempfile::tempdir().unwrap();
    for (args, right, wrong) in [
        (&["secrets", "show"][..], "`quorate secrets edit`", "quorate status"),
        (&["logs", "-w"], "`quorate logs --follow`", "quorate status"),
        (&["logs", "--limit", "20"], "`quorate logs --lines 20`", "cannot select nodes"),
        (&["logs", "--node", "db01"], "`quorate logs NODE patroni`", "cannot select nodes"),
        (&["logs", "-x"], "unexpected argument", "after `--`"),
        (&["backup", "delete"], "unrecognized subcommand", "destroy"),
        (&["secrets", "remove"], "unrecognized subcommand", "destroy"),
        (&["restart", "--dry-run"], "unexpected argument", "quorate plan"),
        (&["psql", "-l"], "'-l' to the program on the node, put it after `--`", "cannot select nodes"),
    ] {
        let (_, err) = exits(&run(folder.path(), args), 2);
        assert!(err.contains(right) && !err.contains(wrong), "{args:?}: {err}");
    }
}

#[test]
fn secrets_of_roles_with_any_name_are_added_and_rotated() {
    let folder = folder();
    let names = ["it's", "a \"b\"", "a: b", "a=b", "販売 管理", "#x", "a`b"];
    let roles: Vec<_> = names.iter().map(|name| serde_json::json!({"name": name})).collect();
    append(folder.path(), &format!("postgresql: {}\n", serde_json::json!({"roles": roles})));
    let read = || -> BTreeMap<String, String> {
        serde_yaml::from_slice(&std::fs::read(folder.path().join("quorate.secrets.yml")).unwrap()).unwrap()
    };
    exits(&run(folder.path(), &["secrets", "add", "role_a: b"]), 0);
    exits(&run(folder.path(), &["secrets", "add"]), 0);
    for name in names {
        let (key, before) = (format!("role_{name}"), read());
        exits(&run(folder.path(), &["secrets", "rotate", &key]), 0);
        let changed: Vec<String> =
            read().into_iter().filter(|(key, new)| before[key] != *new).map(|(key, _)| key).collect();
        assert_eq!(changed, [key]);
    }
}

#[test]
fn a_warning_about_the_secrets_file_is_shown_once() {
    let folder = folder();
    let mut file = std::fs::File::options().append(true).open(folder.path().join("quorate.secrets.yml")).unwrap();
    file.write_all(b"superusr: \"0123456789abcdef\"\n").unwrap();
    let (_, err) = exits(&run(folder.path(), &["render", "-o", "out"]), 0);
    assert_eq!(err.matches("warning[Q0703]").count(), 1, "{err}");
}

#[test]
fn json_makes_all_text_english_at_a_japanese_terminal() {
    let folder = tempfile::tempdir().unwrap();
    let shown = |option: &str| {
        let line = format!("{} explain Q0201 {option}", env!("CARGO_BIN_EXE_quorate"));
        let mut command = Command::new("script");
        command.args(["-qec", &line, "/dev/null"]).current_dir(&folder).stdin(Stdio::null());
        text(&command.env("LC_ALL", "ja_JP.UTF-8").output().unwrap().stdout)
    };
    assert!(!shown("").is_ascii());
    let json = shown("--json");
    assert!(json.contains("Q0201") && json.is_ascii(), "{json}");
}
