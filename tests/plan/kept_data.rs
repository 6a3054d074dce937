//! The major version of data that `destroy --keep-data` has kept.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::{ComponentName, InstalledServers};
use quorate::component::{Inputs, NodeInputs};
use quorate::health::Survey;
use quorate::plan::{ObservedNode, Preflight};

use crate::common;

#[test]
fn the_data_keeps_its_version_on_a_newer_system() {
    let cluster = common::cluster(3);
    let secrets = common::secrets(&cluster);
    for (of_cluster, of_kept_data, major) in [(None, None, 17), (None, Some(15), 15), (Some(17), Some(15), 17)] {
        let servers = InstalledServers { majors: [15].into(), of_cluster, of_kept_data };
        let mut facts = common::facts(&cluster, &common::debian("13"));
        for facts in facts.values_mut() {
            facts.postgresql = servers.clone();
        }
        let inputs = Inputs { cluster: &cluster, facts: &facts, secrets: &secrets };
        let directories: Vec<String> = inputs.nodes().unwrap().iter().map(NodeInputs::postgresql_data_dir).collect();
        assert_eq!(directories, vec![format!("/var/lib/postgresql/{major}/ha"); 3], "{servers:?}");
    }
}

#[test]
fn another_version_than_that_of_the_data_is_refused() {
    let cluster = common::cluster(3);
    let fresh = Survey::parse(include_bytes!("../fixtures/host/survey-fresh.txt")).unwrap();
    let hints = |kept: [Option<u16>; 3], has_data_of_17: bool| -> Vec<String> {
        let mut hosts = common::look::all_like(&cluster, &fresh);
        for (host, kept) in hosts.values_mut().zip(kept) {
            host.survey.as_mut().unwrap().postgresql.of_kept_data = kept;
            host.folders = common::look::folders("/var/lib/etcd/data", "/var/lib/postgresql/17/ha");
            let data = has_data_of_17.then(|| host.folder(ComponentName::Postgresql).to_owned());
            host.state = Some(ObservedNode { data: data.into_iter().collect(), ..ObservedNode::default() });
            host.postgresql = 17;
        }
        let preflight = Preflight { cluster: &cluster, hosts: &hosts, desired: None, plan: None, cluster_state: None };
        let findings = preflight.evaluate().into_iter().filter(|finding| finding.id == "change.identity");
        findings.map(|finding| finding.remedy.english().to_owned()).collect()
    };
    let refused = hints([None, Some(15), Some(15)], false);
    assert!(matches!(&refused[..], [hint] if hint.contains("`postgresql.version: 15`")), "{refused:?}");

    assert!(hints([None; 3], false).is_empty(), "a new cluster");
    assert!(hints([Some(17), Some(17), Some(15)], false).is_empty(), "one host missed a major upgrade");
    assert!(hints([None, None, Some(15)], true).is_empty(), "such a host returns to the running cluster");
}
