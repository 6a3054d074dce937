//! Makes a lab, or repairs what is missing of it; does nothing to what is well.

use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate::cluster::SecretName;
use quorate::inventory::new_secrets_file;
use quorate::message::{Message, ToMessage, msg, phrase, plural};

use super::archive::Archive;
use super::copy::refuse_copied;
use super::like::Like;
use super::lock::Lock;
use super::process::Process;
use super::ps::{self, HostState};
use super::spec::{Lab, LabName, LabNode, Release, Subnet, Suite, labs_folder};

use super::supervise::{self, Traces};
use super::{
    Error, cgroup, files, guest, image, inventory, machine, network, pgdg, program, repository, server, ssh, wait,
};

/// How long a host may take from its start to a finished boot.
const BOOT_LIMIT: Duration = Duration::from_secs(120);
/// How often a host is looked at while it boots.
const INTERVAL: Duration = Duration::from_millis(100);

/// What kind of lab is asked for. What is left open is as it was, or three nodes of the newest release.
pub struct UpRequest {
    /// The lab's name.
    pub name: LabName,
    /// The Debian release.
    pub suite: Option<Suite>,
    /// What the hosts look like in place of a Debian release; excludes `suite`.
    pub like: Option<Like>,
    /// Whether a new lab of Debian hosts serves a PGDG repository; excludes `like`.
    pub pgdg: bool,
    /// How many nodes.
    pub nodes: Option<usize>,
    /// The names of the hosts in the second subnet.
    pub second_subnet: Vec<String>,
    /// Whether the hosts of a new lab also get IPv6 addresses.
    pub ipv6: bool,
    /// The Debian archive, in place of the one in this machine's apt sources.
    pub archive: Option<String>,
    /// The hosts to boot, by name; all if none is named.
    pub only: Vec<String>,
    /// Whether hosts that boot for the first time never wait for the disk. What they write may be lost if this machine crashes.
    pub volatile: bool,
}

/// Brings a lab up and waits until every host answers.
pub fn up(request: &UpRequest, event: &(dyn Fn(Message) + Sync)) -> Result<Lab, Error> {
    let start = Instant::now();
    machine::need_root()?;
    files::make_folder(&labs_folder(), 0o700)?;
    let _lock = Lock::take(&request.name.lock_file())?;
    files::remove_folder(&request.name.removed_folder())?;
    let known = Lab::find(&request.name)?;
    refuse_copied(&request.name)?;
    let like = request.like.or(known.as_ref().and_then(|lab| lab.like));
    machine::need_programs(like.is_some() || request.pgdg, event)?;
    let lab = record(request, known, event)?;
    ssh::ensure(&lab)?;
    write_inventory(&lab)?;
    network::ensure(&lab)?;
    let served = server::ensure(&lab)?;
    machine::make_room();
    let changed = boot_all(&lab, request, event)? || served;
    let (directory, seconds) = (lab.name.folder().display().to_string(), wait::seconds_since(start));
    event(if changed {
        msg!("the lab in {directory} is up ({seconds} s)")
    } else {
        msg!("the lab in {directory} was up already ({seconds} s)")
    });
    Ok(lab)
}

/// Adds one host to a lab and boots it. The other hosts and the inventory are not changed. Returns its name and address.
///
/// `suite` is its Debian release, if that is not the lab's.
pub fn add(
    name: &LabName,
    subnet: Subnet,
    suite: Option<Suite>,
    volatile: bool,
    event: &(dyn Fn(Message) + Sync),
) -> Result<(String, IpAddr), Error> {
    machine::need_root()?;
    // The lock's directory exists only if a lab does. The record is read again under the lock.
    Lab::load(name)?;
    let _lock = Lock::take(&name.lock_file())?;
    let mut lab = Lab::load(name)?;
    refuse_copied(name)?;
    let mut node = LabNode::numbered(lab.nodes.len() + 1, subnet)?;
    node.release = suite.map(|suite| release(&lab, suite, event)).transpose()?;
    files::make_folder(&lab.node_folder(&node), 0o700)?;
    lab.nodes.push(node.clone());
    // If the command is interrupted after this point, `up` boots the host.
    lab.save()?;
    ssh::ensure(&lab)?;
    network::ensure(&lab)?;
    server::ensure(&lab)?;
    machine::make_room();
    make_shared_folder(&lab)?;
    bring_up(&lab, &node, volatile, event)?;
    event(msg!(
        "added {node} with the address {address}; to use the host, add it to `nodes` in {inventory}",
        node = node.name,
        address = lab.address(&node).to_string(),
        inventory = inventory::path(name).display().to_string()
    ));
    Ok((node.name.clone(), lab.address(&node)))
}

/// Returns a release for a further host of a lab, and builds its image if necessary.
fn release(lab: &Lab, suite: Suite, event: &(dyn Fn(Message) + Sync)) -> Result<Release, Error> {
    if lab.like.is_some() {
        return Err(Error(msg!(
            "lab `{name}` simulates {like}, so `--suite` cannot add a Debian host to it",
            name = lab.name,
            like = lab.kind()
        )));
    }
    if lab.has_pgdg() {
        pgdg::postgresql(suite)?;
    }
    // The record has no security archive, which this machine's apt sources may name separately.
    let own = Archive::find(None).ok().filter(|archive| archive.root == lab.archive);
    let archive = own.map_or_else(|| Archive::find(Some(&lab.archive)), Ok)?;
    Ok(Release { suite, image: image::of_release(suite, &archive, event)? })
}

