//! How a program is made: a script for the build host, its inputs, and the key under which the result is kept.

use super::bundle::BundledProgram;
use super::{ArtifactError, Catalogue, Input};
use crate::cluster::{Arch, Os, Version, sha256};
use crate::component::{self, Build, Program, Source};

/// Precedes the version of OpenSSL at the end of a key.
const OPENSSL: &str = "-openssl";

/// Follows the version in the key of a build with a distribution's patches.
pub(super) const PATCHED: &str = "+patched";

/// How one program is made for one system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipe {
    /// What it makes.
    pub program: Program,
    /// The script, run as an unprivileged user: `SCRIPT INPUT VERSION WORKDIR OUT.tar.gz [MORE INPUTS]`.
    pub script: &'static str,
    /// Files to download for it, in the order of its arguments.
    pub inputs: Vec<Input>,
    /// Lists of this repository that the script gets before them: Patroni's packages and etcd's modules, each with its sum.
    pub own_inputs: Vec<String>,
    /// The system that the result is for, such as `debian-13-amd64` or, of static programs, `linux-amd64`: it stands in the archive.
    pub system: String,
    /// How long it takes beside other builds: an estimate.
    pub effort: u32,
    /// The key of the result: it changes with anything that could change the result.
    pub key: String,
}

impl Recipe {
    /// The recipe of a program.
    ///
    /// # Errors
    /// [`ArtifactError::Unknown`] when the version is not pinned.
    pub fn of(program: &Program, os: &Os, arch: Arch, catalogue: &Catalogue) -> Result<Self, ArtifactError> {
        let Program { component, version, method, .. } = *program;
        let build = component::of(component).render.build(method).ok_or_else(|| ArtifactError::Unknown {
            component: component.to_string(),
            version: version.to_string(),
            method: method.to_string(),
            known: String::new(),
        })?;
        let build = Build { script: component::haproxy::variant_script(program).unwrap_or(build.script), ..build };
        let (mut inputs, mut own) = (Vec::new(), Vec::new());
        match build.from {
            Source::Archive => inputs.push(catalogue.find(component.as_str(), version)?.clone()),
            Source::Release => inputs.push(catalogue.find(&format!("{component}-linux-{arch}"), version)?.clone()),
            Source::Modules => own.extend(catalogue.modules(version)?.iter().map(String::as_str)),
            Source::Requirements(to_build) => own.extend([catalogue.requirements(version)?, to_build]),
        }
        if program.has_patches() {
            inputs.push(catalogue.find(&format!("{component}-patches"), version)?.clone());
        }
        // Static programs run on every Linux, and are the same bytes wherever they were made.
        let system = match build.from {
            Source::Modules | Source::Release => format!("linux-{arch}"),
            Source::Archive | Source::Requirements(_) => system(os, arch),
        };
        Ok(Self::keyed(program, system, &build, inputs, own.into_iter().map(str::to_owned).collect()))
    }

    /// Returns whether the result is linked against the system's OpenSSL, as all programs are that are compiled from a source archive.
    pub fn links_openssl(&self) -> bool {
        let build = component::of(self.program.component).render.build(self.program.method);
        build.is_some_and(|build| build.from == Source::Archive)
    }

    /// Returns the recipe for a host with this version of OpenSSL. A program that is built against one minor version runs with later ones,
    /// but may call functions that earlier ones lack.
    #[must_use]
    pub fn with_openssl(mut self, openssl: Option<Version>) -> Self {
        if let Some(openssl) = openssl.filter(|_| self.links_openssl()) {
            self.key = format!("{}{OPENSSL}{}.{}", without_openssl(&self.key), openssl.major(), openssl.minor());
        }
        self
    }

    /// Returns the recipe with the key that its result has in a bundle, whichever OpenSSL it was built against.
    #[must_use]
    pub fn as_bundled(mut self, bundled: &[BundledProgram]) -> Self {
        if let Some(held) = bundled.iter().find(|held| without_openssl(&held.key) == without_openssl(&self.key)) {
            self.key.clone_from(&held.key);
        }
        self
    }

    /// Returns the part of the key that does not depend on the host's OpenSSL.
    pub fn key_without_openssl(&self) -> &str {
        without_openssl(&self.key)
    }

