//! The catalogue: what may be downloaded, from where, and the sum that it must have.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

use super::ArtifactError;
use crate::cluster::{Arch, Daemon, Pin, Pinned, PinnedFile, Version};

const CATALOGUE: &str = include_str!("catalogue.yml");

macro_rules! modules_of {
    ($version:literal) => {
        [
            include_str!(concat!("../../templates/build/etcd/", $version, "/go.mod")),
            include_str!(concat!("../../templates/build/etcd/", $version, "/go.sum")),
            include_str!(concat!("../../templates/build/etcd/", $version, "/toolchains.txt")),
        ]
    };
}

/// The modules that each version of etcd is built from: [`Pinned::MODULE_FILES`].
const MODULES: [(Version, [&str; 3]); 6] = [
    (Version::new(3, 5, 35), modules_of!("3.5.35")),
    (Version::new(3, 5, 37), modules_of!("3.5.37")),
    (Version::new(3, 6, 16), modules_of!("3.6.16")),
    (Version::new(3, 6, 18), modules_of!("3.6.18")),
    (Version::new(3, 7, 3), modules_of!("3.7.3")),
    (Version::new(3, 7, 5), modules_of!("3.7.5")),
];

/// One download.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Input {
    /// File name.
    pub file: String,
    /// Addresses, upstream's own first; `debian:…` is a path below a Debian archive.
    pub urls: Vec<String>,
    /// The sum it must have.
    pub sha256: String,
    /// Where that sum is from.
    pub source_of_sum: String,
}

/// All that is pinned: component → version → download, and Patroni's requirements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Catalogue {
    downloads: BTreeMap<String, BTreeMap<String, Input>>,
    /// Patroni's packages by version: files of requirements with hashes.
    requirements: BTreeMap<String, String>,
    /// etcd's modules by version.
    modules: BTreeMap<String, Vec<String>>,
    replaced: Vec<String>,
}

impl Catalogue {
    /// The project's own catalogue.
    ///
    /// # Errors
    /// Only if the embedded file is broken, which a test holds.
    pub fn embedded() -> Result<Self, serde_yaml::Error> {
        let requirements = [
            ("4.1.4", include_str!("../../templates/build/patroni-4.1.4.txt")),
            ("4.1.5", include_str!("../../templates/build/patroni-4.1.5.txt")),
            ("4.1.6", include_str!("../../templates/build/patroni-4.1.6.txt")),
            ("5.0.0", include_str!("../../templates/build/patroni-5.0.0.txt")),
        ];
        Ok(Self {
            downloads: serde_yaml::from_str(CATALOGUE)?,
            requirements: requirements.map(|(version, text)| (version.to_owned(), text.to_owned())).into(),
            modules: MODULES.map(|(version, files)| (version.to_string(), files.map(str::to_owned).into())).into(),
            replaced: Vec::new(),
        })
    }

    /// The catalogue with the inventory's own versions; one that the catalogue has too is the inventory's from now on.
    ///
    /// # Errors
    /// [`ArtifactError::Store`] when a file of requirements or of modules can't be read.
    pub fn with(mut self, pins: &[Pin]) -> Result<Self, ArtifactError> {
        let read =
            |path: PathBuf| std::fs::read_to_string(&path).map_err(|source| ArtifactError::Store { path, source });
        for pin in pins {
            let version = pin.version.to_string();
            let replaces = match &pin.what {
                Pinned::Source(file) => self.download(Self::section(pin.component, None), version, file).is_some(),
                Pinned::Release(arch, file) => {
                    self.download(Self::section(pin.component, Some(*arch)), version, file).is_some()
                }
                Pinned::Requirements(path) => self.requirements.insert(version, read(path.clone())?).is_some(),
                Pinned::Modules(folder) => {
                    let files = Pinned::MODULE_FILES.iter().map(|name| read(folder.join(name)));
                    self.modules.insert(version, files.collect::<Result<_, _>>()?).is_some()
                }
            };
            if replaces {
                self.replaced.push(pin.to_string());
            }
        }
        Ok(self)
    }

    fn download(&mut self, section: String, version: String, pinned: &PinnedFile) -> Option<Input> {
        let input = Input {
            file: pinned.file.clone(),
            urls: pinned.url.iter().cloned().collect(),
            sha256: pinned.sha256.clone(),
            source_of_sum: "the inventory".to_owned(),
        };
        self.downloads.entry(section).or_default().insert(version, input)
    }

