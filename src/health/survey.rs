//! What a host is, by its own word: the typed answer to the first question of a look.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crate::cluster::{
    Arch, ClientNetwork, Daemon, Facts, InstalledServers, Interface, Network, Os, Standing, Version, full_prefix,
};
use crate::message::{Message, msg};

/// A file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
pub struct Disk {
    /// Free bytes, for anyone but root.
    pub free: u64,
    /// Bytes in all.
    pub total: u64,
}

impl Disk {
    /// Returns whether less than 10 % of the file system is free.
    pub const fn is_short(self) -> bool {
        self.free < self.total / 10
    }

    /// Returns how full it is, in percent.
    pub fn percent(self) -> u8 {
        let used = self.total.saturating_sub(self.free);
        u8::try_from(used.saturating_mul(100).div_ceil(self.total.max(1))).unwrap_or(100)
    }
}

/// A TCP port somebody listens on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// The port.
    pub port: u16,
    /// The program, if it could be told.
    pub program: String,
    /// Its process id, if it could be told.
    pub pid: Option<u32>,
}

/// Why an IPv6 address of a host is unsuitable as the address of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressFault {
    /// Duplicate address detection found another machine with the address.
    Duplicate,
    /// Duplicate address detection has not finished, so no service can listen on the address.
    Tentative,
    /// It is a privacy address, which the kernel replaces regularly.
    Temporary,
}

/// The firewalls of a host that we know of.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Firewalls {
    /// firewalld's version as it says it, if it runs; empty if it does not say.
    pub firewalld: Option<String>,
    /// Whether firewalld has rules that it would forget at a reload, if that was looked at.
    pub runtime_rules: bool,
    /// Whether ufw is switched on.
    pub ufw: bool,
}

/// What a host says of itself.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a host")]
pub struct Survey {
    /// The operating system, if it is one that says so.
    pub os: Option<Os>,
    /// How it calls itself.
    pub os_name: String,
    /// The architecture as `uname -m` has it.
    pub machine: String,
    /// Memory that programs may use, in bytes.
    pub memory_bytes: u64,
    /// Processors.
    pub cpus: u32,
    /// IPv4 and IPv6 addresses by interface, with prefix length. Link-local IPv6 addresses are omitted.
    pub addresses: Vec<(String, IpAddr, u8)>,
    /// The IPv6 addresses among `addresses` that a node cannot use.
    pub address_faults: BTreeMap<IpAddr, AddressFault>,
    /// The source addresses that the kernel selects for connections to the other nodes of an IPv6 cluster.
    pub source_addresses: BTreeSet<IpAddr>,
    /// The address that the inventory gives it, once that was said.
    pub own: Option<IpAddr>,
    /// The host's clock, in seconds since 1970.
    pub clock: f64,
    /// The operator's clock when it was asked, once that was said.
    pub asked: f64,
    /// Who listens where.
    pub listeners: Vec<Listener>,
    /// The programs that failed, with their exit codes: `ip` for `addresses`, and `ss` for `listeners`. That list is then unknown.
    pub failed: BTreeMap<&'static str, i32>,
    /// The file systems that hold these folders.
    pub disks: BTreeMap<String, Disk>,
    /// The one of `disks` that etcd's data folder is in, or will be.
    pub store: String,
    /// The WAL directory and the tablespace locations. Their file systems are in `disks`.
    pub storage: super::Storage,
    /// The faults of the user's own certificate and key, by the parameter that names the file.
    pub certificate_faults: BTreeMap<&'static str, FileFault>,
    /// The one of `disks` that PostgreSQL's data folder is in, or will be.
    pub database: String,
    /// Within how many milliseconds 99 of 100 small synchronous writes to etcd's disk were done, if that was measured.
    pub sync_write_ms: Option<f64>,
    /// The hardware addresses that answer for the VIP, if that look was made.
    pub vip_answers: Option<Vec<String>>,
    /// VRRP router ids heard, if the host could listen.
    pub foreign_vrrp: Option<Vec<u8>>,
    /// Whether systemd runs the host.
    pub systemd: bool,
    /// The service that keeps its clock right, if there is one; `container` where the clock is another host's.
    pub timekeeper: Option<String>,
    /// Whether the systemd journal is lost at a reboot.
    pub volatile_journal: bool,
    /// Whether the host has neither a watchdog device nor the softdog module. Only database nodes are checked.
    pub no_watchdog: bool,
    /// Whether the host was checked and has one of them.
    pub has_watchdog: bool,
    /// Folders with data of PostgreSQL or etcd, on a host that has nothing of ours.
    pub others: Vec<String>,
    /// The user id of `postgres`, if it is one of those whose shared memory systemd takes away when their last session ends.
    pub removed_ipc: Option<u32>,
    /// How many commands its sshd lets a connection run at once, if its files say so.
    pub sessions: Option<u32>,
    /// What its kernel is set to.
    pub kernel: Kernel,
    /// Its firewalls.
    pub firewall: Firewalls,
    /// Whether `SELinux` judges, or would.
    pub selinux: bool,
    /// The names of the keys that rpm trusts, if dnf verifies the signatures of local packages.
    pub rpm_keys: Option<String>,
    /// Whether `quorate extract` has held the replay of this delayed replica.
    pub holds_replay: bool,
    /// Its state in a change of release.
    pub standing: Standing,
    /// The release that its Patroni was built for, such as `debian-12`.
    pub built_on: Option<String>,
    /// The package archive that the host's own sources name, if it is one of Debian's kind.
    pub archive: Option<String>,
    /// The names of the systemd-networkd files that configure its interfaces, by interface.
    pub network_files: BTreeMap<String, String>,
    /// The installed package version of each daemon with `install: package`.
    pub packages: BTreeMap<Daemon, Version>,
    /// The version and revision of each installed package that was queried, by its name.
    pub package_versions: BTreeMap<String, String>,
    /// The rules of fapolicyd, if it runs and is not permissive. The text is empty if they could not be read.
    pub fapolicyd: Option<String>,
    /// The paths of Python 3.11 and 3.12, also those in Patroni's virtual environments. It is empty unless the host is a node of a cluster.
    pub pythons: Vec<String>,
    /// Its PostgreSQL servers.
    pub postgresql: InstalledServers,
}

