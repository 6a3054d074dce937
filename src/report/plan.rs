//! A plan for people: what is installed, the actions in their order with what changes and what clients notice, and the sum.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::change::{arrow, controls_access, items, key};
use super::{Style, japanese, plain};
use crate::observe::{Observation, RunContext};
use crate::plan::{
    Action, Detour, Difference, FileDifference, HBA_FILE, HBA_KEY, HostView, Impact, Reason, Summary, Verb, sensitive,
};

/// How many changes of an action are shown.
const CHANGES: usize = 12;
/// What the columns are called.
const HEAD: [&str; 3] = ["ACTION", "ON", "IMPACT"];
/// Where the lines below an action begin.
const INDENT: usize = 6;

/// The whole of it.
pub fn plan(context: &RunContext<'_>, observation: &Observation, style: Style) -> String {
    let plan = &observation.plan;
    let difference = Difference::of(plan, &observation.hosts, context.secrets);
    let mut text = String::new();
    if plan.bootstrap.is_some() {
        for line in installed(context, observation) {
            paragraph(&mut text, 2, &style.said(&line), style, |line| line);
        }
        text.push('\n');
    }
    if let Some(detour) = observation.detour {
        let rest = ": this is the first part, and the rest follows";
        let way = match detour {
            Detour::Version { component, first, then } => {
                format!("{} goes to {then} by way of {first}{rest}", component.title())
            }
            Detour::Certificates => format!("connections with and without a certificate are taken first{rest}"),
            Detour::Checks => format!("Patroni is asked with and without TLS first{rest}"),
            Detour::Logins => {
                format!("the cluster's own roles log in with and without a certificate first{rest}")
            }
            Detour::Servers => format!("every PostgreSQL shows the cluster's certificate first{rest}"),
            Detour::Authorities => {
                "new certificates, step 1 of 3: all nodes accept the old and the new ones".to_owned()
            }
            Detour::NewCertificates => {
                "new certificates, step 2 of 3: all nodes show the new ones; clients that check them need the new CA certificate by now"
                    .to_owned()
            }
        };
        paragraph(&mut text, 2, &style.said(&way), style, |line| line);
    }
    let mut rows: Vec<Row<'_>> = Vec::new();
    for action in &plan.actions {
        let row = Row::of(action, &difference, style);
        match rows.last_mut() {
            Some(last) if last.is_like(&row) => last.places.extend(row.places),
            _ => rows.push(row),
        }
    }
    let widest = |of: fn(&Row<'_>) -> usize| rows.iter().map(of).max().unwrap_or(0);
    let whats = widest(|row| row.what.len()).max(HEAD[0].len());
    let places = widest(|row| row.places.join(", ").len()).max(HEAD[1].len());
    // Without room for all columns, rows are not aligned and have no headings.
    let impacts = widest(|row| row.impact.as_str().len());
    let fits = style.width.is_none_or(|width| 2 + whats + 2 + places + 2 + impacts <= width);
    let (whats, places) = if fits { (whats, places) } else { (0, 0) };
    if !rows.is_empty() {
        let [what, place, impact] = HEAD;
        let _ = writeln!(text, "{}", style.faint(format!("  {what:<whats$}  {place:<places$}  {impact}")));
    }
    for row in &rows {
        let impact = row.impact.as_str();
        let impact = match row.impact {
            Impact::None | Impact::Reload => style.faint(impact),
            Impact::RestartReplica => style.warning(impact),
            _ => style.bad(impact),
        };
        let _ = writeln!(text, "  {:<whats$}  {:<places$}  {impact}", row.what, row.places.join(", "));
        // Every changed setting is shown, because a new release can change many defaults at once.
        let limit = if matches!(row.verb, Verb::Patch | Verb::Unmanage) { usize::MAX } else { CHANGES };
        for change in row.access.iter().chain(row.changes.iter().take(limit)) {
            paragraph(&mut text, INDENT, change, style, |line| line);
        }
        if let Some(more) = row.changes.len().checked_sub(limit).filter(|more| *more > 0) {
            // That compares with the inventory's file, which a rollback leaves as it is.
            let all = if context.operator.command.starts_with("rollback") { "" } else { ": `quorate diff` shows all" };
            let more = format!("and {more} more{all}");
            let _ = writeln!(text, "{:INDENT$}{}", "", style.said(&more));
        }
        let mut words: Vec<String> = Vec::new();
        words.extend(style.japanese.then(|| japanese::verb(row.verb).to_owned()));
        words.extend(row.noticed.then(|| style.said(row.effect)));
        if !words.is_empty() {
            paragraph(&mut text, INDENT, &words.join("。"), style, |line| style.faint(line));
        }
    }
    for one in sensitive(plan, &observation.hosts) {
        let word = if style.japanese { "注意" } else { "note" };
        let note = format!("{word}: {}", style.said(&one.to_string()));
        paragraph(&mut text, 2, &note, style, |line| style.warning(line));
    }
    let summary = Summary::of(&plan.actions);
    let sum = if style.japanese { japanese::sum(&summary) } else { sum(&summary) };
    paragraph(&mut text, 0, &sum, style, |line| style.strong(line));
    text
}

/// Adds a text, wrapped and indented.
fn paragraph(whole: &mut String, indent: usize, text: &str, style: Style, painted: impl Fn(String) -> String) {
    for line in style.lines(indent, &plain(text)) {
        let _ = writeln!(whole, "{}", painted(line));
    }
}

/// What a new cluster consists of, and what was worked out for it.
fn installed(context: &RunContext<'_>, observation: &Observation) -> Vec<String> {
    let cluster = context.cluster;
    let nodes: Vec<String> = cluster.nodes.iter().map(|node| node.name.to_string()).collect();
    let first = cluster.nodes.first().and_then(|node| Some((node, observation.hosts.get(&node.name)?)));
    let Some((node, HostView { facts: Some(facts), postgresql, .. })) = first else { return Vec::new() };
    let programs = observation.desired.nodes.get(&node.name).into_iter().flat_map(|wanted| &wanted.programs);
    let programs = programs.map(|program| format!(", {} {}", program.component.title(), program.version));
    let parameter = |name: &str| {
        let value = observation.desired.dcs.pointer(&format!("/postgresql/parameters/{name}"))?;
        Some(format!("{name} {}", value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
    };
    let parameters: Vec<String> =
        ["shared_buffers", "effective_cache_size", "max_connections"].into_iter().filter_map(parameter).collect();
    vec![
        format!("a new cluster, {}, on {} ({})", cluster.name, nodes.join(", "), facts.os),
        format!("PostgreSQL {postgresql}{}", programs.collect::<String>()),
        format!("VIP {}/{} on {}; {}", cluster.vip.address, facts.prefix, facts.interface, parameters.join(", ")),
    ]
}

/// The same action on one or several nodes.
struct Row<'a> {
    what: &'a str,
    verb: Verb,
    places: Vec<&'a str>,
    impact: Impact,
    effect: &'a str,
    noticed: bool,
    /// Changes of who may connect. These are never abbreviated.
    access: Vec<String>,
    changes: Vec<String>,
}

impl<'a> Row<'a> {
    fn of(action: &'a Action, difference: &Difference, style: Style) -> Self {
        let (place, what) = action.id.split_once('/').unwrap_or(("", &action.id));
        Self {
            what,
            verb: action.verb,
            places: vec![place],
            impact: action.impact,
            effect: &action.effect,
            noticed: action.is_noticed(),
            access: access(action, difference),
            changes: changes(action, difference, style),
        }
    }

    fn is_like(&self, other: &Self) -> bool {
        (self.what, self.impact, self.effect) == (other.what, other.impact, other.effect)
            && (&self.access, &self.changes) == (&other.access, &other.changes)
    }
}

/// Returns the rules of `pg_hba.conf` and the entries of HAProxy's allowlist that an action adds or removes.
fn access(action: &Action, difference: &Difference) -> Vec<String> {
    let rules = difference.hba_of(action);
    let mut lines: Vec<String> = rules.iter().filter_map(|one| items(HBA_FILE, &one.from, &one.to)).flatten().collect();
    for file in difference.files_of(action) {
        let keys = file.keys.iter().filter(|(name, _)| controls_access(name) && (rules.is_empty() || *name != HBA_KEY));
        let changes = keys.flat_map(|(name, values)| key(name, values));
        lines.extend(changes.map(|change| format!("{}: {change}", name(file))));
    }
    lines
}

/// Returns the lines for the settings in the DCS.
fn settings(action: &Action, difference: &Difference, style: Style) -> Vec<String> {
    let mut lines = Vec::new();
    for (setting, value) in difference.settings.iter().zip(difference.values(action)) {
        let name = setting.path.strip_prefix("postgresql.parameters.").unwrap_or(&setting.path);
        let change = arrow(setting.from.as_deref().unwrap_or_default(), setting.to.as_deref().unwrap_or_default());
        let line = || vec![format!("{name} {change}{}", derived(value.derived, style))];
        lines.extend(items(name, &value.from, &value.to).unwrap_or_else(line));
        if setting.path == HBA_KEY {
            lines.push(style.said("these rules in the DCS have no effect, because patroni.yml overrides them"));
        }
    }
    lines
}

/// What an action is about, a line each: what is wrong with a service, and what changes in files and settings.
fn changes(action: &Action, difference: &Difference, style: Style) -> Vec<String> {
    if action.verb == Verb::Patch {
        return settings(action, difference, style);
    }
    let files: Vec<&FileDifference> = difference.files_of(action).collect();
    let shown: BTreeSet<&str> =
        files.iter().filter(|file| file.created || !file.keys.is_empty()).map(|file| name(file)).collect();
    let others = action.why.iter().filter(|why| why.file.as_deref().is_none_or(|file| !shown.contains(file)));
    let mut lines: Vec<String> = Vec::new();
    let others: Vec<String> =
        others.map(|why| Reason { text: style.said(&why.text), ..why.clone() }.to_string()).collect();
    if !others.is_empty() {
        let joint = if style.japanese { "、" } else { ", " };
        lines.extend(if action.verb == Verb::Unmanage { others } else { vec![others.join(joint)] });
    }
    let new: BTreeSet<&str> = files.iter().filter(|file| file.created).map(|file| name(file)).collect();
    if !new.is_empty() {
        let word = if style.japanese { "新規" } else { "new" };
        lines.push(format!("{word}: {}", new.into_iter().collect::<Vec<_>>().join(", ")));
    }
    for file in files.into_iter().filter(|file| !file.created) {
        for (changed, values) in file.keys.iter().filter(|(changed, _)| !controls_access(changed)) {
            let mark = derived(difference.is_derived(changed, values), style);
            lines.extend(key(changed, values).into_iter().map(|change| format!("{}: {change}{mark}", name(file))));
        }
    }
    lines
}

fn derived(is_derived: bool, style: Style) -> &'static str {
    match (is_derived, style.japanese) {
        (false, _) => "",
        (true, false) => " (derived)",
        (true, true) => "（自動算出）",
    }
}

fn name(file: &FileDifference) -> &str {
    file.path.rsplit('/').next().unwrap_or(&file.path)
}

fn sum(summary: &Summary) -> String {
    let count = |number: usize, one: &str, many: &str| format!("{number} {}", if number == 1 { one } else { many });
    let mut text = format!(
        "{}, {}, {}, {}, {}; impact: {}",
        count(summary.actions, "action", "actions"),
        count(summary.files, "file", "files"),
        count(summary.reloads, "reload", "reloads"),
        count(summary.restarts, "restart", "restarts"),
        count(summary.switchovers, "switchover", "switchovers"),
        summary.impact
    );
    if let Some((least, most)) = summary.write_pause_s {
        let _ = write!(text, "; writes pause for about {least} to {most} s");
    }
    text
}
