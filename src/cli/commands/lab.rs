//! `quorate lab`: starts `quorate-lab`, a program of its own, so that nothing of the lab is in this one.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

use crate::cli::context::Context;
use crate::cli::failure::{Failed, Failure};
use crate::cli::options::Color;

use quorate::message::{msg, phrase};

/// The program's name.
const PROGRAM: &str = "quorate-lab";

/// All that follows `lab`, `--help` too: it is for the other program to read.
#[derive(Debug, clap::Args)]
#[command(disable_help_flag = true, after_help = phrase!("Run `quorate lab --help` to list the lab commands and their options.").english())]
pub(crate) struct Lab {
    /// A lab command and its options
    #[arg(value_name = "COMMAND", trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<OsString>,
}

/// Replaces this process by `quorate-lab`: the one beside this program, or else the first in the PATH. Returns only if that fails.
pub(crate) fn run(context: &Context, verb: &Lab) -> Failure {
    let beside = std::env::current_exe().map(|own| own.with_file_name(PROGRAM)).ok().filter(|path| path.is_file());
    let mut command = Command::new(beside.unwrap_or_else(|| PathBuf::from(PROGRAM)));
    // What stood before `lab` and means something to it.
    command.args(context.json.then_some("--json"));
    command.args(match context.color {
        Color::Auto => None,
        Color::Always => Some("--color=always"),
        Color::Never => Some("--color=never"),
    });
    let error = command.args(&verb.words).exec();
    if error.kind() == ErrorKind::NotFound {
        return Failure::usage(
            msg!("could not find {program} in the directory of quorate or in PATH", program = PROGRAM),
            msg!(
                "Copy {program} from the tar.gz archive or from target/release to the directory of quorate. The .deb and .rpm packages and `cargo install` install both programs.",
                program = PROGRAM
            ),
        );
    }
    let program = command.get_program().display();
    anyhow::Error::new(error).context(Failed(msg!("could not start {program}"))).into()
}
