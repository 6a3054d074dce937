//! What adoption changes in every cluster of this kind. These notes need no consent.

use super::losses::without_options;
use super::{CLUSTER, Review, listed};
use crate::cluster::{COMMAND_PARAMETERS, SUPERUSER, full_prefix};
use crate::component::postgresql;
use crate::existing::{ExistingHost, OldPostgresql, Program};
use crate::health::plain;
use crate::message::{Message, msg};

pub(super) fn describe(review: &mut Review<'_>) {
    let (existing, cluster) = (review.existing, review.cluster);
    let Some((host, server)) = existing.primary() else { return };
    if existing.has_members() {
        let text = msg!(
            "quorate installs its own Patroni, etcd, HAProxy and keepalived; they log to the journal, a former leader rejoins with pg_rewind, and HAProxy's statistics page is local and needs a password"
        );
        review.note(CLUSTER, text, msg!("Check the monitoring and the scripts that use their files, logs or logins."));
    } else {
        let text = msg!(
            "the server gets replicas with `durability: {durability}`, and only clients of HAProxy's port {port} follow a failover",
            durability = cluster.durability,
            port = cluster.haproxy.primary_port
        );
        review.note(CLUSTER, text, msg!("Move the clients to that port before `quorate adopt --finish`."));
    }
    if existing.has_members() && existing.hosts.iter().all(|host| host.service(Program::Etcd).is_none()) {
        let text = msg!("the old DCS is left alone, and quorate runs its own etcd");
        review.note(CLUSTER, text, msg!("Remove the cluster's keys from the old DCS after `quorate adopt --finish`."));
    }
    if let Some((vip, _)) = existing.vip().filter(|(vip, prefix)| *prefix == full_prefix(*vip)) {
        let text =
            msg!("the VIP {vip} gets the prefix length of its interface, and no longer returns to a preferred node");
        review.note(CLUSTER, text, Message::default());
    } else if let Some((vip, _)) = existing.vip() {
        review.note(CLUSTER, msg!("the VIP {vip} no longer returns to a preferred node"), Message::default());
    }
    for host in &existing.hosts {
        for program in host.poolers() {
            let text = msg!("{program} is left alone, and quorate does not manage it");
            review.note(&host.name, text, msg!("Make sure that it connects to HAProxy or to the socket."));
        }
    }
    logins(review, server);
    parameters(review, host, server);
    if let Some(names) = listed(cluster.postgresql.slots.iter().map(|slot| &slot.name)) {
        let hint = msg!(
            "A slot without a client retains WAL on every node. Drop such a slot, and remove it from `postgresql.slots`."
        );
        review.note(CLUSTER, msg!("these replication slots will survive a failover: {names}"), hint);
    }
}

fn logins(review: &mut Review<'_>, server: &OldPostgresql) {
    let text = msg!(
        "after the inventory's rules, pg_hba.conf will accept every role except postgres with its password, through HAProxy and the socket"
    );
    review.note(
        CLUSTER,
        text,
        msg!("PostgreSQL sees only the proxy's address. To limit the clients, set `haproxy.allow_from`."),
    );
    if let Some(rules) = listed(review.existing.rules(server).replaced.iter().map(|rule| without_options(rule))) {
        let text = msg!(
            "these rules of pg_hba.conf are dropped, because PostgreSQL will listen only on the node's address and accept replication only from the nodes: {rules}"
        );
        let hint = msg!(
            "Local programs must use the socket. Another replication client needs a role with `replication: yes` and a rule in `postgresql.hba`."
        );
        review.note(CLUSTER, text, hint);
    }
    if !server.verifiers.contains_key(SUPERUSER) {
        review.note(
            CLUSTER,
            msg!("the role postgres has no password, and gets the one in the secrets file"),
            Message::default(),
        );
    }
}

fn parameters(review: &mut Review<'_>, host: &ExistingHost, server: &OldPostgresql) {
    let cluster = review.cluster;
    let defaults = postgresql::default_parameters(server.major).into_iter().filter(|one| !cluster.gives(&one.name));
    let changed = defaults.filter(|one| plain(&one.value) != server.setting(&one.name));
    let changed = changed.map(|one| format!("{}: {} → {}", one.name, server.setting(&one.name), plain(&one.value)));
    if let Some(names) = listed(changed) {
        let hint = msg!(
            "They take effect during the adoption, or at the next restart if they need one. To keep a value, set it in `postgresql.parameters`."
        );
        review.note(CLUSTER, msg!("quorate sets its own values for these parameters: {names}"), hint);
    }
    let kept = review.existing.parameters(host);
    if let Some(names) =
        listed(COMMAND_PARAMETERS.into_iter().filter(|name| kept.contains_key(*name) && cluster.gives(name)))
    {
        let text = msg!("these commands will run on every database node, in the sandbox of quorate's unit: {names}");
        review.note(CLUSTER, text, msg!("Install their programs on each node. A command that uses sudo needs `NoNewPrivileges=no` in `patroni.unit`."));
    }
}
