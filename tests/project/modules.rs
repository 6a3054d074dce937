//! Holds the code's imports against the table of modules: who may import whom, and what a pure module must not touch.
//! The lab is a module too, though a package of its own.
//!
//! [`MAY_IMPORT`] is the one place of that table; `ARCHITECTURE.md` explains it, and a test here holds the two together.

#![allow(clippy::unwrap_used, reason = "sources that can't be read are a failure")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Each module and the modules it may import, besides itself and `message`.
const MAY_IMPORT: &[(&str, &[&str])] = &[
    ("message", &[]),
    ("cluster", &[]),
    ("protocol", &["cluster"]),
    ("inventory", &["cluster", "existing"]),
    ("platform", &["cluster"]),
    ("health", &["cluster"]),
    ("existing", &["cluster", "health"]),
    ("component", &["cluster", "health", "platform", "protocol"]),
    ("verify", &["cluster", "component", "health", "plan"]),
    ("plan", &["cluster", "component", "existing", "health", "platform", "protocol"]),
    ("host", &["cluster", "protocol"]),
    ("artifact", &["cluster", "component"]),
    (
        "observe",
        &[
            "artifact",
            "cluster",
            "component",
            "existing",
            "health",
            "host",
            "inventory",
            "plan",
            "platform",
            "protocol",
            "verify",
        ],
    ),
    (
        "apply",
        &["artifact", "cluster", "component", "health", "host", "observe", "plan", "platform", "protocol", "verify"],
    ),
    ("backup", &["apply", "cluster", "component", "health", "host", "observe", "plan", "protocol"]),
    (
        "workflow",
        &["apply", "backup", "cluster", "component", "existing", "health", "host", "observe", "plan", "protocol"],
    ),
    ("report", &["backup", "cluster", "health", "host", "observe", "plan"]),
    ("selftest", &["cluster", "health", "host", "inventory"]),
    ("lab", &["cluster", "inventory", "report"]),
    (
        "cli",
        &[
            "apply",
            "artifact",
            "backup",
            "cluster",
            "component",
            "existing",
            "health",
            "host",
            "inventory",
            "observe",
            "plan",
            "platform",
            "report",
            "selftest",
            "verify",
            "workflow",
        ],
    ),
];

/// Modules whose files must not import each other in a cycle.
const ACYCLIC: &[&str] = &["apply", "backup", "cli"];

/// Modules that compute and nothing else.
const PURE: &[&str] =
    &["message", "cluster", "protocol", "inventory", "platform", "health", "existing", "component", "verify", "plan"];

/// What a pure module must not name: clocks, files, processes, sockets, the environment, other tasks.
const IMPURE: &[&str] = &[
    "tokio",
    "openssh",
    "ureq",
    "rustix",
    "tempfile",
    "getrandom",
    "jiff",
    "std::fs",
    "std::io",
    "std::process",
    "std::env",
    "std::thread",
    "std::time::SystemTime",
    "std::time::Instant",
    "std::net::Tcp",
    "std::net::Udp",
    "std::net::ToSocketAddrs",
];

/// The exceptions, each with its reason.
const EXCEPTIONS: &[(&str, &[&str], &str)] = &[
    (
        "inventory/loader.rs",
        &["std::fs", "std::io", "std::process", "std::env", "std::net::ToSocketAddrs"],
        "the one file that reads the inventory and its secrets, and resolves the DNS names in it",
    ),
    ("inventory/secret_error.rs", &["std::io", "getrandom"], "names the error types of the loader and of new secrets"),
    ("health/site.rs", &["jiff"], "parses the time of a commit; the caller supplies the current time"),
    ("inventory/secrets_file.rs", &["getrandom"], "new secrets come from the operating system"),
    ("component/format.rs", &["std::io"], "tera's escape function writes to a std::io::Write; here it is a buffer"),
];

/// A source file without comments and without its unit tests.
pub(crate) struct Source {
    pub(crate) path: String,
    module: String,
    code: String,
    pub(crate) whole: String,
    /// Only tests have it: `#[cfg(test)]` stands before its name.
    pub(crate) is_test: bool,
}

