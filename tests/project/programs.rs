//! The programs that the offline tests and the unit tests run. A test that needs a missing one fails, and this test gives the remedy.

const PROGRAMS: [&str; 14] = [
    "bash",
    "cc",
    "curl",
    "flock",
    "git",
    "gpg",
    "kill",
    "openssl",
    "python3",
    "readelf",
    "script",
    "ssh",
    "ssh-keygen",
    "wget",
];

#[test]
fn the_programs_that_the_tests_need_are_installed() {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_installed = |name: &str| std::env::split_paths(&path).any(|directory| directory.join(name).is_file());
    let missing: Vec<&str> = PROGRAMS.into_iter().filter(|name| !is_installed(name)).collect();
    assert!(missing.is_empty(), "{missing:?} not found: run `make setup`");
}
