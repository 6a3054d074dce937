//! The configuration of an existing keepalived.

use std::net::IpAddr;

use super::host::Records;
use super::{Leftover, LeftoverKind, is_listed};
use crate::cluster::full_prefix;

/// The keywords that begin a block at the top level. They end a block whose closing brace is missing.
const SECTIONS: &str =
    "global_defs vrrp_script vrrp_instance vrrp_sync_group vrrp_track_process virtual_server virtual_server_group";

/// The directives of `global_defs` and `vrrp_instance` that do not affect clients, or that quorate replaces with its own.
const HARMLESS: &str = "router_id enable_script_security script_user max_auto_priority vrrp_skip_check_adv_addr vrrp_garp_* \
    vrrp_gna_interval vrrp_version vrrp_strict vrrp_mcast_group* process_names state nopreempt preempt* garp_* version authentication \
    unicast_src_ip mcast_src_ip check_unicast_src unicast_fault_no_peer debug";

/// The words of a command that only tests whether HAProxy runs.
const LIVENESS: &str = "killall pkill pgrep pidof systemctl is-active status service haproxy haproxy.service -*";

/// The VRRP instance of one host.
#[derive(Debug, Clone, Default)]
pub struct OldKeepalived {
    /// Its virtual addresses, each with its prefix length.
    pub addresses: Vec<(IpAddr, u8)>,
    /// The interface of the first one.
    pub interface: Option<String>,
    /// `virtual_router_id`.
    pub router_id: Option<u8>,
    /// `priority`.
    pub priority: u8,
    /// `advert_int` in whole seconds.
    pub advert_interval: Option<u32>,
    /// The unicast peers. There are none with multicast.
    pub peers: Vec<String>,
    /// The number of VRRP instances and virtual servers.
    pub instances: usize,
}

/// A line with the first words of the blocks around it.
struct Statement<'a> {
    blocks: Vec<Vec<&'a str>>,
    words: Vec<&'a str>,
}

fn statements(text: &str) -> Vec<Statement<'_>> {
    let (mut all, mut blocks) = (Vec::<Statement<'_>>::new(), Vec::new());
    for line in text.lines() {
        let mut is_quoted = false;
        let mut start = 0;
        for (index, letter) in line.char_indices().chain([(line.len(), '\n')]) {
            is_quoted ^= letter == '"';
            if letter != '\n' && (is_quoted || !"{}#!".contains(letter)) {
                continue;
            }
            let words: Vec<&str> = line.get(start..index).unwrap_or_default().split_whitespace().collect();
            start = index + 1;
            if let Some(first) = words.first() {
                if is_listed(SECTIONS, first) {
                    blocks.clear();
                }
                all.push(Statement { blocks: blocks.clone(), words });
            }
            match letter {
                '{' => blocks.extend(all.last().map(|statement| statement.words.clone())),
                '}' => drop(blocks.pop()),
                _ => break,
            }
        }
    }
    all
}

/// Returns whether the script or the tracked process with this name only tests whether HAProxy runs, as quorate's own check does.
fn tracks_haproxy(all: &[Statement<'_>], name: &str) -> bool {
    let mut lines = all.iter().filter(|line| line.blocks.first().and_then(|block| block.get(1)) == Some(&name));
    lines.any(|line| {
        let Some((&("script" | "process"), command)) = line.words.split_first() else { return false };
        let mut words =
            command.iter().map(|word| word.trim_matches(['"', '\'']).rsplit('/').next().unwrap_or_default());
        words.clone().any(|word| word.starts_with("haproxy")) && words.all(|word| is_listed(LIVENESS, word))
    })
}

impl OldKeepalived {
    pub(super) fn read(process: &Records, left: &mut Vec<Leftover>) -> Self {
        let text = process.files().map(|(_, text)| text).collect::<Vec<_>>().join("\n");
        let (all, place) = (statements(&text), process.place());
        let mut found = Self { priority: 100, ..Self::default() };
        let mut device = None;
        for Statement { blocks, words } in &all {
            let path: Vec<&str> = blocks.iter().filter_map(|block| block.first().copied()).collect();
            let Some((&word, values)) = words.split_first() else { continue };
            let value = values.first().copied().unwrap_or_default();
            let mut leave = |kind, key: String| left.push(Leftover::new(kind, &place, key));
            match (path.as_slice(), word) {
                ([], "vrrp_instance" | "virtual_server") => found.instances += 1,
                (["vrrp_instance"], "interface") => found.interface = Some(value.to_owned()),
                (["vrrp_instance"], "virtual_router_id") => found.router_id = value.parse().ok(),
                (["vrrp_instance"], "priority") => found.priority = value.parse().unwrap_or(100),
                (["vrrp_instance"], "advert_int") => {
                    found.advert_interval =
                        value.split('.').next().and_then(|whole| whole.parse().ok()).map(|whole: u32| whole.max(1));
                }
                (["vrrp_instance", "unicast_peer"], _) => found.peers.push(word.to_owned()),
                (["vrrp_instance", "virtual_ipaddress" | "virtual_ipaddress_excluded"], _) => {
                    let (address, prefix) = word.split_once('/').unwrap_or((word, ""));
                    match address.parse() {
                        Ok(address) => {
                            found.addresses.push((address, prefix.parse().unwrap_or_else(|_| full_prefix(address))));
                        }
                        Err(_) => leave(LeftoverKind::Keepalived, "virtual_ipaddress".to_owned()),
                    }
                    let options = values.iter().filter(|word| is_listed("label scope peer metric home", word));
                    options.for_each(|option| leave(LeftoverKind::Keepalived, format!("virtual_ipaddress {option}")));
                    device = device.or_else(|| values.iter().skip_while(|word| **word != "dev").nth(1));
                }
                (["vrrp_instance", list @ ("track_script" | "track_process")], _) if !tracks_haproxy(&all, word) => {
                    leave(LeftoverKind::Keepalived, format!("{list} {word}"));
                }
                // keepalived always tracks the interface of the instance.
                (["vrrp_instance", "track_interface"], _) if found.interface.as_deref() != Some(word) => {
                    leave(LeftoverKind::Keepalived, format!("track_interface {word}"));
                }
                (["vrrp_instance" | "vrrp_sync_group"], _) if word.starts_with("notify") => {
                    leave(LeftoverKind::Callback, word.to_owned());
                }
                ([], _) if is_listed("global_defs vrrp_script vrrp_track_process include", word) => {}
                (["vrrp_instance"], _)
                    if is_listed(
                        "unicast_peer virtual_ipaddress* track_script track_process track_interface",
                        word,
                    ) => {}
                ([] | ["global_defs" | "vrrp_instance"], _) if !is_listed(HARMLESS, word) => {
                    // A definition of a variable has its value in the same word.
                    leave(LeftoverKind::Keepalived, word.split('=').next().unwrap_or_default().to_owned());
                }
                // The block around the line is consumed or reported as a whole.
                _ => {}
            }
        }
        if let Some(device) = device.filter(|device| found.interface.as_deref() != Some(**device)) {
            // quorate sends the advertisements on the interface of the VIP.
            left.extend(
                found
                    .interface
                    .replace((*device).to_owned())
                    .map(|_| Leftover::new(LeftoverKind::Keepalived, &place, "interface")),
            );
        }
        found
    }
}
