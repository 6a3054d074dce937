//! No diagnostic shows any part of a password, however the password was typed.

use std::path::Path;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use quorate::inventory::{self, Diagnostics};
use quorate::message::{Language, ToMessage};

use super::notation::MINIMAL;
use super::secrets::{all, folder};

/// The letters of the passwords. No message and no fixture contains them, so even one of them in the output is a leak.
const LETTERS: [char; 4] = ['ж', 'Ж', 'Ｚ', 'Z'];
const PASSWORD: &str = "[!&*#%@`|>'\"\\[{?,-]?([жЖＺZ]{1,4}([!&*#%@`|>'\"\\[\\]{},:=\\\\ 　：]|: |, | #)?){1,4}";

/// Places for a password in a secrets file.
const IN_SECRETS_FILE: &[&str] = &[
    "role_app: PW",
    "role_app: \"PW\"",
    "role_app: 'PW'",
    "role_app:PW",
    "role_app PW",
    "role_app = PW",
    "role_app:\n  PW",
    "role_app:\nPW",
    "PW: role_app",
    "PW: a\nPW: b",
    "role_app: a-good-password\nPW:",
    "role_app: PW\nrole_app: PW",
];

/// Places where a password is written into an inventory by mistake.
const IN_INVENTORY: &[&str] = &[
    "secrets:\n  superuser: PW",
    "secrets:\n  superuser: \"PW\"",
    "secrets:\n  superuser:\n    PW",
    "secrets:\n  admin: PW",
    "secrets:\n  PW: superuser",
    "secrets: {file: a, admin: PW}",
    "secrets:\n  superuser: PW\n  superuser: PW",
    "role_app: PW",
    "superuser: PW",
    "x-shared:\n  password: PW",
    "x-password: &a PW\nsecrets: {superuser: *a}",
    "ssh: {user: ops, password: PW}",
    "postgresql:\n  roles:\n  - name: app\n    password: PW",
    "postgresql:\n  roles:\n  - name: app\n    pasword: PW",
    "postgresql:\n  roles:\n  - name: app\n    password:PW",
    "postgresql:\n  roles:\n  - name: app\n    password = PW",
    "postgresql:\n  roles:\n  - name: app\n      password: PW",
    "postgresql:\n  roles:\n  - name: app\n    password: |\n      PW",
    "postgresql:\n  roles:\n  - name: app\n    password:\n    - PW",
    "postgresql:\n  roles:\n  - {name: app, password: PW}",
    "postgresql:\n  roles:\n  - {name: app, password: {value: PW}}",
    "postgresql:\n  parameters:\n    myapp.conninfo: host=a password=PW",
    "postgresql:\n  parameters:\n    myapp.password = PW",
    "postgresql:\n  hba:\n  - host all all samenet ldap ldapserver=a ldapbindpasswd=PW",
    "postgresql:\n  parameters:\n    myapp.conninfo: %h password=PW",
    "artifacts:\n  proxy: http://me:PW@proxy.example:3128",
];

fn shown(diagnostics: &Diagnostics) -> String {
    let japanese = diagnostics.to_message().translate(Language::Japanese);
    format!("{diagnostics}{japanese}{:?}", diagnostics.findings().collect::<Vec<_>>())
}

/// Returns a function that reads a secrets file with the given last lines, and returns everything that this can print.
fn reader() -> impl Fn(&str) -> String {
    let (folder, built_in) = (folder("postgresql: {roles: [app]}\n", ""), all());
    let cluster = inventory::load(&folder.path().join("prod.yml")).expect("a cluster");
    move |lines| {
        std::fs::write(&cluster.secrets_file, format!("{built_in}{lines}\n")).expect("the secrets file");
        let text = match inventory::read_secrets_with_warnings(&mut cluster.clone()) {
            Ok((_, warnings)) => shown(&warnings),
            Err(error) => format!("{error}\n{error:?}\n{}", error.hint().unwrap_or_default().english()),
        };
        text.replace(&folder.path().display().to_string(), "")
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 200,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn errors_about_a_secrets_file_show_no_part_of_a_password(password in PASSWORD) {
        let read = reader();
        for place in IN_SECRETS_FILE {
            let text = read(&place.replace("PW", &password));
            prop_assert!(!text.contains(LETTERS), "{place}:\n{text}");
        }
    }

    #[test]
    fn errors_about_an_inventory_show_no_part_of_a_password(password in PASSWORD) {
        for place in IN_INVENTORY {
            let inventory = format!("{MINIMAL}{}\n", place.replace("PW", &password));
            let result = inventory::load_with_warnings(&inventory, Path::new("prod.yml"));
            let text = shown(&result.map_or_else(|errors| errors, |(_, warnings)| warnings));
            prop_assert!(!text.contains(LETTERS) && !text.contains("FF3A"), "{place}:\n{text}");
        }
    }
}

#[test]
fn a_password_that_yaml_misreads_gets_the_advice_to_quote_it() {
    let read = reader();
    for password in [
        "!Secret12345678",
        "&Secret12345678",
        "&Secret 12345678",
        "*Secret12345678",
        "#Secret12345678",
        "@Secret12345678",
        "[Secret12345678]",
    ] {
        let text = read(&format!("role_app: {password}"));
        let line = all().lines().count() + 1;
        assert!(text.contains("quote the password") && text.contains(&format!(".yml:{line}:")), "{password}: {text}");
        assert!(!text.contains("Secret1") && !text.contains("5678"), "{text}");
        assert!(!read(&format!("role_app: '{}'", password.replace(' ', ""))).contains("quote the password"));
    }
}