/// Settings of a kernel that a database suffers from; `None` where it does not say.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Kernel {
    /// `vm.overcommit_memory`.
    pub overcommit: Option<u64>,
    /// `net.core.somaxconn`.
    pub somaxconn: Option<u64>,
    /// Whether it runs in FIPS mode.
    pub is_fips: bool,
    /// Whether it is known to be built without `CONFIG_INET_DIAG_DESTROY`, so that `ss -K` does nothing.
    pub lacks_socket_destroy: bool,
    /// `vm.nr_hugepages`.
    pub huge_pages: Option<u64>,
    /// The size of a huge page, in bytes.
    pub huge_page_bytes: Option<u64>,
}

impl Firewalls {
    /// Returns the version of firewalld, if it runs: `1.3.4`, or the numbers before `2.0.0-rc1`'s dash; one that can't be read counts as
    /// too old.
    pub fn version(&self) -> Option<Version> {
        let numbers = self.firewalld.as_deref()?.split(|c: char| !c.is_ascii_digit() && c != '.').next();
        Some(Version::parse(numbers.unwrap_or("")).unwrap_or(Version::new(0, 0, 0)))
    }
}

/// Returns whether the VIP is in the subnet of an interface's address. DHCP assigns IPv6 addresses with the prefix length 128; their subnet
/// is taken to be the /64.
fn shares_subnet(address: IpAddr, prefix: u8, vip: IpAddr) -> bool {
    let prefix = if address.is_ipv6() && prefix == 128 { 64 } else { prefix };
    address != vip && prefix < full_prefix(address) && Network { address, prefix }.contains(vip)
}

/// Why PostgreSQL could not use a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileFault {
    /// No regular file has that path.
    Missing,
    /// The postgres user exists, and has no permission to read it.
    Unreadable,
}

impl Survey {
    /// Returns the release that the host had at the last `apply`, if it has another one now.
    pub fn former_release(&self) -> Option<&str> {
        let now = self.os.as_ref()?.to_string();
        self.built_on.as_deref().filter(|built| *built != now)
    }

    /// Returns the entries of `addresses` that have the same address family as `like`.
    pub fn addresses_like(&self, like: IpAddr) -> impl Iterator<Item = &(String, IpAddr, u8)> {
        self.addresses.iter().filter(move |(_, address, _)| address.is_ipv6() == like.is_ipv6())
    }

    /// Returns whether this is the node's own IPv6 address. Its prefix length is preferred, because autoconfiguration adds and removes
    /// other addresses at any time.
    fn is_own_ipv6(&self, address: IpAddr) -> bool {
        address.is_ipv6() && self.own == Some(address)
    }

