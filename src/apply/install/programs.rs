//! The programs that hosts are missing, and their built archives.

use std::collections::BTreeMap;

use crate::artifact::Recipe;
use crate::cluster::{Facts, NodeName, sha256};
use crate::component::Program;
use crate::observe::Observation;
use crate::plan::HostView;

/// Built archives, by node and installation directory.
pub(crate) type Programs = BTreeMap<(NodeName, String), Archive>;

/// A built archive.
#[derive(Debug, Clone)]
pub(crate) struct Archive {
    pub(crate) program: Program,
    /// The system that it was built for.
    pub(crate) system: String,
    /// Its key in the cache.
    pub(crate) key: String,
    pub(crate) bytes: std::sync::Arc<Vec<u8>>,
    pub(crate) sha256: String,
}

/// The programs that one host is missing, with the facts needed to build them.
#[derive(Clone, Copy)]
pub(crate) struct Missing<'a> {
    pub(crate) node: &'a NodeName,
    pub(crate) facts: &'a Facts,
    /// The package repository that the host is configured to use.
    pub(crate) archive: Option<&'a str>,
    pub(crate) programs: &'a [Program],
}

/// A recipe, and the hosts that need its program.
pub(crate) type Wanted<'a> = (Recipe, Vec<Missing<'a>>);

/// Returns the programs that each host is missing. The leader comes last, because the first host builds.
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
