//! One host and its daemons, as `src/observe/existing/host.sh` reports them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{Leftover, OldEtcd, OldHaproxy, OldKeepalived, OldMember, OldPostgresql, host_and_port, unit};
use crate::cluster::{ComponentName, NodeName, Os, OsFamily, Version, words};
use crate::message::{Message, msg};

words! {
    /// A program that adoption replaces.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Program {
        /// Patroni.
        Patroni = "patroni",
        /// An etcd that only this cluster uses.
        Etcd = "etcd",
        /// HAProxy.
        Haproxy = "haproxy",
        /// keepalived.
        Keepalived = "keepalived",
        /// PostgreSQL's own unit, only without Patroni.
        Postgresql = "postgresql",
    }
}

impl Program {
    /// Returns the component of the same name.
    pub const fn component(self) -> ComponentName {
        match self {
            Self::Patroni => ComponentName::Patroni,
            Self::Etcd => ComponentName::Etcd,
            Self::Haproxy => ComponentName::Haproxy,
            Self::Keepalived => ComponentName::Keepalived,
            Self::Postgresql => ComponentName::Postgresql,
        }
    }
}

/// A running daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OldService {
    /// Its program.
    pub program: Program,
    /// Its systemd unit, such as `patroni.service`. Empty if it has no unit of its own, which is an obstacle.
    pub unit: String,
    /// Its configuration files, and the environment files of its unit.
    pub files: Vec<String>,
    /// The file of its unit, and the drop-ins.
    pub unit_files: Vec<String>,
    /// The file that its process runs. For Patroni, that is the Python interpreter.
    pub executable: String,
    /// The user of its process.
    pub user: String,
    /// The services that systemd stops together with it.
    pub dependents: Vec<String>,
    /// What its reader did not consume.
    pub leftovers: Vec<Leftover>,
}

impl OldService {
    /// Returns a service about which nothing else is known.
    pub fn new(program: Program, unit: &str) -> Self {
        Self {
            program,
            unit: unit.to_owned(),
            files: Vec::new(),
            unit_files: Vec::new(),
            executable: String::new(),
            user: String::new(),
            dependents: Vec::new(),
            leftovers: Vec::new(),
        }
    }
}

/// A host of the existing cluster, or an empty one that will join it.
#[derive(Clone)]
pub struct ExistingHost {
    /// Its name in the inventory.
    pub name: NodeName,
    /// The daemons that adoption replaces.
    pub services: Vec<OldService>,
    /// The daemons that it does not replace: a shared etcd, and PostgreSQL under Patroni.
    pub left_alone: Vec<OldService>,
    /// Its PostgreSQL, if it runs and has responded.
    pub postgresql: Option<OldPostgresql>,
    /// The ports of its running PostgreSQL servers.
    pub server_ports: Vec<u16>,
    /// The configuration of its Patroni.
    pub member: Option<OldMember>,
    /// The configuration of its etcd.
    pub etcd: Option<OldEtcd>,
    /// The configuration of its HAProxy.
    pub haproxy: Option<OldHaproxy>,
    /// The configuration of its keepalived.
    pub keepalived: Option<OldKeepalived>,
    /// The other running programs that matter, such as `pgbouncer` and `vip-manager`.
    pub other_programs: BTreeSet<String>,
    /// The services that start at boot.
    pub enabled_units: BTreeSet<String>,
    /// Its host name, without the domain.
    pub host_name: String,
    /// Its global addresses, including a VIP that it holds.
    pub addresses: Vec<IpAddr>,
    /// The addresses of the DNS names in its configuration.
    pub resolved: BTreeMap<String, IpAddr>,
    /// The TCP ports on which some program listens.
    pub ports: BTreeSet<u16>,
    /// Its operating system, if it is of a known family.
    pub os: Option<Os>,
    /// Its architecture and its C library.
    pub machine: String,
    /// Whether PostgreSQL's package comes from the PostgreSQL project's repository for Debian.
    pub has_pgdg_package: bool,
    /// Whether the user postgres can open a watchdog device.
    pub has_watchdog: bool,
    /// Whether a watchdog cannot be disarmed.
    pub has_nowayout: bool,
    /// The name of the quorate cluster that the host belongs to.
    pub owner: Option<String>,
    /// The files that the primary uses, that no package installs, and that this host lacks.
    pub missing_files: Vec<String>,
    /// What could not be read.
    pub errors: Vec<Message>,
}

/// The records of the script about the host or about one process, in their order.
#[derive(Default)]
pub(super) struct Records(Vec<(String, String)>);

