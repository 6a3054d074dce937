//! The versions that a cluster has without its inventory naming them: another quorate has other defaults, so each generation keeps its own.

use serde_json::{Map, Value, json};

use super::{Desired, etcd};
use crate::cluster::{Cluster, Daemon, InstallMethod, Version};
use crate::message::{Message, msg};

/// Returns the versions of the programs that quorate brings, for the record of a generation. `postgresql` is the major version.
pub fn versions(desired: &Desired, postgresql: Option<u16>) -> Value {
    let programs = desired.nodes.values().flat_map(|node| &node.programs);
    // Nodes with different OS releases can have different default versions. A rollback must not force one of them on all nodes.
    let uniform = programs.clone().filter(|program| {
        programs.clone().all(|other| other.component != program.component || other.version == program.version)
    });
    let mut all: Map<String, Value> =
        uniform.map(|program| (program.component.to_string(), json!(program.version))).collect();
    all.insert("postgresql".to_owned(), json!(postgresql));
    all.into()
}

/// Asks for the versions of an earlier generation where its inventory names none; `then` is its record, `now` that of the current one. Returns
/// what has no way back and stays, in a sentence each.
pub fn ask_for_versions(cluster: &mut Cluster, then: &str, now: &str) -> Vec<Message> {
    let [then, now] = [then, now].map(|record| serde_json::from_str::<Value>(record).unwrap_or_default());
    let version = |record: &Value, daemon: Daemon| {
        Version::parse(record.get("versions")?.get(daemon.component().as_str())?.as_str()?).ok()
    };
    let major = then.pointer("/versions/postgresql").and_then(Value::as_u64);
    cluster.postgresql.version = cluster.postgresql.version.or(major.and_then(|major| major.try_into().ok()));
    let mut stays = Vec::new();
    for daemon in Daemon::ALL {
        let Some(former) = version(&then, daemon).filter(|_| cluster.asked(daemon).1.is_none()) else { continue };
        // A version in the inventory would select the build without security fixes.
        if daemon == Daemon::Haproxy && former == crate::platform::HAPROXY {
            continue;
        }
        let method = cluster.asked(daemon).0.unwrap_or(InstallMethod::Source);
        let way_back = version(&now, daemon)
            .filter(|now| daemon == Daemon::Etcd && etcd::intermediate_release(method, *now, former).is_none())
            .and_then(|now| Some((now, etcd::version_change_refusal(now, former)?)));
        if let Some((now, why)) = way_back {
            stays.push(msg!("{daemon} is not rolled back and stays at version {now}. {why}"));
        }
        cluster.ask_for(daemon, way_back.map_or(former, |(now, _)| now));
    }
    stays
}