/// The lab as it is recorded, or a new one; with its image and repository.
fn record(request: &UpRequest, known: Option<Lab>, event: &(dyn Fn(Message) + Sync)) -> Result<Lab, Error> {
    let known = known.map(|lab| same_shape(request, lab)).transpose()?;
    if let Some(lab) = &known
        && lab.image.is_dir()
        && lab.repository.as_deref().is_none_or(Path::is_dir)
    {
        return Ok(lab.clone());
    }
    let like = request.like.or(known.as_ref().and_then(|lab| lab.like));
    let suite = request.suite.or(known.as_ref().map(|lab| lab.suite)).unwrap_or(Suite::Trixie);
    let ipv6 = known.as_ref().map_or(request.ipv6, |lab| lab.ipv6);
    let has_pgdg = known.as_ref().map_or(request.pgdg, Lab::has_pgdg);
    if has_pgdg {
        pgdg::postgresql(suite)?;
    }
    let nodes = match known {
        Some(lab) => lab.nodes,
        None => Lab::new_nodes(request.nodes.unwrap_or(3), &request.second_subnet)?,
    };
    let archive = Archive::find(request.archive.as_deref())?;
    let mut lab = Lab {
        name: request.name.clone(),
        suite: like.map_or(suite, Like::suite),
        like,
        nodes,
        ipv6,
        vip: Lab::default_vip(),
        gateway: Lab::default_gateway(),
        uplink: network::choose_uplink(&request.name)?,
        archive: archive.root.clone(),
        image: Path::new("/").to_owned(),
        repository: None,
        base: None,
    };
    match like {
        None => {
            lab.image = image::of_release(suite, &archive, event)?;
            lab.repository = has_pgdg.then(|| pgdg::ensure(&archive, event)).transpose()?;
        }
        Some(like) => {
            lab.image = image::of_look(like, &archive, event)?;
            lab.repository = Some(repository::ensure(like, &lab.image, &archive, event)?);
        }
    }
    files::make_folder(&lab.name.folder(), 0o700)?;
    lab.save()?;
    for node in &lab.nodes {
        files::make_folder(&lab.node_folder(node), 0o700)?;
    }
    Ok(lab)
}

/// The recorded lab, if it is what is asked for.
fn same_shape(request: &UpRequest, lab: Lab) -> Result<Lab, Error> {
    let other = |has: Message, asked: Message| {
        Error(msg!(
            "lab `{name}` already exists with {has}, not {asked}; remove it first with `quorate lab down --name {name}`",
            name = lab.name
        ))
    };
    let asked = request.like.map(Like::as_str).or(request.suite.map(Suite::as_str));
    if let Some(asked) = asked.filter(|asked| *asked != lab.kind()) {
        return Err(other(Message::verbatim(lab.kind()), Message::verbatim(asked)));
    }
    if let Some(count) = request.nodes.filter(|count| *count != lab.nodes.len()) {
        let nodes = |count: usize| plural!(count, "{count} node", "{count} nodes");
        return Err(other(nodes(lab.nodes.len()), nodes(count)));
    }
    if request.ipv6 && !lab.ipv6 {
        return Err(other(Message::verbatim("IPv4"), Message::verbatim("IPv6")));
    }
    if request.pgdg && !lab.has_pgdg() {
        return Err(other(Message::verbatim(lab.kind()), Message::verbatim("`--pgdg`")));
    }
    for name in &request.second_subnet {
        if lab.node(name)?.subnet() != Subnet::Second {
            return Err(Error(msg!(
                "{node} already exists in the first subnet; add a host to the second subnet with `quorate lab add --name {lab} --second-subnet`",
                node = name,
                lab = lab.name
            )));
        }
    }
    Ok(lab)
}

/// Writes inventory and secrets, once: from then on they are the operator's.
fn write_inventory(lab: &Lab) -> Result<(), Error> {
    let path = inventory::path(&lab.name);
    if !path.exists() {
        files::write(&path, 0o600, &inventory::render(lab))?;
    }
    let path = path.with_extension("secrets.yml");
    if !path.exists() {
        files::write(
            &path,
            0o600,
            &new_secrets_file(&SecretName::BUILT_IN)
                .map_err(|error| Error(msg!("could not generate the lab's secrets: {error}")))?,
        )?;
    }
    Ok(())
}

