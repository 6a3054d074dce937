//! One directory per component: its files, the cost of each change, and its health checks. Pure.
//!
//! [`all`] lists the components, and [`traits`] has the behaviour that they share.

mod assumed_facts;
mod base;
mod build;
pub mod certificates;
mod changes_table;
pub mod checks;
mod comments;
mod conditions;
mod damage;
mod derived_key;
mod desired;
pub mod etcd;
mod finding_kind;
mod firewall;
pub mod firewalld;
mod format;
mod gate;
pub mod haproxy;
mod hints;
mod inputs;
pub mod keepalived;
mod keys;
mod list;
pub(crate) mod masking;
mod measure;
pub mod nftables;
pub mod node_program;
pub mod parts;
pub mod patroni;
pub mod pgbackrest;
pub mod pgbouncer;
pub mod postgres_exporter;
pub mod postgresql;
mod preflight;
mod probe;
mod recorded_versions;
pub mod recovery;
pub mod releases;
pub mod routing;
pub mod rules;
mod sensitive;
mod templates;
pub mod tested;
pub mod traits;
pub mod ufw;

use std::collections::BTreeMap;

use crate::cluster::ComponentName;

pub use assumed_facts::{AssumedFacts, assumed_facts};
pub use build::{Build, Source};
pub use changes_table::changes_table;
pub use damage::is_damaged;
pub use desired::{
    Account, Activation, Check, Content, Desired, DesiredNode, Directory, File, LeftoverFile, Program, Repository,
    Service,
};
pub use etcd::verb as store;
pub use finding_kind::{ClearedBy, FindingKind, Names, finding_kind, finding_kinds};
pub use firewall::Traffic;
pub use gate::{ChangeKind, HealthWait, KeepsRunning};
pub use haproxy::asks_as_patroni_speaks;
pub use hints::{blocked_api, demote};
pub use inputs::{Inputs, NodeInputs, RenderError};
pub use keys::{changed, changes};
pub use list::{Component, DataDirectory, Package, all, health, of, services};
pub use measure::{measure_client, measure_sources};
pub use preflight::{KernelFault, PreflightHost};
pub use probe::probe_request;
pub use recorded_versions::{ask_for_versions, versions};
pub use sensitive::Sensitive;
pub use templates::{Template, TemplateAction, TemplateError, Templates};

/// The folders of data on a node, by component: what is in them must never be overwritten.
pub type DataFolders = BTreeMap<ComponentName, String>;

/// What every node shall hold, and the DCS settings: a pure function of the inventory, the hosts' facts and the secrets.
///
/// # Errors
/// [`RenderError`]: facts or secrets missing, an operating system or version that can't be served, a template that fails.
pub fn desired(inputs: &Inputs, templates: &Templates) -> Result<Desired, RenderError> {
    let mut nodes = BTreeMap::new();
    for node in inputs.nodes()? {
        let mut whole = DesiredNode { labelled: node.facts.selinux, ..DesiredNode::default() };
        for component in all().filter(|component| node.node.runs(component.name)) {
            parts::merge(&mut whole, component.render.desired(&node, templates)?);
        }
        parts::merge(&mut whole, base::desired(&node, templates)?);
        nodes.insert(node.node.name.clone(), whole);
    }
    let access = inputs.access();
    let hba = postgresql::hba(inputs.cluster, access.tls);
    let extensions = postgresql::managed_extensions(*inputs)?;
    Ok(Desired { nodes, dcs: patroni::dcs(*inputs)?, hba, access, roles: postgresql::roles(*inputs)?, extensions })
}
