//! The connection strings of an application, in the formats of libpq, pgx and pgjdbc.

use std::net::Ipv6Addr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Cluster, Node, ObjectName, Secret};

/// The characters that are percent-encoded in a name. A space must not become `+`, which libpq does not decode.
const IN_NAME: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
/// The same for the value of a parameter, where paths and lists of hosts stay readable.
const IN_VALUE: &AsciiSet = &IN_NAME.remove(b'/').remove(b':').remove(b',');

/// The time limit for connecting to one host, in seconds. `docs/guides/connect-clients.md` explains the timeouts.
const CONNECT_TIMEOUT: &str = "5";
/// The TCP keepalives of libpq. pgx would send these keys to the server, which rejects them.
const KEEPALIVES: [(&str, &str); 3] =
    [("keepalives_idle", "5"), ("keepalives_interval", "2"), ("keepalives_count", "3")];

/// Makes libpq and pgx skip the replicas. The value `primary` would need libpq 14.
const PRIMARY_ONLY: (&str, &str) = ("target_session_attrs", "read-write");

/// The time that pgjdbc waits for a response, in seconds. It has no settings for the keepalive intervals.
pub const JDBC_SOCKET_TIMEOUT: &str = "10";

/// How a client encrypts its connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientTls {
    /// The server has no TLS.
    Disable,
    /// The user configures the server's TLS, so its certificate is unknown.
    Prefer,
    /// The client verifies the certificate and the host name. Contains the path of the CA file on the client.
    Verify(String),
}

impl ClientTls {
    /// Returns the value of `sslmode`.
    pub const fn mode(&self) -> &'static str {
        match self {
            Self::Disable => "disable",
            Self::Prefer => "prefer",
            Self::Verify(_) => "verify-full",
        }
    }

    /// Returns the value of `sslrootcert`.
    pub fn ca_file(&self) -> Option<&str> {
        match self {
            Self::Disable | Self::Prefer => None,
            Self::Verify(path) => Some(path),
        }
    }
}

/// The settings with which a role connects to a database.
#[derive(Debug, Clone)]
pub struct ClientSettings {
    /// The DNS names or addresses, in the order in which the client tries them. IPv6 addresses have no brackets.
    pub hosts: Vec<String>,
    /// The port on each host.
    pub port: u16,
    /// The database.
    pub database: ObjectName,
    /// The role.
    pub user: ObjectName,
    /// The password, if the connection strings are to contain it.
    pub password: Option<Secret>,
    /// The encryption.
    pub tls: ClientTls,
    /// Whether the driver must skip the hosts that are not the primary.
    pub finds_primary: bool,
}

impl Cluster {
    /// Returns the hosts for a connection string. It prefers the VIP's DNS name, because libpq 14 cannot verify an address.
    pub fn client_hosts(&self) -> Vec<String> {
        self.proxy_vip().and_then(|vip| vip.name.clone()).map_or_else(|| self.entry_hosts(), |name| vec![name])
    }

    /// Returns the same for a connection without a proxy.
    pub fn direct_hosts(&self) -> Vec<String> {
        let vip = self.leader_vip().map(|vip| vip.name.clone().unwrap_or_else(|| vip.address.to_string()));
        self.listed_servers().map(Node::host).chain(vip).collect()
    }
}

impl ClientSettings {
    /// Returns a URI that has only parameters that both libpq and pgx accept.
    pub fn uri(&self) -> String {
        let (list, port) = (self.hosts.join(","), self.port.to_string());
        let mut parameters = Vec::new();
        // Go's URL parser rejects a list with more than one address in brackets.
        let authority = if self.hosts.len() > 1 && list.contains(':') {
            parameters.extend([("host", list.as_str()), ("port", port.as_str())]);
            String::new()
        } else {
            self.authority(Ipv6Addr::to_string)
        };
        // pgx removes all slashes at the beginning of the path, even encoded ones.
        let path = if self.database.as_str().starts_with('/') {
            parameters.push(("dbname", self.database.as_str()));
            String::new()
        } else {
            encoded(self.database.as_str())
        };
        parameters.extend(self.tls_parameters());
        parameters.extend(self.finds_primary.then_some(PRIMARY_ONLY));
        parameters.push(("connect_timeout", CONNECT_TIMEOUT));
        let login = std::iter::once(self.user.as_str()).chain(self.password.as_ref().map(Secret::expose));
        let login = login.map(encoded).collect::<Vec<_>>().join(":");
        format!("postgresql://{login}@{authority}/{path}?{}", query(&parameters))
    }

    /// Returns the URL for pgjdbc.
    pub fn jdbc(&self) -> String {
        let mut parameters = self.login_parameters();
        parameters.extend(self.tls_parameters());
        parameters.extend(self.finds_primary.then_some(("targetServerType", "primary")));
        parameters.extend([("connectTimeout", CONNECT_TIMEOUT), ("socketTimeout", JDBC_SOCKET_TIMEOUT)]);
        // pgjdbc compares the host with the certificate as text, and Java writes IPv6 addresses without `::`.
        let authority = self.authority(|address| address.segments().map(|segment| format!("{segment:x}")).join(":"));
        format!("jdbc:postgresql://{authority}/{}?{}", encoded(self.database.as_str()), query(&parameters))
    }

    /// Returns the keyword/value string for libpq.
    pub fn libpq(&self) -> String {
        let (hosts, port) = (self.hosts.join(","), self.port.to_string());
        let mut parameters =
            vec![("host", hosts.as_str()), ("port", port.as_str()), ("dbname", self.database.as_str())];
        parameters.extend(self.login_parameters());
        parameters.extend(self.tls_parameters());
        parameters.extend(self.finds_primary.then_some(PRIMARY_ONLY));
        parameters.push(("connect_timeout", CONNECT_TIMEOUT));
        parameters.extend(KEEPALIVES);
        parameters.iter().map(|(key, value)| format!("{key}={}", quoted(value))).collect::<Vec<_>>().join(" ")
    }

    fn login_parameters(&self) -> Vec<(&str, &str)> {
        let password = self.password.as_ref().map(|password| ("password", password.expose()));
        std::iter::once(("user", self.user.as_str())).chain(password).collect()
    }

    fn tls_parameters(&self) -> Vec<(&str, &str)> {
        let ca_file = self.tls.ca_file().map(|path| ("sslrootcert", path));
        std::iter::once(("sslmode", self.tls.mode())).chain(ca_file).collect()
    }

    /// Returns the list of `HOST:PORT`. `spell` formats an IPv6 address.
    fn authority(&self, spell: fn(&Ipv6Addr) -> String) -> String {
        let with_port = |host: &String| match host.parse() {
            Ok(address) => format!("[{}]:{}", spell(&address), self.port),
            Err(_) => format!("{host}:{}", self.port),
        };
        self.hosts.iter().map(with_port).collect::<Vec<_>>().join(",")
    }
}

fn encoded(name: &str) -> String {
    utf8_percent_encode(name, IN_NAME).to_string()
}

fn query(parameters: &[(&str, &str)]) -> String {
    let pairs = parameters.iter().map(|(key, value)| format!("{key}={}", utf8_percent_encode(value, IN_VALUE)));
    pairs.collect::<Vec<_>>().join("&")
}

/// Quotes a value of a keyword/value string, unless it is a plain word.
fn quoted(value: &str) -> String {
    if !value.is_empty() && value.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:,".contains(c)) {
        value.to_owned()
    } else {
        format!("'{}'", value.replace('\\', r"\\").replace('\'', r"\'"))
    }
}