    /// The catalogue's own key for a component's source, or its release for an architecture.
    fn section(component: Daemon, release: Option<Arch>) -> String {
        match (component, release) {
            (component, Some(arch)) => format!("{}-linux-{arch}", component.as_str()),
            (component, None) => component.as_str().to_owned(),
        }
    }

    /// Pins of the inventory that stand in the place of the catalogue's own, each in a few words.
    pub fn replaced(&self) -> &[String] {
        &self.replaced
    }

    /// The download of a component's version; `section` is the catalogue's own key, such as `etcd-linux-amd64`.
    ///
    /// # Errors
    /// [`ArtifactError::Unknown`] with the versions that are there.
    pub fn find(&self, section: &str, version: Version) -> Result<&Input, ArtifactError> {
        let versions = self.downloads.get(section);
        versions.and_then(|versions| versions.get(&version.to_string())).ok_or_else(|| ArtifactError::Unknown {
            component: section.split('-').next().unwrap_or(section).to_owned(),
            version: version.to_string(),
            method: section.split_once('-').map_or("source", |(_, rest)| rest).to_owned(),
            known: known(versions),
        })
    }

    /// Patroni's packages of a version, each with its sums.
    ///
    /// # Errors
    /// [`ArtifactError::Unknown`] with the versions that are there.
    pub fn requirements(&self, version: Version) -> Result<&str, ArtifactError> {
        self.requirements.get(&version.to_string()).map(String::as_str).ok_or_else(|| ArtifactError::Unknown {
            component: "patroni".to_owned(),
            version: version.to_string(),
            method: "requirements".to_owned(),
            known: known(Some(&self.requirements)),
        })
    }

    /// What etcd of that version is built from: every Go module with its sum, and Go itself.
    ///
    /// # Errors
    /// [`ArtifactError::Unknown`] with the versions that are pinned.
    pub fn modules(&self, version: Version) -> Result<&[String], ArtifactError> {
        self.modules.get(&version.to_string()).map(Vec::as_slice).ok_or_else(|| ArtifactError::Unknown {
            component: "etcd".to_owned(),
            version: version.to_string(),
            method: "source".to_owned(),
            known: known(Some(&self.modules)),
        })
    }
}

/// The versions of a section, for a message.
fn known<T>(versions: Option<&BTreeMap<String, T>>) -> String {
    versions.map_or_else(String::new, |versions| versions.keys().cloned().collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_entry_is_pinned_and_has_a_plain_name() {
        let catalogue = Catalogue::embedded().unwrap();
        for (section, versions) in &catalogue.downloads {
            for (version, input) in versions {
                let place = format!("{section} {version}");
                assert!(
                    input.sha256.len() == 64 && input.sha256.bytes().all(|byte| byte.is_ascii_hexdigit()),
                    "{place}"
                );
                assert!(!input.file.contains('/') && !input.urls.is_empty(), "{place}");
                assert!(
                    input.urls.iter().all(|url| url.starts_with("https://") || url.starts_with("debian")),
                    "{place}"
                );
            }
        }
        assert!(!catalogue.downloads.is_empty());
    }

    #[test]
    fn own_versions_join_and_one_that_is_there_already_is_replaced_by_name() {
        let file = |name: &str| PinnedFile { file: name.to_owned(), sha256: "a".repeat(64), url: None };
        let pin = |component, version, what| Pin { component, version, what };
        let (new, known) = (Version::new(3, 5, 99), Version::new(2, 2, 9));
        let pins = [
            pin(Daemon::Haproxy, new, Pinned::Source(file("new.tar.gz"))),
            pin(Daemon::Haproxy, known, Pinned::Source(file("other.tar.gz"))),
            pin(Daemon::Etcd, new, Pinned::Release(Arch::Arm64, file("arm.tar.gz"))),
        ];
        let plain = Catalogue::embedded().unwrap();
        assert!(plain.find("haproxy", new).is_err());
        let catalogue = plain.with(&pins).unwrap();
        let found = |section, version| catalogue.find(section, version).map(|input| input.file.as_str());
        assert_eq!(found("haproxy", new).unwrap(), "new.tar.gz");
        assert_eq!(found("haproxy", known).unwrap(), "other.tar.gz");
        assert_eq!(found("etcd-linux-arm64", new).unwrap(), "arm.tar.gz");
        assert_eq!(catalogue.replaced(), ["haproxy 2.2.9 (source)"]);
        assert!(matches!(found("etcd-linux-amd64", new), Err(ArtifactError::Unknown { .. })));
    }
}
