//! Whether PostgreSQL takes a value: numbers, units, switches and words as its own reader (`guc.c`) reads them. Patroni reads them first, and leaves
//! out the few forms that it alone doesn't know (`0X10`, `1.GB`, words that PostgreSQL takes and does not list); so they are refused here.

use super::parameter_table::{Kind, REMOVE, Row, UNITS, rows};
use crate::cluster::ParameterValue;
use crate::cluster::quantity::{SIZES, Units, float, number, split, units, whole};
use crate::inventory::quantity::Wrong;
use crate::inventory::tree::show;
use crate::message::{Message, ToMessage, msg};

/// What is wrong with a value, in one sentence, and what to write instead.
pub(super) fn judge(row: &Row, text: &str) -> Result<(), Wrong> {
    if takes(row, text) {
        return Ok(());
    }
    let (name, value) = (row.name, show(text));
    let (reason, help) = match row.kind {
        Kind::Text | Kind::Internal => (msg!("the parameter `{name}` is read-only"), REMOVE.to_message()),
        Kind::Switch => {
            (msg!("the parameter `{name}` requires a Boolean value, not `{value}`"), msg!("Write `on` or `off`."))
        }
        Kind::Word(words) => {
            let words: Vec<&str> = words.split(',').filter(|word| !word.is_empty()).collect();
            let lower = text.to_ascii_lowercase();
            let close = similar::get_close_matches(lower.as_str(), &words, 1, 0.6);
            let close = close.first().map(|close| msg!("Did you mean `{close}`?"));
            let available = msg!("Available values: {values}.", values = words.join(", "));
            (
                msg!("invalid value `{value}` for the parameter `{name}`"),
                Message::sentences(close.into_iter().chain([available])),
            )
        }
        Kind::Number { whole, unit, least, most } => match number(text, whole, unit) {
            Some(number) if number > most => {
                let most = limit(most, unit);
                (
                    msg!("`{name}` is {value}, but PostgreSQL's maximum is {most}"),
                    msg!("Set the parameter to {most} or less."),
                )
            }
            Some(_) => {
                let least = limit(least, unit);
                (
                    msg!("`{name}` is {value}, but PostgreSQL's minimum is {least}"),
                    msg!("Set the parameter to {least} or more."),
                )
            }
            None => not_a_number(row, text, whole, unit),
        },
    };
    Err(Wrong { reason, help })
}

/// Returns the error and the advice for a value that a numeric parameter cannot read.
fn not_a_number(row: &Row, text: &str, whole: bool, unit: &str) -> (Message, Message) {
    let (name, value) = (row.name, show(text));
    let Some((units, _)) = units(unit) else {
        return if whole {
            (msg!("the parameter `{name}` requires an integer, not `{value}`"), msg!("Write only digits."))
        } else {
            (
                msg!("the parameter `{name}` requires a number, not `{value}`"),
                msg!("Write only digits, with `.` as the decimal separator."),
            )
        };
    };
    let reason = if units == SIZES {
        msg!("the parameter `{name}` requires a size, not `{value}`")
    } else {
        msg!("the parameter `{name}` requires a duration, not `{value}`")
    };
    let help = match meant(text, whole, units).filter(|meant| takes(row, meant)) {
        Some(value) => msg!("Write `{value}`."),
        None => msg!("Write a number with a unit, such as `{example}`.", example = example(row)),
    };
    (reason, help)
}

fn takes(row: &Row, text: &str) -> bool {
    match row.kind {
        Kind::Text => true,
        Kind::Internal => false,
        Kind::Switch => switch(text).is_some(),
        Kind::Word(words) => {
            let is = |text: &str| words.split(',').any(|word| word.eq_ignore_ascii_case(text));
            // Where `on` is a word, whatever else means on or off is one too; beginnings are not.
            let switches = ["true", "yes", "1", "false", "no", "0"];
            is(text) || is("on") && switches.iter().any(|word| word.eq_ignore_ascii_case(text))
        }
        Kind::Number { whole, unit, least, most } => {
            number(text, whole, unit).is_some_and(|number| (least..=most).contains(&number))
        }
    }
}

/// The plain form of what PostgreSQL reads and others don't: Patroni leaves out a switch that is written as `t` or `of`, and quorate itself counts
/// with `max_connections`, be it written as `0x100`.
pub(in crate::inventory) fn plain(name: &str, text: &str) -> Option<ParameterValue> {
    let kinds: Vec<Kind> = rows(name).map(|row| row.kind).collect();
    match kinds.first()? {
        Kind::Switch if kinds.iter().all(|kind| *kind == Kind::Switch) => switch(text).map(ParameterValue::Bool),
        // Digits stay as they are: 0640 is octal, and would lose its zero.
        Kind::Number { whole: true, unit: "", .. } if text.parse::<i64>().is_err() => {
            whole(text, "").map(ParameterValue::Integer)
        }
        _ => None,
    }
}

fn switch(text: &str) -> Option<bool> {
    let text = text.to_ascii_lowercase();
    let is = |words: &[&str]| words.iter().any(|word| !text.is_empty() && word.starts_with(&text));
    match text.as_str() {
        // It could be either.
        "o" => None,
        _ if is(&["on", "true", "yes", "1"]) => Some(true),
        _ if is(&["off", "false", "no", "0"]) => Some(false),
        _ => None,
    }
}

