//! The command line of an extraction, as `quorate history` shows it.

/// Returns the command line from the verb on. The query is left out, because it can contain data.
pub(super) fn command(verb: &str, words: impl Iterator<Item = String>) -> String {
    let is_plain = |character: char| character.is_alphanumeric() || "-_./:=+".contains(character);
    let mut is_query = false;
    let words = words.skip(1).skip_while(|word| word != verb).map(|word| {
        if std::mem::replace(&mut is_query, word == "--show") {
            "…".to_owned()
        } else if word.starts_with("--show=") {
            "--show …".to_owned()
        } else if word.chars().all(is_plain) {
            word
        } else {
            format!("'{}'", word.replace('\'', r"'\''"))
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_history_gets_the_command_without_its_query() {
        for show in [&["--show", "SELECT 'secret'"][..], &["--show=SELECT 'secret'"]] {
            let words =
                [&["quorate", "-i", "x.yml", "extract", "--table", "Ann's"][..], show, &["--show-timeout", "1s"]];
            let command = super::command("extract", words.concat().into_iter().map(str::to_owned));
            assert_eq!(command, r"extract --table 'Ann'\''s' --show … --show-timeout 1s");
        }
    }
}
