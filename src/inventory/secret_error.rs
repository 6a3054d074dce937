//! The errors of reading secrets, with their hints.

use std::path::{Path, PathBuf};

use super::code::Code;
use super::secrets_edit::quoted_secret_key;
use super::secrets_file::Malformed;
use crate::cluster::shell_path;
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, plural};

/// The key that stands for the whole secrets file in an error.
pub(super) const WHOLE_FILE: &str = "secrets";

/// Why a secret could not be read. No variant holds a secret's value.
#[derive(Debug)]
pub enum SecretError {
    /// The operating system returned no random bytes.
    Random(getrandom::Error),
    /// The requested secrets must not be added or rotated.
    Refused {
        /// The reason.
        problem: Message,
        /// What to do instead.
        hint: Message,
    },
    /// A file could not be read.
    File {
        /// The secret's key.
        key: String,
        /// The file.
        file: PathBuf,
        /// The cause.
        cause: Message,
        /// What to do.
        help: Message,
    },
    /// Other users can access a file that contains secrets.
    Permissions {
        /// The file.
        file: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// The secrets file is not a flat list of `key: "value"`.
    Format {
        /// The file.
        file: PathBuf,
        /// The line.
        line: usize,
        /// The column, from 1.
        column: usize,
        /// The code of the same error in an inventory.
        code: Code,
        /// The fault in the line, without the line's text.
        problem: Message,
    },
    /// The secrets file lacks secrets.
    Missing {
        /// The file.
        file: PathBuf,
        /// The keys that it lacks.
        keys: Vec<String>,
        /// The first line with a key that the inventory does not use. It may be a misspelling of a missing key.
        unused_line: Option<usize>,
    },
    /// An environment variable is not set.
    Variable {
        /// The secret's key.
        key: String,
        /// The variable.
        variable: String,
    },
    /// A command failed.
    Command {
        /// The secret's key.
        key: String,
        /// The program, without its arguments.
        program: String,
        /// How it failed.
        problem: Message,
    },
    /// A value is not valid as a secret.
    Unfit {
        /// The secret's key.
        key: String,
        /// Where it was read from.
        origin: Message,
        /// Why it is not valid, without its text.
        problem: Phrase,
    },
}

impl ToMessage for SecretError {
    fn to_message(&self) -> Message {
        match self {
            Self::Refused { problem, .. } => problem.clone(),
            Self::Random(error) => msg!("could not get random bytes from the operating system: {error}"),
            Self::File { key, file, cause, .. } if key == WHOLE_FILE => {
                msg!("could not read the secrets file {file}: {cause}", file = file.display())
            }
            Self::File { key, file, cause, .. } => {
                msg!("could not read the secret `{key}` from {file}: {cause}", file = file.display())
            }
            Self::Permissions { file, mode } => msg!(
                "{file} contains secrets, but other users have access to it (mode {mode})",
                file = file.display(),
                mode = format!("{mode:04o}")
            ),
            Self::Format { file, line, problem, .. } => {
                Message::concat([Message::verbatim(format!("{}:{line}: ", file.display())), problem.clone()])
            }
            Self::Missing { file, keys, .. } => plural!(
                keys.len(),
                "a secret is missing from {file}: {keys}",
                "secrets are missing from {file}: {keys}",
                file = file.display(),
                keys = listed(keys)
            ),
            Self::Variable { key, variable } => {
                msg!("could not read the secret `{key}`: the environment variable ${variable} is not set")
            }
            Self::Command { key, program, problem } if key == WHOLE_FILE => {
                msg!("the command that prints the secrets file failed: {program}: {problem}")
            }
            Self::Command { key, program, problem } => {
                msg!("the command that prints the secret `{key}` failed: {program}: {problem}")
            }
            Self::Unfit { key, origin, problem } => msg!("invalid secret `{key}` in {origin}: {problem}"),
        }
    }
}

impl_error!(SecretError);

impl SecretError {
    /// Returns what to do next. There is no hint if the operating system itself fails.
    pub fn hint(&self) -> Option<Message> {
        Some(match self {
            Self::Random(_) => return None,
            Self::Refused { hint, .. } => hint.clone(),
            Self::File { help, .. } => help.clone(),
            Self::Permissions { file, .. } => msg!(
                "Run `chmod 600 {file}`. If another user may have read the file, replace its secrets (docs/guides/change.md).",
                file = shell_path(file)
            ),
            Self::Format { code: Code::NOT_UTF8, .. } => msg!("Make a copy of the file, then save it as UTF-8."),
            Self::Format { code: Code::DUPLICATE_KEY, .. } => msg!("Delete one of the two lines."),
            Self::Format { code: Code::TOO_DEEP, .. } => check_the_path(),
            Self::Format { .. } => {
                msg!(
                    "Write one secret per line, as `superuser: '…'`. If the password contains a `'`, write that character twice."
                )
            }
            Self::Missing { unused_line: Some(line), .. } => msg!(
                "The inventory does not use the key in line {line} of the secrets file. Correct that key if it is misspelled. Otherwise, run `quorate secrets add` to generate random values for the missing secrets."
            ),
            Self::Missing { .. } => {
                msg!(
                    "Run `quorate secrets add` to generate random values for the missing secrets, or add each one to the secrets file as `KEY: \"…\"`. If the cluster already uses such a secret, run `quorate secrets recover` instead."
                )
            }
            Self::Variable { variable, .. } => {
                msg!("Run `export {variable}=PATH` with the path of the file that contains the secret.")
            }
            Self::Command { .. } => msg!("Run the command manually and check its error output."),
            Self::Unfit { .. } => msg!(
                "Use printable ASCII characters without spaces. To generate a random value instead, delete the secret and run `quorate secrets add`."
            ),
        })
    }
}

impl Malformed {
    /// Returns the error for this problem in a file.
    pub(super) fn in_file(self, file: &Path) -> SecretError {
        let Self { span, code, problem } = self;
        SecretError::Format { file: file.to_owned(), line: span.line, column: span.column + 1, code, problem }
    }
}

/// Lists the first keys, as they are written in a secrets file.
fn listed(keys: &[String]) -> Message {
    const SHOWN: usize = 20;
    let shown = keys.iter().take(SHOWN).map(|key| quoted_secret_key(key)).collect::<Vec<_>>().join(", ");
    if keys.len() > SHOWN {
        msg!("{shown} and {count} more", count = keys.len() - SHOWN)
    } else {
        Message::verbatim(shown)
    }
}

/// Returns the hint for a file that is too large to be a file of secrets.
pub(super) fn check_the_path() -> Message {
    msg!("Check that the inventory names the right file.")
}

/// Returns the hint for a file of secrets that could not be read. It suggests a new file only if none exists, because an existing
/// one may contain all passwords.
pub(super) fn how_to_read(key: &str, path: &Path, cause: std::io::ErrorKind) -> Message {
    match cause {
        std::io::ErrorKind::PermissionDenied => {
            msg!("Run quorate as the owner of the file, or ask the owner for your own copy (mode 0600).")
        }
        std::io::ErrorKind::NotFound if key == WHOLE_FILE => msg!(
            "If the cluster is already installed, get the secrets file from the person who installed the cluster, because a new file would change all passwords. If the file is lost, run `quorate secrets recover`. For a new cluster, create an empty file with `install -m 600 /dev/null {path}` and run `quorate secrets add`. If the file is in another place, set `secrets: {{file: PATH}}` in the inventory.",
            path = shell_path(path)
        ),
        _ => msg!(
            "Check that the path names a readable file. A relative path in the inventory starts at the directory of the inventory."
        ),
    }
}
