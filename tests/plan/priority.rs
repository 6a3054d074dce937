//! The tag `failover_priority`: its rules, its line in `patroni.yml`, and the choice of a switchover candidate.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use quorate::cluster::{Cluster, Version};
use quorate::component::{Inputs, RenderError, Templates, patroni};
use quorate::{inventory, plan};
use serde_json::Value;

use crate::common;
use crate::common::look::{Look, name};

fn tags(cluster: &Cluster) -> Result<Value, RenderError> {
    let (facts, secrets) = (common::facts(cluster, &common::debian("12")), common::secrets(cluster));
    let inputs = Inputs { cluster, facts: &facts, secrets: &secrets };
    let file = patroni::bootstrap_file(inputs, &Templates::embedded().unwrap(), &name("db01"))?;
    Ok(serde_yaml::from_str::<Value>(file.content.expose()).unwrap()["tags"].take())
}

#[test]
fn the_priority_replaces_nofailover_and_requires_patroni_3_2() {
    let mut cluster = common::cluster(3);
    assert!(tags(&cluster).unwrap().get("failover_priority").is_none());
    cluster.nodes[0].tags.failover_priority = Some(5);
    let rendered = tags(&cluster).unwrap();
    assert!(rendered["failover_priority"] == 5 && rendered.get("nofailover").is_none(), "{rendered}");
    cluster.ask_for(quorate::cluster::Daemon::Patroni, Version::new(3, 1, 2));
    assert!(tags(&cluster).unwrap_err().to_string().contains("requires Patroni 3.2"));
}

#[test]
fn a_priority_that_contradicts_nofailover_is_refused() {
    let parse = |tags: &str| {
        let text = format!(
            "cluster: ha\nvip: 192.0.2.9\nnodes:\n- {{name: a, address: 192.0.2.1, tags: {{{tags}}}}}\n\
             - {{name: b, address: 192.0.2.2}}\n- {{name: c, address: 192.0.2.3}}\n"
        );
        inventory::parse(&text, "/nowhere/ha.yml".as_ref())
    };
    assert_eq!(parse("nofailover: no, failover_priority: 2").unwrap().nodes[0].tags.failover_priority, Some(2));
    assert!(parse("failover_priority: 0").is_err());
    assert!(parse("nofailover: yes, failover_priority: 2").unwrap_err().to_string().contains("cannot be combined"));
}

#[test]
fn the_priority_decides_only_between_equally_safe_candidates() {
    let mut look = Look::settled();
    let chosen = |look: &Look| plan::candidate(&look.cluster, &look.cluster_state, &name("db01")).cloned().unwrap();
    look.cluster_state.streaming = [name("db02"), name("db03")].into();
    look.cluster_state.synchronous.clear();
    look.cluster_state.lag = [(name("db02"), 0), (name("db03"), 4096)].into();
    assert_eq!(chosen(&look), name("db02"));
    look.cluster.nodes[2].tags.failover_priority = Some(2);
    assert_eq!(chosen(&look), name("db03"));
    look.cluster_state.synchronous = [name("db02")].into();
    assert_eq!(chosen(&look), name("db02"));
    look.cluster_state.synchronous.clear();
    look.cluster_state.lag.insert(name("db03"), 1 << 30);
    assert_eq!(chosen(&look), name("db02"));
}
