//! Hints for unknown keys, for refused values and for passwords that were written into the inventory.

use similar::get_close_matches;

use super::kind::{is_off_word, is_switch_word};
use super::{Field, INVENTORY, Kind, foreign, neighbors, unsupported};
use crate::cluster::SecretName;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::secret_words::is_secret_key;
use crate::inventory::text::narrowed;
use crate::inventory::tree::{Entry, Node, Span, Tree};
use crate::message::{Message, msg};

/// Returns the error for a secret in the inventory. No message contains its value.
pub(super) fn literal_secret(span: Span, path: &str) -> Diagnostic {
    let change = msg!("If the inventory was ever committed to version control, change the password.");
    let move_to =
        |key: &str| msg!("Move the value to the secrets file as `{key}: …`, and delete the key from the inventory.");
    let to_secrets_file = match path.rsplit_once('.') {
        // The secrets file has no key for it.
        Some(("artifacts", _)) => Message::default(),
        Some((owner, "password")) if owner.rsplit('.').next() == Some("ssh") => {
            let title = msg!("SSH login with a password is not supported");
            let help =
                msg!("Install your public key on each host with `ssh-copy-id USER@HOST`, then delete this line.");
            return Diagnostic::new(Code::LITERAL_SECRET, span, title).hide().help(Message::sentences([help, change]));
        }
        Some(("secrets", name)) => move_to(name),
        Some((role, "password")) if role.contains(".roles[") => move_to("role_NAME"),
        _ => msg!(
            "Move the value to the secrets file, and delete the key from the inventory. The keys of the secrets file are {keys}, and role_NAME for a role.",
            keys = SecretName::BUILT_IN.map(|name| name.key()).join(", ")
        ),
    };
    let source = msg!(
        "To read the secret from another source, write `{{file: PATH}}`, `{{env_file: VARIABLE}}` or `{{command: [WORD, …]}}`."
    );
    Diagnostic::new(Code::LITERAL_SECRET, span, msg!("`{path}` contains a secret in clear text"))
        .hide()
        .why(msg!(
            "Inventories are shared and kept in version control, and anyone who can read this file could log in."
        ))
        .help(Message::sentences([to_secrets_file, source, change]))
}

/// Returns the unit or the key that the author of a refused value probably meant.
pub(super) fn for_refused_value(text: &str, field: &Field, fields: &'static [Field]) -> Option<Message> {
    let likely = text.parse().ok().and_then(|number| field.likely_value(number));
    // `30M` is also a valid size.
    let is_valid = |text: &String| matches!(field.kind.read(text, field.key, "".as_ref()), Ok(Some(_)));
    let lower_case =
        || Some(text.to_lowercase()).filter(|lower| matches!(field.kind, Kind::Seconds(..)) && is_valid(lower));
    likely.or_else(lower_case).as_deref().map(did_you_mean).or_else(|| neighbors::hint(text, field, fields))
}

/// Returns one error for a mapping such as `{port:5002, to:any}`, in which YAML finds keys without values.
pub(super) fn missing_spaces(tree: &Tree) -> Option<Diagnostic> {
    let Node::Map(entries) = &tree.node else { return None };
    let is_key = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_lowercase())
            && word.chars().all(|c| c.is_ascii_alphanumeric() || "_.".contains(c))
    };
    let joined = entries.iter().filter(|entry| entry.value.is_empty());
    let mut joined =
        joined.filter_map(|entry| Some((entry.key.split_once(':').filter(|(key, _)| is_key(key))?.0, entry.key_span)));
    let (key, span) = joined.next()?;
    let problem = Diagnostic::new(Code::SYNTAX, span, msg!("a space is missing after `{key}:`"))
        .help(msg!("Write a space after the colon of each key."));
    Some(if is_secret_key(key) { problem.hide() } else { problem })
}

/// Returns the hint for the unknown key at `path`. `close` is the most similar key of the `fields`.
pub(super) fn unknown_key(entry: &Entry, close: Option<&str>, fields: &[Field], path: &str) -> Message {
    let (key, known) = (entry.key.as_str(), fields.iter().map(|field| field.key).collect::<Vec<_>>());
    if key.chars().any(|c| c.is_whitespace() && !c.is_ascii()) {
        return msg!("The key contains a non-ASCII space, such as a full-width space (U+3000). Use ASCII spaces.");
    }
    // Another text is not repeated, because it may be a misplaced password.
    if let Some(ascii) = narrowed(key).filter(|ascii| known.contains(&ascii.as_str())) {
        return msg!("The key contains full-width characters. Write `{ascii}`.");
    }
    // For `postgresql.roles[0].nologin`, the section is `roles`.
    let section = path.rsplit('.').nth(1).and_then(|section| section.split('[').next()).unwrap_or_default();
    let is_reversed = |close: &&str| negated(&key.to_ascii_lowercase()).is_some() && negated(close).is_none();
    let specific = unsupported::feature(section, key)
        .or_else(|| foreign::instead_of(key))
        .or_else(|| opposite(entry, fields))
        .or_else(|| (section == "haproxy").then(|| further_port(key, close)).flatten())
        .or_else(|| close.filter(|close| !is_reversed(close)).map(did_you_mean))
        .or_else(|| foreign::parameter(key))
        .or_else(|| with_more_or_fewer_words(key, &known).map(did_you_mean))
        .or_else(|| elsewhere(key));
    specific.unwrap_or_else(|| {
        let tags = (section == "tags").then(|| msg!("quorate does not support other tags of Patroni, or custom tags."));
        let valid = msg!("Valid keys here: {keys}.", keys = known.join(", "));
        let anchors =
            section.is_empty().then(|| msg!("A top-level key that only holds YAML anchors must begin with `x-`."));
        Message::sentences([valid].into_iter().chain(tags).chain(anchors))
    })
}

