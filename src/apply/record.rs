//! What a run leaves on the hosts about itself: who it was, what it did, and the generation that it proved.

use std::collections::BTreeMap;
use std::time::SystemTime;

use serde_json::json;

use super::{ApplyError, Run, step};
use crate::cluster::sha256;
use crate::component;
use crate::host::journal::{ActionState, Record};
use crate::host::{Command, Fleet, Holder, Host, generations, journal, random_hex};
use crate::message::{ToMessage, msg};
use crate::observe::{Events, ObserveError, Operator};
use crate::plan::{self, Applied, Detour, HostView, PROBING, REMEMBERED, role_mark};

/// Now, as RFC 3339 in UTC.
pub(super) fn now() -> String {
    humantime::format_rfc3339_seconds(SystemTime::now()).to_string()
}

/// Whether the files on the way are no state that anybody would go back to. New certificates are: they wait for a host that is away, while other
/// changes are made.
const fn is_step(detour: &Detour) -> bool {
    !matches!(detour, Detour::Authorities | Detour::NewCertificates)
}

/// Who takes the lock, with a new name for the run.
pub(super) fn holder(operator: &Operator) -> Result<Holder, ApplyError> {
    let run = random_hex::<4>().map_err(ObserveError::from)?;
    let Operator { user, machine, command, .. } = operator;
    Ok(Holder::new(&run, user, machine, &now(), command).map_err(ObserveError::from)?)
}

impl Run<'_> {
    /// The number of the generation that this run will make.
    pub(super) fn generation(&self) -> u32 {
        let applied = self.observation.states().filter_map(|node| node.applied.as_ref());
        // A step on the way is no state that anybody asked for.
        let towards = Some(sha256(self.context.operator.inventory.as_bytes()));
        let next = |applied: &Applied| applied.generation.saturating_add(u32::from(applied.step != towards));
        applied.map(next).max().unwrap_or(1)
    }

    /// Writes into every host's journal what is about to be done, and the generation that it will make, if any.
    pub(super) async fn begins(&self, generation: Option<u32>) -> Result<(), ApplyError> {
        let (operator, plan) = (self.context.operator, &self.observation.plan);
        let record = Record::Begin {
            run: self.id.clone(),
            at: now(),
            who: format!("{}@{}", operator.user, operator.machine),
            command: operator.command.clone(),
            inventory: sha256(operator.inventory.as_bytes()),
            generation,
            actions: plan.actions.iter().map(|action| action.id.clone()).collect(),
            sensitive: plan::sensitive(plan, &self.observation.hosts)
                .iter()
                .map(|change| change.to_message().english().to_owned())
                .collect(),
        };
        self.write(&[record]).await
    }

    /// Writes how it ended. A host that can't be reached any more does not hide why the run failed.
    pub(super) async fn ends<T>(&self, done: &Result<T, ApplyError>) -> Result<(), ApplyError> {
        let (exit, result) = match done {
            Ok(_) => (0, "ok".to_owned()),
            Err(error) => (i32::from(error.exit_code()), self.context.secrets.redact(&error.to_string())),
        };
        let mut records: Vec<Record> = Vec::new();
        for (id, state) in self.events.actions() {
            let state = match (state, done) {
                (ActionState::Failed, Err(ApplyError::RolledBack { .. })) => ActionState::RolledBack,
                (state, _) => state,
            };
            records.push(Record::Action { run: self.id.clone(), at: now(), id, state });
        }
        records.push(Record::End { run: self.id.clone(), at: now(), exit, result });
        let written = self.write(&records).await;
        if done.is_ok() { written } else { Ok(()) }
    }

    async fn write(&self, records: &[Record]) -> Result<(), ApplyError> {
        let written = self.fleet.hosts().map(|host| step(self.events, host, journal::append(records)));
        let mut written = super::all(written).await;
        // What an operator asks has no files. It may be about a host whose disk takes nothing any more: the others remember it.
        if self.observation.plan.nodes.is_empty() && written.iter().any(Result::is_ok) {
            written.retain(|one| !matches!(one, Err(ApplyError::Step(_))));
        }
        written.into_iter().try_for_each(|one| one.map(drop))
    }

    /// Keeps what was proven as a generation on every host.
    pub(super) async fn keep(&self) -> Result<u32, ApplyError> {
        let number = self.generation();
        let salt = random_hex::<16>().map_err(ObserveError::from)?;
        let desired = &self.observation.desired;
        let roles: BTreeMap<&String, String> =
            desired.roles.iter().map(|(name, content)| (name, role_mark(&salt, content.expose()))).collect();
        let operator = self.context.operator;
        let record = json!({
            "generation": number,
            "step": self.observation.detour.filter(is_step).map(|_| sha256(operator.inventory.as_bytes())),
            "run": self.id,
            "at": now(),
            "who": format!("{}@{}", operator.user, operator.machine),
            "command": operator.command,
            "quorate": env!("CARGO_PKG_VERSION"),
            "build": env!("QUORATE_VERSION"),
            "versions": component::versions(desired, self.observation.hosts.values().map(|host| host.postgresql).max()),
            "salt": salt,
            "roles": roles,
        })
        .to_string();
        super::on_all(self.fleet, |host| {
            let files = desired.nodes.get(&host.name).map(|node| node.files.as_slice()).unwrap_or_default();
            let paths: Vec<String> = files.iter().map(|file| file.path.clone()).collect();
            let settings = desired.dcs.to_string();
            let keep = generations::write(number, &record, &operator.inventory, &settings, paths);
            let remember = self.remember(host);
            async move {
                let (kept, remembered) = tokio::join!(step(self.events, host, keep), step(self.events, host, remember));
                kept.and(remembered).map(drop)
            }
        })
        .await?;
        Ok(number)
    }

    /// Lets a host remember what it was asked, so that the next look needs one question.
    fn remember(&self, host: &Host) -> Command {
        const REMEMBER: &str = r#"
printf '%s' "$2" >"$1.new" && mv -f "$1.new" "$1" && printf '%s %s\n' "$4" "$5" >"$3.new" && mv -f "$3.new" "$3""#;
        let words = |seen: &HostView| [&seen.question, &seen.python, &seen.programs].map(String::clone);
        let [question, python, programs] = self.observation.hosts.get(&host.name).map(words).unwrap_or_default();
        let args = [REMEMBERED.to_owned(), question, PROBING.to_owned(), python, programs];
        Command::new("remember", msg!("saving state for the next run"), REMEMBER).args(args)
    }
}

/// Takes former secrets off the hosts, with the former versions of files that hold them.
///
/// # Errors
/// [`ApplyError`]: another run has the lock, or a host fails.
pub async fn forget_old(operator: &Operator, fleet: &mut Fleet, events: &Events) -> Result<(), ApplyError> {
    fleet.lock(&holder(operator)?).await.map_err(super::locked)?;
    let command =
        Command::new("forget-old", msg!("removing previous secrets from the hosts"), include_str!("forget-old.sh"));
    let done = super::on_all(fleet, |host| async { step(events, host, command.clone()).await.map(drop) }).await;
    fleet.unlock().await;
    done
}
