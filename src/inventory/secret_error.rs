//! The errors of reading secrets, and their hints.

use std::path::{Path, PathBuf};

use super::diagnostic::Code;
use super::secrets_edit::quoted_secret_key;
use super::secrets_file::Malformed;
use crate::cluster::shell_path;

/// Why a secret could not be read. No variant holds a secret's value.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The operating system gave no random bytes.
    #[error("the operating system gave no random bytes: {0}")]
    Random(getrandom::Error),
    /// A file can't be read.
    #[error("{} can't be read: {}: {source}", subject(key), file.display())]
    File {
        /// The secret's key.
        key: String,
        /// The file.
        file: PathBuf,
        /// What the operating system said.
        source: std::io::Error,
        /// What to do.
        help: String,
    },
    /// Others may read a file that holds secrets.
    #[error("{} holds secrets and may be read by others (mode {mode:04o})", file.display())]
    Permissions {
        /// The file.
        file: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// The secrets file is not a flat list of `key: "value"`.
    #[error("{}:{line}: {problem}", file.display())]
    Format {
        /// The file.
        file: PathBuf,
        /// The line.
        line: usize,
        /// The column, from 1.
        column: usize,
        /// The code of the same error in an inventory.
        code: Code,
        /// What is wrong with it, without its text.
        problem: String,
    },
    /// The secrets file lacks secrets.
    #[error("{} has no {}", file.display(), listed(keys))]
    Missing {
        /// The file.
        file: PathBuf,
        /// The keys that it lacks.
        keys: Vec<String>,
        /// The first line with a key that the inventory does not use. It may be a misspelling of a missing key.
        unused_line: Option<usize>,
    },
    /// An environment variable is not set.
    #[error("the secret `{key}` is read from the file that ${variable} names, and ${variable} is not set")]
    Variable {
        /// The secret's key.
        key: String,
        /// The variable.
        variable: String,
    },
    /// A command did not end well.
    #[error("the command for {} failed: {program}: {problem}", subject(key))]
    Command {
        /// The secret's key.
        key: String,
        /// The program, without its arguments.
        program: String,
        /// How it ended.
        problem: String,
    },
    /// A value is not fit to be a secret.
    #[error("the secret `{key}` from {origin} {problem}")]
    Unfit {
        /// The secret's key.
        key: String,
        /// Where it was read from.
        origin: String,
        /// Why it is not fit, without its text.
        problem: &'static str,
    },
}

/// Lists the first keys, as they are written in a secrets file.
fn listed(keys: &[String]) -> String {
    const SHOWN: usize = 20;
    let shown = keys.iter().take(SHOWN).map(|key| quoted_secret_key(key)).collect::<Vec<_>>().join(", ");
    if keys.len() > SHOWN { format!("{shown} and {} more", keys.len() - SHOWN) } else { shown }
}

impl Malformed {
    /// Returns the error for a file.
    pub(super) fn in_file(self, file: &Path) -> SecretError {
        let Self { span, code, problem } = self;
        SecretError::Format { file: file.to_owned(), line: span.line, column: span.column + 1, code, problem }
    }
}

impl SecretError {
    /// Says what to do next; nobody can where the operating system itself fails.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Random(_) => return None,
            Self::File { help, .. } => help.clone(),
            Self::Permissions { file, .. } => {
                format!("`chmod 600 {}`; if others may have read it, make new secrets", shell_path(file))
            }
            Self::Format { code: Code::NOT_UTF8, .. } => "save the file as UTF-8; keep a copy first".to_owned(),
            Self::Format { code: Code::DUPLICATE_KEY, .. } => "delete one of the two lines".to_owned(),
            Self::Format { code: Code::TOO_DEEP, .. } => "check that the inventory names the right file".to_owned(),
            Self::Format { .. } => {
                "write one secret per line, and quote the password: `superuser: '…'`; write a `'` in it twice".to_owned()
            }
            Self::Missing { unused_line: Some(line), .. } => format!(
                "the inventory does not use the key in line {line}; correct it if it is misspelt. Otherwise, `quorate secrets add` writes random values"
            ),
            Self::Missing { .. } => {
                "`quorate secrets add` writes random ones; or add them by hand, each as `KEY: \"…\"`".to_owned()
            }
            Self::Variable { variable, .. } => format!("export {variable}=PATH"),
            Self::Command { .. } => "run it by hand and see what it says".to_owned(),
            Self::Unfit { .. } => {
                "use printable ASCII characters without blanks; or take it out, and `quorate secrets add` writes a random one".to_owned()
            }
        })
    }
}

/// What a file of secrets holds, in a sentence: one secret, or (key `secrets`) those of the secrets file.
fn subject(key: &str) -> String {
    if key == "secrets" { "the secrets file".to_owned() } else { format!("the secret `{key}`") }
}
