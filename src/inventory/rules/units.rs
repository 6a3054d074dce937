//! Sizes and durations without a unit, or with a unit that their author meant differently.

use super::parameter_table::{self, DOUBTFUL_UNITS, UNITS, rows};
use super::parameter_value::judge;
use super::{Context, lockout};
use crate::cluster::quantity::{float, number, units};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::parameter::Parameter;
use crate::inventory::schema::{Kind, Written, with_likely_unit};
use crate::inventory::value::Take;
use crate::message::{Message, msg, plural};

/// A larger size without a unit was copied from a program that counts bytes.
const SMALLEST_BARE_SIZE: i64 = 1 << 20;
/// A parameter is implausible from this multiple of its typical value on.
const TOO_LARGE: f64 = 256.0;

pub(super) fn check(context: &mut Context<'_>) {
    for written in context.written.iter().filter(|written| matches!(written.kind, Kind::Seconds(..) | Kind::Bytes(..)))
    {
        let Some((text, amount)) = written.value.text().zip(i64::take(Some(written.value))) else { continue };
        let problem = match text.parse::<i64>() {
            Ok(0) => None,
            Ok(number) => milliseconds_in_haproxy(written, number).or_else(|| bare(written, number)),
            Err(_) => minutes(written, text, amount),
        };
        context.problems.extend(problem.map(Diagnostic::warning));
    }
}

/// `replicas.rs` reports every `delay` without a unit.
fn bare(written: &Written<'_>, number: i64) -> Option<Diagnostic> {
    let (path, field) = (&*written.path, written.field);
    let (title, literal) = match written.kind {
        _ if field.is_plausible(number) || field.key == "delay" => return None,
        Kind::Bytes(..) if number >= SMALLEST_BARE_SIZE => return None,
        Kind::Bytes(..) => (msg!("`{path}: {number}` has no unit and means {number} bytes"), format!("{number}B")),
        _ => (msg!("`{path}: {number}` has no unit and means {number} seconds"), format!("{number}s")),
    };
    let value = field.likely_value(number).unwrap_or_else(|| field.example.to_owned());
    Some(Diagnostic::new(Code::UNIT, written.value.span, title).help(add_unit(&value, Some(&literal))))
}

fn add_unit(value: &str, literal: Option<&str>) -> Message {
    match literal {
        Some(literal) => {
            msg!("Add a unit, such as `{value}`. If you intended the value as it is read, write `{literal}`.")
        }
        None => msg!("Add a unit, such as `{value}`."),
    }
}

fn milliseconds_in_haproxy(written: &Written<'_>, number: i64) -> Option<Diagnostic> {
    let path = &*written.path;
    if !(path.starts_with("haproxy.timeout_") || (path == "timings.check_interval" && number >= 100)) {
        return None;
    }
    // 3600 is an hour, and not 3.6 seconds.
    let seconds = Some(number / 1000).filter(|seconds| number % 500 == 0 || written.field.is_plausible(*seconds));
    let help = match (seconds.unwrap_or(0), written.field.likely_value(number)) {
        (0, _) if written.field.is_plausible(number) => msg!("Write `{value}`.", value = format!("{number}s")),
        (0, likely) => add_unit(likely.as_deref().unwrap_or(written.field.example), Some(&format!("{number}s"))),
        (seconds, _) => {
            msg!("Write `{seconds}s` if you meant {number} milliseconds, or `{number}s` if you meant seconds.")
        }
    };
    let title = msg!("`{path}: {number}` has no unit and means {number} seconds");
    let why = msg!("A number without a unit means seconds in the inventory, but milliseconds in haproxy.cfg.");
    Some(Diagnostic::new(Code::UNIT, written.value.span, title).why(why).help(help))
}

/// `5m` is five minutes in a duration and five megabytes in a size. People think of a lag as a time.
fn minutes(written: &Written<'_>, text: &str, amount: i64) -> Option<Diagnostic> {
    let (path, field) = (&*written.path, written.field);
    let number = text.strip_suffix('m')?.trim_end();
    let is_doubtful = field.key.contains("lag") || !field.is_plausible(amount);
    (matches!(written.kind, Kind::Bytes(..)) && is_doubtful).then(|| {
        Diagnostic::new(Code::UNIT, written.value.span, msg!("`{path}: {text}` means {number} megabytes, not minutes"))
            .why(msg!("This key is an amount of data, and cannot be a time."))
            .help(msg!("Write a size with its full unit, such as `{example}`.", example = field.example))
    })
}

/// Refuses a parameter whose number is too small for its default unit.
pub(super) fn too_small(parameter: &Parameter, is_for_server: bool) -> Option<Diagnostic> {
    let (_, least, typical) = UNITS.iter().find(|(name, ..)| *name == parameter.name.as_str())?;
    let number = parameter.value.whole().filter(|number| (1..*least).contains(number))?;
    without_unit(parameter, number, typical, is_for_server)
}

/// Warns about the other implausible numbers, which an installed cluster may have.
pub(super) fn doubtful(parameter: &Parameter) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let (_, least, typical) = UNITS.iter().chain(DOUBTFUL_UNITS).find(|(known, ..)| *known == name)?;
    let (bare, unit) = (parameter.value.whole().filter(|number| *number > 0)?, default_unit(name)?);
    // No smaller unit than milliseconds is in use, so a large number of them is no mistake.
    let is_too_large = unit != "ms" && float(bare) >= number(typical, true, unit)? * TOO_LARGE;
    (bare < *least || is_too_large).then(|| without_unit(parameter, bare, typical, false))?.map(Diagnostic::warning)
}

fn default_unit(name: &str) -> Option<&'static str> {
    match rows(name).last()?.kind {
        parameter_table::Kind::Number { unit, .. } => Some(unit),
        _ => None,
    }
}

fn without_unit(parameter: &Parameter, bare: i64, typical: &str, is_for_server: bool) -> Option<Diagnostic> {
    let name = parameter.name.as_str();
    let (row, unit) = (rows(name).last()?, default_unit(name)?);
    let (amount, literal) = match unit {
        "8kB" => {
            (plural!(bare, "{count} page of 8 kB", "{count} pages of 8 kB"), format!("{}kB", bare.checked_mul(8)?))
        }
        unit => (Message::verbatim(format!("{bare} {unit}")), format!("{bare}{unit}")),
    };
    let is_usable = |text: &str| judge(&row, text).is_ok() && !(is_for_server && lockout::is_too_short(name, text));
    let (all_units, factor) = units(unit)?;
    let accepts = |text: &str| text != literal && is_usable(text);
    let likely = with_likely_unit(bare, all_units, &[number(typical, true, unit)? * factor], accepts);
    Some(
        Diagnostic::new(
            Code::UNIT,
            parameter.span,
            msg!("`{name}: {number}` has no unit and means {amount}", number = bare),
        )
        .why(msg!(
            "PostgreSQL reads a number without a unit in the parameter's default unit, and the result is unusual."
        ))
        .help(add_unit(likely.as_deref().unwrap_or(typical), Some(literal.as_str()).filter(|text| is_usable(text)))),
    )
}