pub(crate) fn sources() -> Vec<Source> {
    let project = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::new();
    walk(&project.join("src"), "rs", &mut paths);
    walk(&project.join("lab/src"), "rs", &mut paths);
    paths.sort();
    assert!(paths.len() > 80, "only {} sources were found", paths.len());
    let mut sources: Vec<Source> = paths
        .into_iter()
        .map(|path| {
            let whole = std::fs::read_to_string(&path).unwrap();
            // `src/cli/json.rs` is called cli/json.rs here, and `lab/src/up.rs` lab/up.rs.
            let path = path.strip_prefix(project).unwrap().to_str().unwrap().replacen("src/", "", 1);
            let module = path.split('/').next().unwrap().trim_end_matches(".rs").to_owned();
            let code = code(&whole);
            Source { path, module, code, whole, is_test: false }
        })
        .collect();
    let tests: BTreeSet<String> = sources.iter().flat_map(tests_of).collect();
    for source in &mut sources {
        source.is_test = tests.contains(&source.path);
    }
    sources
}

/// The files that a file declares for its tests alone.
fn tests_of(source: &Source) -> Vec<String> {
    let folder = source.path.trim_end_matches(".rs").trim_end_matches("/mod");
    let declared = source.whole.split("#[cfg(test)]\nmod ").skip(1);
    declared.map(|rest| format!("{folder}/{}.rs", word(rest))).collect()
}

/// The files below a folder that end so.
pub(crate) fn walk(folder: &Path, ending: &str, into: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            walk(&path, ending, into);
        } else if path.extension().is_some_and(|extension| extension == ending) {
            into.push(path);
        }
    }
}

/// Unit tests stand at the end of a file; comments may name any module.
fn code(whole: &str) -> String {
    let before_tests = whole.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let plain = |line: &&str| !line.trim_start().starts_with("//");
    before_tests.lines().filter(plain).map(|line| line.split(" // ").next().unwrap()).collect::<Vec<_>>().join("\n")
}

/// Returns the paths that follow `root::`, with groups expanded: `crate::{a, b::c}` gives `a` and `b::c`.
fn paths(code: &str, root: &str) -> Vec<Vec<String>> {
    let mut paths = Vec::new();
    for (at, _) in code.match_indices(&format!("{root}::")) {
        if !code[..at].ends_with(|c: char| c.is_alphanumeric() || "_$:".contains(c)) {
            expand(&code[at + root.len() + 2..], Vec::new(), &mut paths);
        }
    }
    paths
}

/// Adds the paths of the use tree at the start of `text`, and returns the text after it.
fn expand<'a>(text: &'a str, mut path: Vec<String>, paths: &mut Vec<Vec<String>>) -> &'a str {
    let text = text.trim_start();
    if let Some(mut rest) = text.strip_prefix('{') {
        while !rest.trim_start().starts_with('}') {
            rest = expand(rest, path.clone(), paths);
            rest = rest[rest.find([',', '}']).unwrap()..].trim_start_matches(',');
        }
        return &rest.trim_start()[1..];
    }
    let segment = word(text);
    let rest = &text[segment.len()..];
    path.push(segment);
    if let Some(rest) = rest.strip_prefix("::") {
        return expand(rest, path, paths);
    }
    paths.push(path);
    rest
}

/// Returns the first segments of the paths that follow `root::`.
fn named(code: &str, root: &str) -> BTreeSet<String> {
    paths(code, root).into_iter().map(|mut path| path.swap_remove(0)).filter(|name| !name.is_empty()).collect()
}

/// Returns the imports that are part of a cycle, for pairs of a file's path and its code.
///
/// Among its siblings, a directory counts as one module. A parent depends on its children, so a child must not import from it.
fn imports_in_cycles(files: &[(&str, &str)]) -> Vec<String> {
    let module_of = |file: &str| -> Vec<String> {
        file.trim_end_matches(".rs").trim_end_matches("/mod").split('/').map(str::to_owned).collect()
    };
    let modules: BTreeSet<Vec<String>> = files.iter().map(|(file, _)| module_of(file)).collect();
    let mut edges: BTreeMap<(String, String), &str> = BTreeMap::new();
    for (file, code) in files {
        let from = module_of(file);
        edges.insert((from[..from.len() - 1].join("::"), from.join("::")), file);
        let relative = paths(code, "super").into_iter().map(|path| {
            let up = path.iter().take_while(|segment| *segment == "super").count();
            [&from[..from.len().saturating_sub(up + 1)], &path[up..]].concat()
        });
        for mut to in paths(code, "crate").into_iter().chain(relative) {
            while !to.is_empty() && !modules.contains(&to) {
                to.pop();
            }
            let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
            let sibling = |path: &[String]| path[..path.len().min(shared + 1)].join("::");
            if shared > 0 && from != to {
                edges.insert((sibling(&from), sibling(&to)), file);
            }
        }
    }
    let reaches = |start: &String, goal: &String| {
        let (mut seen, mut pending) = (BTreeSet::new(), vec![start]);
        while let Some(module) = pending.pop() {
            if seen.insert(module) {
                pending.extend(edges.keys().filter(|(from, _)| from == module).map(|(_, to)| to));
            }
        }
        seen.contains(goal)
    };
    let in_cycles = edges.iter().filter(|((from, to), _)| reaches(to, from));
    in_cycles.map(|((from, to), file)| format!("{from} -> {to} ({file})")).collect()
}

