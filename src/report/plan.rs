//! Formats a plan: the protection that it removes, its changes and their effect on applications, the actions, and the totals.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::change::{arrow, controls_access, items, key};
use super::{Style, plain};
use crate::cluster::{ComponentName, NodeRole};
use crate::message::{Message, Phrase, ToMessage, msg, phrase, plural};
use crate::observe::{Observation, RunContext};
use crate::plan::{
    Action, Cause, Difference, Explanation, FileDifference, HBA_FILE, HBA_KEY, HostView, Impact, IntermediateStage,
    Reason, Summary, Verb, sensitive,
};
use crate::report::columns::Table;

/// The headings of the columns.
const HEAD: [Phrase; 4] = [phrase!("ACTION"), phrase!("ON"), phrase!("IMPACT"), phrase!("ID")];
/// Where the lines below an action begin.
const INDENT: usize = 6;

/// Returns the text of a plan.
pub fn plan(context: &RunContext<'_>, observation: &Observation, explanation: &Explanation, style: Style) -> String {
    let plan = &observation.plan;
    let difference = Difference::of(plan, &observation.hosts, context.secrets);
    let mut text = String::new();
    warn_of_losses(&mut text, explanation, style);
    if let Some(hint) = plan.recovery_hint(context.cluster) {
        paragraph(
            &mut text,
            0,
            &msg!("WARNING: data has been lost, and this plan does not restore it"),
            style,
            |line| style.bad(line),
        );
        for risk in plan.risks().filter(|risk| risk.hides_loss()) {
            item(&mut text, &risk.to_message(), style);
        }
        item(&mut text, &hint, style);
        text.push('\n');
    }
    if plan.bootstrap.is_some() {
        for line in installed(context, observation) {
            paragraph(&mut text, 2, &line, style, |line| line);
        }
        text.push('\n');
    }
    if let Some(detour) = observation.detour {
        paragraph(&mut text, 2, &stage(detour), style, |line| line);
        text.push('\n');
    }
    section(&mut text, &msg!("Changes"), &explanation.changes, style);
    section(&mut text, &msg!("What applications notice"), &explanation.effects, style);
    let mut rows: Vec<Row<'_>> = Vec::new();
    for action in &plan.actions {
        let row = Row::of(action, &difference, explanation);
        match rows.last_mut() {
            Some(last) if last.is_like(&row) => last.places.extend(row.places),
            _ => rows.push(row),
        }
    }
    let head = HEAD.map(|heading| style.translate(heading));
    let painted = |row: &Row<'_>| {
        let [what, places, impact, id] = row.cells(style);
        let impact = match row.impact {
            Impact::None | Impact::Reload => style.faint(impact),
            Impact::RestartReplica => style.warning(impact),
            _ => style.bad(impact),
        };
        [what, places, impact, style.faint(id)]
    };
    let mut lines = aligned(&[head].into_iter().chain(rows.iter().map(painted)).collect::<Vec<_>>(), style).into_iter();
    if let Some(head) = lines.next().filter(|_| !rows.is_empty()) {
        let _ = writeln!(text, "{}", style.faint(format!("  {head}")));
    }
    for (row, line) in rows.iter().zip(lines) {
        let _ = writeln!(text, "  {line}");
        for change in row.access.iter().chain(&row.changes) {
            paragraph(&mut text, INDENT, change, style, |line| line);
        }
        if row.noticed {
            paragraph(&mut text, INDENT, row.effect, style, |line| style.faint(line));
        }
    }
    // An explanation already includes these notes.
    for note in sensitive(plan, &observation.hosts)
        .into_iter()
        .filter(|note| explanation.effects.is_empty() && !note.hides_loss())
    {
        paragraph(&mut text, 2, &msg!("note: {note}"), style, |line| style.warning(line));
    }
    paragraph(&mut text, 0, &sum(&plan.actions), style, |line| style.strong(line));
    text
}

