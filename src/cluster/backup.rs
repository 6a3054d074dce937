//! Backups, as the inventory asks for them: see [`super::Cluster`].

use std::fmt;
use std::path::PathBuf;

use super::words;

/// The port of a service that names none.
const HTTPS: u16 = 443;
/// The port of an SFTP server that names none.
const SSH: u16 = 22;
/// The region of an S3 endpoint whose name contains none.
const DEFAULT_REGION: &str = "us-east-1";

/// Where backups and archived WAL go, and how long they stay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    /// Where they go.
    pub repository: Repository,
    /// Whether the repository belongs to another cluster, of which this one is a copy.
    pub read_only: bool,
    /// How far back the cluster can be restored, in seconds; whole days.
    pub keep: u32,
    /// When the daily one begins, by the hosts' clocks: `HH:MM`.
    pub at: String,
    /// The key that an SFTP server shows: `TYPE KEY`.
    pub host_key: Option<String>,
    /// The number of processes of a backup; by default it depends on the host's CPUs.
    pub processes: Option<u32>,
    /// The number of processes that archive WAL; by default it depends on the host's CPUs.
    pub archive_processes: Option<u32>,
    /// The number of processes of a restore; by default it depends on the host's CPUs.
    pub restore_processes: Option<u32>,
    /// How long a backup waits for its last WAL segment to be archived, in seconds.
    pub archive_wait: u32,
    /// The size of the archive backlog, in bytes, above which pgBackRest drops WAL.
    pub archive_queue_max: Option<u64>,
    /// The interval between scheduled restore rehearsals, in seconds.
    pub rehearse_every: Option<u32>,
    /// The source from which a new or reinitialized replica copies the database.
    pub replica_source: ReplicaSource,
    /// The settings for an S3 repository.
    pub s3: S3,
}

/// What an inventory says if the cluster takes no backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WithoutBackups {
    /// Nothing, or the cluster takes backups.
    Unstated,
    /// `backup: none`.
    Chosen,
    /// `backup.read_only`: the cluster can be restored from this repository.
    CopyOf(Box<Backup>),
}

impl super::Cluster {
    /// Returns the settings of the repository that the nodes can read.
    pub fn repository(&self) -> Option<&Backup> {
        match &self.without_backups {
            WithoutBackups::CopyOf(source) => Some(source),
            WithoutBackups::Unstated | WithoutBackups::Chosen => self.backup.as_ref(),
        }
    }

    /// Returns whether the cluster has no backups although its inventory does not say so.
    pub fn lacks_backups(&self) -> bool {
        self.backup.is_none() && self.without_backups == WithoutBackups::Unstated && self.own_archive_method().is_none()
    }
}

impl Backup {
    /// Returns the bucket, if the repository is one.
    pub const fn bucket(&self) -> Option<&Bucket> {
        match &self.repository {
            Repository::Bucket(bucket) => Some(bucket),
            Repository::Folder(_) | Repository::Server(_) => None,
        }
    }
}

words! {
    /// The source from which a replica copies the database.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ReplicaSource {
        /// The source that is expected to be faster.
        Auto = "auto",
        /// The backup repository.
        Repository = "repository",
        /// The leader, with `pg_basebackup`.
        Leader = "leader",
    }
}

/// The settings for an S3 repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3 {
    /// The region that requests are signed for; by default [`Bucket::region`].
    pub region: Option<String>,
    /// Where requests name the bucket; by default [`Bucket::uri_style`].
    pub uri_style: Option<UriStyle>,
    /// The CA certificates that the endpoint is verified with, instead of the host's trust store.
    pub ca_file: Option<CaFile>,
    /// The source of the credentials.
    pub credentials: S3Credentials,
}

/// A file of CA certificates on the control machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaFile {
    /// Its path.
    pub path: PathBuf,
    /// Its certificates in PEM format; `None` if the file was not read, as for the inventory of an earlier generation.
    pub certificates: Option<String>,
}

words! {
    /// Where an S3 request names the bucket.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum UriStyle {
        /// In the host name: `https://BUCKET.ENDPOINT/`.
        Host = "host",
        /// In the path: `https://ENDPOINT/BUCKET/`.
        Path = "path",
    }
}

words! {
    /// The source of the S3 credentials.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum S3Credentials {
        /// The access key in the secret `backup_login`.
        Key = "key",
        /// The IAM role of the EC2 instance.
        Instance = "instance",
    }
}