/// Boots what doesn't run, or what is asked for of it, and waits for all, side by side; whether any had to be booted. The first failure is returned
/// after all hosts had their time.
fn boot_all(lab: &Lab, request: &UpRequest, event: &(dyn Fn(Message) + Sync)) -> Result<bool, Error> {
    let asked = request.only.iter().map(|name| lab.node(name)).collect::<Result<Vec<_>, _>>()?;
    let asked = if asked.is_empty() { lab.nodes.iter().collect() } else { asked };
    make_shared_folder(lab)?;
    let outcomes: Vec<Result<bool, Error>> = std::thread::scope(|scope| {
        let threads: Vec<_> =
            asked.into_iter().map(|node| scope.spawn(|| bring_up(lab, node, request.volatile, event))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    outcomes.into_iter().try_fold(false, |changed, outcome| Ok(changed | outcome?))
}

/// Creates the directory that all hosts mount. Every user can write to it, as to `/tmp`.
fn make_shared_folder(lab: &Lab) -> Result<(), Error> {
    files::make_folder(&lab.shared_folder(), 0o1777)
}

/// Boots one host if it doesn't run, and waits until it answers; whether it was booted.
fn bring_up(lab: &Lab, node: &LabNode, volatile: bool, event: &(dyn Fn(Message) + Sync)) -> Result<bool, Error> {
    let start = Instant::now();
    let booted = ps::status(lab, node).state == HostState::Down;
    if booted {
        event(msg!("{node}: booting", node = node.name));
        clear_remains(lab, node)?;
        guest::ensure(lab, node, volatile)?;
        supervise::start(lab, node)?;
    }
    let state = wait_ready(lab, node)?;
    if booted {
        event(msg!(
            "{node}: {state}, accepts SSH connections ({seconds} s)",
            node = node.name,
            seconds = wait::seconds_since(start)
        ));
    }
    Ok(booted)
}

/// Ends what is left of a host whose supervisor or container died: two containers must never share a root.
fn clear_remains(lab: &Lab, node: &LabNode) -> Result<(), Error> {
    let traces = Traces::of(lab, node);
    if let Some(supervisor) = Process::recorded(&traces.supervisor) {
        supervisor.kill();
    }
    cgroup::end(&lab.name, Some(&node.name), &Vec::new)?;
    for path in [&traces.supervisor, &traces.container] {
        let _ = std::fs::remove_file(path);
    }
    Ok(())
}

/// Waits until the host's boot is finished and it answers over ssh; systemd's word for how it went.
fn wait_ready(lab: &Lab, node: &LabNode) -> Result<Message, Error> {
    let start = Instant::now();
    let mut seen = msg!("systemd has not started");
    let mut started = false;
    let state = wait::until(BOOT_LIMIT, INTERVAL, || {
        let status = ps::status(lab, node);
        started |= status.state != HostState::Down;
        if started && status.state == HostState::Down || start.elapsed() > Duration::from_secs(10) && !started {
            return Some(None);
        }
        // Looked at from outside first: sshd counts a refused login (as long as the boot lasts, all are) against the caller.
        let run = Path::new("/proc").join(status.pid?.to_string()).join("root").join("run");
        if !run.join("sshd.pid").exists() || run.join("nologin").exists() {
            seen = msg!("sshd has not started");
            return None;
        }
        match ask(lab, node) {
            Ok(word) => Some(Some(word)),
            Err(text) => {
                seen = text;
                None
            }
        }
    });
    state.flatten().ok_or_else(|| {
        let log = Traces::of(lab, node).log;
        let output = std::fs::read(&log).unwrap_or_default();
        Error::with_output(
            msg!(
                "{node} did not boot within {seconds} s: {state}; see its console log {log}",
                node = node.name,
                seconds = start.elapsed().as_secs(),
                state = seen,
                log = log.display()
            ),
            &String::from_utf8_lossy(&output),
        )
    })
}

/// Asks the host's systemd over ssh; what stands in the way, if it gives no final answer.
fn ask(lab: &Lab, node: &LabNode) -> Result<Message, Message> {
    let config = ssh::config(&lab.name);
    let config = config.to_string_lossy();
    let options = ["-F", &config, "-o", "BatchMode=yes", "-o", "ConnectTimeout=5", "-o", "ControlPath=none"];
    let is_partial = lab.nodes.iter().any(|other| ps::status(lab, other).state == HostState::Down);
    let seconds = if is_partial { 15 } else { 60 };
    // The first command prints nothing if it times out, and fails for `degraded`.
    let script = format!("timeout {seconds} systemctl is-system-running --wait; systemctl list-jobs --no-legend; true");
    let question = [node.name.as_str(), &script];
    let answer = program::run(phrase!("querying systemd over SSH"), "ssh", &[&options[..], &question[..]].concat());
    let answer = answer.map_err(|error| error.to_message())?;
    let lines: Vec<Vec<&str>> = answer.lines().map(|line| line.split_whitespace().collect()).collect();
    let word = if let Some([word]) = lines.first().map(Vec::as_slice) { *word } else { "starting" };
    let running_jobs =
        lines.iter().filter_map(|line| if let [_, unit, _, "running"] = line[..] { Some(unit) } else { None });
    if matches!(word, "running" | "degraded") {
        Ok(Message::verbatim(word))
    } else if running_jobs.eq(["etcd.service"]) {
        // The start of etcd, and with it the boot, ends only when enough other members are up.
        Ok(msg!("etcd is waiting for a quorum"))
    } else {
        Err(msg!("systemd reports the state `{word}`"))
    }
}
