//! Inventories and secrets files in other encodings than UTF-8 are read, and survive a rewrite.

use std::collections::BTreeMap;
use std::fs;

use encoding_rs::{EUC_JP, EUC_KR, Encoding, SHIFT_JIS, WINDOWS_1252};
use quorate::cluster::{Cluster, SecretName};
use quorate::inventory::{self, Diagnostics};

use super::notation::{MINIMAL, cluster};
use super::secrets::{all, folder};

fn legacy(encoding: &'static Encoding, text: &str) -> Vec<u8> {
    let (bytes, _, lacks_a_character) = encoding.encode(text);
    assert!(!lacks_a_character);
    bytes.into_owned()
}

/// Returns a text in every encoding that is supported.
fn encoded(text: &str) -> [Vec<u8>; 9] {
    let utf16 = |text: &str, order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect();
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    [
        text.into(),
        marked.clone().into(),
        utf16(&marked, u16::to_le_bytes),
        utf16(&marked, u16::to_be_bytes),
        utf16(text, u16::to_le_bytes),
        utf16(text, u16::to_be_bytes),
        legacy(SHIFT_JIS, text),
        legacy(SHIFT_JIS, &text.replace('\n', "\r\n")),
        legacy(EUC_JP, text),
    ]
}

fn load(bytes: &[u8]) -> Result<Cluster, Diagnostics> {
    let folder = folder("", "");
    fs::write(folder.path().join("prod.yml"), bytes).expect("the inventory");
    inventory::load(&folder.path().join("prod.yml"))
}

#[test]
fn an_inventory_is_read_in_every_supported_encoding() {
    // In Shift_JIS, the second byte of ソ and 表 is a backslash.
    let text = format!("# 本番の設定\n{MINIMAL}postgresql: {{databases: [\"ソフト表\", 販売管理]}}\n");
    for bytes in encoded(&text) {
        assert_eq!(load(&bytes).unwrap_or_else(|error| panic!("{error}")).postgresql, cluster(&text).postgresql);
    }
}

#[test]
fn an_uncertain_encoding_is_accepted_in_comments_only() {
    for (encoding, word) in [(WINDOWS_1252, "résumés"), (EUC_KR, "판매"), (EUC_JP, "販売管理")] {
        assert!(load(&legacy(encoding, &format!("# {word}\n{MINIMAL}"))).is_ok(), "{word}");
        let errors =
            load(&legacy(encoding, &format!("{MINIMAL}postgresql: {{databases: [{word}]}}\n"))).expect_err(word);
        let found: Vec<_> = errors.findings().map(|one| (one.code.to_string(), one.line)).collect();
        assert_eq!(found, [("Q0103".to_owned(), MINIMAL.lines().count() + 1)]);
    }
    let mut mixed = format!("{MINIMAL}postgresql: {{databases: [営業]}}\n").into_bytes();
    mixed.extend(legacy(SHIFT_JIS, "# 本番\n"));
    assert_eq!(load(&mixed).expect("a cluster").postgresql.databases[0].name.as_str(), "営業");
}

#[test]
fn a_comment_in_another_encoding_changes_no_value() {
    let text = format!("{MINIMAL}postgresql: {{databases: [Größe]}}\n");
    for comment in [
        legacy(WINDOWS_1252, "# prod – keep\n"),
        ["\u{feff}".into(), legacy(SHIFT_JIS, "# 本番環境のデータベース\n")].concat(),
    ] {
        let loaded = load(&[comment, text.clone().into_bytes()].concat()).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(loaded.postgresql.databases[0].name.as_str(), "Größe");
    }
}

#[test]
fn a_rewritten_secrets_file_keeps_its_encoding_and_its_other_lines() {
    let roles = "postgresql: {roles: [営業, 'a: \"b\" #c\\', 한국, 経理]}\n";
    let added = ["role_a: \"b\" #c\\", "role_한국", "role_経理"].map(str::to_owned);
    let text = format!("# 本番の秘密\n{}role_営業: first-password", all());
    for (old, comment) in encoded(&text).into_iter().zip(encoded("# 本番の秘密\n")) {
        let folder = folder(roles, "");
        let cluster = inventory::load(&folder.path().join("prod.yml")).expect("a cluster");
        let rewrite = |keys: &[String]| {
            let new = inventory::with_new_secrets(&cluster.secrets_file, keys).expect("new content");
            fs::write(&cluster.secrets_file, &new).expect("the file");
            let secrets = inventory::read_secrets(&cluster).expect("secrets");
            (
                new,
                secrets
                    .iter()
                    .map(|(name, secret)| (name.key(), secret.expose().to_owned()))
                    .collect::<BTreeMap<_, _>>(),
            )
        };
        fs::write(&cluster.secrets_file, &old).expect("the file");
        let (bytes, before) = rewrite(&added);
        assert!(bytes.starts_with(&old));
        assert_eq!(before["role_営業"], "first-password");

        let (bytes, after) = rewrite(&["role_営業".to_owned(), SecretName::Certificates.key()]);
        assert!(bytes.starts_with(&comment));
        let changed: Vec<&str> = before.keys().filter(|key| before[*key] != after[*key]).map(String::as_str).collect();
        assert_eq!(changed, ["certificates", "dcs", "role_営業"]);
        assert_eq!(after["certificates_former"], before["certificates"]);
    }
}

#[test]
fn a_secrets_file_with_several_secrets_in_a_line_is_not_rewritten() {
    let folder = folder("", "{superuser: first-password, rewind: other-password}\n");
    let result = inventory::with_new_secrets(&folder.path().join("prod.secrets.yml"), &["rewind".to_owned()]);
    assert!(result.expect_err("refused").to_string().contains("one secret per line"));
}
