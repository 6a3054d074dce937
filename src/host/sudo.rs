//! How a login becomes root. What sudo runs is `timeout` alone (and `sh` where somebody works by hand): it need not allow more.

use std::sync::OnceLock;
use std::time::Duration;

use openssh::{Session, Stdio};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::HostError;
use crate::cluster::{Secret, Ssh, Sudo};
use crate::message::{Message, msg};

/// Becomes root if the login is not, and bounds the time there. Single quotes keep it whole in any login shell. Whoever owns the first
/// process is root; the shell can tell that by itself, without `id`.
const FREE: &str = r#"if [ -O /proc/1 ]; then exec timeout -k 10 "$1" /bin/sh -c "$0"; fi; exec sudo -n timeout -k 10 "$1" /bin/sh -c "$0""#;

/// The same where sudo asks for a password, which is the first line of the input.
const BY_PASSWORD: &str = r#"exec sudo -k -S -p "" timeout -k 10 "$1" /bin/sh -c "$0""#;

/// Says whether a password is needed at all, and tries it once if so: sudo would take what follows it for two more tries, and hosts lock
/// accounts by such. The login shell may have printed something before, so its own words are lines that no shell greets with.
const TRY: &str = r#"IFS= read -r word; export LC_ALL=C; if [ -O /proc/1 ] || sudo -k -n timeout 9 true 2>/dev/null; then echo; echo =free; exit 0; fi; printf "%s\n" "$word" | sudo -k -S -p "" timeout 9 printf "\n=taken\n""#;
/// By what sudo and its successor in Rust tell of a wrong password. Whoever may not use sudo at all, or has to set a new password, hears another word.
const WRONG: [&str; 4] = ["incorrect password", "try again", "uthentication fail", "incorrect authentication"];

/// How long that may take: some hosts ask another machine, or somebody's telephone.
const LIMIT: Duration = Duration::from_secs(30);

/// The operator's password on the hosts: one fact of the process, for every connection that it makes.
static PASSWORD: OnceLock<Secret> = OnceLock::new();

/// Returns the lines of sudoers that allow a login all that is run here. The exemption from `requiretty` is a comment: no
/// supported system sets that option by default, and sudo-rs does not know it.
pub fn sudoers(user: &str, sudo: Sudo) -> String {
    let tag = if sudo == Sudo::Free { "NOPASSWD: " } else { "" };
    // In quotes, a name in capitals is not taken for an alias.
    format!(
        "# Enable the next line only if the host sets `requiretty`. sudo-rs rejects the line.\n\
         # Defaults:\"{user}\" !requiretty\n\
         \"{user}\" ALL=(root) {tag}/usr/bin/timeout, /bin/sh\n"
    )
}

/// Gives the password for hosts whose sudo asks for one. The first counts.
pub fn give_sudo_password(password: Secret) {
    let _ = PASSWORD.set(password);
}

/// Returns whether [`give_sudo_password`] was called.
pub fn has_sudo_password() -> bool {
    PASSWORD.get().is_some()
}

/// What became of the password on the first host that judged it. One that was wrong is sent to no other, and not again.
static TRIED: Mutex<Option<bool>> = Mutex::const_new(None);

/// How one host's login becomes root.
#[derive(Clone, Copy)]
pub(super) struct Root {
    /// The script that does it; `$0` is what root shall run, `$1` how many seconds it may take.
    pub(super) script: &'static str,
    password: Option<&'static Secret>,
}

impl Root {
    /// Finds out how it does on a host that was connected to.
    pub(super) async fn of(ssh: &Ssh, session: &Session, host: &str) -> Result<Self, HostError> {
        let free = Self { script: FREE, password: None };
        let Some(password) = PASSWORD.get().filter(|_| ssh.sudo == Sudo::Password) else { return Ok(free) };
        let refused = async |reason: Message| HostError::Privilege {
            host: host.to_owned(),
            login: login(ssh.user.as_deref(), session).await,
            reason,
        };
        let tried = TRIED.lock().await;
        if *tried == Some(false) {
            return Err(refused(msg!(
                "sudo has already rejected this password; it was not sent again, to avoid locking the account"
            ))
            .await);
        }
        // As soon as one host has taken it, none waits for another.
        let first = tried.is_none().then_some(tried);
        let Ok(answer) = timeout(LIMIT, answer(session, password)).await else {
            return Err(refused(msg!("timed out waiting for sudo to check the password")).await);
        };
        let (code, told, said) = answer
            .ok_or_else(|| HostError::Lost { host: host.to_owned(), step: msg!("checking the sudo password") })?;
        let told = told.lines().rfind(|line| line.starts_with('=')).filter(|_| code == Some(0));
        let wrong = told.is_none() && WRONG.iter().any(|word| said.contains(word));
        if let Some(mut tried) = first.filter(|_| wrong || told == Some("=taken")) {
            *tried = Some(!wrong);
        }
        match told {
            Some("=taken") => Ok(Self { script: BY_PASSWORD, password: Some(password) }),
            Some("=free") => Ok(free),
            _ => {
                // After a wrong password, sudo-rs asks again, and its last line is about the missing second answer.
                let rejection = said.lines().rfind(|line| WRONG.iter().any(|word| line.contains(word)));
                let last_line = rejection.or_else(|| said.lines().rfind(|line| !line.trim().is_empty()));
                Err(refused(last_line.map_or_else(|| msg!("sudo rejected the password"), Message::verbatim)).await)
            }
        }
    }

    /// Returns the line that goes before all other input.
    pub(super) fn line(self) -> String {
        self.password.map_or_default(|password| format!("{}\n", password.expose()))
    }
}

/// Returns the login's user name. If the inventory names none, ssh's configuration chose it, and the host is asked.
pub(super) async fn login(user: Option<&str>, session: &Session) -> String {
    if let Some(user) = user {
        return user.to_owned();
    }
    let output = timeout(Duration::from_secs(5), session.command("id").arg("-un").output()).await;
    let output = output.ok().and_then(Result::ok).filter(|output| output.status.success());
    // The login shell may print a greeting first.
    let name = output.and_then(|output| String::from_utf8_lossy(&output.stdout).lines().next_back().map(str::to_owned));
    name.unwrap_or_else(|| "YOUR_LOGIN".to_owned())
}

/// What became of a try: exit code, output, errors. `None` if the connection broke.
async fn answer(session: &Session, password: &Secret) -> Option<(Option<i32>, String, String)> {
    let mut command = session.command("/bin/sh");
    command.args(["-c", TRY]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().await.ok()?;
    let mut to = child.stdin().take()?;
    let _ = to.write_all(format!("{}\n", password.expose()).as_bytes()).await;
    drop(to);
    let output = child.wait_with_output().await.ok()?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Some((output.status.code(), text(&output.stdout), text(&output.stderr)))
}
