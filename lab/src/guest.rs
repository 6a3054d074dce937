//! A host's root: its own layer over the shared image, and the few files that make it this host.

use std::fmt::Write;
use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};

use rustix::mount::{MountFlags, mount};

use super::error::{FileOperation, file};
use super::like::Like;
use super::spec::{Lab, LabNode, Release};
use super::{Error, files, ipv6, pgdg, repository, ssh, ubuntu};

/// User and group of `ops` in the image.
const OPS: u32 = 1000;

/// A host's own layer, in its folder.
const UPPER: &str = "upper";
/// Says that the layer has the files that make it this host.
pub(super) const MADE: &str = "made";

/// Where a host's root is mounted.
pub(super) fn root(lab: &Lab, node: &LabNode) -> PathBuf {
    lab.node_folder(node).join("root")
}

/// Mounts the host's root if it is not, and makes it this host if it is new. On a `volatile` root, `fsync` returns at once.
pub(super) fn ensure(lab: &Lab, node: &LabNode, volatile: bool) -> Result<(), Error> {
    let folder = lab.node_folder(node);
    let root = root(lab, node);
    if files::mounts_below(&root)?.is_empty() {
        let [upper, work] = [UPPER, "work"].map(|name| folder.join(name));
        // It holds nothing between two mounts, but for a mark that forbids to mount a volatile layer again.
        files::remove_folder(&work)?;
        for path in [&root, &upper, &work] {
            files::make_folder(path, 0o755)?;
        }
        let lower = lowers(lab, node)?.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(":");
        // Without redirect_dir, a directory of a lower layer cannot be renamed. PostgreSQL renames one to drop a replication slot.
        let mut options =
            format!("lowerdir={lower},upperdir={},workdir={},redirect_dir=on", upper.display(), work.display());
        if volatile {
            options.push_str(",volatile");
        }
        let options = std::ffi::CString::new(options).unwrap_or_default();
        mount("overlay", &root, "overlay", MountFlags::empty(), options.as_c_str())
            .map_err(|error| file(FileOperation::Mount, &root)(error.into()))?;
    }
    let made = folder.join(MADE);
    if !made.exists() {
        personalize(lab, node, &root)?;
        files::write(&made, 0o600, "")?;
    }
    // This machine's name servers may have changed since.
    files::write(&root.join("etc/resolv.conf"), 0o644, &resolv_conf())
}

/// What lies under a host's own layer, the uppermost first.
fn lowers(lab: &Lab, node: &LabNode) -> Result<Vec<PathBuf>, Error> {
    let Some(base) = &lab.base else {
        let Release { suite, image } = lab.release_of(node);
        let layer = |served| if lab.has_pgdg() { pgdg::layer(served, suite) } else { repository::layer(served) };
        return Ok(lab.repository.as_deref().map(layer).into_iter().chain([image]).collect());
    };
    let base = Lab::load(base)?;
    // A host that was added to the copy has no layer in the original lab.
    let mut layers = if base.nodes.contains(node) { vec![base.node_folder(node).join(UPPER)] } else { Vec::new() };
    layers.extend(lowers(&base, node)?);
    Ok(layers)
}

/// Writes the host's own files.
fn personalize(lab: &Lab, node: &LabNode, root: &Path) -> Result<(), Error> {
    let etc = root.join("etc");
    let name = &node.name;
    let address = lab.address(node);
    files::write(&etc.join("hostname"), 0o644, &format!("{name}\n"))?;
    let mut hosts = format!("127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n{address} {name}\n");
    if let Some(repository) = &lab.repository {
        let names = repository::names(repository)?;
        let _ = writeln!(hosts, "# The package archives, served by the lab.\n{} {names}", lab.gateway);
    }
    files::write(&etc.join("hosts"), 0o644, &hosts)?;
    let random = Path::new("/proc/sys/kernel/random/uuid");
    let id = fs::read_to_string(random).map_err(file(FileOperation::Read, random))?.replace('-', "");
    files::write(&etc.join("machine-id"), 0o444, &id)?;
    if let Some(Like::Ubuntu(_)) = lab.like {
        ubuntu::write_netplan(lab, node, &etc)?;
    } else {
        let gateway = node.subnet().gateway();
        let mut network = format!(
            "[Match]\nName=eth0\n\n[Network]\nAddress={}/24\nGateway={gateway}\nIPv6AcceptRA=no\n",
            node.address
        );
        if lab.ipv6 {
            let (subnets, gateway) = (ipv6::SUBNETS, ipv6::of(gateway));
            let _ = writeln!(network, "Address={address}/64\n\n[Route]\nDestination={subnets}\nGateway={gateway}");
        }
        files::write(&etc.join("systemd/network/10-eth0.network"), 0o644, &network)?;
    }

    let key = ssh::host_key(lab, node);
    let public = key.with_extension("pub");
    for (from, name, mode) in [(&key, "ssh_host_ed25519_key", 0o600), (&public, "ssh_host_ed25519_key.pub", 0o644)] {
        files::write(
            &etc.join("ssh").join(name),
            mode,
            &fs::read_to_string(from).map_err(file(FileOperation::Read, from))?,
        )?;
    }
    let operator = ssh::key(&lab.name).with_extension("pub");
    let authorized = root.join("home").join(ssh::USER).join(".ssh/authorized_keys");
    let operator_key = fs::read_to_string(&operator).map_err(file(FileOperation::Read, &operator))?;
    files::write(&authorized, 0o600, &operator_key)?;
    chown(&authorized, Some(OPS), Some(OPS)).map_err(file(FileOperation::SetOwner, &authorized))
}

/// The name servers for the hosts: this machine's own, but not one that only this machine can ask.
fn resolv_conf() -> String {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let own = read("/etc/resolv.conf");
    let local =
        |text: &str| text.lines().any(|line| line.starts_with("nameserver 127.") || line.trim() == "nameserver ::1");
    // systemd-resolved keeps the real ones here.
    if local(&own) { read("/run/systemd/resolve/resolv.conf") } else { own }
}
