//! Shell scripts stand in files of their own, where `scripts/lint.sh` lets shellcheck read them; a few lines may stand in Rust.

#![allow(clippy::unwrap_used, reason = "sources that can't be read are a failure")]

use super::modules::sources;

/// A script with more lines than this is a file.
const LONGEST: usize = 3;

/// What stands in nearly every script, and in no other text.
const SIGNS: &[&str] = &["\"$", "$(", "$1", " || ", " && "];

/// The strings in Rust code, as the compiler reads them, each with the number of its line.
fn strings(code: &str) -> Vec<(usize, String)> {
    let (mut all, mut at) = (Vec::new(), 0);
    while let Some(rest) = code.get(at..).filter(|rest| !rest.is_empty()) {
        let here = at;
        let line = || code[..here].matches('\n').count() + 1;
        let word = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
        let hashes = rest[word..].bytes().take_while(|byte| *byte == b'#').count();
        at += if matches!(&rest[..word], "r" | "br") && rest[word + hashes..].starts_with('"') {
            let (begin, end) = (word + hashes + 1, format!("\"{}", "#".repeat(hashes)));
            let length = rest[begin..].find(&end).unwrap();
            all.push((line(), rest[begin..begin + length].to_owned()));
            begin + length + end.len()
        } else if word > 0 {
            word
        } else if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with('"') {
            let (text, length) = plain(rest);
            all.push((line(), text));
            length
        } else if rest.starts_with("'\\") {
            // A character such as '\'' or '\u{1b}'.
            3 + rest[3..].find('\'').unwrap() + 1
        } else if rest.starts_with('\'') && rest.chars().nth(2) == Some('\'') {
            rest.char_indices().nth(3).map_or(rest.len(), |(end, _)| end)
        } else {
            rest.chars().next().unwrap().len_utf8()
        };
    }
    all
}

/// The string that a text begins with, and its length with both quotes.
fn plain(text: &str) -> (String, usize) {
    let (mut read, mut rest) = (String::new(), &text[1..]);
    loop {
        let end = rest.find(['"', '\\']).unwrap();
        read.push_str(&rest[..end]);
        if rest[end..].starts_with('"') {
            return (read, text.len() - rest.len() + end + 1);
        }
        let escaped = rest[end + 1..].chars().next().unwrap();
        rest = &rest[end + 1 + escaped.len_utf8()..];
        match escaped {
            '\n' => rest = rest.trim_start(),
            'n' => read.push('\n'),
            other => read.push(other),
        }
    }
}

/// How many lines of shell a string has. Those that only hold places for values are none: what is put together from files is read there.
fn lines_of_shell(text: &str) -> usize {
    if !SIGNS.iter().any(|sign| text.contains(sign)) {
        return 0;
    }
    let is_place = |word: &str| word.chars().all(|c| c.is_alphanumeric() || c == '_');
    let has_words = |line: &&str| {
        let mut pieces = line.split('{').enumerate().map(|(index, piece)| match piece.split_once('}') {
            Some((word, after)) if index > 0 && is_place(word) => after,
            _ => piece,
        });
        pieces.any(|piece| piece.contains(char::is_alphanumeric))
    };
    text.lines().filter(has_words).count()
}

#[test]
fn the_reader_of_strings_sees_every_form() {
    let code = "// \"no\"\nlet a: &'static str = r#\"x \"y\" \\n\"#;\nf('\"', '\\'', \"a\\n\\\n   b \\\"c\\\"\", br\"d\", ttr);";
    let found = [(2, "x \"y\" \\n"), (3, "a\nb \"c\""), (4, "d")];
    assert_eq!(strings(code), found.map(|(line, text)| (line, text.to_owned())));
    assert_eq!(lines_of_shell("set -e\n\n{prelude}\n(\n{}\n)\necho \"$1\" || {\n    exit 1\n}"), 3);
    assert_eq!(lines_of_shell("a: 1\nb: 2\nc: 3\nd: 4"), 0);
}

