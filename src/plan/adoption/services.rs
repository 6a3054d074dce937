//! The obstacles in the old daemons: their units, their ports, Patroni's configuration, and etcd.

use std::path::Path;

use super::{CLUSTER, ETCD, INVENTORY, MIGRATE, PATRONI, PORT, ROLE, Review, UNIT, listed};
use crate::cluster::{ComponentName, Node, REPLICATION_ROLE, SUPERUSER};
use crate::existing::{ExistingHost, OldMember, Program};
use crate::message::msg;

pub(super) fn check(review: &mut Review<'_>) {
    let (existing, cluster) = (review.existing, review.cluster);
    for (node, host) in cluster.nodes.iter().filter_map(|node| Some((node, existing.host(&node.name)?))) {
        units(review, node, host);
        ports(review, node, host);
        etcd(review, node, host);
        if let Some(member) = &host.member {
            patroni(review, host, member);
        }
        for program in &host.other_programs {
            let hint = match program.as_str() {
                "confd" | "consul-template" => {
                    msg!("It would overwrite quorate's configuration of HAProxy. Stop and disable it.")
                }
                "vip-manager" => msg!(
                    "It needs the old DCS, so it would remove its address. Move the clients to HAProxy, then stop and disable it."
                ),
                "repmgrd" | "pacemakerd" | "pg_autoctl" => {
                    msg!("It could start or promote a server. Stop and disable it.")
                }
                _ => continue,
            };
            review.refuse(UNIT, &node.name, msg!("{program} runs on this host"), hint);
        }
    }
    let standby = existing.patroni.as_ref().and_then(|patroni| patroni.dynamic.get("standby_cluster")?.as_object());
    if standby.is_some_and(|section| {
        ["host", "port", "restore_command"]
            .iter()
            .any(|key| section.get(*key).is_some_and(|value| !value.is_null() && value != ""))
    }) {
        let hint = msg!("Adopt the active cluster instead, and give it a second site afterwards.");
        review.refuse(PATRONI, CLUSTER, msg!("this is a standby cluster"), hint);
    }
}

fn units(review: &mut Review<'_>, node: &Node, host: &ExistingHost) {
    // After a reboot, these two would act beside quorate's own.
    for program in
        [Program::Patroni, Program::Keepalived].into_iter().filter(|program| host.service(*program).is_none())
    {
        let is_its = |unit: &&String| {
            unit.split(['-', '@', '.']).any(|word| word == program.as_str()) && !unit.contains("exporter")
        };
        for unit in host.enabled_units.iter().filter(is_its) {
            let hint = msg!("Start it if it belongs to the cluster, and otherwise disable it.");
            review.refuse(UNIT, &node.name, msg!("{unit} is enabled, but does not run"), hint);
        }
    }
    for service in &host.services {
        let (name, program) = (&node.name, service.program.component().title());
        if service.unit.is_empty() {
            let hint = msg!("Run it as a systemd service first, so that quorate can stop it and start it again.");
            review.refuse(UNIT, name, msg!("{program} has no systemd unit of its own"), hint);
        }
        if service.program != Program::Postgresql
            && host.services.iter().filter(|other| other.program == service.program).count() > 1
        {
            review.refuse(UNIT, name, msg!("several instances of {program} run on this host"), MIGRATE);
        }
        // keepalived is replaced together with HAProxy.
        let keepalived = host.service(Program::Keepalived).filter(|_| service.program == Program::Haproxy);
        if let Some(units) =
            listed(service.dependents.iter().filter(|unit| keepalived.is_none_or(|one| one.unit != **unit)))
        {
            let text = msg!("stopping {unit} would also stop {units}", unit = service.unit);
            let hint = msg!(
                "In those units, replace `Requires=`, `Requisite=`, `BindsTo=` or `PartOf=` with `Wants=`, and run `systemctl daemon-reload`."
            );
            review.refuse(UNIT, name, text, hint);
        }
        if matches!(service.program, Program::Patroni | Program::Postgresql) && service.user != SUPERUSER {
            review.refuse(
                UNIT,
                name,
                msg!("{program} runs as the user {user}, but quorate uses postgres", user = service.user),
                MIGRATE,
            );
        }
        if !node.runs(service.program.component()) {
            let text = msg!("{program} runs on this host, but the node lacks that role");
            review.refuse(
                INVENTORY,
                name,
                text,
                msg!("Add the role to the node's `roles`, or stop and disable the service."),
            );
        }
    }
}

