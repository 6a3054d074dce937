//! The signing key of the PGDG apt repository that quorate carries.

#![allow(clippy::unwrap_used, reason = "a test ends by panicking")]

use std::process::Command;

use quorate::cluster::{Os, OsFamily, PackageSource, Version};
use quorate::platform;

#[test]
fn the_repository_script_carries_exactly_the_pgdg_key() {
    let os = Os { family: OsFamily::Debian, id: "ubuntu".to_owned(), version: Version::parse("22.04").unwrap() };
    let script = platform::of(&os).unwrap().postgresql_archive(PackageSource::Pgdg).unwrap().script;
    let key = script.strip_prefix("pgdg_key='").unwrap().split('\'').next().unwrap();
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("key.asc");
    std::fs::write(&file, key).unwrap();
    let mut gpg = Command::new("gpg");
    let output = gpg.env("GNUPGHOME", home.path()).args(["--with-colons", "--show-keys"]).arg(file).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let listing = String::from_utf8(output.stdout).unwrap();
    let field = |record: &str, number: usize| -> Vec<&str> {
        listing
            .lines()
            .filter(|line| line.starts_with(record))
            .map(|line| line.split(':').nth(number).unwrap())
            .collect()
    };
    assert_eq!(field("fpr:", 9), ["B97B0AFCAA1A47F044F244A07FCC7D46ACCC4CF8"]);
    assert_eq!(field("pub:", 6), [""], "the key has an expiration date");
}
