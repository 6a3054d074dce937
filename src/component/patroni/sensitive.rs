//! What of Patroni's file and settings nobody should change without noticing.

use crate::cluster::{REPLICATION_ROLE, REWIND_ROLE, SUPERUSER};
use crate::component::Sensitive;

/// The keys of the passwords that the cluster itself logs in with, and their roles.
const PASSWORDS: [(&str, &str); Sensitive::PASSWORDS] = [
    ("postgresql.authentication.superuser.password", SUPERUSER),
    ("postgresql.authentication.replication.password", REPLICATION_ROLE),
    ("postgresql.authentication.rewind.password", REWIND_ROLE),
];
/// Values that a commit's safety depends on, from the safest to the least safe.
const SAFER: [(&str, &[&str]); 3] = [
    ("synchronous_mode", &["quorum", "true", "false"]),
    ("synchronous_mode_strict", &["true", "false"]),
    ("postgresql.parameters.synchronous_commit", &["remote_apply", "on", "remote_write", "local", "off"]),
];

/// Checks one changed key. The values are JSON.
pub(super) fn sensitive(key: &str, from: &str, to: &str) -> Vec<Sensitive> {
    if let Some((_, role)) = PASSWORDS.iter().find(|(password, _)| *password == key) {
        return vec![Sensitive::Password(role)];
    }
    let (from, to) = (from.trim_matches('"'), to.trim_matches('"'));
    let Some((_, values)) = SAFER.iter().find(|(safety, _)| *safety == key) else { return Vec::new() };
    let place = |value: &str| values.iter().position(|other| *other == value);
    let lower = place(from).zip(place(to)).is_some_and(|(from, to)| from < to);
    // `quorum` and one chosen standby are equally safe.
    if lower && (from, to) != ("quorum", "true") {
        vec![Sensitive::Durability(format!("{key} {from} → {to}"))]
    } else {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::ToMessage as _;

    #[test]
    fn less_safety_and_passwords_are_told_apart_from_the_rest() {
        let told = |key: &str, from: &str, to: &str| {
            sensitive(key, from, to)
                .iter()
                .map(|one| one.to_message().english().to_owned())
                .collect::<Vec<_>>()
                .join("; ")
        };
        assert!(told("synchronous_mode", "true", "false").contains("synchronous_mode true → false"));
        assert!(told("synchronous_mode", "\"quorum\"", "false").contains("quorum → false"));
        assert!(
            told("postgresql.parameters.synchronous_commit", "\"on\"", "\"local\"").contains("durability is reduced")
        );
        assert!(told("postgresql.authentication.rewind.password", "1", "2").contains("`rewind_user`"));
        for (key, from, to) in [
            ("synchronous_mode", "false", "true"),
            ("synchronous_mode", "\"quorum\"", "true"),
            ("synchronous_mode", "null", "false"),
            ("ttl", "30", "20"),
        ] {
            assert_eq!(told(key, from, to), "", "{key}");
        }
    }
}