fn ports(review: &mut Review<'_>, node: &Node, host: &ExistingHost) {
    let cluster = review.cluster;
    let routes = cluster.routes().into_iter().map(|route| route.port);
    let etcd = host.etcd.iter().filter(|_| host.service(Program::Etcd).is_some());
    let all: [(ComponentName, Vec<u16>, Vec<u16>); 4] = [
        (
            ComponentName::Etcd,
            vec![cluster.etcd.client_port, cluster.etcd.peer_port],
            etcd.flat_map(|etcd| [etcd.client_port, etcd.peer_port]).collect(),
        ),
        (ComponentName::Patroni, vec![cluster.patroni.port], host.member.iter().map(OldMember::api_port).collect()),
        (ComponentName::Postgresql, vec![cluster.postgresql.port], host.server_ports.clone()),
        (
            ComponentName::Haproxy,
            routes.chain([cluster.haproxy.stats_port]).chain(cluster.haproxy.health_port).collect(),
            host.haproxy.iter().flat_map(|haproxy| haproxy.ports.clone()).collect(),
        ),
    ];
    for (component, needed, released) in all.into_iter().filter(|(component, ..)| node.runs(*component)) {
        for port in needed.into_iter().filter(|port| host.ports.contains(port) && !released.contains(port)) {
            let text = msg!("{program} needs the port {port}, which another program uses", program = component.title());
            review.refuse(PORT, &node.name, text, msg!("Choose another port in the inventory, or stop that program."));
        }
    }
}

fn etcd(review: &mut Review<'_>, node: &Node, host: &ExistingHost) {
    let Some(old) = host.etcd.as_ref().filter(|_| node.runs(ComponentName::Etcd)) else { return };
    let own = &review.cluster.etcd.data_dir;
    if own.starts_with(&old.data_dir) || Path::new(&old.data_dir).starts_with(own) {
        let text =
            msg!("`etcd.data_dir` overlaps with {directory}, the directory of the old etcd", directory = old.data_dir);
        review.refuse(
            ETCD,
            &node.name,
            text,
            msg!("Choose another directory. The old data must stay for `quorate adopt --undo`."),
        );
    }
    let unit = ComponentName::Etcd.unit();
    if host.left_alone.iter().any(|service| service.unit == unit) {
        let text = match review.existing.etcd_contents().map(|contents| contents.foreign_keys) {
            Some(Some(1..)) => msg!("quorate would replace {unit}, but that etcd has keys of other users"),
            Some(None) => msg!("quorate would replace {unit}, but Patroni's login cannot list the keys in that etcd"),
            None | Some(Some(0)) => {
                msg!("quorate would replace {unit}, but that etcd does not belong to this cluster alone")
            }
        };
        let hint = msg!(
            "Delete the keys that nothing uses. To keep that etcd, give its unit another name and other ports than quorate's, or give the role `etcd` to other hosts."
        );
        review.refuse(ETCD, &node.name, text, hint);
    }
}

fn patroni(review: &mut Review<'_>, host: &ExistingHost, member: &OldMember) {
    let name = &host.name;
    for (purpose, expected) in [("superuser", SUPERUSER), ("replication", REPLICATION_ROLE)] {
        if let Some(role) = member.role(purpose).filter(|role| role != expected) {
            let text = msg!("Patroni uses the role {role} as `{purpose}`, but quorate uses {expected}");
            let hint = msg!(
                "Create the role {expected} with its pg_hba.conf rules, name it in `postgresql.authentication` on all members, and reload Patroni. Otherwise, use `quorate migrate`."
            );
            review.refuse(ROLE, name, text, hint);
        }
    }
    if let Some(sections) =
        listed(["citus", "raft", "kubernetes"].into_iter().filter(|key| member.get(&format!("/{key}")).is_some()))
    {
        review.refuse(PATRONI, name, msg!("quorate cannot take over a Patroni that uses {sections}"), MIGRATE);
    }
    if member.get("/restapi/certfile").is_some() {
        let text = msg!("Patroni's REST API uses TLS, so the old HAProxy could not check quorate's Patroni");
        let hint = msg!(
            "Turn TLS off in `restapi` and in HAProxy's health checks first, and set `tls: allow` after `quorate adopt --finish`. Otherwise, use `quorate migrate`."
        );
        review.refuse(PATRONI, name, text, hint);
    }
    if member.is_on("/consul/register_service") {
        let text = msg!("Patroni registers the cluster in Consul's DNS, whose names would stop working");
        review.refuse(
            PATRONI,
            name,
            text,
            msg!("Move the clients to HAProxy, then turn `consul.register_service` off."),
        );
    }
    if let Some(version) = member.version.filter(|version| !version.at_least(2, 0)) {
        review.refuse(
            PATRONI,
            name,
            msg!("Patroni {version} is too old to be replaced while it is paused"),
            msg!("Upgrade it to 2.0 or later first."),
        );
    }
    if host.has_nowayout && host.watchdog() != "off" {
        let text = msg!("the watchdog has `nowayout`, so it would reset the host while Patroni is replaced");
        review.refuse(PATRONI, name, text, msg!("Load its driver without `nowayout` first."));
    }
}