/// Answers a key for a port that needs a route, such as `replicas_sync_port`, unless it is a misspelling of `close`.
fn further_port(key: &str, close: Option<&str>) -> Option<Message> {
    let words: Vec<&str> = key.split(['_', '-']).collect();
    let is_for_reads =
        ["sync", "async", "read", "readonly", "standby", "replicas"].iter().any(|word| words.contains(word));
    let is_misspelled = close.is_some_and(|close| close.split('_').count() == words.len() && !key.contains("sync"));
    (is_for_reads && words.contains(&"port") && !is_misspelled).then(|| {
        msg!("Besides `primary_port` and `replica_port`, each port is an entry of `haproxy.routes`, such as `{{name: current, port: 5002, to: sync}}`.")
    })
}

/// Returns the only known key that has several words and is part of this key, or that contains it: `max_lag` for `replica_max_lag`.
fn with_more_or_fewer_words<'a>(key: &str, known: &[&'a str]) -> Option<&'a str> {
    let is_part = |part: &str, whole: &str| part.contains('_') && format!("_{whole}_").contains(&format!("_{part}_"));
    let mut similar = known.iter().copied().filter(|known| is_part(known, key) || is_part(key, known));
    similar.next().filter(|_| similar.next().is_none())
}

/// Returns the rest of a key that begins with a negation: `login` for `nologin`, `no_login` and `disable_login`.
fn negated(key: &str) -> Option<&str> {
    let rest = ["not_", "non_", "no", "disable", "without", "skip"].iter().find_map(|word| key.strip_prefix(word))?;
    (!key.starts_with("nod")).then(|| rest.trim_start_matches(['_', '-', ' ']))
}

/// Returns the hint for a key that means the opposite of a Boolean key, as `nologin` and `failover` do.
fn opposite(entry: &Entry, fields: &[Field]) -> Option<Message> {
    let written = entry.value.text().filter(|text| is_switch_word(text))?;
    let key = entry.key.to_ascii_lowercase();
    let positive = ["allow_", "can_", "enable_"].iter().find_map(|word| key.strip_prefix(word)).unwrap_or(&key);
    let is_opposite = |known: &&str| match (negated(&key), negated(known)) {
        (Some(rest), None) => closest(rest, &[*known]).is_some(),
        (None, Some(rest)) => positive.get(..1) == rest.get(..1) && closest(positive, &[rest]).is_some(),
        _ => false,
    };
    let switches = fields.iter().filter(|field| matches!(field.kind, Kind::Bool)).map(|field| field.key);
    // `nocreaterole` also resembles `createdb`.
    let candidates: Vec<&str> = switches.filter(is_opposite).collect();
    let known = closest(negated(&key).unwrap_or(&key), &candidates).or(candidates.first().copied())?;
    let value = if is_off_word(written) { "yes" } else { "no" };
    Some(msg!("Write `{known}: {value}` instead. `{known}` has the opposite meaning of this key."))
}

/// Returns the hint that suggests a similar word.
pub(in crate::inventory) fn did_you_mean(word: &str) -> Message {
    msg!("Did you mean `{close}`?", close = word)
}

/// Returns the known word that a misspelled one most likely means.
pub(in crate::inventory) fn closest<'a>(word: &str, known: &[&'a str]) -> Option<&'a str> {
    if word.len() > 64 {
        return None;
    }
    let lower = word.to_lowercase().replace('-', "_");
    if let Some(same) = known.iter().find(|known| **known == lower) {
        return Some(same);
    }
    // Two letters exchanged in a short word are below what counts as close.
    let exchanged = |known: &&&str| {
        let mut differ = known.bytes().zip(lower.bytes()).filter(|(left, right)| left != right);
        let first = [differ.next(), differ.next(), differ.next()];
        known.len() == lower.len() && matches!(first, [Some((a, b)), Some((c, d)), None] if a == d && b == c)
    };
    get_close_matches(lower.as_str(), known, 1, 0.7).first().or_else(|| known.iter().find(exchanged)).copied()
}

/// Returns the hint for a key that is valid in exactly one other section.
fn elsewhere(key: &str) -> Option<Message> {
    let mut hints: Vec<Message> = INVENTORY
        .iter()
        .filter(|group| group.key != "secrets")
        .filter_map(|group| match group.kind {
            Kind::Section(fields) | Kind::Short(_, fields) | Kind::List(&Kind::Section(fields)) => {
                fields.iter().any(|field| field.key == key).then_some(group.key)
            }
            _ => None,
        })
        .map(|section| msg!("`{key}` belongs under `{section}:`."))
        .collect();
    if INVENTORY.iter().any(|field| field.key == key) {
        hints.push(msg!("`{key}` belongs at the top level."));
    }
    // A key such as `port` belongs to many sections; naming one would be a guess.
    hints.pop().filter(|_| hints.is_empty())
}
