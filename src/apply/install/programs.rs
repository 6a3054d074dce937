//! The programs that hosts are missing, and their built archives.

use std::collections::BTreeMap;

use crate::artifact::Recipe;
use crate::cluster::{Facts, NodeName, sha256};
use crate::component::Program;
use crate::observe::Observation;
use crate::plan::HostView;

/// Built archives by the host that needs them and the root they are unpacked to.
pub(crate) type Programs = BTreeMap<(NodeName, String), Archive>;

/// A built archive.
#[derive(Debug, Clone)]
pub(crate) struct Archive {
    pub(crate) program: Program,
    /// The system that it is for.
    pub(crate) system: String,
    /// The key that it is kept under.
    pub(crate) key: String,
    pub(crate) bytes: std::sync::Arc<Vec<u8>>,
    pub(crate) sha256: String,
}

/// The programs that one host lacks, with what has to be known of the host to build them.
#[derive(Clone, Copy)]
pub(crate) struct Missing<'a> {
    pub(crate) node: &'a NodeName,
    pub(crate) facts: &'a Facts,
    /// The package archive that the host's own sources name.
    pub(crate) archive: Option<&'a str>,
    pub(crate) programs: &'a [Program],
}

/// A recipe, and the hosts that need what it makes.
pub(crate) type Wanted<'a> = (Recipe, Vec<Missing<'a>>);

/// Returns which programs each host lacks by the plan; who leads comes last, since the first one builds.
pub(super) fn missing_programs(observation: &Observation) -> Vec<Missing<'_>> {
    let mut lacks = Vec::new();
    for (node, plan) in &observation.plan.nodes {
        let Some(HostView { facts: Some(facts), survey, .. }) = observation.hosts.get(node) else { continue };
        let archive = survey.as_ref().and_then(|survey| survey.archive.as_deref());
        lacks.push(Missing { node, facts, archive, programs: &plan.programs });
    }
    lacks.sort_by_key(|lack| observation.cluster_state.leader.as_ref() == Some(lack.node));
    lacks
}

pub(super) fn archive(recipe: &Recipe, bytes: Vec<u8>) -> Archive {
    let (program, system) = (recipe.program.clone(), recipe.system.clone());
    Archive { program, system, key: recipe.key.clone(), sha256: sha256(&bytes), bytes: std::sync::Arc::new(bytes) }
}
