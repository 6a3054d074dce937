//! Simulated Ubuntu hosts: a layer over the Debian 13 image, and a PGDG repository with Debian's PostgreSQL packages.

use std::path::{Path, PathBuf};
use std::time::Instant;

use quorate::message::{Message, msg, phrase};

use super::like::Ubuntu;
use super::spec::{Lab, LabNode};
use super::{Error, cache, el, files, ipv6, machine, pgdg, program, wait};

/// The major version of PostgreSQL in the repository: that of Debian 13.
pub(super) const POSTGRESQL: u16 = pgdg::NEW;

/// The name under which uutils coreutils and sudo-rs are cached.
pub(super) const TOOLS: &str = "ubuntu26-tools";

/// The scripts that build the repository and the layer.
pub(super) const FILES: [(&str, &str); 2] =
    [("builder.sh", include_str!("builder.sh")), ("layer.sh", include_str!("layer.sh"))];

/// The script that compiles uutils coreutils and sudo-rs.
pub(super) const TOOLS_SCRIPT: &str = include_str!("tools.sh");

/// Returns the arguments of `builder.sh` that depend on the release. Compiles the release's tools if they are not cached.
pub(super) fn arguments(release: Ubuntu, event: &(dyn Fn(Message) + Sync)) -> Result<Vec<String>, Error> {
    let mut arguments = release.release().map(str::to_owned).to_vec();
    arguments.push(POSTGRESQL.to_string());
    if release == Ubuntu::Ubuntu26 {
        arguments.push(tools(event)?.to_string_lossy().into_owned());
    }
    Ok(arguments)
}

/// Returns the directory with uutils coreutils and sudo-rs, which are compiled once on this machine.
fn tools(event: &(dyn Fn(Message) + Sync)) -> Result<PathBuf, Error> {
    cache::ensure(TOOLS, &cache::key(&[TOOLS_SCRIPT]), event, &|building| {
        if !machine::on_path("cargo") {
            return Err(Error(msg!(
                "simulated Ubuntu 26.04 needs cargo to compile uutils coreutils and sudo-rs; install Rust 1.100 or later and add cargo to root's PATH"
            )));
        }
        let start = Instant::now();
        event(msg!("compiling uutils coreutils and sudo-rs with cargo (only once; takes several minutes)"));
        let scripts = el::unpack(&[("tools.sh", TOOLS_SCRIPT)])?;
        let script = scripts.path().join("tools.sh");
        let arguments = ["-n", "10", "sh", &script.to_string_lossy(), &building.to_string_lossy()];
        program::run(phrase!("compiling uutils coreutils and sudo-rs"), "nice", &arguments)?;
        event(msg!("uutils coreutils and sudo-rs compiled in {seconds} s", seconds = wait::seconds_since(start)));
        Ok(())
    })
}

/// Writes a host's netplan file. At boot, netplan generates the configuration of systemd-networkd from it.
pub(super) fn write_netplan(lab: &Lab, node: &LabNode, etc: &Path) -> Result<(), Error> {
    let gateway = node.subnet().gateway();
    let mut addresses = vec![format!("{}/24", node.address)];
    let mut routes = vec![serde_json::json!({"to": "default", "via": gateway}).to_string()];
    if lab.ipv6 {
        addresses.push(format!("\"{}/64\"", lab.address(node)));
        routes.push(serde_json::json!({"to": ipv6::SUBNETS, "via": ipv6::of(gateway)}).to_string());
    }
    let text = format!(
        "network:\n  version: 2\n  ethernets:\n    eth0:\n      addresses: [{}]\n      \
         routes: [{}]\n      accept-ra: false\n",
        addresses.join(", "),
        routes.join(", ")
    );
    files::write(&etc.join("netplan/50-cloud-init.yaml"), 0o600, &text)
}
