//! `make test-full` continues where it stopped. `resume.sh` runs its script in a temporary repository, with stubs for the stages.

#[test]
fn test_full_repeats_only_what_has_not_passed_on_the_same_sources() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let project = env!("CARGO_MANIFEST_DIR");
    let mut command = std::process::Command::new("sh");
    command.arg(format!("{project}/tests/project/resume.sh")).arg(project).current_dir(directory.path());
    let output = command.output().expect("sh starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