/// Adds the warning about removed protection.
fn warn_of_losses(text: &mut String, explanation: &Explanation, style: Style) {
    if explanation.losses.is_empty() {
        return;
    }
    let heading = msg!("WARNING: this plan removes protection, and is refused without `--remove-protection`");
    paragraph(text, 0, &heading, style, |line| style.bad(line));
    for loss in &explanation.losses {
        item(text, &loss.text, style);
    }
    text.push('\n');
}

/// Adds a heading with its sentences, if there are any.
fn section(text: &mut String, heading: &Message, sentences: &[Message], style: Style) {
    if sentences.is_empty() {
        return;
    }
    paragraph(text, 0, heading, style, |line| style.strong(line));
    for sentence in sentences {
        item(text, sentence, style);
    }
    text.push('\n');
}

/// Adds a sentence whose further lines are indented more deeply.
fn item(text: &mut String, sentence: &Message, style: Style) {
    let _ = writeln!(text, "{}", style.hanging(4, &format!("  {}", plain(&style.translate(sentence)))));
}

/// Describes the first stage of a change that needs several.
fn stage(detour: IntermediateStage) -> Message {
    let first = match detour {
        IntermediateStage::Version { component, first, then } => {
            msg!("{component} changes to version {first} on the way to {then}", component = component.title())
        }
        IntermediateStage::Certificates => msg!("etcd accepts connections both with and without a certificate"),
        IntermediateStage::Checks => msg!("HAProxy checks Patroni both with and without TLS"),
        IntermediateStage::Logins => {
            msg!("the cluster's internal roles can log in both with and without a certificate")
        }
        IntermediateStage::Servers => msg!("every PostgreSQL server gets a certificate from the cluster's CA"),
        IntermediateStage::Authorities => {
            return msg!("certificate rotation, step 1 of 3: all nodes trust both the old and the new CA");
        }
        IntermediateStage::NewCertificates => {
            return msg!(
                "certificate rotation, step 2 of 3: all nodes present the new certificates; clients that verify them must already trust the new CA"
            );
        }
    };
    msg!("this change takes several stages, and this plan shows the first: {first}")
}

/// The description, nodes, impact and id of a row.
type Cells = [String; 4];

/// Aligns the table of actions. A narrow terminal loses the ids first, then the alignment.
fn aligned(rows: &[Cells], style: Style) -> Vec<String> {
    let width = style.width.map(|width| width.saturating_sub(2));
    let table = Table::new(rows.iter().cloned()).narrowed(width, &[3]);
    if table.fits(width) { table.lines() } else { rows.iter().map(|cells| cells[..3].join("  ")).collect() }
}

/// Adds a text, translated, wrapped and indented.
fn paragraph(whole: &mut String, indent: usize, text: &Message, style: Style, painted: impl Fn(String) -> String) {
    for line in style.lines(indent, &plain(&style.translate(text))) {
        let _ = writeln!(whole, "{}", painted(line));
    }
}

