//! The build script that finds the commit for `--version`, and the checks of `make dist`. `tests/lab/dist.rs` installs the packages.

#![allow(clippy::unwrap_used, reason = "a failed step of the setup fails the test")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const PROJECT: &str = env!("CARGO_MANIFEST_DIR");

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr[..]].concat()).trim().to_owned()
}

/// Runs a shell script without the user's git configuration, and returns its output.
#[track_caller]
fn shell(directory: &Path, script: &str) -> String {
    let script = format!("git() {{ command git -c user.name=test -c user.email=test@example.com \"$@\"; }}; {script}");
    let mut command = Command::new("sh");
    command.args(["-ec", &script]).current_dir(directory).env_clear().env("PROJECT", PROJECT);
    let output = command.env("PATH", std::env::var_os("PATH").unwrap()).output().unwrap();
    assert!(output.status.success(), "{script}: {}", text(&output));
    text(&output)
}

/// The compiled `build.rs`.
struct BuildScript(PathBuf);

impl BuildScript {
    fn compile(directory: &Path) -> Self {
        let program = directory.join("build-script");
        let mut rustc = Command::new("rustc");
        let output =
            rustc.args(["--edition", "2024", "build.rs", "-o"]).arg(&program).current_dir(PROJECT).output().unwrap();
        assert!(output.status.success(), "{}", text(&output));
        Self(program)
    }

    fn run(&self, source: &Path, variables: &[(&str, &str)]) -> Output {
        let mut command = Command::new(&self.0);
        command.current_dir(source).env_clear().env("CARGO_PKG_VERSION", "1.2.3");
        command.env("PATH", std::env::var_os("PATH").unwrap()).envs(variables.iter().copied()).output().unwrap()
    }

    /// Checks the version, and returns the paths that cargo is told to watch.
    #[track_caller]
    fn expect(&self, source: &Path, variables: &[(&str, &str)], commit: &str) -> Vec<String> {
        let output = text(&self.run(source, variables));
        assert!(output.ends_with(&format!("cargo::rustc-env=QUORATE_VERSION=1.2.3 ({commit})")), "{output}");
        let watched = output.lines().filter_map(|line| line.strip_prefix("cargo::rerun-if-changed="));
        let watched: Vec<_> = watched.map(str::to_owned).collect();
        // A missing path would make cargo recompile the package on every build.
        assert!(watched.iter().all(|path| source.join(path).exists()), "{watched:?}");
        watched
    }
}

#[test]
fn the_version_has_the_commit_of_the_source_and_of_no_other_repository() {
    let directory = tempfile::tempdir().unwrap();
    let script = BuildScript::compile(directory.path());
    let source = directory.path().join("source");
    shell(
        directory.path(),
        "git init -q -b main source; cd source; mkdir packaging; cp \"$PROJECT/.gitattributes\" .
         echo '$Format:%H$' >packaging/commit; git add .; git commit -qm first",
    );
    let commit = shell(&source, "git rev-parse HEAD | cut -c 1-12");

    // `cargo install --git` adds this untracked file, and does not need the git program.
    fs::write(source.join(".cargo-ok"), "").unwrap();
    for variables in [&[][..], &[("PATH", "/nonexistent")], &[("QUORATE_COMMIT", "")]] {
        let watched = script.expect(&source, variables, &commit);
        assert!(watched.iter().any(|path| path == ".git/refs/heads/main"), "{watched:?}");
    }
    assert_eq!(script.expect(&source, &[("QUORATE_COMMIT", "abc-modified")], "abc-modified"), [""; 0]);
    let refused = script.run(&source, &[("QUORATE_COMMIT", "a\nb")]);
    assert!(!refused.status.success() && text(&refused).contains("QUORATE_COMMIT must be"), "{}", text(&refused));

    shell(&source, "git pack-refs --all; git worktree add -q --detach ../worktree");
    assert!(script.expect(&source, &[], &commit).iter().any(|path| path == ".git/refs/heads"));
    script.expect(&directory.path().join("worktree"), &[], &commit);

    // Both copies are inside a repository that has moved on to another commit.
    shell(
        &source,
        "git archive --prefix archive/ HEAD | tar -x; mkdir copy; cp -R packaging copy; git commit -q --allow-empty -m second",
    );
    script.expect(&source.join("archive"), &[], &commit);
    script.expect(&source.join("copy"), &[], "unknown commit");
}

/// `cargo install --git URL` refuses a repository in which more than one package has programs.
#[test]
fn all_programs_are_in_the_root_package() {
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.args(["metadata", "--no-deps", "--format-version", "1"]).current_dir(PROJECT).output().unwrap();
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut programs = Vec::new();
    for package in metadata["packages"].as_array().unwrap() {
        let targets = package["targets"].as_array().unwrap().iter().filter(|target| target["kind"][0] == "bin");
        programs.extend(targets.map(|target| (package["name"].as_str().unwrap(), target["name"].as_str().unwrap())));
    }
    programs.sort_unstable();
    assert_eq!(programs, [("quorate", "quorate"), ("quorate", "quorate-lab")]);
}

#[test]
fn a_program_that_needs_a_newer_glibc_or_another_library_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    // getrandom() has the symbol version GLIBC_2.25.
    let program = "#include <sys/random.h>\nint main(void) { char byte; return getrandom(&byte, 1, 0) != 1; }\n";
    fs::write(directory.path().join("main.c"), program).unwrap();
    shell(directory.path(), "cc -o plain main.c; cc -o linked main.c -Wl,--no-as-needed -lgcc_s");
    for (limit, program, passes, message) in [
        ("2.100", "plain", true, "needs glibc 2."),
        ("2.9", "plain", false, "but must run on glibc 2.9"),
        ("2.100", "linked", false, "needs libgcc_s.so.1, which is not part of glibc"),
        ("2.100", "main.c", false, "is not an ELF program"),
    ] {
        let mut check = Command::new(Path::new(PROJECT).join("packaging/check-glibc.sh"));
        let output = check.args([limit, program]).current_dir(directory.path()).output().unwrap();
        assert!(output.status.success() == passes && text(&output).contains(message), "{program}: {}", text(&output));
    }
}

#[test]
fn an_unknown_architecture_is_rejected_before_anything_is_installed() {
    let output = Command::new(Path::new(PROJECT).join("scripts/dist.sh")).args(["amd64", "sparc"]).output().unwrap();
    assert!(!output.status.success());
    assert_eq!(text(&output), "dist: unknown architecture \"sparc\": use amd64 or arm64");
}
