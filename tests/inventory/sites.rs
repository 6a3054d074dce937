//! Two inventories that name each other.

use std::fs;

use quorate::cluster::Cluster;
use quorate::health::Finding;
use quorate::inventory::{self, Purpose};
use quorate::message::{Language, Message};
use quorate::plan::site::about_other_site;
use quorate::report::Invocation;

const TOKYO: &str = "cluster: ha\nvip: 192.168.13.48\nsite: {name: tokyo, other: osaka.yml}\nnodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}\n";

fn osaka() -> String {
    let text = TOKYO.replace(".13.", ".14.").replace("db0", "db1");
    text.replace(
        "{name: tokyo, other: osaka.yml}",
        "{name: osaka, other: tokyo.yml}\nsecrets: {file: tokyo.secrets.yml}",
    )
}

/// Loads `tokyo.yml` beside the given `osaka.yml`.
fn load(purpose: Purpose, other: Option<&str>) -> Result<Cluster, String> {
    let directory = tempfile::tempdir().expect("a directory");
    if let Some(text) = other {
        fs::write(directory.path().join("osaka.yml"), text).expect("a file of ours");
    }
    let loaded = inventory::load_for(purpose, TOKYO, &directory.path().join("tokyo.yml"));
    loaded.map(|(cluster, _)| cluster).map_err(|errors| errors.to_string())
}

#[test]
fn each_site_knows_the_nodes_of_the_other() {
    let tokyo = load(Purpose::Change, Some(&osaka())).expect("matching inventories");
    let osaka = tokyo.seen_from_other_site().expect("the other site");
    let remote = |cluster: &Cluster| cluster.remote_nodes().map(|node| node.name.to_string()).collect::<Vec<_>>();
    assert_eq!([remote(&tokyo), remote(&osaka)], [["db11", "db12", "db13"], ["db01", "db02", "db03"]]);
}

#[test]
fn a_mismatch_refuses_a_change_but_not_an_operation() {
    for (other, problem) in [
        (None, "could not read the inventory of the other site"),
        (Some(osaka() + "typo: 1"), "has an error in line"),
        (Some(osaka().replace("cluster: ha", "cluster: other")), "`cluster` differs"),
        (
            Some(osaka() + "postgresql: {parameters: {max_connections: 90}}"),
            "max_connections` differs between the two sites: not set here, and 90 there",
        ),
        (Some(osaka().replace("tokyo.secrets", "osaka.secrets")), "different secrets"),
        (Some(osaka().replace("db11", "db01")), "the name or the address of db01"),
        (Some(osaka().replace("name: osaka", "name: tokyo")), "a different name"),
    ] {
        let error = load(Purpose::Change, other.as_deref()).expect_err(problem);
        assert!(error.contains("Q0318") && error.contains(problem), "{error}");
        assert!(load(Purpose::Operate, other.as_deref()).is_ok(), "{problem}");
    }
}

/// Returns the warnings for inventories with these further lines.
fn warnings(own: &str, other: &str) -> String {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("osaka.yml"), other).expect("a file of ours");
    let loaded = inventory::load_for(Purpose::Change, &format!("{TOKYO}{own}"), &directory.path().join("tokyo.yml"));
    loaded.expect("no error").1.findings().map(|finding| finding.title.to_owned()).collect()
}

#[test]
fn a_difference_in_the_shared_data_is_a_warning_and_the_order_of_a_list_is_none() {
    let backup = osaka() + "backup: {repository: /mnt/backup}";
    assert!(warnings("backup: {repository: /mnt/backup, keep: 90d}", &backup).contains("90d here, and 14d there"));
    assert_eq!(warnings("backup: {repository: /mnt/backup, keep: 336h, at: '04:00'}", &backup), "");
    assert_eq!(
        warnings("", &osaka().replace(".14.48", ".13.48").replace(".14.4", ".13.5")),
        "both sites have the same VIP"
    );
    let reversed = osaka() + "postgresql: {roles: [{name: c, member_of: [b, a]}, b, a]}";
    assert_eq!(warnings("postgresql: {roles: [a, b, {name: c, member_of: [a, b]}]}", &reversed), "");
}

#[test]
fn a_hint_names_the_inventory_of_the_site_that_it_is_about() {
    let tokyo = load(Purpose::Operate, Some(&osaka())).expect("two sites");
    let osaka = tokyo.seen_from_other_site().expect("the other site");
    let [to_osaka, to_tokyo] = [&tokyo, &osaka].map(|from| from.site.as_ref().expect("a site").other.display());
    // Without `-i`, the run has the default inventory.
    let runs = [
        (Invocation::new("site promote").with("-i", "tokyo.yml"), " -i tokyo.yml"),
        (Invocation::new("site promote"), ""),
    ];
    let other = format!(" -i {to_osaka}");
    for ((invocation, own), subject) in runs.iter().flat_map(|run| [(run.clone(), &tokyo), (run.clone(), &osaka)]) {
        invocation.act_on_site(&tokyo, subject);
        for (command, inventory) in [
            ("quorate restore --latest --timeline 3", if subject.site_name() == "osaka" { &other } else { own }),
            ("quorate logs db11 patroni", &other),
            ("quorate logs db01 patroni", own),
            ("quorate site rejoin tokyo", own),
            ("quorate inventory", own),
        ] {
            assert_eq!(invocation.command_line(command), format!("{command}{inventory}"));
        }

        let paused = Finding::down("patroni.paused", "cluster", Message::default());
        let remedy = about_other_site(&osaka, paused.remedy(Message::verbatim("Run `quorate resume`."))).remedy;
        for language in [Language::English, Language::Japanese] {
            let hint = invocation.complete(&remedy.translate(language));
            assert_eq!(hint, format!("Run `quorate -i {to_tokyo} resume`."));
        }
    }
}

#[test]
fn the_nodes_of_the_other_site_are_no_direct_clients() {
    let keys = "firewall: {allow_from: [192.168.0.0/16]}\npostgresql: {hba: [host all batch samenet reject]}\n";
    assert!(!warnings(keys, &(osaka() + keys)).contains("direct_from"));
}
