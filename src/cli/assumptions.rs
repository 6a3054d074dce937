//! What a command without hosts assumes about them.

use quorate::cluster::{Os, OsFamily, Version};
use quorate::message::{Message, ToMessage as _, msg, phrase};
use quorate::platform::{self, UnsupportedOs};

use super::context::Context;
use super::failure::Failure;
use super::output;

/// Reads the value of `--os`: the `ID` and the `VERSION_ID` of /etc/os-release, with or without a separator.
pub(crate) fn operating_system(text: &str) -> Result<Os, Failure> {
    let read = || {
        let (name, release) = text.split_at(text.find(|c: char| c.is_ascii_digit())?);
        let (family, id) = match name.trim_end_matches(['-', '_', ':', ' ']).to_ascii_lowercase().as_str() {
            id @ ("debian" | "ubuntu") => (OsFamily::Debian, id.to_owned()),
            id @ ("rhel" | "rocky" | "almalinux" | "centos" | "ol") => (OsFamily::Rhel, id.to_owned()),
            "el" | "alma" | "oracle" => (OsFamily::Rhel, "rhel".to_owned()),
            _ => return None,
        };
        // The minor releases of RHEL 8 differ in their Python, and 8.10 is the last one.
        let version = Version::parse(if release == "8" { "8.10" } else { release }).ok()?;
        Some(Os { family, id, version }).filter(|os| platform::of(os).is_ok() && platform::needed_release(os).is_none())
    };
    read().ok_or_else(|| {
        let error = UnsupportedOs { os: text.to_owned(), known: platform::KNOWN };
        Failure::usage(error.to_message(), msg!("Write the name and the release, as in `--os ubuntu-24.04`."))
    })
}

/// Prints what a command without hosts has taken for granted.
pub(crate) fn show_assumptions(context: &Context, assumptions: &[Message]) {
    let label = context.err.warning(context.err.translate(phrase!("assumed:")));
    for assumption in assumptions {
        output::wrapped(context.err, &format!("{label} {}", context.err.translate(assumption)));
    }
}