#[test]
fn scripts_stand_in_files_that_are_looked_at() {
    let mut wrong = Vec::new();
    for source in sources().iter().filter(|source| !source.is_test) {
        let before_tests = source.whole.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for (line, text) in strings(before_tests) {
            let lines = lines_of_shell(&text);
            if lines > LONGEST {
                wrong.push(format!("{}:{line}: a script of {lines} lines: put it into a .sh file beside", source.path));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns whether a line of a script calls `sync` without `-d`. The Rust coreutils then flush all file systems, whichever files are
/// named.
fn syncs_everything(line: &str) -> bool {
    let line = if line.trim_start().starts_with('#') { "" } else { line };
    let spaced = line.replace([';', '&', '|', '(', ')', '`'], " ; ");
    let words: Vec<&str> = [";"].into_iter().chain(spaced.split_whitespace()).chain([";"]).collect();
    words.windows(3).any(|words| {
        let is_command = [";", "{", "!", "if", "then", "else", "do", "exec", "-exec", "xargs"].contains(&words[0]);
        let is_sync = words[1] == "sync" || words[1].ends_with("bin/sync");
        is_command && is_sync && words[2] != "-d"
    })
}

/// The only line that may pass files to `sync`. It checks the version first, and a test below runs it with both coreutils.
const GNU_SYNC: &str = r#"case $(sync --version 2>/dev/null) in *'(GNU coreutils)'*) find "$1" ! -type l -exec sync -- {} +; return ;; esac"#;

#[test]
fn no_script_flushes_all_file_systems() {
    for bad in ["sync", "  sync \"$a\"", "a && sync $b; c", "find . -exec sync {} +", "f() { sync -f x; }", "/bin/sync"]
    {
        assert!(syncs_everything(bad), "{bad}");
    }
    for good in
        ["sync -d \"$a\"", "# sync FILE", "fail \"could not sync $1\"", "sync_write >x", "After=time-sync.target"]
    {
        assert!(!syncs_everything(good), "{good}");
    }
    let mut paths = Vec::new();
    super::modules::walk("src".as_ref(), "sh", &mut paths);
    for directory in
        std::fs::read_dir("templates").unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_dir())
    {
        paths.extend(
            std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file()),
        );
    }
    assert!(
        paths.iter().any(|path| path.ends_with("patroni/copy")) && paths.iter().any(|path| path.ends_with("stage.sh"))
    );
    let mut scripts: Vec<(String, String)> =
        paths.iter().map(|path| (path.display().to_string(), std::fs::read_to_string(path).unwrap())).collect();
    for source in sources().iter().filter(|source| !source.is_test) {
        let strings = strings(source.whole.split("#[cfg(test)]\nmod tests {").next().unwrap());
        let inline = strings.into_iter().filter(|(_, text)| lines_of_shell(text) > 0);
        scripts.extend(inline.map(|(_, text)| (source.path.clone(), text)));
    }
    let lines = scripts.iter().flat_map(|(path, text)| text.lines().map(move |line| (path, line)));
    let wrong: Vec<_> = lines.filter(|(_, line)| line.trim() != GNU_SYNC && syncs_everything(line)).collect();
    assert!(wrong.is_empty(), "call `flush` (src/host/flush.sh) or `sync -d` instead: {wrong:#?}");
}

#[test]
fn flush_passes_files_only_to_the_sync_of_the_gnu_coreutils() {
    use std::os::unix::fs::PermissionsExt as _;

    for (version, expected) in
        [("sync (GNU coreutils) 9.1", "dd\nsync\n"), ("sync (uutils coreutils) 0.2.2", "dd\ndd\ndd\n")]
    {
        let directory = tempfile::tempdir().unwrap();
        for name in ["sync", "dd"] {
            let path = directory.path().join(name);
            let program = format!("#!/bin/sh\n[ \"$1\" != --version ] || exec echo '{version}'\necho {name} >&2\n");
            std::fs::write(&path, program).unwrap();
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
        }
        let calls = "PATH=$PWD:$PATH; mkdir tree; : >tree/file; flush tree; flush_tree tree";
        let script = format!("{}{calls}", include_str!("../../src/host/flush.sh"));
        let output = std::process::Command::new("sh").args(["-c", &script]).current_dir(&directory).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), expected, "{version}");
    }
}
