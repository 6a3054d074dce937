//! Chooses between the two versions of Python that Patroni can use on RHEL 8.

use crate::cluster::{Os, OsFamily, Version};

/// RHEL has it from release 8.8 on. Red Hat no longer maintains it.
const PYTHON_3_11: Version = Version::of_two(3, 11);
/// RHEL has it from release 8.10 on.
pub(super) const PYTHON_3_12: Version = Version::of_two(3, 12);

pub(super) fn is_rhel8(os: &Os) -> bool {
    os.family == OsFamily::Rhel && os.version.major() == 8
}

/// Returns the Python for a new host. The repositories of an older release may be frozen before 8.10.
pub(super) const fn default_python(os: &Os) -> Version {
    if os.version.at_least(8, 10) { PYTHON_3_12 } else { PYTHON_3_11 }
}

/// Returns the Python that a host must use, or `None` if the default of its system applies.
///
/// `paths` are the interpreters in the host's survey, `patroni` is the directory of the Patroni that the node needs, if any, and
/// `bundled` are the packages of the offline bundle.
pub fn prescribed_python(os: &Os, paths: &[String], patroni: Option<&str>, bundled: &[String]) -> Option<Version> {
    if !is_rhel8(os) {
        return None;
    }
    let newest = |names: &[String], prefix: &str| {
        [PYTHON_3_12, PYTHON_3_11].into_iter().find(|version| names.contains(&format!("{prefix}python{version}")))
    };
    let (installed, of_bundle) = (newest(paths, "/usr/bin/"), newest(bundled, ""));
    match patroni {
        // A virtual environment works only with the Python that created it.
        Some(root) => newest(paths, &format!("{root}/bin/")).or(of_bundle).or(installed),
        None => installed.or(of_bundle),
    }
}
