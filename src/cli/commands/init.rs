//! `quorate init`.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use quorate::cluster::{Cluster, ClusterName, EntryAddress, Node, NodeName, NodeRole, SecretName, Vip};
use quorate::host::{HostKey, unknown_keys};
use quorate::inventory::{self, Host, Hosts, Login};
use quorate::message::{Message, ToMessage, msg, phrase};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{output, signals};

/// Options of `init`.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = phrase!("At a terminal, this command prompts for the missing values if the nodes or the entry address (--vip or --balancer) are omitted. The database nodes also run etcd and HAProxy, unless you specify dedicated hosts. Of four database nodes, the first three run etcd; of six or more, the first five. The command never overwrites an inventory or a secrets file.").english())]
pub(crate) struct Init {
    /// The name of the cluster (default: pg)
    #[arg(long, value_parser = ClusterName::new)]
    name: Option<ClusterName>,
    /// The virtual IP address that clients connect to, or "none" if clients list all proxies
    #[arg(long, value_name = "ADDRESS")]
    vip: Option<String>,
    /// The IP address or DNS name of your own load balancer, instead of a VIP
    #[arg(long, value_name = "HOST")]
    balancer: Option<String>,
    /// A host that runs only etcd, in addition to two or four database nodes
    #[arg(long, value_name = "[NAME=]ADDRESS", conflicts_with = "voters")]
    witness: Option<String>,
    /// Three or five dedicated etcd hosts; repeat the option or separate them with commas
    #[arg(long = NodeRole::Voter.as_str(), value_name = "[NAME=]ADDRESS")]
    voters: Vec<String>,
    /// Dedicated HAProxy hosts; repeat the option or separate them with commas
    #[arg(long, value_name = "[NAME=]ADDRESS")]
    proxy: Vec<String>,
    /// The SSH user: root, or a user with sudo privileges
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// The SSH private key file
    #[arg(long, value_name = "FILE")]
    key: Option<String>,
    /// Run PgBouncer on the proxies, on the ports 6432 and 6433
    #[arg(long)]
    pgbouncer: bool,
    /// The backup repository: a directory that all database nodes have mounted, an s3:// URL, or "none"
    #[arg(long, value_name = "REPOSITORY")]
    backup: Option<String>,
    /// The IP addresses or DNS names of two to nine database nodes; unnamed nodes are called db01, db02 and so on
    #[arg(value_name = "[NAME=]ADDRESS")]
    nodes: Vec<String>,
}

pub(super) fn address(text: &str) -> Result<Host, Message> {
    text.parse().map_err(|reason: Message| msg!("invalid address `{text}`: {reason}"))
}

pub(super) fn node(name: &str, address_text: &str) -> Result<(NodeName, Host), Message> {
    let name = NodeName::new(name).map_err(|error| msg!("invalid node name `{name}`: {error}"))?;
    Ok((name, address(address_text)?))
}

/// Reads a list of nodes. An address without a name gets `prefix` and its position as its name, such as db01.
fn nodes(prefix: &str, text: &str) -> Result<Vec<(NodeName, Host)>, Message> {
    let words = text.split([' ', ',', '\t']).filter(|word| !word.is_empty());
    let named = words.zip(1..).map(|(word, number)| match word.split_once('=') {
        Some((name, address)) => node(name, address),
        None => node(&format!("{prefix}{number:02}"), word),
    });
    named.collect()
}

fn database_nodes(text: &str) -> Result<Vec<(NodeName, Host)>, Message> {
    let nodes = nodes("db", text)?;
    if matches!(nodes.len(), 2..=9) { Ok(nodes) } else { Err(msg!("a cluster requires two to nine database nodes")) }
}

fn witness(text: &str) -> Result<Vec<(NodeName, Host)>, Message> {
    let nodes = nodes("witness", text)?;
    if nodes.len() == 1 { Ok(nodes) } else { Err(msg!("specify exactly one witness")) }
}