    /// Returns the version of OpenSSL in the key, if it has one.
    pub fn openssl(&self) -> Option<Version> {
        Version::parse(self.key.rsplit_once(OPENSSL)?.1).ok()
    }

    fn keyed(program: &Program, system: String, build: &Build, inputs: Vec<Input>, own_inputs: Vec<String>) -> Self {
        let &Build { script, effort, .. } = build;
        let mut all = script.to_owned();
        for input in &inputs {
            all.push_str(&input.sha256);
        }
        for own in &own_inputs {
            all.push_str(own);
        }
        all.extend(program.interpreter.as_deref());
        let sum = sha256(all.as_bytes());
        let (sum, variant) = (sum.get(..12).unwrap_or_default(), if program.has_patches() { PATCHED } else { "" });
        let key = format!("{system}/{}-{}{variant}-{sum}", program.component, program.version);
        Self { program: program.clone(), script, inputs, own_inputs, system, effort, key }
    }
}

fn without_openssl(key: &str) -> &str {
    key.rsplit_once(OPENSSL).map_or(key, |(rest, _)| rest)
}

/// The name of a system that a build is for: builds for one run on no other.
pub fn system(os: &Os, arch: Arch) -> String {
    os.build_system(arch)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{ComponentName, InstallMethod, OsFamily};

    fn on_rhel(component: ComponentName, version: Version) -> Recipe {
        let (method, root) = (InstallMethod::Source, String::new());
        let program = Program { component, method, version, interpreter: None, root, links: Vec::new() };
        let os = Os { family: OsFamily::Rhel, id: "rhel".to_owned(), version: Version::of_two(9, 4) };
        Recipe::of(&program, &os, Arch::Amd64, &Catalogue::embedded().unwrap()).unwrap()
    }

    #[test]
    fn the_minor_version_of_openssl_is_in_the_key_of_programs_that_link_it() {
        let haproxy = on_rhel(ComponentName::Haproxy, Version::new(3, 0, 11));
        let with = |recipe: &Recipe, version| recipe.clone().with_openssl(Version::parse(version).ok());
        assert_eq!(with(&haproxy, "3.0.7").key, with(&haproxy, "3.0.1").key);
        assert_ne!(with(&haproxy, "3.0.7").key, with(&haproxy, "3.2.2").key);
        assert_eq!(with(&with(&haproxy, "3.0.7"), "3.5.1").key, format!("{}-openssl3.5", haproxy.key));
        assert_eq!(haproxy.clone().with_openssl(None), haproxy);
        let etcd = on_rhel(ComponentName::Etcd, Version::new(3, 6, 16));
        assert_eq!(with(&etcd, "3.5.1"), etcd);
    }

    #[test]
    fn a_bundled_build_is_found_with_and_without_a_version_of_openssl() {
        let plain = on_rhel(ComponentName::Haproxy, Version::new(3, 0, 11));
        let wanted = plain.clone().with_openssl(Some(Version::of_two(3, 0)));
        let found = |key: &str| {
            let held = BundledProgram { component: "haproxy".into(), version: "3.0.11".into(), key: key.into() };
            wanted.clone().as_bundled(&[held])
        };
        assert_eq!((found(&plain.key).key, found(&plain.key).openssl()), (plain.key.clone(), None));
        assert_eq!(found(&format!("{}-openssl3.5", plain.key)).openssl(), Some(Version::of_two(3, 5)));
        assert_eq!(found("rhel-9-amd64/haproxy-3.0.11-000000000000-openssl3.5"), wanted);
    }

    #[test]
    fn a_build_for_another_interpreter_is_another_build() {
        let key = |interpreter: &str| {
            let program = Program {
                component: ComponentName::Patroni,
                method: InstallMethod::Source,
                version: Version::new(4, 1, 5),
                interpreter: Some(interpreter.to_owned()),
                root: "/opt/quorate/patroni-4.1.5".to_owned(),
                links: Vec::new(),
            };
            let os = Os { family: OsFamily::Rhel, id: "rhel".to_owned(), version: Version::parse("8.10").unwrap() };
            Recipe::of(&program, &os, Arch::Amd64, &Catalogue::embedded().unwrap()).unwrap().key
        };
        assert_eq!(key("/usr/bin/python3.11"), key("/usr/bin/python3.11"));
        assert_ne!(key("/usr/bin/python3.11"), key("/usr/bin/python3.12"));
    }
}
