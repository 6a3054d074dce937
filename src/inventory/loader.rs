//! The one file of this module that touches the machine: the inventory's text, and the secrets it refers to.

use std::ffi::OsString;
use std::fs;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::Purpose;
use super::diagnostic::{Code, Diagnostic, Diagnostics};
use super::encoding::{UNDECODED, decode};
use super::limits::FILE_BYTES;
use super::secrets_edit::{self, quoted_secret_key};
use super::secrets_file::{self, Lookup, Malformed};
use super::tree::Span;
use crate::cluster::{Cluster, Secret, SecretName, SecretSource, Secrets, Tls, shell_path};

/// Reads an inventory from a file.
///
/// # Errors
/// [`Diagnostics`]: that the file can't be read, or all that is wrong with it.
pub fn load(path: &Path) -> Result<Cluster, Diagnostics> {
    load_text(&read_text(path)?, path)
}

/// Reads an inventory's text as if it stood in the file at `path`.
///
/// # Errors
/// [`Diagnostics`]: all that is wrong with it.
pub fn load_text(text: &str, path: &Path) -> Result<Cluster, Diagnostics> {
    load_with_warnings(text, path).map(|(cluster, _)| cluster)
}

/// Like [`load_text`], and also returns the warnings.
///
/// # Errors
/// [`Diagnostics`]: all errors in the inventory.
pub fn load_with_warnings(text: &str, path: &Path) -> Result<(Cluster, Diagnostics), Diagnostics> {
    load_for(Purpose::Change, text, path)
}

/// Like [`load_with_warnings`], for a given purpose.
///
/// # Errors
/// [`Diagnostics`]: all errors in the inventory.
pub fn load_for(purpose: Purpose, text: &str, path: &Path) -> Result<(Cluster, Diagnostics), Diagnostics> {
    // Paths in the inventory start at its folder, whatever the current folder is later.
    let file = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    super::parse_at(text, path, &file, look, purpose)
}

/// Reads an earlier inventory of a cluster, which the hosts have kept; `shown` is what messages call it. No file that it names is looked
/// at, and nothing that it says of this machine counts ([`Cluster::on_the_side_of`]).
///
/// # Errors
/// [`Diagnostics`]: all that is wrong with it.
pub fn load_former(text: &str, shown: &Path, own: &Cluster) -> Result<Cluster, Diagnostics> {
    super::parse_at(text, shown, shown, |_| Ok(None), Purpose::Operate).map(|(former, _)| former.on_the_side_of(own))
}

/// The text of a file that the inventory names; certificates and requirements are far below a megabyte.
fn look(path: &Path) -> Result<Option<String>, String> {
    let bytes = read_at_most(path, FILE_BYTES as u64).map_err(|error| error.to_string())?;
    String::from_utf8(bytes).map(Some).map_err(|_| "it is no text".to_owned())
}

/// Reads an inventory's text from a file.
///
/// # Errors
/// [`Diagnostics`]: the file cannot be read, or is too large.
pub fn read_text(path: &Path) -> Result<String, Diagnostics> {
    let unreadable = |code, title: String, help: &str| {
        Diagnostics::unreadable(path, Diagnostic::new(code, Span::START, title).help(help))
    };
    let bytes = read_at_most(path, FILE_BYTES as u64 + 1).map_err(|error| {
        let title = format!("the inventory can't be read: {error}");
        unreadable(Code::UNREADABLE, title, "name another file with `-i FILE`, or write a starter with `quorate init`")
    })?;
    if bytes.len() > FILE_BYTES {
        return Err(Diagnostics::unreadable(path, super::text::too_large()));
    }
    Ok(decode(&bytes))
}

