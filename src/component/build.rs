//! How the program of a component is built. Data: `artifact` gets what it takes.

/// A recipe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Build {
    /// The script, run as an unprivileged user: `SCRIPT INPUT VERSION WORKDIR OUT.tar.gz [MORE INPUTS]`.
    pub script: &'static str,
    /// What it is built from.
    pub from: Source,
    /// How long it takes beside the other builds: an estimate, by which they are given to hosts.
    pub effort: u32,
    /// A command that checks that the built program starts on a host. Its paths are relative to the installation directory.
    pub smoke_test: &'static [&'static str],
}

/// What a program is built from. All of it is pinned in the catalogue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// Upstream's source.
    Archive,
    /// Upstream's own binaries for the host's architecture.
    Release,
    /// Modules of Go, and Go itself.
    Modules,
    /// Packages of Python, and after them those that are needed only to build.
    Requirements(&'static str),
}
