//! Finds the repair commands in quorate's output, as an operator would copy them.

use std::process::Command;

use serde_json::Value;

use crate::harness::Run;

/// A command that quorate has printed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hint {
    /// The arguments of a quorate command.
    Quorate(Vec<String>),
    /// A command for root on the host that its finding is about.
    Shell { host: String, script: String },
    /// A statement for the superuser on that host.
    Sql { host: String, statement: String },
}

impl Hint {
    /// Returns whether the command belongs to a hint that says to initialize the client of this slot again.
    pub(super) fn resets_client(&self, name: &str) -> bool {
        let text = match self {
            Self::Quorate(words) => &words.join(" "),
            Self::Shell { script: text, .. } | Self::Sql { statement: text, .. } => text,
        };
        text.contains(&format!("'quorate_skipped_{name}'"))
            || (text.contains("pg_drop_replication_slot") && text.contains(&format!("'{name}'")))
    }
}

/// The beginnings of the commands that repair something. The other commands in hints only show information.
const QUORATE_REPAIRS: [&str; 14] = [
    "apply",
    "backup check",
    "backup now",
    "etcd recover ",
    "failover ",
    "node remove ",
    "psql ",
    "reinit ",
    "restart",
    "restore ",
    "resume",
    "ssh ",
    "switchover",
    "unlock",
];
const SHELL_REPAIRS: [&str; 6] = [
    "systemctl start ",
    "systemctl restart ",
    "systemctl reload ",
    "systemctl enable ",
    "sudo -u postgres ",
    "patronictl edit-config ",
];

const SQL_REPAIRS: [&str; 3] = ["SELECT pg_", "ALTER ", "VACUUM"];

/// The words that stand for something that the operator must choose.
const PLACEHOLDERS: [&str; 4] = ["--help", "NAME", "NODE", "TIME"];

/// Returns the findings of a run that are not ok. Those that another finding causes come last.
pub(super) fn problems(run: &Run) -> Vec<Value> {
    let of_errors =
        run.records("error").into_iter().filter_map(|error| error["findings"].as_array().cloned()).flatten();
    let mut problems: Vec<Value> =
        run.records("finding").into_iter().chain(of_errors).filter(|finding| finding["level"] != "ok").collect();
    problems.sort_by_key(|finding| !finding["follows"].is_null());
    problems
}

/// Returns the repair commands of a run with `--json`, in the order in which it printed them.
pub(super) fn of(run: &Run) -> Vec<Hint> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let of_findings = problems(run).into_iter().map(|finding| (text(&finding["subject"]), text(&finding["remedy"])));
    let of_errors = run.records("error").into_iter().filter_map(|error| error["hints"].as_array().cloned()).flatten();
    let texts = of_findings.chain(of_errors.map(|hint| (String::new(), text(&hint))));
    let quoted = |(subject, text): (String, String)| -> Vec<Hint> {
        text.split('`').skip(1).step_by(2).filter_map(|command| parse(&subject, command)).collect()
    };
    texts.flat_map(quoted).collect()
}

fn parse(subject: &str, command: &str) -> Option<Hint> {
    if command.split(' ').any(|word| PLACEHOLDERS.contains(&word)) {
        return None;
    }
    let Some(arguments) = command.strip_prefix("quorate ") else {
        let is_one_of =
            |repairs: &[&str]| subject.starts_with("db") && repairs.iter().any(|start| command.starts_with(start));
        let (host, text) = (subject.to_owned(), command.to_owned());
        if is_one_of(&SQL_REPAIRS) {
            return Some(Hint::Sql { host, statement: text });
        }
        return is_one_of(&SHELL_REPAIRS).then_some(Hint::Shell { host, script: text });
    };
    QUORATE_REPAIRS.iter().any(|start| arguments.starts_with(start)).then(|| {
        // The manual promises that a POSIX shell can read the command.
        let words = Run::of(Command::new("sh").args(["-fc", &format!("printf '%s\\0' {arguments}")])).exits(0).out;
        Hint::Quorate(words.split_terminator('\0').map(str::to_owned).collect())
    })
}

#[test]
fn only_complete_repair_commands_are_hints() {
    let finding = |level: &str, remedy: &str| serde_json::json!({"type": "finding", "subject": "db02", "level": level, "remedy": remedy});
    let findings = [
        finding("ok", "Run `quorate resume`."),
        finding("down", "See `quorate logs` and `quorate failover --help`, or run `systemctl restart patroni`."),
        finding("degraded", "Run `quorate reinit NODE`, or `quorate psql -- -c \"SELECT 'a b'\"`."),
    ];
    let out = findings.map(|finding| finding.to_string()).join("\n");
    let expected = [
        Hint::Shell { host: "db02".to_owned(), script: "systemctl restart patroni".to_owned() },
        Hint::Quorate(["psql", "--", "-c", "SELECT 'a b'"].map(str::to_owned).into()),
    ];
    assert_eq!(of(&Run { code: 12, out, err: String::new(), took: std::time::Duration::ZERO }), expected);
}