/// Where backups go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Repository {
    /// A folder that all nodes have mounted from elsewhere.
    Folder(PathBuf),
    /// A bucket of a service that speaks S3.
    Bucket(Bucket),
    /// A folder of a server that speaks SFTP.
    Server(Server),
}

impl fmt::Display for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(folder) => write!(formatter, "{}", folder.display()),
            Self::Bucket(Bucket { endpoint, port, name, path }) => {
                let port = if *port == HTTPS { String::new() } else { format!(":{port}") };
                write!(formatter, "s3://{endpoint}{port}/{name}{}", path.trim_end_matches('/'))
            }
            Self::Server(Server { user, host, port, path }) => {
                let port = if *port == SSH { String::new() } else { format!(":{port}") };
                write!(formatter, "sftp://{user}@{host}{port}{path}")
            }
        }
    }
}

/// A bucket of a service that speaks S3, over TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bucket {
    /// The service's host.
    pub endpoint: String,
    /// Its port.
    pub port: u16,
    /// The bucket's name.
    pub name: String,
    /// Where in it backups begin; `/` is its root.
    pub path: String,
}

/// A folder of a server that speaks SFTP.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Server {
    /// Who logs in there.
    pub user: String,
    /// The server's name or address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// The folder, from the root that the server shows.
    pub path: String,
}

impl Server {
    /// Reads `sftp://USER@HOST[:PORT]/PATH`; nothing where a text is not of that shape.
    pub fn read(text: &str) -> Option<Self> {
        let (place, path) = text.strip_prefix("sftp://")?.split_once('/')?;
        let (user, host) = place.split_once('@')?;
        let (host, port) = with_port(host, SSH)?;
        let path = path.trim_end_matches('/');
        let whole = [user, host].into_iter().chain(path.split('/')).all(plain);
        whole.then(|| Self { user: user.to_owned(), host: host.to_owned(), port, path: format!("/{path}") })
    }
}

