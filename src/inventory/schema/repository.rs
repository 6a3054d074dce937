//! Where backups go, as it is written: a folder, a bucket, or a folder of an SFTP server.

use super::words::{Refusal, own_folder, refuse};
use crate::cluster::{Bucket, Repository, Server};
use crate::inventory::diagnostic::Code;
use crate::message::{msg, phrase};

pub(super) fn repository(text: &str) -> Result<Repository, Refusal> {
    if let Some(bucket) = Bucket::read(text) {
        return Ok(Repository::Bucket(bucket));
    }
    if text.starts_with("s3:") {
        let help = msg!("Write `s3://ENDPOINT/BUCKET`, such as `s3://s3.eu-central-1.amazonaws.com/my-backups`.");
        return refuse(Code::TEXT, msg!("malformed S3 URL"), help);
    }
    if let Some(server) = Server::read(text) {
        return Ok(Repository::Server(server));
    }
    if let Some(rest) = text.strip_prefix("sftp:") {
        if rest.split_once('@').is_some_and(|(login, _)| login.contains(':')) {
            let help = msg!(
                "Write `sftp://USER@HOST/PATH`. The nodes log in with an SSH key, and `quorate backup key` prints its public key."
            );
            return refuse(Code::LITERAL_SECRET, msg!("the URL contains a password"), help);
        }
        let help = msg!("Write `sftp://USER@HOST/PATH`, such as `sftp://pg@nas.example/backup/pg`.");
        return refuse(Code::TEXT, msg!("malformed SFTP URL"), help);
    }
    own_folder(
        text,
        phrase!(
            "Write the absolute path of a dedicated directory such as `/mnt/backup`, or `s3://ENDPOINT/BUCKET`, or `sftp://USER@HOST/PATH`."
        ),
    )?;
    Ok(Repository::Folder(text.into()))
}

pub(super) fn region(text: &str) -> Result<(), Refusal> {
    let is_word = text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
    if is_word && text.starts_with(|c: char| c.is_ascii_alphanumeric()) && text.len() <= 63 {
        return Ok(());
    }
    let help = msg!("Write the region as your storage provider names it, such as `eu-central-1`.");
    refuse(Code::NAME, msg!("expected a region name of letters, digits, `-` and `_`"), help)
}
