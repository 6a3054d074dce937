//! Classifies every inventory key by whether two sites must agree on it. The test fails for a key of the schema that is in no list.

/// A difference is an error. `rules/site.rs` compares their meaning.
const EQUAL: &str = "cluster tls pgbouncer.enabled patroni.port backup.repository secrets.{file,command} \
    postgresql.{version,port,locale,roles,databases,tablespaces,extensions,slots}";

/// These affect the shared database or repository, so a difference is a warning.
const SHARED: &str = "templates backup.{keep,archive_queue_max} monitoring.postgres_exporter \
    postgresql.{packages,md5_passwords,unmanaged_roles,encoding,locale_provider} secrets.{superuser,replication,rewind,probe,backup_passphrase} \
    postgresql.parameters.{shared_preload_libraries,max_replication_slots,track_commit_timestamp,password_encryption} \
    postgresql.parameters.{wal_log_hints,full_page_writes,cron.database_name}";

/// Each site has its own value. A whole section is listed only if it cannot affect the database or the repository.
const OWN: &str = "format nodes vip balancer protect durability server_certificate firewall ssh timings etcd haproxy keepalived \
    site migrate artifacts monitoring.{allow_from,etcd_port,haproxy_port,haproxy_exporter,postgres_exporter_port} \
    postgresql.{repository,data_dir,wal_dir,parameters,hba,direct_from} \
    patroni.{install,version,namespace,maximum_lag_on_failover,copy_rate,failsafe_mode,synchronous_node_count,watchdog,unit} \
    pgbouncer.{mode,reset,primary_port,replica_port,pool_size,max_clients,query_wait_timeout,databases,unit} \
    backup.{read_only,at,host_key,processes,archive_processes,restore_processes,archive_wait,rehearse_every,replica_source,s3} \
    secrets.{edit,restapi,haproxy_stats,backup_login,backup_key,sudo_password}";

/// Whether the sites must agree on a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Agreement {
    Required,
    Expected,
    Unneeded,
}

/// Classifies a key of [`super::flatten`]. An entry of a list also covers the keys below it, and the first list decides.
pub(super) fn agreement(key: &str) -> Option<Agreement> {
    let covers = |entry: &str| {
        let (section, names) = entry.trim_end_matches('}').split_once('{').unwrap_or(("", entry));
        let mut below = names.split(',').filter_map(|name| key.strip_prefix(section)?.strip_prefix(name));
        below.any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    };
    let lists = [(EQUAL, Agreement::Required), (SHARED, Agreement::Expected), (OWN, Agreement::Unneeded)];
    lists.into_iter().find(|(list, _)| list.split(' ').any(covers)).map(|(_, agreement)| agreement)
}

#[cfg(test)]
mod tests {
    use crate::inventory::schema::{Field, INVENTORY, Kind};

    fn unclassified(prefix: &str, fields: &[Field]) -> Vec<String> {
        let of_field = |field: &Field| match (format!("{prefix}{}", field.key), field.kind) {
            (key, _) if super::agreement(&key).is_some() => Vec::new(),
            (key, Kind::Section(inner) | Kind::Short(_, inner)) => unclassified(&format!("{key}."), inner),
            (key, _) => vec![key],
        };
        fields.iter().flat_map(of_field).collect()
    }

    #[test]
    fn every_key_of_the_schema_is_classified() {
        assert_eq!(unclassified("", INVENTORY), [""; 0]);
    }
}
