//! How a program is made: a script for the build host, its inputs, and the key under which the result is kept.

use super::{ArtifactError, Catalogue, Input};
use crate::cluster::{Arch, Os, sha256};
use crate::component::{self, Build, Program, Source};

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
        let build = component::of(component).build(method).ok_or_else(|| ArtifactError::Unknown {
            component: component.to_string(),
            version: version.to_string(),
            method: method.to_string(),
            known: String::new(),
        })?;
        let (mut inputs, mut own) = (Vec::new(), Vec::new());
        match build.from {
            Source::Archive => inputs.push(catalogue.find(component.as_str(), version)?.clone()),
            Source::Release => inputs.push(catalogue.find(&format!("{component}-linux-{arch}"), version)?.clone()),
            Source::Modules => own.extend(catalogue.modules(version)?.iter().map(String::as_str)),
            Source::Requirements(to_build) => own.extend([catalogue.requirements(version)?, to_build]),
        }
        // Static programs run on every Linux, and are the same bytes wherever they were made.
        let system = match build.from {
            Source::Modules | Source::Release => format!("linux-{arch}"),
            Source::Archive | Source::Requirements(_) => system(os, arch),
        };
        Ok(Self::keyed(program, system, &build, inputs, own.into_iter().map(str::to_owned).collect()))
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
        let key = format!("{system}/{}-{}-{}", program.component, program.version, sum.get(..12).unwrap_or_default());
        Self { program: program.clone(), script, inputs, own_inputs, system, effort, key }
    }
}

/// The name of a system that a build is for: builds for one run on no other.
pub fn system(os: &Os, arch: Arch) -> String {
    format!("{os}-{arch}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{ComponentName, InstallMethod, OsFamily, Version};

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