fn word(text: &str) -> String {
    text.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
}

#[test]
fn the_reader_of_imports_sees_every_form() {
    let text = "use crate::{cluster::{A, B}, plan, verify::C};\nlet x = crate::host::y(); mycrate::lab::z();";
    assert_eq!(named(text, "crate").into_iter().collect::<Vec<_>>(), ["cluster", "host", "plan", "verify"]);
    assert_eq!(code("use a; // crate::lab::x\n//! crate::cli\nb\n#[cfg(test)]\nmod tests {\nc"), "use a;\nb");
}

#[test]
fn cycles_are_found_between_files_directories_and_parents() {
    let cycles = |a: &str, b: &str, c: &str| {
        imports_in_cycles(&[("m/mod.rs", ""), ("m/a.rs", a), ("m/d/mod.rs", ""), ("m/d/b.rs", b), ("m/d/c.rs", c)])
    };
    assert!(cycles("use super::d::{b, c::X};", "use super::c::f;", "use crate::other::Y;").is_empty());
    assert_eq!(cycles("", "super::c::f()", "use crate::m::d::{b::X};").len(), 2);
    assert_eq!(
        cycles("use super::d::b;", "", "use super::super::a;"),
        ["m::a -> m::d (m/a.rs)", "m::d -> m::a (m/d/c.rs)"]
    );
    assert_eq!(cycles("use super::helper;", "", "").len(), 2);
}

#[test]
fn imports_inside_a_module_have_no_cycles() {
    let sources = sources();
    let checked = sources.iter().filter(|source| ACYCLIC.contains(&source.module.as_str()) && !source.is_test);
    let files: Vec<(&str, &str)> = checked.map(|source| (source.path.as_str(), source.code.as_str())).collect();
    let cycles = imports_in_cycles(&files);
    assert!(cycles.is_empty(), "these imports form cycles:\n{}", cycles.join("\n"));
}