/// What a new cluster consists of, and what was worked out for it.
fn installed(context: &RunContext<'_>, observation: &Observation) -> Vec<Message> {
    let cluster = context.cluster;
    let nodes: Vec<String> = cluster.nodes.iter().map(|node| node.name.to_string()).collect();
    let first = cluster.database_nodes().next().and_then(|node| observation.hosts.get(&node.name));
    let Some(HostView { facts: Some(facts), postgresql, .. }) = first else { return Vec::new() };
    let mut programs: Vec<String> = Vec::new();
    for component in ComponentName::ALL {
        let wanted = cluster.running(component).next().and_then(|node| observation.desired.nodes.get(&node.name));
        let own = wanted.into_iter().flat_map(|wanted| &wanted.programs).filter(|one| one.component == component);
        programs.extend(own.map(|program| format!(", {} {}", component.title(), program.version)));
    }
    let parameter = |name: &str| {
        let value = observation.desired.dcs.pointer(&format!("/postgresql/parameters/{name}"))?;
        Some(format!("{name} {}", value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
    };
    let parameters: Vec<String> =
        ["shared_buffers", "effective_cache_size", "max_connections"].into_iter().filter_map(parameter).collect();
    let parameters = parameters.join(", ");
    let candidate = cluster.vip_candidates().find_map(|node| observation.facts_of(&node.name));
    let entry = match cluster.vip().zip(candidate) {
        Some((vip, facts)) => msg!(
            "VIP {address}/{prefix} on {interface}; {parameters}",
            address = vip.address,
            prefix = facts.prefix,
            interface = facts.interface
        ),
        None => msg!("clients connect to {hosts}; {parameters}", hosts = cluster.entry_hosts().join(", ")),
    };
    let roles = NodeRole::ALL.into_iter().filter(|_| !cluster.has_default_roles()).filter_map(|role| {
        let names: Vec<&str> = cluster.with_role(role).map(|node| node.name.as_str()).collect();
        (!names.is_empty()).then(|| Message::verbatim(format!("{role}: {}", names.join(", "))))
    });
    let head =
        msg!("new cluster {name} on {nodes} ({os})", name = cluster.name, nodes = nodes.join(", "), os = facts.os);
    let software = Message::verbatim(format!("PostgreSQL {postgresql}{}", programs.concat()));
    let source = cluster.migrate.as_ref().map(|migration| migration.source.join(", "));
    let site = cluster.other_site().map(|other| other.site_name().to_owned());
    let standby = source.or(site).map(|source| msg!("a standby cluster, with a copy of the data of {source}"));
    [head].into_iter().chain(standby).chain(roles).chain([software, entry]).collect()
}

/// The same action on one or several nodes.
struct Row<'a> {
    /// The action's id without its node.
    id: &'a str,
    description: Message,
    places: Vec<Message>,
    impact: Impact,
    effect: &'a Message,
    noticed: bool,
    /// Changes of who may connect. These are never abbreviated.
    access: Vec<Message>,
    changes: Vec<Message>,
}

impl<'a> Row<'a> {
    fn of(action: &'a Action, difference: &Difference, explanation: &Explanation) -> Self {
        Self {
            id: action.id.split_once('/').map_or(&action.id, |(_, id)| id),
            description: action.description(),
            places: vec![action.node().map_or_else(|| msg!("cluster"), Message::verbatim)],
            impact: action.impact,
            effect: &action.effect,
            noticed: action.is_noticed() && !explanation.effects.contains(&action.effect),
            access: access(action, difference, explanation),
            changes: changes(action, difference, explanation),
        }
    }

    fn is_like(&self, other: &Self) -> bool {
        (self.id, self.impact, self.effect) == (other.id, other.impact, other.effect)
            && (&self.access, &self.changes) == (&other.access, &other.changes)
    }

    fn cells(&self, style: Style) -> Cells {
        let places: Vec<String> = self.places.iter().map(|place| style.translate(place)).collect();
        [style.translate(&self.description), places.join(", "), self.impact.to_string(), self.id.to_owned()]
    }
}

/// Returns the rules of `pg_hba.conf` and the entries of HAProxy's allowlist that an action adds or removes.
fn access(action: &Action, difference: &Difference, explanation: &Explanation) -> Vec<Message> {
    let rules = difference.hba_of(action);
    let mut lines: Vec<Message> =
        rules.iter().filter_map(|one| items(HBA_FILE, &one.from, &one.to)).flatten().collect();
    for file in difference.files_of(action) {
        let is_explained = explanation.lists_allowed_clients && file.cause == Cause::Inventory;
        let is_shown = |name: &str| if name == HBA_KEY { rules.is_empty() } else { !is_explained };
        let keys = file.keys.iter().filter(|(name, _)| controls_access(name) && is_shown(name));
        let changes = keys.flat_map(|(name, values)| key(name, values));
        lines.extend(changes.map(|change| Reason::in_file(name(file), change).to_message()));
    }
    lines
}

/// Returns the lines for Patroni's own settings in the DCS. The explanation lists the parameters of PostgreSQL.
fn settings(action: &Action, difference: &Difference) -> Vec<Message> {
    let mut lines = Vec::new();
    for (setting, value) in difference.settings.iter().zip(difference.values(action)) {
        let key = &setting.path;
        if key.starts_with("postgresql.parameters.") {
            continue;
        }
        let change = arrow(setting.from.as_deref().unwrap_or_default(), setting.to.as_deref().unwrap_or_default());
        let line = || vec![msg!("{key} {change}")];
        lines.extend(items(key, &value.from, &value.to).unwrap_or_else(line));
        if setting.path == HBA_KEY {
            lines.push(msg!(
                "these rules in the dynamic configuration have no effect, because patroni.yml overrides them"
            ));
        }
    }
    lines
}

/// Returns the reasons of an action, and the names of its files. `quorate diff` shows the lines of the files.
fn changes(action: &Action, difference: &Difference, explanation: &Explanation) -> Vec<Message> {
    if action.verb() == Verb::Patch {
        return settings(action, difference);
    }
    let files: Vec<&FileDifference> = difference.files_of(action).collect();
    let shown: BTreeSet<&str> =
        files.iter().filter(|file| file.created || !file.keys.is_empty()).map(|file| name(file)).collect();
    let others = action.why.iter().filter(|why| why.file.as_deref().is_none_or(|file| !shown.contains(file)));
    let others = others.map(ToMessage::to_message).filter(|why| !explanation.changes.contains(why));
    let mut lines: Vec<Message> = match action.verb() {
        Verb::Unmanage | Verb::Prepare | Verb::Recover => others.collect(),
        Verb::Sql | Verb::CreateExtensions | Verb::UpdateExtensions | Verb::RestartDatabase | Verb::Switchover => {
            vec![Message::list(others)]
        }
        _ => vec![Message::clauses(others)],
    };
    lines.retain(|line| !line.is_empty());
    let new: BTreeSet<&str> = files.iter().filter(|file| file.created).map(|file| name(file)).collect();
    if !new.is_empty() {
        let (count, files) = (new.len(), new.iter().copied().collect::<Vec<_>>().join(", "));
        lines.push(plural!(count, "new file: {files}", "new files: {files}"));
    }
    let changed: Vec<&str> = shown.difference(&new).copied().collect();
    if !changed.is_empty() {
        lines.push(plural!(
            changed.len(),
            "changed file: {files}",
            "changed files: {files}",
            files = changed.join(", ")
        ));
    }
    lines
}

fn name(file: &FileDifference) -> &str {
    file.path.rsplit('/').next().unwrap_or(&file.path)
}

fn sum(actions: &[Action]) -> Message {
    let summary = Summary::of(actions);
    let affects_clients = actions.iter().any(|action| action.impact == summary.impact && action.affects_clients);
    let meaning = match summary.impact {
        Impact::RestartReplica if !affects_clients => msg!("services restart without interrupting clients"),
        Impact::Outage if actions.iter().any(Action::changes_entry_address) => {
            msg!("clients must use the new address or port")
        }
        impact => impact.description(),
    };
    let counts = Message::list([
        plural!(summary.actions, "{count} action", "{count} actions"),
        plural!(summary.files, "{count} file", "{count} files"),
        plural!(summary.reloads, "{count} reload", "{count} reloads"),
        plural!(summary.restarts, "{count} restart", "{count} restarts"),
        plural!(summary.switchovers, "{count} switchover", "{count} switchovers"),
    ]);
    let impact = msg!("impact: {class} ({meaning})", class = summary.impact.as_str());
    // The lower bound is one second for each pause.
    let pauses = summary.write_pause_s.map(|(pauses, _)| match pauses {
        1 => msg!("writes stop for a few seconds"),
        _ => msg!("writes stop {pauses} times, for a few seconds each"),
    });
    Message::clauses([counts, impact].into_iter().chain(pauses))
}