/// Reads a VIP, or `none`.
fn vip(text: &str, hosts: &Hosts) -> Result<EntryAddress, Message> {
    if text.eq_ignore_ascii_case("none") {
        return Ok(EntryAddress::Proxies);
    }
    let vip = address(text)?;
    if let Some((name, _)) = hosts.all().find(|(_, address)| *address == vip) {
        return Err(msg!("{vip} is the address of {name}; the VIP must be an unused address"));
    }
    let (address, name) = match vip {
        Host::Address(address) => (address, None),
        // The inventory gets only the name, which is resolved when the inventory is validated.
        Host::Name(name) => (Ipv4Addr::UNSPECIFIED.into(), Some(name)),
    };
    Ok(EntryAddress::Vip(Vip {
        address,
        name,
        prefix: None,
        interface: None,
        follows: quorate::cluster::Follows::Proxy,
    }))
}

fn balancer(text: &str) -> Result<EntryAddress, Message> {
    let host = inventory::balancer_host(text).map_err(|error| msg!("invalid load balancer address: {error}"))?;
    Ok(EntryAddress::Balancer(host))
}

impl Init {
    /// Returns the hosts that the options name.
    fn hosts(&self) -> Result<Hosts, Message> {
        Ok(Hosts {
            database: if self.nodes.is_empty() { Vec::new() } else { database_nodes(&self.nodes.join(" "))? },
            witnesses: self.witness.as_deref().map(witness).transpose()?.unwrap_or_default(),
            voters: nodes(NodeRole::Voter.as_str(), &self.voters.join(" "))?,
            proxies: nodes("proxy", &self.proxy.join(" "))?,
            have_pooler: self.pgbouncer,
        })
    }
}

/// Returns the entry address that the options `--vip` and `--balancer` name, if any.
pub(super) fn entry(address: Option<&str>, host: Option<&str>, hosts: &Hosts) -> Result<Option<EntryAddress>, Message> {
    match (address.map(|text| vip(text, hosts)).transpose()?, host) {
        (Some(EntryAddress::Vip(_)), Some(_)) => Err(msg!("a cluster cannot have both a VIP and a load balancer")),
        (_, Some(host)) => balancer(host).map(Some),
        (entry, None) => Ok(entry),
    }
}

/// Asks until an answer can be read.
async fn ask<T>(context: &Context, question: Message, read: impl Fn(&str) -> Result<T, Message>) -> Result<T, Failure> {
    loop {
        let line = context.typed(&question).await.filter(|line| !line.is_empty());
        let Some(line) = line else { return Err(usage(msg!("the input ended; no file was created"))) };
        match read(line.trim()) {
            Ok(answer) => return Ok(answer),
            Err(problem) => context.remark(problem),
        }
    }
}

fn usage(problem: Message) -> Failure {
    let hint = msg!(
        "Run `quorate init --vip 192.168.13.48 db01=192.168.13.45 db02=192.168.13.46 db03=192.168.13.47` with your own addresses."
    );
    Failure::usage(problem, hint)
}

/// What a starter says.
struct Answers {
    name: ClusterName,
    hosts: Hosts,
    entry: EntryAddress,
    user: Option<String>,
    key: Option<String>,
    backup: Option<String>,
}

