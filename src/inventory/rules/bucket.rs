//! The `backup.s3` section: its keys must fit the repository, and its CA file must contain certificates.

use std::net::Ipv4Addr;

use super::certificate::certificates;
use super::{Context, Look};
use crate::cluster::{CaFile, Cluster, S3Credentials, UriStyle};
use crate::inventory::diagnostic::Code;
use crate::inventory::schema::without_bucket_in_host;
use crate::message::{Message, msg};

/// Reads the certificates of `backup.s3.ca_file` into the cluster. [`check`] reports a file that cannot be read.
pub(in crate::inventory) fn read_ca_file(cluster: &mut Cluster, look: Look) {
    if let Some(file) = cluster.backup.as_mut().and_then(|backup| backup.s3.ca_file.as_mut()) {
        file.certificates = read(file, look).ok().flatten();
    }
}

fn read(file: &CaFile, look: Look) -> Result<Option<String>, Message> {
    look(&file.path)?.as_deref().map(certificates).transpose()
}

pub(super) fn check(context: &mut Context<'_>) {
    let Some(backup) = context.cluster.backup.as_ref().filter(|_| context.known(&["backup.repository"])) else {
        return;
    };
    let Some(bucket) = backup.bucket() else {
        if context.value("backup.s3").is_some() {
            let title = msg!("`backup.s3` is set, but the backup repository is not an S3 bucket");
            let help = msg!("Remove `backup.s3`, or write the repository as `s3://ENDPOINT/BUCKET`.");
            context.report(context.about(Code::CHOICE, &["backup.s3", "backup.repository"], title).help(help));
        }
        return;
    };
    if let Some(meant) = without_bucket_in_host(&bucket.endpoint, &format!("{}{}", bucket.name, bucket.path)) {
        let title = msg!("the bucket of this URL is read as `{name}`", name = bucket.name);
        let problem = context
            .about(Code::MISREAD, &["backup.repository"], title)
            .why(msg!("quorate reads `s3://ENDPOINT/BUCKET/PATH`, but this host name already contains a bucket."))
            .help(msg!("Write `{meant}`. For an installed cluster, this changes the backup repository, so review `quorate plan` first."));
        context.report(problem.warning());
    }
    if bucket.name.contains('.') {
        let title = msg!("pgBackRest does not accept a bucket name that contains a dot");
        let help = msg!("Use a bucket without dots in its name. Backups to this bucket will fail.");
        context.report(context.about(Code::TEXT, &["backup.repository"], title).help(help).warning());
    }
    if backup.s3.uri_style == Some(UriStyle::Host) && bucket.endpoint.parse::<Ipv4Addr>().is_ok() {
        let title = msg!("`uri_style: host` cannot be used with an endpoint that is an IP address");
        let help = msg!("Set `uri_style: path`, or write the DNS name of the endpoint in `backup.repository`.");
        context.report(context.about(Code::CHOICE, &["backup.s3.uri_style", "backup.repository"], title).help(help));
    }
    if backup.s3.credentials == S3Credentials::Instance && context.value("secrets.backup_login").is_some() {
        let title = msg!("`secrets.backup_login` is not used with `credentials: instance`");
        let problem = context.about(Code::SECRET_SOURCE, &["secrets.backup_login", "backup.s3.credentials"], title);
        context.report(problem.help(msg!("Remove one of the two settings.")));
    }
    if let Some(Err(error)) = backup.s3.ca_file.as_ref().map(|file| read(file, context.look)) {
        let title = msg!("could not read the `backup.s3.ca_file` file: {error}");
        let help = msg!("Specify a PEM file with the certificate of the CA that issued the endpoint's certificate.");
        context.report(context.about(Code::ARTIFACT_FILE, &["backup.s3.ca_file"], title).help(help));
    }
}
