//! Errors about an inventory or a secrets file are completely in Japanese, and name the same cause as in English.

use std::path::Path;

use quorate::inventory::{self, Code, Line};
use quorate::message::{Language, Message, ToMessage};

use super::corpus::{files, warnings};
use super::notation::MINIMAL;
use super::secrets::{all, folder};

fn has_japanese(text: &str) -> bool {
    text.contains(|c| matches!(c, 'ぁ'..='ヿ' | '一'..='鿿'))
}

/// Returns whether an English function word appears outside of backticks.
fn has_english(text: &str) -> bool {
    const WORDS: [&str; 12] = ["an", "are", "be", "cannot", "does", "is", "must", "not", "of", "or", "the", "to"];
    let mut words = text.split('`').step_by(2).flat_map(str::split_whitespace);
    words.any(|word| WORDS.contains(&word.to_ascii_lowercase().as_str()))
}

/// Returns the translation of a message, if it is not completely in Japanese.
fn untranslated(message: &Message) -> Option<String> {
    Some(message.translate(Language::Japanese)).filter(|text| !has_japanese(text) || has_english(text))
}

#[test]
fn the_corpus_is_reported_without_english() {
    let errors = files("invalid").into_iter().map(|path| inventory::load(&path).expect_err("an invalid inventory"));
    let mut prose = Vec::new();
    for diagnostics in errors.chain(files("warned").iter().map(|path| warnings(path))) {
        for line in diagnostics.lines() {
            match line {
                Line::Prose { head, text } if text.english().starts_with("quorate explain") => prose.push(head),
                Line::Prose { head, text } => prose.extend([head, text].into_iter().filter(|part| !part.is_empty())),
                // Only a line with carets has a label. A label such as `VIP` needs no Japanese characters.
                Line::Source(text) => {
                    let japanese = text.translate(Language::Japanese);
                    let label = japanese.trim_start().strip_prefix('│').unwrap_or_default();
                    prose.extend(label.contains(char::is_lowercase).then(|| text.clone()));
                }
            }
        }
    }
    assert!(prose.len() > 1000, "only {} texts were checked", prose.len());
    let wrong: Vec<String> = prose.iter().filter_map(untranslated).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_japanese_text_names_the_actual_cause() {
    for (extra, cause) in [
        ("postgresql: {version: 16.4}", "マイナーバージョンは指定できません"),
        ("backup: {repository: /mnt/backup, at: '25:30'}", "HH:MM 形式の時刻が必要です"),
        ("postgresql:\n  parameters:\n    max_connections = 200", "`max_connections: 200` と書いてください"),
        ("tls: true", "`tls` の値 `true` は不正です"),
    ] {
        let errors = inventory::parse(&format!("{MINIMAL}{extra}\n"), Path::new("prod.yml")).expect_err("an error");
        let text = errors.to_message().translate(Language::Japanese);
        assert!(text.starts_with("エラー[Q") && text.contains(cause) && text.contains("= ヒント: "), "{text}");
        assert!(text.ends_with("prod.yml: エラー 1 件\n"), "{text}");
    }
}

#[test]
fn every_code_is_explained_in_japanese() {
    for code in Code::ALL {
        let (title, paragraph) = code.explain().expect("an explanation");
        assert_eq!([title, paragraph].map(|phrase| untranslated(&phrase.to_message())), [None, None], "{code}");
    }
}

#[test]
fn errors_about_secrets_are_in_japanese() {
    for (extra, lines) in [
        ("postgresql: {roles: [app]}", ""),
        ("postgresql: {roles: [app]}", "role_app: short"),
        ("postgresql: {roles: [app]}", "role_app: !password"),
        ("secrets: {file: missing.yml}", ""),
        ("secrets: {command: ['false']}", ""),
        ("secrets: {command: [echo, 'a: b']}", ""),
        ("secrets: {superuser: {env_file: QUORATE_TEST_NOT_SET}}", ""),
    ] {
        let folder = folder(&format!("{extra}\n"), &format!("{}{lines}\n", all()));
        let cluster = inventory::load(&folder.path().join("prod.yml")).expect("a cluster");
        let error = inventory::read_secrets(&cluster).expect_err("an error");
        let hint = error.hint().expect("a hint");
        assert_eq!([untranslated(&error.to_message()), untranslated(&hint)], [None, None], "{extra} {lines}");
    }
}