/// Asks for what was left out, if there is a terminal to ask at.
async fn completed(context: &Context, verb: &Init) -> Result<Answers, Failure> {
    let mut hosts = verb.hosts().map_err(usage)?;
    let entry = entry(verb.vip.as_deref(), verb.balancer.as_deref(), &hosts).map_err(usage)?;
    let (mut name, mut user, mut key) = (verb.name.clone(), verb.user.clone(), verb.key.clone());
    let asks = hosts.database.is_empty() || entry.is_none();
    if asks && !context.can_ask() {
        return Err(usage(msg!("the node addresses and either `--vip` or `--balancer` are required")));
    }
    let optional = |text: &str| Ok(Some(text.to_owned()).filter(|text| !text.is_empty()));
    if asks && name.is_none() {
        let question = msg!("Cluster name (cannot be changed later; default: pg):");
        let read = |text: &str| {
            ClusterName::new(if text.is_empty() { "pg" } else { text }).map_err(|error| error.to_message())
        };
        name = Some(ask(context, question, read).await?);
    }
    if hosts.database.is_empty() {
        let question = msg!("IP addresses of the database hosts (usually three, separated by spaces):");
        hosts.database = ask(context, question, database_nodes).await?;
    }
    if hosts.database.len() == 2 && hosts.witnesses.is_empty() && hosts.voters.is_empty() {
        if !asks {
            return Err(Failure::usage(
                msg!("two database nodes need a third etcd voter to keep the quorum when one of them fails"),
                msg!("Add `--witness ADDRESS` for a small host that runs only etcd."),
            ));
        }
        let question = msg!("IP address of the witness (a third host that runs only etcd):");
        hosts.witnesses = ask(context, question, witness).await?;
    }
    let entry = if let Some(entry) = entry { entry } else { ask_for_entry(context, &hosts).await? };
    if asks && user.is_none() {
        let question = msg!("SSH user (root, or a user with sudo privileges; default: from your SSH configuration):");
        user = ask(context, question, optional).await?;
    }
    if asks && key.is_none() {
        key = ask(context, msg!("SSH private key file (default: from your SSH configuration):"), optional).await?;
    }
    let mut backup = verb.backup.clone();
    if asks && backup.is_none() {
        let question = msg!(
            "Backup repository (a directory that all database nodes have mounted, an s3:// URL, or `none`; default: decide later):"
        );
        backup = ask(context, question, optional).await?;
    }
    let name = name.map_or_else(|| ClusterName::new("pg"), Ok).map_err(|error| Failure::bug(error.to_message()))?;
    Ok(Answers { name, hosts, entry, user, key, backup })
}

async fn ask_for_entry(context: &Context, hosts: &Hosts) -> Result<EntryAddress, Failure> {
    let question = msg!("VIP (an unused address in the same subnet, or `none`):");
    let entry = ask(context, question, |text| vip(text, hosts)).await?;
    if entry != EntryAddress::Proxies {
        return Ok(entry);
    }
    let question = msg!("Address or DNS name of your load balancer (leave empty if clients list all proxies):");
    ask(context, question, |text| if text.is_empty() { Ok(EntryAddress::Proxies) } else { balancer(text) }).await
}

/// Shows the keys of hosts that ssh does not know yet; returns them if they are the right ones.
pub(super) async fn pinned(context: &Context, cluster: &Cluster) -> BTreeMap<NodeName, String> {
    if !context.can_ask() {
        return BTreeMap::new();
    }
    let hosts = cluster.nodes.iter().map(|node| node.ssh.host.clone());
    let keys = context.watched(msg!("fetching the SSH host keys"), unknown_keys(hosts)).await;
    if keys.is_empty() {
        return BTreeMap::new();
    }
    context.remark(msg!("These hosts are not in your known_hosts file. Their host key fingerprints are:"));
    for Node { name, ssh, .. } in &cluster.nodes {
        if let Some(fingerprint) = keys.get(&ssh.host).and_then(HostKey::fingerprint) {
            output::note(&format!("  {name}  {}  {fingerprint}", ssh.host));
        }
    }
    let kind = keys.values().next().map_or("ed25519", HostKey::kind);
    context.hint(msg!("Compare each fingerprint with the output of `ssh-keygen -lf /etc/ssh/ssh_host_{kind}_key.pub` on the console of that host."));
    let key_of = |node: &Node| Some((node.name.clone(), keys.get(&node.ssh.host)?.as_str().to_owned()));
    match context.confirm(msg!("Trust these host keys and save them in the inventory?")).await {
        Some(true) => cluster.nodes.iter().filter_map(key_of).collect(),
        _ => BTreeMap::new(),
    }
}

fn secrets_path(context: &Context) -> PathBuf {
    context.inventory.with_extension("secrets.yml")
}

