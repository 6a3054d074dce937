//! The version changes that a running etcd cluster supports, and the preparation that they need.

use super::releases;
use crate::cluster::{InstallMethod, Version};
use crate::message::{Phrase, phrase};
use crate::protocol::EtcdOperation;

/// Returns why etcd cannot change directly between two versions. Members of both versions must work together during a rolling restart.
pub fn version_change_refusal(from: Version, to: Version) -> Option<Phrase> {
    let (old, new) = (line(from), line(to));
    // A member that was a learner once comes up as one again before 3.5.26, in both directions.
    let early = |version: Version| version < Version::new(3, 5, 26);
    match (old, new) {
        _ if old == new => None,
        (_, (3, ..=4)) => Some(phrase!("etcd cannot be downgraded to 3.4, because its data is in a newer format.")),
        ((3, 5), (3, 6)) if early(from) => {
            Some(phrase!("An upgrade to etcd 3.6 requires 3.5.26 or later. Set `etcd.version` to 3.5.35 first."))
        }
        ((3, 6), (3, 5)) if early(to) => {
            Some(phrase!("etcd 3.6 can be downgraded only to 3.5.26 or later. Set `etcd.version` to 3.5.35 first."))
        }
        ((3, 6), (3, 7)) if from < Version::new(3, 6, 11) => {
            Some(phrase!("An upgrade to etcd 3.7 requires 3.6.11 or later. Set `etcd.version` to 3.6.16 first."))
        }
        ((3, 4), (3, 5)) | ((3, 5 | 7), (3, 6)) | ((3, 6), (3, 5 | 7)) => None,
        ((3, ..=4), _) => Some(phrase!("etcd cannot skip a minor version. Set `etcd.version` to 3.5.35 first.")),
        ((3, 5), _) | ((3, 7), (3, 5)) => {
            Some(phrase!("etcd cannot skip a minor version. Set `etcd.version` to 3.6.16 first."))
        }
        _ => Some(phrase!("This version of quorate does not support changing between these etcd versions.")),
    }
}

/// Returns the release to install first, if a sequence of supported changes leads to `wanted`. A partial sequence is never suggested,
/// because its changes may be irreversible.
pub fn intermediate_release(method: InstallMethod, running: Version, wanted: Version) -> Option<Version> {
    let is_between = |release: &Version| running.min(wanted) < *release && *release < running.max(wanted);
    let is_supported = |from, to| version_change_refusal(from, to).is_none();
    let reaches_wanted = |from| is_supported(from, wanted) || intermediate_release(method, from, wanted).is_some();
    let mut candidates = releases::installable(method).iter().copied().filter(is_between);
    candidates.find(|release| is_supported(running, *release) && reaches_wanted(*release))
}

/// Returns the preparation that a running member needs before it changes to another minor version, with the title of its step.
pub fn before_version_change(from: Version, to: Version) -> Option<(Phrase, EtcdOperation)> {
    let downgrade = |version: &str| EtcdOperation::Downgrade { version: version.to_owned() };
    Some(match (line(from), line(to)) {
        // etcd 3.7 does not start while its log has an entry of 3.5 to replay.
        (old, new) if old < new && new >= (3, 7) => {
            (phrase!("forcing an etcd snapshot before the upgrade"), EtcdOperation::ForceSnapshot)
        }
        (old, new) if new >= old => return None,
        (_, (3, 5)) => (phrase!("downgrading etcd's storage format to 3.5"), downgrade("3.5")),
        _ => (phrase!("downgrading etcd's storage format to 3.6"), downgrade("3.6")),
    })
}

const fn line(version: Version) -> (u16, u16) {
    (version.major(), version.minor())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_go_one_minor_release_at_a_time() {
        for (from, to, said) in [
            ("3.5.16", "3.5.35", None),
            ("3.6.16", "3.6.14", None),
            ("3.4.23", "3.5.35", None),
            ("3.5.33", "3.6.16", None),
            ("3.6.16", "3.7.3", None),
            ("3.7.3", "3.6.16", None),
            ("3.6.16", "3.5.35", None),
            ("3.4.23", "3.6.16", Some("to 3.5.35 first")),
            ("3.5.16", "3.6.16", Some("to 3.5.35 first")),
            ("3.6.16", "3.5.16", Some("to 3.5.35 first")),
            ("3.5.35", "3.7.3", Some("to 3.6.16 first")),
            ("3.6.4", "3.7.3", Some("to 3.6.16 first")),
            ("3.7.3", "3.5.35", Some("to 3.6.16 first")),
            ("3.5.35", "3.4.23", Some("cannot be downgraded")),
            ("3.7.3", "3.8.0", Some("does not support")),
        ] {
            let version = |text| Version::parse(text).unwrap();
            let why = version_change_refusal(version(from), version(to)).map(Phrase::english);
            assert_eq!(why.is_some(), said.is_some(), "{from} to {to}: {why:?}");
            assert!(why.as_deref().unwrap_or_default().contains(said.unwrap_or_default()), "{from} to {to}: {why:?}");
        }
    }
}