/// Whether a part of an address can be written to any file as it is.
fn plain(part: &str) -> bool {
    part.starts_with(|c: char| c.is_ascii_alphanumeric())
        && part.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

/// Splits `HOST[:PORT]`.
fn with_port(place: &str, default: u16) -> Option<(&str, u16)> {
    match place.split_once(':') {
        Some((host, port)) => Some((host, port.parse().ok().filter(|port| *port > 0)?)),
        None => Some((place, default)),
    }
}

impl Bucket {
    /// Reads `s3://ENDPOINT[:PORT]/BUCKET[/PATH]`; nothing where a text is not of that shape.
    pub fn read(text: &str) -> Option<Self> {
        let (place, rest) = text.strip_prefix("s3://")?.split_once('/')?;
        let (endpoint, port) = with_port(place, HTTPS)?;
        let mut parts = rest.trim_end_matches('/').split('/');
        let (name, folders) = (parts.next()?, parts.collect::<Vec<_>>());
        // `s3://BUCKET/PATH` is how other tools write it, who know the service from elsewhere.
        let whole = endpoint.contains('.') && [endpoint, name].iter().chain(&folders).all(|part| plain(part));
        let path = format!("/{}", folders.join("/"));
        whole.then(|| Self { endpoint: endpoint.to_owned(), port, name: name.to_owned(), path })
    }

    /// Returns the region that the endpoint's name contains, as in `s3.eu-central-1.amazonaws.com`, or else `us-east-1`.
    pub fn region(&self) -> &str {
        let amazon = [".amazonaws.com", ".amazonaws.com.cn"].iter().find_map(|end| self.endpoint.strip_suffix(end));
        if let Some(labels) = amazon {
            // Older endpoints join the service and the region with a hyphen: `s3-eu-west-1`, `s3-fips-us-gov-west-1`.
            let mut labels =
                labels.rsplit('.').map(|label| label.trim_start_matches("s3-").trim_start_matches("fips-"));
            return labels.find(|label| is_amazon_region(label)).unwrap_or(DEFAULT_REGION);
        }
        let labels: Vec<&str> = self.endpoint.split('.').collect();
        match labels.as_slice() {
            ["s3", "dualstack", region, _, _] => region,
            ["s3", region, _, _, ..] if !region.starts_with(|c: char| c.is_ascii_digit()) => region,
            _ => DEFAULT_REGION,
        }
    }

    /// Returns the URI style for the endpoint. Amazon recommends the host style; the path style needs no DNS record for the bucket.
    pub fn uri_style(&self) -> UriStyle {
        let is_amazon = self.endpoint.ends_with(".amazonaws.com");
        if is_amazon && !self.name.contains('.') { UriStyle::Host } else { UriStyle::Path }
    }
}

/// Returns whether a DNS label has the form of `eu-central-1` or `us-gov-west-1`.
fn is_amazon_region(label: &str) -> bool {
    let parts: Vec<&str> = label.split('-').collect();
    matches!(parts.as_slice(), [area, _, .., number] if area.len() == 2 && number.parse::<u8>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::{Bucket, Repository, Server};

    #[test]
    fn folders_of_servers_are_read_whole_or_not_at_all() {
        for (text, user, host, port, path) in [
            ("sftp://pg@nas.example/backup", "pg", "nas.example", 22, "/backup"),
            ("sftp://u123-sub1@u123.example:23/home/pg/", "u123-sub1", "u123.example", 23, "/home/pg"),
        ] {
            let server = Server::read(text).unwrap();
            let read = (&*server.user, &*server.host, server.port, &*server.path);
            assert_eq!(read, (user, host, port, path), "{text}");
            assert_eq!(Repository::Server(server).to_string(), text.trim_end_matches('/'));
        }
        for text in [
            "sftp://nas.example/backup",
            "sftp://pg@nas.example",
            "sftp://pg@nas.example/",
            "sftp://pg:word@nas.example/backup",
            "sftp://pg@nas.example/a/../b",
            "sftp://pg@nas.example/a b",
            "sftp://-o@nas.example/a",
            "ssh://pg@nas.example/a",
        ] {
            assert_eq!(Server::read(text), None, "{text}");
        }
    }

    #[test]
    fn the_region_is_found_in_every_form_of_an_amazon_endpoint() {
        for (endpoint, region) in [
            ("s3.amazonaws.com", "us-east-1"),
            ("s3-external-1.amazonaws.com", "us-east-1"),
            ("s3-eu-west-1.amazonaws.com", "eu-west-1"),
            ("s3-fips.us-east-2.amazonaws.com", "us-east-2"),
            ("s3-fips.dualstack.us-gov-west-1.amazonaws.com", "us-gov-west-1"),
            ("s3-fips-us-gov-west-1.amazonaws.com", "us-gov-west-1"),
            ("bucket.vpce-1a2b3c4d-5e6f.s3.ap-northeast-1.vpce.amazonaws.com", "ap-northeast-1"),
            ("s3.cn-north-1.amazonaws.com.cn", "cn-north-1"),
            ("s3.dualstack.cn-northwest-1.amazonaws.com.cn", "cn-northwest-1"),
            // Existing clusters may depend on this guess, so only `backup.s3.region` changes it.
            ("s3.corp.co.jp", "corp"),
        ] {
            assert_eq!(Bucket::read(&format!("s3://{endpoint}/pg")).unwrap().region(), region, "{endpoint}");
        }
    }

    #[test]
    fn buckets_are_read_with_their_region() {
        for (text, port, name, path, region) in [
            ("s3://s3.eu-central-1.amazonaws.com/pg", 443, "pg", "/", "eu-central-1"),
            ("s3://s3.dualstack.ap-northeast-1.amazonaws.com/pg", 443, "pg", "/", "ap-northeast-1"),
            ("s3://s3.fr-par.scw.cloud/pg/prod/a/", 443, "pg", "/prod/a", "fr-par"),
            ("s3://minio.example:9000/pg", 9000, "pg", "/", "us-east-1"),
            ("s3://192.168.13.48:9000/pg", 9000, "pg", "/", "us-east-1"),
        ] {
            let bucket = Bucket::read(text).unwrap();
            let read = (bucket.port, &*bucket.name, &*bucket.path, bucket.region());
            assert_eq!(read, (port, name, path, region), "{text}");
            assert_eq!(Repository::Bucket(bucket).to_string(), text.trim_end_matches('/'));
        }
        for text in [
            "s3://pg/prod",
            "s3://s3.example.com",
            "s3://s3.example.com/",
            "s3://a.b:x/pg",
            "s3://a.b/p g",
            "s3://a.b/pg//x",
            "/mnt",
        ] {
            assert_eq!(Bucket::read(text), None, "{text}");
        }
    }
}
