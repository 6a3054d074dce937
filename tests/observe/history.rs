//! The changes of the inventory that the run history keeps.

use quorate::host::journal::Record;
use quorate::observe::key_changes;
use serde_json::json;

use crate::fake::bench::{Bench, changed};

#[test]
fn a_run_records_the_keys_that_it_changes() {
    let world = Bench::installed();
    let mut bench = changed(|cluster| cluster.haproxy.timeout_client = 3600);
    bench.operator.inventory.push_str("haproxy: {timeout_client: 1h}\n");
    assert_eq!(bench.run(&world).code(), 0);
    for journal in world.with(|world| world.machines.values().map(|host| host.journal.clone()).collect::<Vec<_>>()) {
        let runs =
            journal.iter().filter_map(|one| if let Record::Begin { changes, .. } = one { Some(changes) } else { None });
        assert_eq!(
            json!(runs.collect::<Vec<_>>()),
            json!([[], [{"key": "haproxy.timeout_client", "from": null, "to": "1h"}]])
        );
    }
}

#[test]
fn the_history_keeps_no_password_and_no_long_list() {
    let inventory = |password: &str, count: usize| {
        let rule = format!("host all all samenet ldap ldapserver=a ldapbindpasswd={password}");
        let (command, roles) = (format!("PGPASSWORD={password} archive %p"), (0..count).map(|n| format!("r{n}")));
        json!({"postgresql": {"hba": [rule], "parameters": {"archive_command": command}, "roles": roles.collect::<Vec<_>>()}})
    };
    let changes = key_changes(&inventory("canary1", 100).to_string(), &inventory("canary2", 101).to_string());
    assert_eq!(changes.len(), 3);
    assert!(!json!(changes).to_string().contains("canary"), "{changes:?}");
    assert_eq!(json!(changes[2]), json!({"key": "postgresql.roles", "from": [], "to": ["r100"]}));
}
