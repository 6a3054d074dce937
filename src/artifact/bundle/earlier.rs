//! Programs in a bundle that were built with the recipes of an earlier release, and that this release can still install.

use super::{BundledProgram, Manifest};
use crate::artifact::Recipe;
use crate::artifact::recipe::PATCHED;
use crate::cluster::{Cluster, Daemon, InstallMethod, Version};
use crate::component::Program;

/// The ends of the build keys of keepalived from before its recipe excluded libmagic. The installation tests a program on each host
/// before it uses the program, so it rejects a build that needs a missing library.
const KEEPALIVED: [&str; 5] =
    ["2.2.2-34f819e1df98", "2.2.7-71d2a7e869bf", "2.2.8-80951d266990", "2.3.3-03340470ca70", "2.3.4-f29c15a7cd16"];

/// The default versions of earlier releases whose recipes have not changed.
const FORMER_DEFAULTS: [(Daemon, Version); 6] = [
    (Daemon::Etcd, Version::new(3, 6, 16)),
    (Daemon::Haproxy, Version::new(2, 2, 9)),
    (Daemon::Haproxy, Version::new(2, 6, 12)),
    (Daemon::Haproxy, Version::new(3, 0, 11)),
    (Daemon::Patroni, Version::new(4, 1, 6)),
    (Daemon::Patroni, Version::new(4, 1, 5)),
];

impl Manifest {
    /// Selects the version of each earlier build or former default, unless the inventory sets a version. The bundle does not contain this release's
    /// default version of such a program. Returns the selected versions.
    pub fn select_earlier_versions(&self, cluster: &mut Cluster) -> Vec<(Daemon, Version)> {
        let is_open =
            |daemon| matches!(cluster.asked(daemon), (method, None) if method != Some(InstallMethod::Package));
        let builds = self.earlier_builds(cluster).map(|(daemon, version, _)| (daemon, version));
        let is_bundled = |(daemon, version): &(Daemon, Version)| {
            self.programs.iter().any(|held| {
                held.component == daemon.to_string()
                    && held.version == version.to_string()
                    && !held.key.contains(PATCHED)
            })
        };
        // Release binaries of etcd keep their default.
        let is_built = |(daemon, _): &(Daemon, Version)| cluster.asked(*daemon).0 != Some(InstallMethod::Release);
        let former_defaults = FORMER_DEFAULTS.into_iter().filter(is_bundled).filter(is_built);
        let selected: Vec<_> = builds.chain(former_defaults).filter(|(daemon, _)| is_open(*daemon)).collect();
        for (daemon, version) in &selected {
            cluster.ask_for(*daemon, *version);
        }
        selected
    }

    /// Returns the recipe of a program if the bundle has an earlier build of it. The recipe only locates that build; it has no script.
    pub fn earlier_recipe(&self, cluster: &Cluster, program: &Program) -> Option<Recipe> {
        let wanted = (program.component, program.version);
        let (.., held) =
            self.earlier_builds(cluster).find(|(daemon, version, _)| (daemon.component(), *version) == wanted)?;
        Some(Recipe {
            program: program.clone(),
            script: "",
            inputs: Vec::new(),
            own_inputs: Vec::new(),
            system: self.system(),
            effort: 0,
            key: held.key.clone(),
        })
    }

    /// Returns the earlier builds, except those of programs for which the inventory pins its own download.
    fn earlier_builds(&self, cluster: &Cluster) -> impl Iterator<Item = (Daemon, Version, &BundledProgram)> {
        self.programs.iter().filter_map(|held| {
            let (daemon, version) = (Daemon::of_word(&held.component)?, Version::parse(&held.version).ok()?);
            let build = held.key.strip_prefix(&format!("{}/{daemon}-", self.system()))?;
            // This release keys such a program by architecture only, so a key with the operating system is from an earlier release.
            let is_earlier =
                daemon.had_source_archive() || (daemon == Daemon::Keepalived && KEEPALIVED.contains(&build));
            let is_pinned = cluster.artifacts.pins.iter().any(|pin| pin.component == daemon);
            (is_earlier && !is_pinned).then_some((daemon, version, held))
        })
    }

    fn system(&self) -> String {
        format!("{}-{}", self.os, self.arch)
    }
}
