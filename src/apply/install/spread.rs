//! Assigns builds to hosts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::programs::{Missing, Wanted};
use crate::artifact::Recipe;
use crate::cluster::{NodeName, Via};

/// The conditions for assigning builds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Spread {
    /// Which machine downloads the source files.
    pub(crate) via: Via,
    /// Whether the cluster is in service. Only the first host that needs a program builds it then, so the others stay free for clients.
    pub(crate) serves: bool,
}

impl Spread {
    /// Assigns each build to one of the hosts that need its program. Builds that download on the host run on the first
    /// of them, so that few hosts need internet access. The others go, longest first, to the host that would finish earliest.
    pub(crate) fn over(self, mut missing: Vec<Wanted<'_>>) -> Vec<(Recipe, Missing<'_>, Vec<Missing<'_>>)> {
        let on_first = |recipe: &Recipe| self.serves || self.via == Via::Host || !recipe.own_inputs.is_empty();
        missing.sort_by_key(|(recipe, _)| Reverse((on_first(recipe), recipe.effort)));
        let mut busy = BTreeMap::<&NodeName, u32>::new();
        let mut given = Vec::new();
        for (recipe, users) in missing {
            let done = |user: &Missing<'_>| busy.get(user.node).unwrap_or(&0) + recipe.effort / user.facts.cpus.max(1);
            let may = if on_first(&recipe) { users.get(..1) } else { users.get(..) };
            let may = may.unwrap_or_default().iter();
            let Some((builder, done)) = may.map(|user| (*user, done(user))).min_by_key(|(_, done)| *done) else {
                continue;
            };
            busy.insert(builder.node, done);
            given.push((recipe, builder, users));
        }
        given
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artifact::Catalogue;
    use crate::cluster::{Arch, ComponentName, Facts, InstallMethod, Interface, Os, OsFamily, Version};
    use crate::component::Program;

    #[test]
    fn long_builds_go_to_different_hosts_and_downloads_to_one() {
        let os = Os { family: OsFamily::Debian, id: "debian".to_owned(), version: Version::parse("13").unwrap() };
        let facts = Facts {
            os: os.clone(),
            arch: Arch::Amd64,
            memory_bytes: 1 << 32,
            database_disk_bytes: None,
            cpus: 2,
            sessions: None,
            interface: Interface::new("eth0").unwrap(),
            prefix: 24,
            firewalld: None,
            ufw: false,
            access: crate::cluster::AccessModes::NEW,
            selinux: false,
            holds_replay: false,
            standing: crate::cluster::Standing::default(),
            postgresql: crate::cluster::InstalledServers::default(),
            network_file: None,
            packages: BTreeMap::new(),
            openssl: None,
            python: None,
        };
        let names = ["db01", "db02", "db03"].map(|name| NodeName::new(name).unwrap());
        let users: Vec<Missing<'_>> =
            names.iter().map(|node| Missing { node, facts: &facts, archive: None, programs: &[] }).collect();
        let catalogue = Catalogue::embedded().unwrap();
        let wanted = || {
            let programs = [
                (ComponentName::Etcd, "3.6.16"),
                (ComponentName::Patroni, "4.1.5"),
                (ComponentName::Haproxy, "3.0.11"),
                (ComponentName::Keepalived, "2.3.4"),
            ];
            let recipe = |(component, version)| {
                let version = Version::parse(version).unwrap();
                let (method, root) = (InstallMethod::Source, format!("/opt/quorate/{component}-{version}"));
                let program = Program { component, method, version, interpreter: None, root, links: Vec::new() };
                (Recipe::of(&program, &os, Arch::Amd64, &catalogue).unwrap(), users.clone())
            };
            programs.map(recipe).to_vec()
        };
        let builders = |via, serves| {
            let given = Spread { via, serves }.over(wanted());
            let mut given: Vec<String> = given
                .iter()
                .map(|(recipe, builder, _)| format!("{} {}", builder.node, recipe.program.component))
                .collect();
            given.sort();
            given
        };
        assert_eq!(builders(Via::Operator, false), ["db01 etcd", "db01 patroni", "db02 haproxy", "db03 keepalived"]);
        let alone = ["db01 etcd", "db01 haproxy", "db01 keepalived", "db01 patroni"];
        assert_eq!(builders(Via::Host, false), alone);
        assert_eq!(builders(Via::Operator, true), alone);
    }
}