impl Records {
    fn all<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    pub(super) fn get<'a>(&'a self, key: &'a str) -> &'a str {
        self.all(key).next().unwrap_or_default().trim()
    }

    /// Returns the path and the text of each configuration file.
    pub(super) fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.all("path").map(str::trim).zip(self.all("text"))
    }

    /// Returns the name for the configuration in a finding.
    pub(super) fn place(&self) -> String {
        let paths: Vec<&str> = self.files().map(|(path, _)| path).collect();
        if paths.is_empty() { self.get("unit").to_owned() } else { paths.join(", ") }
    }

    pub(super) fn arguments(&self) -> impl Iterator<Item = &str> {
        self.get("arguments").split('\0').skip(1)
    }

    pub(super) fn environment(&self) -> impl Iterator<Item = (&str, &str)> {
        self.get("environment").split('\0').filter_map(|variable| variable.split_once('='))
    }

    /// Returns the words of some properties of the unit.
    fn properties(&self, names: &[&str]) -> impl Iterator<Item = &str> {
        let lines = self.get("properties").lines().filter_map(|line| line.split_once('='));
        lines.filter(move |(name, _)| names.contains(name)).flat_map(|(_, words)| words.split_whitespace())
    }

    fn service(&self, program: Program) -> OldService {
        let paths = |names| self.properties(names).filter(|word| word.starts_with('/')).map(str::to_owned);
        let dependents = self.properties(&["RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf"]);
        // A daemon that cron, a login session or a supervisor has started is in the unit of that program.
        let unit = self.get("unit");
        let is_own = unit.contains(program.as_str()) || self.properties(&["MainPID"]).any(|pid| pid == self.get("pid"));
        OldService {
            files: self.files().map(|(path, _)| path.to_owned()).chain(paths(&["EnvironmentFiles"])).collect(),
            unit_files: paths(&["FragmentPath", "DropInPaths"]).collect(),
            executable: self.get("executable").trim_end_matches(" (deleted)").to_owned(),
            user: self.get("user").to_owned(),
            dependents: dependents.filter(|name| name.ends_with(".service")).map(str::to_owned).collect(),
            ..OldService::new(program, if is_own { unit } else { "" })
        }
    }
}

fn os(records: &Records) -> Option<Os> {
    let mut lines = records.get("os").lines();
    let (id, version) = (lines.next()?, Version::parse(lines.next()?).ok()?);
    let family = [id].into_iter().chain(lines.flat_map(str::split_whitespace)).find_map(|name| match name {
        "debian" | "ubuntu" => Some(OsFamily::Debian),
        "rhel" | "centos" | "fedora" => Some(OsFamily::Rhel),
        _ => None,
    })?;
    Some(Os { family, id: id.to_owned(), version })
}

impl ExistingHost {
    /// Returns a host on which nothing runs.
    pub fn new(name: NodeName) -> Self {
        Self::parse(name, "")
    }

    /// Reads the output of the script: lines with a key and a value in base64. The key `process` begins the records of a daemon.
    pub fn parse(name: NodeName, output: &str) -> Self {
        let (mut own, mut processes) = (Records::default(), Vec::<Records>::new());
        for (key, value) in output.lines().filter_map(|line| line.split_once(' ')) {
            let value = String::from_utf8_lossy(&STANDARD.decode(value).unwrap_or_default()).into_owned();
            processes.extend((key == "process").then(Records::default));
            processes.last_mut().unwrap_or(&mut own).0.push((key.to_owned(), value));
        }
        let words = |key| own.get(key).split_whitespace();
        let mut host = Self {
            name,
            services: Vec::new(),
            left_alone: Vec::new(),
            postgresql: None,
            server_ports: Vec::new(),
            member: None,
            etcd: None,
            haproxy: None,
            keepalived: None,
            other_programs: BTreeSet::new(),
            enabled_units: words("enabled").map(str::to_owned).collect(),
            host_name: own.get("name").to_owned(),
            addresses: words("addresses").filter_map(|word| word.split('/').next()?.parse().ok()).collect(),
            resolved: BTreeMap::new(),
            ports: words("ports").filter_map(|port| u16::from_str_radix(port, 16).ok()).collect(),
            os: os(&own),
            machine: words("machine").collect::<Vec<_>>().join(" "),
            has_pgdg_package: false,
            has_watchdog: !own.get("watchdog").is_empty(),
            has_nowayout: words("nowayout").any(|word| matches!(word, "1" | "Y")),
            owner: Some(own.get("owner").to_owned()).filter(|owner| !owner.is_empty()),
            missing_files: Vec::new(),
            errors: Vec::new(),
        };
        for process in &processes {
            host.add(process);
        }
        host
    }