/// The same number with the unit that was probably meant: `64M` and `64mb` are 64MB, `30m` and `30 minutes` are 30min.
fn meant(text: &str, whole: bool, units: Units) -> Option<String> {
    let (_, rest) = split(text, whole)?;
    let number = text.strip_suffix(rest)?.trim_ascii();
    let word = rest.trim_ascii().to_ascii_lowercase();
    let unit = if units == SIZES {
        let first = |name: &str| name.to_ascii_lowercase().trim_end_matches('b').trim_end_matches('i').to_owned();
        units.iter().map(|(name, _)| *name).find(|name| !word.is_empty() && first(name) == first(&word))
    } else if word == "m" {
        Some("min")
    } else {
        ["ms", "us", "min", "s", "h", "d"].into_iter().find(|name| word.starts_with(name))
    };
    Some(format!("{number}{}", unit?))
}

/// A value with a unit that the parameter takes.
fn example(row: &Row) -> String {
    let usual = UNITS.iter().find(|(name, ..)| *name == row.name).map(|(.., typical)| (*typical).to_owned());
    let others = ["4MB", "64kB", "10min", "10s", "10ms"].map(str::to_owned);
    usual.into_iter().chain(others).find(|example| takes(row, example)).unwrap_or_default()
}

/// A limit in the largest unit that shows it: exactly, or rounded down where that hardly matters.
fn limit(number: f64, own: &str) -> String {
    let Some((units, factor)) = units(own).filter(|_| number > 0.0) else {
        return if number.abs() < 1e15 { number.to_string() } else { format!("{number:e}") };
    };
    let size = number * factor;
    units
        .iter()
        .map(|(name, unit)| (name, size / float(*unit)))
        .find(|(_, count)| count.fract() == 0.0 || *count >= 100.0)
        .map_or_else(|| number.to_string(), |(name, count)| format!("{}{name}", count.floor()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Values with the major versions that take them, as `scripts/parameters.sh answers` had them from the servers.
    const ANSWERS: &str = include_str!("../../../tests/inventory/parameter_answers.tsv");
    /// The newest major version whose answers that file has.
    const LAST_ANSWERED: u16 = 18;

    #[test]
    fn values_are_taken_where_postgresql_takes_them() {
        let mut wrong = Vec::new();
        for line in ANSWERS.lines() {
            let [name, value, majors] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line:?}") };
            let taken: Vec<String> = rows(name)
                .filter(|row| judge(row, value).is_ok())
                .flat_map(|row| row.first..=row.last.min(LAST_ANSWERED))
                .map(|major| major.to_string())
                .collect();
            if taken.join(" ") != majors {
                wrong.push(format!("{name} = '{value}': taken by {majors:?}, here by {taken:?}"));
            }
        }
        assert!(ANSWERS.lines().count() > 150 && wrong.is_empty(), "{}", wrong.join("\n"));
    }

    #[test]
    fn what_patroni_leaves_out_or_postgresql_rounds_is_refused() {
        for (name, value) in [
            ("max_connections", "100.5"),
            ("work_mem", "4096.5"),
            ("work_mem", "1.GB"),
            ("work_mem", "0X100"),
            ("random_page_cost", "0x2"),
            ("wal_level", "hot_standby"),
            ("log_min_messages", "debug"),
        ] {
            // From PostgreSQL 19 on, `log_min_messages` is a string.
            let mut checked = rows(name).filter(|row| name != "log_min_messages" || row.first < 19);
            assert!(checked.all(|row| judge(&row, value).is_err()), "{name} = {value}");
        }
    }

    #[test]
    fn loose_forms_become_plain_ones() {
        for (name, value, form) in [
            ("track_io_timing", "of", Some(ParameterValue::Bool(false))),
            ("track_io_timing", "maybe", None),
            ("max_connections", "0x100", Some(ParameterValue::Integer(256))),
            ("max_connections", "300", None),
            ("log_file_mode", "0640", None),
            ("work_mem", "0x100", None),
            ("auto_explain.log_analyze", "t", None),
        ] {
            assert_eq!(plain(name, value), form, "{name} = {value}");
        }
    }

    #[test]
    fn what_is_advised_is_taken() {
        let names: std::collections::BTreeSet<&str> = super::super::parameter_table::names().collect();
        for row in names.into_iter().flat_map(rows) {
            let Kind::Number { unit, least, most, .. } = row.kind else { continue };
            for advice in [limit(least, unit), limit(most, unit)] {
                assert!(judge(&row, &advice).is_ok(), "{row:?}: {advice}");
            }
            assert!(unit.is_empty() || !example(&row).is_empty(), "{row:?} has no example");
        }
        for (name, value, help) in [
            ("work_mem", "64M", "Write `64MB`."),
            ("work_mem", "64 mib", "Write `64MB`."),
            ("work_mem", "1.5g", "Write `1.5GB`."),
            ("shared_buffers", "25%", "Write a number with a unit, such as `4GB`."),
            ("checkpoint_timeout", "30m", "Write `30min`."),
            ("checkpoint_timeout", "90 seconds", "Write `90s`."),
            ("checkpoint_timeout", "2d", "Set the parameter to 1d or less."),
            ("checkpoint_timeout", "64MB", "Write a number with a unit, such as `15min`."),
            ("log_statement", "ddll", "Did you mean `ddl`? Available values: none, ddl, mod, all."),
            ("log_statement", "off", "Available values: none, ddl, mod, all."),
            ("random_page_cost", "1,1", "Write only digits, with `.` as the decimal separator."),
            ("track_io_timing", "maybe", "Write `on` or `off`."),
            ("block_size", "8192", "Remove the parameter."),
        ] {
            for row in rows(name) {
                assert_eq!(judge(&row, value).unwrap_err().help.english(), help, "{name} = {value}");
            }
        }
    }
}