#[test]
fn modules_import_only_whom_they_may() {
    let table: BTreeMap<&str, &[&str]> = MAY_IMPORT.iter().copied().collect();
    let mut wrong = Vec::new();
    for source in sources() {
        if matches!(source.path.as_str(), "lib.rs" | "main.rs") {
            continue;
        }
        let may =
            table.get(source.module.as_str()).unwrap_or_else(|| panic!("{} has no row in the table", source.module));
        // These two are other crates than the library: they reach it by its name, and themselves by `crate`.
        let root = if matches!(source.module.as_str(), "cli" | "lab") { "quorate" } else { "crate" };
        for name in named(&source.code, root) {
            if name != source.module && name != "message" && !may.contains(&name.as_str()) {
                wrong.push(format!("{} imports {name}", source.path));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn nobody_climbs_out_of_a_room() {
    for source in sources() {
        let inner = source.path.trim_end_matches(".rs").trim_end_matches("/mod");
        let depth = inner.split('/').count();
        let climb = format!("{}::", vec!["super"; depth].join("::"));
        let out = source.code.contains(&climb) && !matches!(source.path.as_str(), "lib.rs" | "main.rs");
        assert!(!out, "{} reaches above its module by {climb}", source.path);
    }
}

#[test]
fn pure_modules_touch_nothing() {
    let mut wrong = Vec::new();
    for source in sources().iter().filter(|source| PURE.contains(&source.module.as_str())) {
        let allowed =
            EXCEPTIONS.iter().filter(|(path, ..)| *path == source.path).flat_map(|(_, what, _)| *what).copied();
        let allowed: BTreeSet<&str> = allowed.collect();
        for impure in IMPURE.iter().filter(|impure| !allowed.contains(**impure)) {
            let crate_name = format!("{impure}::");
            let found =
                if impure.contains("::") { source.code.contains(impure) } else { source.code.contains(&crate_name) };
            if found {
                wrong.push(format!("{} names {impure}", source.path));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_exception_is_still_needed() {
    let sources = sources();
    for (path, what, reason) in EXCEPTIONS {
        let source = sources.iter().find(|source| source.path == *path).unwrap_or_else(|| panic!("{path} is gone"));
        for name in *what {
            assert!(source.code.contains(name), "{path} no longer names {name} ({reason})");
        }
    }
}

#[test]
fn hosts_know_no_component() {
    let mut scripts = Vec::new();
    walk(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/host"), "sh", &mut scripts);
    assert!(!scripts.is_empty(), "no script was found");
    let scripts = scripts.into_iter().map(|path| (path.display().to_string(), std::fs::read_to_string(path).unwrap()));
    let sources =
        sources().into_iter().filter(|source| source.module == "host").map(|source| (source.path, source.code));
    for (path, text) in sources.chain(scripts) {
        let text = text.to_lowercase();
        for name in ["etcd", "patroni", "postgres", "haproxy", "keepalived", "firewall"] {
            assert!(!text.contains(name), "{path} speaks of {name}");
        }
    }
}

#[test]
fn only_the_command_line_prints_and_ends_the_process() {
    for source in sources().iter().filter(|source| source.module != "cli") {
        for word in ["println!", "eprintln!", "print!", "eprint!", "process::exit", "dbg!"] {
            assert!(!source.code.contains(word), "{} uses {word}", source.path);
        }
    }
}

/// The command line may connect to hosts and pass the connections to the library, but it sends them nothing itself.
#[test]
fn the_command_line_runs_nothing_on_a_host() {
    const FROM_HOST: [&str; 8] = ["Command", "Call", "Host", "Output", "as_root", "generations", "journal", "look"];
    const CALLS: [&str; 6] = [".ask_all(", ".ask_some(", ".call_all(", ".call(", ".hold(", ".lock(&"];
    for source in sources().iter().filter(|source| source.module == "cli" && !source.is_test) {
        let imported = named(&source.code, "host");
        let used = FROM_HOST.iter().filter(|name| imported.contains(**name));
        let used: Vec<_> = used.chain(CALLS.iter().filter(|call| source.code.contains(**call))).collect();
        assert!(used.is_empty(), "{} uses {used:?}: move that workflow to the library", source.path);
    }
    let (directory, mut scripts) = (Path::new(env!("CARGO_MANIFEST_DIR")).join("src/cli"), Vec::new());
    for extension in ["sh", "py", "sql"] {
        walk(&directory, extension, &mut scripts);
    }
    // This script starts the user's editor on the control machine.
    assert_eq!(scripts, [directory.join("commands/edit.sh")]);
}

#[test]
fn every_file_says_its_purpose_and_stays_readable() {
    for source in sources() {
        assert!(source.whole.starts_with("//! "), "{} does not say what it is for", source.path);
        let lines = source.whole.lines().count();
        assert!(lines <= 400, "{} has {lines} lines", source.path);
    }
}

#[test]
fn the_architecture_shows_this_table() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("ARCHITECTURE.md");
    let text = std::fs::read_to_string(&path).unwrap();
    // Rows: | `module` | whom it may import | what it does |
    let mut shown: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let all: BTreeSet<String> = MAY_IMPORT.iter().map(|(module, _)| (*module).to_owned()).collect();
    for row in text.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
        let module = cells[0].trim_matches('`').to_owned();
        if cells.len() == 3 && all.contains(&module) {
            let may = match cells[1] {
                "nothing" => BTreeSet::new(),
                "all" => all.iter().filter(|other| **other != module).cloned().collect(),
                list => list.split(',').map(|name| word(name.trim())).collect(),
            };
            shown.insert(module, may);
        }
    }
    for (module, may) in MAY_IMPORT {
        let may: BTreeSet<String> = may.iter().map(|name| (*name).to_owned()).collect();
        assert_eq!(shown.get(*module), Some(&may), "the row of {module} in ARCHITECTURE.md");
    }
}

/// The other modules ask `Routing` what a cluster can do, or the inventory which endpoints it has.
#[test]
fn only_the_components_know_which_daemon_carries_clients() {
    const NAMES: [&str; 9] = [
        "has_pooler",
        "is_pooler",
        "cluster.poolers()",
        "pgbouncer.enabled",
        "Pooler::of",
        "PoolerOperation",
        "Request::Pgbouncer",
        "HaproxyOperation",
        "Request::Haproxy",
    ];
    let is_exempt = |source: &Source| {
        source.is_test || ["cluster", "component", "inventory", "protocol"].contains(&&*source.module)
    };
    let mut found = Vec::new();
    for source in sources().iter().filter(|source| !is_exempt(source)) {
        found.extend(
            NAMES.iter().filter(|name| source.code.contains(**name)).map(|name| format!("{}: {name}", source.path)),
        );
    }
    assert!(found.is_empty(), "use `component::routing` instead:\n{}", found.join("\n"));
}
