//! The certificate that another authority has signed for PostgreSQL: a file that holds one, and nothing that contradicts it.

use std::path::PathBuf;

use super::{Context, Look};
use crate::cluster::Tls;
use crate::inventory::diagnostic::Code;
use crate::inventory::value::{Value, read};
use crate::message::{Message, msg};

const KEY: &str = "server_certificate";
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// Reads the certificates of the file, without the text around them and the line ends of other systems; or says why there are none.
pub(in crate::inventory) fn chain(root: &Value, look: Look) -> Result<Option<String>, Message> {
    let Some(path) = read::<PathBuf>(Some(root), KEY) else { return Ok(None) };
    // Of an earlier inventory no file is read: it only says that there was one.
    let Some(text) = look(&path)? else { return Ok(Some(String::new())) };
    certificates(&text).map(Some)
}

/// Returns the certificates in a PEM text. Everything else, such as a private key, is left out.
pub(super) fn certificates(text: &str) -> Result<String, Message> {
    let bodies = text.split(BEGIN).skip(1).filter_map(|rest| Some(rest.split_once(END)?.0));
    let lines = bodies.flat_map(|body| [BEGIN].into_iter().chain(body.split_whitespace()).chain([END]));
    let chain: String = lines.flat_map(|line| [line, "\n"]).collect();
    if chain.is_empty() { Err(msg!("the file contains no certificate")) } else { Ok(chain) }
}

pub(super) fn check(context: &mut Context<'_>) {
    if context.value(KEY).is_none() {
        return;
    }
    if let Err(error) = chain(context.root, context.look) {
        let problem =
            context.about(Code::ARTIFACT_FILE, &[KEY], msg!("could not read the `server_certificate` file: {error}"));
        context.report(problem.help(msg!("Specify the PEM file that your certificate authority (CA) issued for the request from `quorate certs request`. Omit this key until you have that file.")));
    }
    let cluster = context.cluster;
    let others = [
        (cluster.tls == Tls::Off, "tls: off", msg!("With `tls: off`, quorate installs no certificates.")),
        (
            cluster.gives("ssl_cert_file"),
            "ssl_cert_file",
            msg!("Both settings select the certificate that PostgreSQL presents."),
        ),
    ];
    for (_, other, why) in others.into_iter().filter(|(written, ..)| *written) {
        let problem =
            context.about(Code::CHOICE, &[KEY], msg!("`server_certificate` cannot be combined with `{other}`"));
        context.report(problem.why(why).help(msg!("Remove one of the two settings.")));
    }
}
