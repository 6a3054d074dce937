//! What a change of etcd costs: its members take turns, so that a majority serves all along.

use super::auth::{ROOT_CERTIFICATE, TOKEN_KEY};
use super::{CLIENT, CONFIGURATION, UNIT};
use crate::component::parts::MEMBER;
use crate::component::rules::Cost::{Inert, Refused, Restart, Write};
use crate::component::rules::Place::{File, Program};
use crate::component::rules::{DEMANDS_CERTIFICATES, Effect, NOTHING, OTHER_AUTHORITY, Rule, hint, rule, unnoticed};
use crate::message::phrase;

/// The effect of a rolling restart.
const KEEPS_QUORUM: Effect = unnoticed(phrase!("clients are not affected: etcd keeps its quorum"));

/// The rows, the narrow ones before the wide ones.
pub(super) const RULES: &[Rule] = &[
    // No member that has its data reads them; `destroy` knows the cluster's nodes by the second.
    rule("etcd.state", File(CONFIGURATION), &["ETCD_INITIAL_CLUSTER_STATE", "ETCD_INITIAL_CLUSTER"], Write, NOTHING),
    rule("etcd.initial", File(CONFIGURATION), &["ETCD_INITIAL_"], Inert, NOTHING),
    rule(
        "etcd.identity",
        File(CONFIGURATION),
        &["ETCD_NAME", "ETCD_DATA_DIR"],
        Refused,
        hint(phrase!(
            "The name and data directory of an etcd member are fixed. To change them, remove the node and add it again."
        )),
    ),
    rule(
        DEMANDS_CERTIFICATES,
        File(CONFIGURATION),
        &["ETCD_LISTEN_PEER_URLS scheme", "ETCD_LISTEN_CLIENT_URLS scheme", "ETCD_ADVERTISE_CLIENT_URLS scheme"],
        Restart,
        KEEPS_QUORUM,
    ),
    // By which root of the host asks it.
    rule("etcd.socket", File(CONFIGURATION), &["ETCD_LISTEN_CLIENT_URLS socket"], Restart, KEEPS_QUORUM),
    rule("etcd.metrics", File(CONFIGURATION), &["ETCD_LISTEN_METRICS_URLS"], Restart, KEEPS_QUORUM),
    rule("etcd.trusted", File("/etc/etcd/tls/ca.pem"), &["second certificate"], Restart, KEEPS_QUORUM),
    rule(
        OTHER_AUTHORITY,
        File("/etc/etcd/tls/ca.pem"),
        &[],
        Refused,
        hint(phrase!(
            "Add the previous value of `certificates` to the secrets file under the name `certificates_former`. Otherwise etcd members with certificates from different CAs would reject each other. If that value is lost, run `quorate secrets recover`."
        )),
    ),
    rule("etcd.certificate", File("/etc/etcd/tls/etcd.pem"), &[], Write, NOTHING),
    rule("etcd.root", File(ROOT_CERTIFICATE), &[], Write, NOTHING),
    rule("etcd.tokens", File(TOKEN_KEY), &[], Restart, KEEPS_QUORUM),
    rule("etcd.client", File(CLIENT), &[], Write, NOTHING),
    rule("etcd.member", File(MEMBER), &[], Write, NOTHING),
    rule(
        "etcd.urls",
        File(CONFIGURATION),
        &["ETCD_LISTEN_", "ETCD_ADVERTISE_"],
        Refused,
        hint(phrase!(
            "The addresses and ports of etcd cannot be changed after the installation, because the other members and Patroni connect to them."
        )),
    ),
    // etcd reads its configuration when it starts, and never again.
    rule("etcd.runtime", File(CONFIGURATION), &[], Restart, KEEPS_QUORUM),
    rule("etcd.unit", File(UNIT), &[], Restart, KEEPS_QUORUM),
    rule("etcd.program", Program, &[], Restart, KEEPS_QUORUM),
];