    fn add(&mut self, process: &Records) {
        let name = process.get("process");
        let programs = [Program::Patroni, Program::Etcd, Program::Haproxy, Program::Keepalived, Program::Postgresql];
        let Some(program) = programs.into_iter().find(|program| program.as_str() == name) else {
            self.other_programs.insert(name.to_owned());
            return;
        };
        let mut service = process.service(program);
        let left = &mut service.leftovers;
        match program {
            Program::Patroni => match OldMember::read(process, left) {
                Some(member) => self.member = Some(member),
                None => self.errors.push(msg!("could not parse {file}", file = process.place())),
            },
            Program::Etcd => self.etcd = Some(OldEtcd::read(process, left)),
            Program::Haproxy => self.haproxy = Some(OldHaproxy::read(process, left)),
            Program::Keepalived => self.keepalived = Some(OldKeepalived::read(process, left)),
            Program::Postgresql => {
                self.server_ports.extend(process.get("port").parse::<u16>());
                self.has_pgdg_package |= process.get("package").contains("pgdg");
            }
        }
        if matches!(program, Program::Patroni | Program::Postgresql) {
            left.extend(unit::leftovers(process));
        }
        // After a reload, old processes of HAProxy can run beside the new one.
        if service.unit.is_empty() || self.service(program).is_none_or(|known| known.unit != service.unit) {
            self.services.push(service);
        }
    }

    /// Returns the service of a program, if adoption replaces it.
    pub fn service(&self, program: Program) -> Option<&OldService> {
        self.services.iter().find(|service| service.program == program)
    }

    /// Returns the connection poolers that run on it.
    pub fn poolers(&self) -> impl Iterator<Item = &String> {
        self.other_programs.iter().filter(|program| matches!(program.as_str(), "pgbouncer" | "pgpool"))
    }

    /// Returns whether its PostgreSQL is a primary.
    pub fn is_primary(&self) -> bool {
        self.postgresql.as_ref().is_some_and(|server| server.is_primary)
    }

    /// Returns whether an address is one of its global addresses.
    pub fn has_address(&self, address: IpAddr) -> bool {
        self.addresses.contains(&address)
    }

    /// Returns whether an address or a DNS name in its own configuration means this host.
    pub fn is(&self, name: &str) -> bool {
        self.resolve(name).is_some_and(|address| self.has_address(address))
    }

    /// Returns the address for an address or a DNS name in its configuration. A loopback address stands for the host's first address.
    pub fn resolve(&self, name: &str) -> Option<IpAddr> {
        let address = name.parse().ok().or_else(|| self.resolved.get(name).copied())?;
        if address.is_loopback() { self.addresses.first().copied() } else { Some(address) }
    }

    /// Returns whether an address or a DNS name in its configuration is exactly this address.
    pub fn resolves_to(&self, name: &str, address: IpAddr) -> bool {
        name.parse().ok().or_else(|| self.resolved.get(name).copied()) == Some(address)
    }

    /// Returns the name of its Patroni member. Patroni's default is the host name.
    pub fn member_name(&self) -> String {
        self.member.as_ref().and_then(|member| member.get("/name")).unwrap_or_else(|| self.host_name.clone())
    }

    /// Returns the DNS names in its configuration.
    pub fn dns_names(&self) -> BTreeSet<String> {
        let routes = self.haproxy.iter().flat_map(|haproxy| &haproxy.routes);
        let servers = routes.flat_map(|route| route.servers.iter().map(|(name, _)| name).chain(&route.addresses));
        let shared = self.member.iter().filter_map(|member| member.shared.as_ref());
        let members = shared.clone().flat_map(|shared| &shared.members).map(|member| &member.host);
        let voters = shared.filter_map(|shared| shared.etcd.as_ref()).flat_map(|etcd| &etcd.members);
        let listen =
            self.postgresql.iter().flat_map(|server| server.setting("listen_addresses").split(',')).map(str::trim);
        let names = servers.chain(members).map(String::as_str).chain(voters.map(|url| host_and_port(url).0));
        names
            .chain(listen)
            .filter(|name| !matches!(*name, "" | "*") && name.parse::<IpAddr>().is_err())
            .map(str::to_owned)
            .collect()
    }
}
