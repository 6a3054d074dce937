//! Computes the text of `quorate --version`: the package version and the commit that the source came from.
//!
//! The commit is taken from the first of these that has one: the variable `QUORATE_COMMIT`, the file that `git archive` fills in,
//! and the git repository in this directory. Uncommitted changes are not detected, because that would mean running this script,
//! and so recompiling the whole package, after every edit. `scripts/dist.sh` marks them through `QUORATE_COMMIT`.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

/// `git archive` replaces the content of this file with the commit; see `.gitattributes`.
const ARCHIVE_COMMIT: &str = "packaging/commit";

fn main() -> ExitCode {
    println!("cargo::rerun-if-env-changed=QUORATE_COMMIT");
    let commit = match env::var_os("QUORATE_COMMIT").filter(|value| !value.is_empty()) {
        Some(value) => {
            let Some(text) = value.to_str().filter(|text| text.chars().all(|one| one.is_ascii_graphic())) else {
                println!("cargo::error=QUORATE_COMMIT must be printable ASCII without spaces, such as a commit hash");
                return ExitCode::FAILURE;
            };
            Some(text.to_owned())
        }
        None => from_archive().or_else(from_repository),
    };
    let version = env::var("CARGO_PKG_VERSION").unwrap_or_default();
    println!("cargo::rustc-env=QUORATE_VERSION={version} ({})", commit.as_deref().unwrap_or("unknown commit"));
    ExitCode::SUCCESS
}

/// Returns the first 12 digits of a full commit hash, or `None` for any other text.
fn abbreviate(text: &str) -> Option<String> {
    let hash = text.trim();
    (hash.len() >= 40 && hash.chars().all(|digit| digit.is_ascii_hexdigit())).then(|| hash[..12].to_owned())
}

fn from_archive() -> Option<String> {
    let text = fs::read_to_string(ARCHIVE_COMMIT).ok()?;
    watch(Path::new(ARCHIVE_COMMIT));
    abbreviate(&text)
}

fn from_repository() -> Option<String> {
    let Some(head) = git(&["rev-parse", "--verify", "HEAD"]) else { return from_git_files() };
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    let path_of = |name: &str| git(&["rev-parse", "--git-path", name]).map(PathBuf::from);
    // Cargo would run this script on every build if a watched path did not exist.
    for path in ["HEAD", "reftable"].into_iter().filter_map(path_of).filter(|path| path.exists()) {
        watch(&path);
    }
    // A packed branch has no file until its next commit, which then changes the directory.
    if let Some(path) = branch.as_deref().and_then(path_of) {
        path.ancestors().find(|path| path.exists()).into_iter().for_each(watch);
    }
    abbreviate(&head)
}

/// Reads the commit without the git program, which `cargo install --git` does not need.
fn from_git_files() -> Option<String> {
    let read = |name: &str| {
        let path = Path::new(".git").join(name);
        fs::read_to_string(&path).ok().inspect(|_| watch(&path))
    };
    let head = read("HEAD")?;
    match head.trim().strip_prefix("ref: ") {
        Some(branch) => abbreviate(&read(branch)?),
        None => abbreviate(&head),
    }
}

/// Runs git on the repository in this directory. A repository in a parent directory belongs to another project.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--git-dir=.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn watch(path: &Path) {
    println!("cargo::rerun-if-changed={}", path.display());
}