    /// Returns the prefix length for the VIP on an interface that the inventory names.
    fn prefix_on(&self, name: &Interface, vip: IpAddr) -> Result<u8, Message> {
        let found = self.addresses_like(vip).filter(|(found, address, _)| found == name.as_str() && *address != vip);
        // Of equal entries the first one is chosen. For IPv4, that is the interface's primary address.
        let best = found.min_by_key(|(_, address, prefix)| {
            (vip.is_ipv6() && !shares_subnet(*address, *prefix, vip), !self.is_own_ipv6(*address))
        });
        best.map(|(_, _, prefix)| *prefix).ok_or_else(|| {
            let mut names: Vec<&str> =
                self.addresses_like(vip).map(|(name, ..)| name.as_str()).filter(|name| *name != "lo").collect();
            if vip.is_ipv4() {
                return msg!(
                    "the host has no network interface {name} with an IPv4 address (available: {names})",
                    names = names.join(", ")
                );
            }
            names.dedup();
            msg!(
                "the host has no network interface {name} with an IPv6 address that is not link-local (available: {names})",
                names = names.join(", ")
            )
        })
    }

    /// The interface whose subnet holds the VIP, with its prefix; the VIP's own entry does not count. Of two with such a subnet it is the one
    /// with the node's own address: another may be a bridge that came later and leads nowhere.
    pub fn interface_for(&self, vip: IpAddr) -> Option<(&str, u8)> {
        self.addresses
            .iter()
            .filter(|(name, address, prefix)| name != "lo" && shares_subnet(*address, *prefix, vip))
            .max_by_key(|(name, address, prefix)| {
                let has_own =
                    self.addresses.iter().any(|(other, address, _)| other == name && Some(*address) == self.own);
                (has_own, self.is_own_ipv6(*address), *prefix)
            })
            .map(|(name, _, prefix)| (name.as_str(), *prefix))
    }

    /// Returns the interface and the prefix length for an address, which is the node's own address or the VIP.
    fn interface_in(&self, address: IpAddr) -> Result<(&str, u8), Message> {
        let assigned = self.addresses.iter().find(|(_, found, _)| *found == address);
        let assigned = assigned.map(|(name, _, prefix)| (name.as_str(), *prefix));
        if self.own == Some(address) {
            return assigned.ok_or_else(|| msg!("no network interface has the node's address {address}"));
        }
        let found = self.interface_for(address).or_else(|| assigned.filter(|_| self.own.is_none()));
        found.ok_or_else(|| msg!("no network interface is in the same subnet as the VIP {vip}", vip = address))
    }

    /// Returns the facts that the rendered files depend on. `network` is the node's [`client_network`](crate::cluster::Cluster::client_network).
    ///
    /// # Errors
    /// What is missing, fit for a finding.
    pub fn facts(&self, network: ClientNetwork<'_>) -> Result<Facts, Message> {
        let ClientNetwork { address: vip, interface: wanted, prefix } = network;
        let os =
            self.os.clone().ok_or_else(|| msg!("the operating system {os} is not supported", os = self.os_name))?;
        let arch = Arch::from_machine(&self.machine)
            .ok_or_else(|| msg!("the CPU architecture {architecture} is not supported", architecture = self.machine))?;
        let found = match wanted {
            Some(name) => (name.as_str(), self.prefix_on(name, vip)?),
            None => self.interface_in(network.address)?,
        };
        let interface = Interface::new(found.0).map_err(|error| {
            msg!("cannot use the network interface `{name}`: {error}", name = found.0.escape_debug())
        })?;
        Ok(Facts {
            os,
            arch,
            memory_bytes: self.memory_bytes,
            database_disk_bytes: self
                .storage
                .wal_disk
                .as_ref()
                .or_else(|| self.disks.get(&self.database))
                .map(|disk| disk.total),
            cpus: self.cpus,
            sessions: self.sessions,
            interface,
            prefix: prefix.unwrap_or(found.1),
            firewalld: self.firewall.version(),
            ufw: self.firewall.ufw,
            access: crate::cluster::AccessModes::NEW,
            selinux: self.selinux,
            holds_replay: self.holds_replay,
            standing: self.standing.clone(),
            postgresql: self.postgresql.clone(),
            network_file: self.network_files.get(found.0).cloned(),
            packages: self.packages.clone(),
            openssl: None,
            python: None,
        })
    }
}
