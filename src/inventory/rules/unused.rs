//! Warns about keys that another key makes ineffective. `roles.rs` and `entry.rs` do the same for a node's roles and for the VIP.

use super::Context;
use crate::cluster::{Daemon, Durability, FirewallMode, InstallMethod, Readers, Repository, Sudo, Tls};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::schema::Written;
use crate::inventory::value::{Take, Value, read};
use crate::message::msg;

/// The setting that makes a key ineffective.
enum Cause {
    With(String),
    Without(&'static str),
}

pub(super) fn check(context: &mut Context<'_>) {
    if !context.refused.is_empty() {
        return;
    }
    for written in context.written.iter().filter(|written| !written.path.ends_with(']')) {
        let key = &*written.path;
        // Authentication is the exception: its default promises protection.
        let Some(cause) = cause(context, written).filter(|_| is_default(written) == (key == "etcd.auth")) else {
            continue;
        };
        let title = match cause {
            Cause::With(setting) => msg!("`{key}` has no effect with `{setting}`"),
            Cause::Without(setting) => msg!("`{key}` has no effect without `{setting}`"),
        };
        context
            .report(Diagnostic::new(Code::NO_EFFECT, written.key_span, title).help(msg!("Delete the key.")).warning());
    }
}

/// A default that is spelled out promises nothing.
fn is_default(written: &Written<'_>) -> bool {
    let typed =
        |value: Option<&Value>| (bool::take(value), i64::take(value), value.and_then(Value::text).map(str::to_owned));
    let (own, default) = (typed(Some(written.value)), typed(written.field.value().as_ref()));
    (own.0.is_some() && own.0 == default.0)
        || (own.1.is_some() && own.1 == default.1)
        || (own.2.is_some() && own.2 == default.2)
}

fn cause(context: &Context<'_>, written: &Written<'_>) -> Option<Cause> {
    let (cluster, path) = (context.cluster, &*written.path);
    let with = |setting: &str| Cause::With(setting.to_owned());
    let durability = || Cause::With(format!("durability: {}", cluster.durability.as_str()));
    let repository = cluster.backup.as_ref().map(|backup| &backup.repository);
    let asks_for_sudo = || context.written.iter().any(|other| Sudo::take(Some(other.value)) == Some(Sudo::Password));
    let is_async = cluster.durability == Durability::Async;
    Some(match path {
        "patroni.synchronous_node_count" | "nodes[].tags.nosync" | "nodes[].tags.sync_priority" if is_async => {
            durability()
        }
        "nodes[].tags.sync_priority" if cluster.durability.is_quorum() => durability(),
        "patroni.maximum_lag_on_failover" if !is_async => durability(),
        "monitoring.etcd_port" | "monitoring.haproxy_port" if !cluster.monitoring.is_enabled() => {
            Cause::Without("monitoring.allow_from")
        }
        "monitoring.postgres_exporter_port" if !cluster.has_postgres_exporter() => {
            Cause::Without("monitoring.postgres_exporter")
        }
        "timings.advert_interval" if cluster.leader_vip().is_some() => with("follows: leader"),
        "etcd.auth" if cluster.tls == Tls::Off => with("tls: off"),
        "firewall.allow_from" if cluster.firewall.mode == Some(FirewallMode::Leave) => with("mode: leave"),
        "haproxy.routes[].fallback" if read(Some(written.section), "to") == Some(Readers::Any) => with("to: any"),
        "backup.host_key" | "secrets.backup_key" if !matches!(repository, Some(Repository::Server(_))) => {
            Cause::Without("repository: sftp://…")
        }
        "secrets.backup_login" if !matches!(repository, Some(Repository::Bucket(_))) => {
            Cause::Without("repository: s3://…")
        }
        "backup.keep"
        | "backup.at"
        | "backup.archive_queue_max"
        | "backup.rehearse_every"
        | "backup.replica_source"
            if cluster.backup.as_ref().is_some_and(|backup| backup.read_only) =>
        {
            with("read_only: yes")
        }
        "secrets.backup_passphrase" if repository.is_none() => Cause::Without("backup"),
        "secrets.sudo_password" if !asks_for_sudo() => Cause::Without("sudo: password"),
        "artifacts.go_proxy" => {
            let method = cluster.etcd.install.filter(|method| *method != InstallMethod::Source)?;
            Cause::With(format!("etcd.install: {}", method.as_str()))
        }
        _ => match path.split_once('.')? {
            ("pgbouncer", key) if !cluster.has_pooler() && key != "enabled" && !key.contains('.') => {
                with("enabled: off")
            }
            (section, "version") => {
                let daemon = Daemon::ALL.into_iter().find(|daemon| daemon.to_string() == section)?;
                (cluster.asked(daemon).0 == Some(InstallMethod::Package)).then(|| with("install: package"))?
            }
            _ => return None,
        },
    })
}
