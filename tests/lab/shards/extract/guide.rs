//! Runs the commands of the guide as they are printed. Only the transaction's ID and the leader's name are replaced.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Command};

use quorate::cluster::shell_word;

use super::{assert_nothing_left, commit, recoveries, sql};
use crate::change::stage::Stage;
use crate::harness::{Run, until};

const GUIDE: &str = include_str!("../../../../docs/guides/extract.md");
const EXAMPLE_ID: &str = "48213";

/// Returns the text between two marks in the section with a heading.
#[track_caller]
fn quoted_in(heading: &str, open: &str, close: &str) -> &'static str {
    let (_, rest) = GUIDE.split_once(&format!("# {heading}\n")).expect("the heading");
    let section = rest.split("\n#").next().expect("a section");
    section.split_once(open).and_then(|(_, rest)| rest.split_once(close)).expect("the marks").0
}

fn commands(heading: &str) -> &'static str {
    quoted_in(heading, "```sh\n", "```")
}

/// Runs commands in a directory that the hosts see too, because `pg_restore` is the one of a host.
#[track_caller]
fn shell(stage: &Stage, commands: &str) -> Run {
    let (directory, programs) = (stage.shared().join("guide"), stage.work().join("programs"));
    let restore = stage.inside("db01", &["env", "-C", "/mnt/shared/guide", "pg_restore"]);
    for path in [&directory, &programs] {
        fs::create_dir_all(path).expect("a directory");
    }
    for (name, command) in [("quorate", stage.command(&[])), ("pg_restore", restore)] {
        let words = std::iter::once(command.get_program()).chain(command.get_args());
        let words: Vec<String> = words.map(shell_word).collect();
        fs::write(programs.join(name), format!("#!/bin/sh\nexec {} \"$@\"\n", words.join(" "))).expect("a file");
        fs::set_permissions(programs.join(name), fs::Permissions::from_mode(0o700)).expect("a file");
    }
    let script = format!("PATH=$0:$PATH\n{}", commands.replace("db01", stage.leader()));
    let run =
        Run::of(Command::new("bash").args(["-eo", "pipefail", "-c", &script]).arg(programs).current_dir(&directory));
    stage.silent(&run);
    fs::remove_dir_all(directory).expect("the directory exists");
    run.exits(0)
}

/// Returns the ID in the last line of a list that has these words in a row.
#[track_caller]
fn listed(run: &Run, words: &str) -> String {
    let mut lines = run.out.lines().rev().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    let line = lines.find(|line| line.contains(words)).unwrap_or_else(|| panic!("no {words:?} in:\n{}", run.out));
    line.split(' ').next().expect("an ID").to_owned()
}

/// The procedure `expected.write` of `shop.sql`.
struct Writer(Child);

impl Writer {
    fn start(stage: &Stage) -> Self {
        sql(stage, "shop", "TRUNCATE expected.stop");
        let call = "cd / && exec runuser -u postgres -- psql -Xq shop -c 'CALL expected.write()'";
        Self(stage.lab().shell(stage.leader(), call).spawn().expect("the writer starts"))
    }

    #[track_caller]
    fn wait_for_writes(&mut self, stage: &Stage) {
        let steps = || sql(stage, "shop", "SELECT count(*) FROM expected.steps").parse::<u64>().expect("a number");
        let begin = steps();
        until("further writes", || {
            assert_eq!(self.0.try_wait().expect("a status"), None, "the writer has failed");
            (steps() > begin + 24).then_some(())
        });
    }

    #[track_caller]
    fn stop(mut self, stage: &Stage) {
        sql(stage, "shop", "INSERT INTO expected.stop DEFAULT VALUES");
        assert!(self.0.wait().expect("the writer ends").success());
    }
}

fn create_shop(stage: &Stage) {
    if sql(stage, "postgres", "SELECT count(*) FROM pg_database WHERE datname = 'shop'") == "0" {
        sql(stage, "postgres", "CREATE DATABASE shop");
        sql(stage, "shop", include_str!("shop.sql"));
    }
}

fn schema(stage: &Stage) -> String {
    stage.root(stage.leader(), "cd / && runuser -u postgres -- pg_dump --schema-only shop | grep -v 'restrict '")
}

#[track_caller]
fn assert_expected_rows(stage: &Stage) {
    assert_eq!(sql(stage, "shop", "SELECT * FROM expected.differences() LIMIT 10"), "");
}

/// Returns the transaction's ID, and the words that `--find` must print for it.
fn make_mistake(stage: &Stage, statement: &str) -> (String, String) {
    let columns = match statement.split(' ').next() {
        Some("UPDATE") => "changed 0 %s 0",
        Some("DELETE") => "changed 0 0 %s",
        Some("TRUNCATE") => return (commit(stage, "shop", statement), "truncated".to_owned()),
        _ => return (commit(stage, "shop", statement), "dropped".to_owned()),
    };
    let query = format!("SELECT pg_current_xact_id(), format('{columns}', count(*)) FROM changed");
    let output = sql(stage, "shop", &format!("WITH changed AS ({statement} RETURNING 1) {query}"));
    output.split_once('|').map(|(id, words)| (id.to_owned(), words.to_owned())).expect("two columns")
}

/// The writer inserts, updates and deletes throughout. Its record of these changes must equal the repaired tables.
pub(super) fn four_mistakes(stage: &mut Stage) {
    create_shop(stage);
    let (objects, begin, mut writer) = (schema(stage), stage.writer().good(), Writer::start(stage));
    for heading in ["After UPDATE", "After DELETE", "After TRUNCATE", "After DROP TABLE"] {
        writer.wait_for_writes(stage);
        let (statement, before) = (quoted_in(heading, "The mistake was `", "`"), recoveries(stage));
        let (id, words) = make_mistake(stage, statement);
        writer.wait_for_writes(stage);
        let found = shell(stage, commands("Find the mistake"));
        eprintln!("{statement}\n{}", found.out);
        assert_eq!(listed(&found, &words), id);
        eprintln!("{}", shell(stage, &commands(heading).replace(EXAMPLE_ID, &id)).err);
        assert!((1..=2).contains(&(recoveries(stage) - before)), "{heading}");
        // A sequence that was set back would now fail the writer.
        writer.wait_for_writes(stage);
        assert_expected_rows(stage);
        assert_eq!(schema(stage), objects, "{heading}");
        assert_nothing_left(stage);
    }
    writer.stop(stage);
    stage.writer().since(begin).assert_uninterrupted();
}

pub(super) fn dropped_database(stage: &mut Stage) {
    create_shop(stage);
    let (objects, rows) =
        (schema(stage), sql(stage, "shop", "SELECT id, price FROM orders WHERE id < 100 ORDER BY id"));
    let query = commands("Query the copy").replace("10 minutes ago", &super::now(stage));
    assert_eq!(shell(stage, &query).out, format!("{rows}\n"));

    sql(stage, "postgres", "DROP DATABASE shop");
    let before = recoveries(stage);
    let (find, extract) = commands("Get a database back").split_once('\n').expect("two commands");
    let id = listed(&shell(stage, find), "dropped database");
    shell(stage, &extract.replace(EXAMPLE_ID, &id));
    assert!((1..=2).contains(&(recoveries(stage) - before)));
    assert_expected_rows(stage);
    assert_eq!(schema(stage), objects);
    assert_nothing_left(stage);
}