/// Reads a file, but no more than `most` bytes of it: what is no regular file may have no end.
fn read_at_most(path: &Path, most: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    fs::File::open(path)?.take(most).read_to_end(&mut bytes)?;
    Ok(bytes)
}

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
    fn in_file(self, file: &Path) -> SecretError {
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
                "write one secret per line, as `superuser: '…'`; write a `'` inside the password twice".to_owned()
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

/// Names a secret in a message. The key `secrets` stands for the whole secrets file.
fn subject(key: &str) -> String {
    if key == "secrets" { "the secrets file".to_owned() } else { format!("the secret `{key}`") }
}

/// Reads every secret that the cluster needs, from where the inventory says.
///
/// # Errors
/// [`SecretError`] says which secret, where, and what to do; it never holds a value.
pub fn read_secrets(cluster: &Cluster) -> Result<Secrets, SecretError> {
    read_secrets_with_warnings(cluster).map(|(secrets, _)| secrets)
}

/// Like [`read_secrets`], and also returns warnings about unused keys in the secrets file.
///
/// # Errors
/// [`SecretError`]; it never contains a value.
pub fn read_secrets_with_warnings(cluster: &Cluster) -> Result<(Secrets, Diagnostics), SecretError> {
    let mut secrets = Secrets::default();
    let mut from_file = Vec::new();
    for (name, source) in secrets_file::sources(cluster) {
        let key = name.key();
        let (value, origin) = match source {
            SecretSource::SecretsFile => {
                from_file.push(name);
                continue;
            }
            SecretSource::File(path) => (read_file(&key, path, 0o007)?, path.display().to_string()),
            SecretSource::EnvFile(variable) => (read_variable(&key, variable)?, format!("the file of ${variable}")),
            SecretSource::Command(words) => (run(&key, words)?, "its command".to_owned()),
        };
        secrets.insert(name, fit(&key, &origin, value)?);
    }
    if from_file.is_empty() {
        return Ok((secrets, Diagnostics::new(&cluster.secrets_file, "", Vec::new())));
    }
    let (lookup, file) = all_secrets(cluster)?;
    // Without certificates it is needed only by a cluster that still has some.
    let unneeded = |name: &SecretName| *name == SecretName::Certificates && cluster.tls == Tls::Off;
    from_file.retain(|name| lookup.get(&name.key()).is_some() || !unneeded(name));
    let missing: Vec<String> = from_file.iter().map(SecretName::key).filter(|key| lookup.get(key).is_none()).collect();
    if !missing.is_empty() {
        let unused_line = lookup.unused_keys(cluster).iter().map(|warning| warning.primary.span.line).min();
        return Err(SecretError::Missing { file, keys: missing, unused_line });
    }
    // It is there only while certificates are replaced.
    let former = SecretName::FormerCertificates;
    from_file.extend(lookup.get(&former.key()).is_some().then_some(former));
    for name in from_file {
        let key = name.key();
        let value = lookup.required(&key).map_err(|malformed| malformed.in_file(&file))?.to_owned();
        secrets.insert(name, fit(&key, &file.display().to_string(), value)?);
    }
    Ok((secrets, Diagnostics::new(&file, "", lookup.unused_keys(cluster))))
}

/// Returns the content that a secrets file has after new random values are added or replaced for the given keys. The encoding, the line
/// ends and all other lines are kept. A replaced `certificates` secret is kept as `certificates_former`. The file is not written.
///
/// # Errors
/// [`SecretError`]: the file cannot be read, or does not have one secret per line.
pub fn with_new_secrets(path: &Path, keys: &[String]) -> Result<Vec<u8>, SecretError> {
    let bytes = read_bytes("secrets", path, 0o077)?;
    let before = Lookup::parse(&decode(&bytes)).map_err(|malformed| malformed.in_file(path))?;
    let values = keys.iter().map(|key| Ok((key.clone(), secrets_file::random()?))).collect::<Result<Vec<_>, _>>()?;
    secrets_edit::with_values(&bytes, &before, &values).ok_or_else(|| {
        let line = keys.iter().find_map(|key| before.line_of(key)).unwrap_or(1);
        let problem =
            "the file cannot be updated, because it does not have each secret on a line of its own".to_owned();
        Malformed { span: Span::point(line, 0), code: Code::SYNTAX, problem }.in_file(path)
    })
}

/// Reads the operator's own password for sudo; none where the inventory names no source of it and the secrets file has none.
///
/// # Errors
/// [`SecretError`]; it never holds a value.
pub fn read_sudo_password(cluster: &Cluster) -> Result<Option<Secret>, SecretError> {
    let key = SecretName::Sudo.key();
    let value = match cluster.secret_sources.get(&key) {
        Some(SecretSource::File(path)) => Some(read_file(&key, path, 0o007)?),
        Some(SecretSource::EnvFile(variable)) => Some(read_variable(&key, variable)?),
        Some(SecretSource::Command(words)) => Some(run(&key, words)?),
        // Whoever has no secrets file can be asked.
        _ if cluster.secrets_command.is_empty() && !cluster.secrets_file.exists() => None,
        _ => all_secrets(cluster)?.0.get(&key).map(str::to_owned),
    };
    if value.as_ref().is_some_and(|value| value.contains(UNDECODED)) {
        return Err(SecretError::Unfit { key, origin: "its source".to_owned(), problem: "is in an unknown encoding" });
    }
    // It was chosen for people, and reaches nothing but sudo: one line of anything.
    Ok(value.map(|value| Secret::new(value.lines().next().unwrap_or_default().to_owned())))
}

/// Reads the secrets file, or what stands for it, and says which it was.
fn all_secrets(cluster: &Cluster) -> Result<(Lookup, PathBuf), SecretError> {
    let (text, file) = match cluster.secrets_command.first() {
        Some(program) => (run("secrets", &cluster.secrets_command)?, format!("the output of {program}").into()),
        None => (read_file("secrets", &cluster.secrets_file, 0o077)?, cluster.secrets_file.clone()),
    };
    match Lookup::parse(&text) {
        Ok(lookup) => Ok((lookup, file)),
        Err(malformed) => Err(malformed.in_file(&file)),
    }
}

/// Reads a file of secrets, unless somebody else may read it too (`others`: the mode bits that must not be set).
fn read_file(key: &str, path: &Path, others: u32) -> Result<String, SecretError> {
    let text = decode(&read_bytes(key, path, others)?);
    Ok(text.strip_prefix('\u{feff}').unwrap_or(&text).to_owned())
}

fn read_bytes(key: &str, path: &Path, others: u32) -> Result<Vec<u8>, SecretError> {
    let wrong = |source: std::io::Error| {
        let help = how_to_read(key, path, source.kind());
        SecretError::File { key: key.to_owned(), file: path.to_owned(), source, help }
    };
    let metadata = fs::metadata(path).map_err(wrong)?;
    let mode = metadata.permissions().mode() & 0o7777;
    if metadata.is_file() && mode & others != 0 {
        return Err(SecretError::Permissions { file: path.to_owned(), mode });
    }
    let bytes = read_at_most(path, FILE_BYTES as u64 + 1).map_err(wrong)?;
    if bytes.len() > FILE_BYTES {
        let message = format!("it is larger than the limit of {} MiB", FILE_BYTES >> 20);
        return Err(wrong(std::io::Error::new(std::io::ErrorKind::FileTooLarge, message)));
    }
    Ok(bytes)
}

/// Says what to do about a file of secrets that can't be read. Only where there is none may a new one be made: all passwords may be in it.
fn how_to_read(key: &str, path: &Path, why: std::io::ErrorKind) -> String {
    match why {
        std::io::ErrorKind::PermissionDenied => {
            "run quorate as the user who owns the file, or ask them for a copy of your own (mode 0600)".to_owned()
        }
        std::io::ErrorKind::FileTooLarge => "check that the inventory names the right file".to_owned(),
        std::io::ErrorKind::NotFound if key == "secrets" => format!(
            "if this cluster runs already, get this file from who installed it: another one would change all its passwords. For a new cluster, make an \
             empty one (`install -m 600 /dev/null {}`) and type `quorate secrets add`. `secrets: {{file: PATH}}` names one elsewhere",
            shell_path(path)
        ),
        _ => "the path is relative to the inventory's folder, and leads to a file that can be read".to_owned(),
    }
}

fn read_variable(key: &str, variable: &str) -> Result<String, SecretError> {
    let path: OsString = std::env::var_os(variable)
        .ok_or_else(|| SecretError::Variable { key: key.to_owned(), variable: variable.to_owned() })?;
    read_file(key, Path::new(&path), 0o007)
}

/// Runs a command without a shell and takes what it prints. Its own messages go to the terminal, not into ours.
fn run(key: &str, words: &[String]) -> Result<String, SecretError> {
    let (program, arguments) = words.split_first().map_or(("", words), |(program, rest)| (program.as_str(), rest));
    let failed = |problem: String| SecretError::Command { key: key.to_owned(), program: program.to_owned(), problem };
    let output = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        return Err(failed(output.status.to_string()));
    }
    Ok(decode(&output.stdout).trim_start_matches('\u{feff}').to_owned())
}

/// Takes a value over, without the one line break at its end that editors and commands leave there.
fn fit(key: &str, origin: &str, mut value: String) -> Result<Secret, SecretError> {
    if value.ends_with('\n') {
        value.pop();
        if value.ends_with('\r') {
            value.pop();
        }
    }
    match secrets_file::unfit(key, &value) {
        None => Ok(Secret::new(value)),
        Some(problem) => Err(SecretError::Unfit { key: key.to_owned(), origin: origin.to_owned(), problem }),
    }
}