/// Fails if the inventory or its secrets file exists.
pub(super) fn refuse_existing_files(context: &Context) -> Result<(), Failure> {
    for path in [&context.inventory, &secrets_path(context)] {
        if path.exists() {
            return Err(Failure::usage(
                msg!("{path} already exists", path = path.display()),
                msg!(
                    "Choose another inventory file with `-i FILE`, or move the existing file. This command never overwrites it."
                ),
            ));
        }
    }
    Ok(())
}

/// Writes the starter inventory, its secrets and a `.gitignore` line; never over anything.
pub(crate) fn run(context: &Context, verb: &Init) -> Result<ExitCode, Failure> {
    refuse_existing_files(context)?;
    let Answers { name, hosts, entry, user, key, backup } = signals::block_on(completed(context, verb))?;
    let mut login = Login { user: user.as_deref(), key: key.as_deref(), ..Login::default() };
    let text = inventory::starter(&name, &hosts, &entry, &login) + &inventory::starter_backups(backup.as_deref());
    // What the starter says must be an inventory: a wrong VIP or an even number of nodes is told now, not at apply.
    let cluster = inventory::parse_with(&text, &context.inventory, &inventory::resolve)?;
    login.host_keys = signals::block_on(async { Ok(pinned(context, &cluster).await) })?;
    let text = inventory::starter(&name, &hosts, &entry, &login) + &inventory::starter_backups(backup.as_deref());
    let secrets: Vec<_> =
        SecretName::BUILT_IN.into_iter().chain(cluster.backup.as_ref().map(|_| SecretName::Backup)).collect();
    create_files(context, &text, inventory::new_secrets_file(&secrets)?.as_bytes())?;
    if cluster.lacks_backups() {
        context.hint(msg!("The cluster has no backups yet. See `backup` at the end of the inventory."));
    }
    context.next("check");
    let (shown, secrets) = (context.inventory.display().to_string(), secrets_path(context).display().to_string());
    context.result(&serde_json::json!({"inventory": shown, "secrets_file": secrets}))
}

/// Creates the inventory, its secrets file, the schema and a line in `.gitignore`.
pub(super) fn create_files(context: &Context, text: &str, secrets: &[u8]) -> Result<(), Failure> {
    let secrets_path = secrets_path(context);
    create(&secrets_path, secrets, 0o600)?;
    create(&context.inventory, text.as_bytes(), 0o644)?;
    // The inventory's first line names it to editors; one that is there may belong to other inventories too.
    let schema = context.inventory.with_file_name("quorate.schema.json");
    if !schema.exists() {
        create(&schema, super::generate::schema_text()?.as_bytes(), 0o644)?;
    }
    ignore(&secrets_path)?;
    let (shown, secrets) = (context.inventory.display(), secrets_path.display());
    context.remark(msg!("created {inventory} and {secrets}", inventory = shown));
    context.hint(msg!("Keep a copy of the secrets file in a safe place. It has mode 0600 and is ignored by git."));
    Ok(())
}

fn create(path: &Path, content: &[u8], mode: u32) -> Result<(), Failure> {
    let failed = |error: std::io::Error| Failure::unwritable(path, &error);
    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(failed)?;
    std::io::Write::write_all(&mut file, content).map_err(failed)
}

/// Sees to it that git does not take the secrets file.
fn ignore(secrets: &Path) -> Result<(), Failure> {
    let Some(name) = secrets.file_name().map(|name| name.to_string_lossy().into_owned()) else { return Ok(()) };
    let path: PathBuf = secrets.with_file_name(".gitignore");
    let known = std::fs::read_to_string(&path).unwrap_or_default();
    if known.lines().any(|line| line.trim() == name || line.trim() == "*.secrets.yml") {
        return Ok(());
    }
    let text = format!("{known}{}{name}\n", if known.is_empty() || known.ends_with('\n') { "" } else { "\n" });
    std::fs::write(&path, text).map_err(Failure::from)
}
