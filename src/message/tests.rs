//! Tests of formatting, nesting and translation.

use super::*;

#[test]
fn placeholders_capture_variables_and_named_arguments() {
    let node = "db01";
    assert_eq!(msg!("{node} has {{ lag: {lag} }} on {node}", lag = 1 + 2).english(), "db01 has { lag: 3 } on db01");
    assert_eq!(phrase!("write `{{ a: b }}`").english(), "write `{ a: b }`");
}

#[test]
fn an_argument_is_never_read_as_a_template_or_translated() {
    let (sentence, next_sentence) = ("{next_sentence} {{", ", ");
    let message = msg!("{sentence} {next_sentence}");
    assert_eq!(message.english(), "{next_sentence} {{ , ");
    assert_eq!(message.translate(Language::Japanese), "{next_sentence} {{, ");
}

#[test]
fn nested_messages_are_translated_and_json_is_english() {
    let names = Message::list(["db01", "", "db02"].map(Message::verbatim));
    let message = Message::clauses([msg!("({names})", names = &names), names]);
    assert_eq!(message.translate(Language::Japanese), "(db01、db02)。db01、db02");
    assert_eq!(serde_json::to_string(&message).unwrap(), "\"(db01, db02); db01, db02\"");
}

#[test]
fn the_number_selects_the_english_form() {
    let texts = [0, 1, 2].map(|files| plural!(files, "{count} file", "{count} files"));
    assert_eq!(Message::list(texts).english(), "0 files, 1 file, 2 files");
}

#[test]
fn redaction_reaches_nested_arguments_in_every_language() {
    let output = Message::list(["hunter2", "x"].map(Message::verbatim));
    let message = msg!("<{output}>").map_verbatim(&|text| text.replace("hunter2", "***"));
    assert_eq!(message.english(), "<***, x>");
    assert_eq!(message.translate(Language::Japanese), "<***、x>");
}
