//! The check that the database nodes run one system, or two releases of it.

use std::collections::{BTreeMap, BTreeSet};

use super::Preflight;
use crate::health::{Finding, MIXED_SYSTEMS};
use crate::message::{Message, msg};

impl Preflight<'_> {
    /// Refuses database nodes with different systems or architectures. An installed cluster with one site may have two releases.
    pub fn mixed(&self) -> Vec<Finding> {
        let nodes = self.cluster.database_nodes().filter_map(|node| Some((node, self.survey(node)?)));
        let mut systems: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        let (mut kinds, mut is_installed) = (BTreeSet::new(), false);
        for (node, survey) in nodes {
            let Some(os) = &survey.os else { continue };
            systems.entry(format!("{os} ({})", survey.machine)).or_default().push(node.name.as_str());
            kinds.insert((&os.id, &survey.machine));
            is_installed |= survey.postgresql.of_cluster.is_some();
        }
        let remedy = match systems.len() {
            0 | 1 => return Vec::new(),
            _ if kinds.len() > 1 || !is_installed => {
                if self.cluster.database_nodes().count() == self.cluster.nodes.len() {
                    msg!(
                        "Use the same OS release and architecture on all nodes. Collation order depends on the C library, so an index built on one node can be corrupt on another."
                    )
                } else {
                    msg!(
                        "Use the same OS release and architecture on all database nodes. Collation order depends on the C library, so an index built on one node can be corrupt on another."
                    )
                }
            }
            _ if self.cluster.can_be_standby() => msg!(
                "With `site` or `migrate`, all database nodes need one release, because quorate cannot restrict the servers outside this inventory. Remove that section while the hosts still have one release, or bring all hosts to the same release."
            ),
            2 => return Vec::new(),
            _ => msg!("At most two releases can run together. Upgrade or remove the nodes with the oldest one first."),
        };
        let list = Message::clauses(
            systems.iter().map(|(system, nodes)| Message::verbatim(format!("{}: {system}", nodes.join(", ")))),
        );
        let text = msg!("the nodes run different operating systems or architectures: {list}");
        vec![Finding::down(MIXED_SYSTEMS, "cluster", text).remedy(remedy)]
    }
}
