//! Reads the modes of `tls` and `firewall` that an installed cluster runs with.

use serde_json::Value;

use super::history::parse_generations;
use crate::cluster::{AccessModes, Cluster, FirewallMode, Tls};
use crate::host::{Fleet, generations, split_answers};
use crate::inventory;

/// Returns the modes of the newest generation, or those of a new cluster. Queries the hosts only if the inventory omits a key.
pub(super) async fn current(cluster: &Cluster, fleet: &Fleet) -> AccessModes {
    if !cluster.omits_access_mode() {
        return AccessModes::NEW;
    }
    // The other queries of the observation report a host that does not respond.
    let (outputs, _) = split_answers(fleet.ask_all(|_| generations::current()).await);
    let newest = parse_generations(&outputs).into_iter().max_by_key(|generation| generation.number);
    newest.map_or(AccessModes::NEW, |generation| of_generation(&generation.record, &generation.inventory))
}

/// Returns the modes with which a generation was applied.
pub(super) fn of_generation(record: &str, inventory: &str) -> AccessModes {
    AccessModes::of_record(&serde_json::from_str::<Value>(record).unwrap_or_default()).unwrap_or_else(|| {
        let (values, default) = (inventory::flatten(inventory).unwrap_or_default(), AccessModes::UNRECORDED);
        AccessModes {
            tls: values.get("tls").and_then(|word| Tls::of_word(word)).unwrap_or(default.tls),
            firewall: values
                .get("firewall.mode")
                .and_then(|word| FirewallMode::of_word(word))
                .unwrap_or(default.firewall),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_without_recorded_modes_has_those_of_its_inventory() {
        assert_eq!(of_generation("{}", "cluster: a"), AccessModes::UNRECORDED);
        let leaves = AccessModes { tls: Tls::Require, firewall: FirewallMode::Leave };
        assert_eq!(of_generation("{}", "tls: require\nfirewall: leave"), leaves);
        let record = serde_json::json!({AccessModes::RECORD_KEY: leaves.to_record()});
        assert_eq!(of_generation(&record.to_string(), "cluster: a"), leaves);
    }
}
