//! Draws a sequence from a seed. The result depends on nothing else, and more steps only extend it.
//!
//! A sequence consists of episodes. Each starts on a green cluster, combines a few faults and operations, and ends with a recovery.

use serde_json::json;

use super::sequence::{Cluster, Daemon, Disk, Durability, Node, Preset, RepositoryFault, Sequence, Shape, Step};

/// Returns a cluster and a sequence with this many faults and operations.
pub(super) fn sequence(seed: u64, actions: usize) -> Sequence {
    let mut random = Random(seed);
    let mut cluster = cluster(&mut random);
    // These take no random number, so the sequences of the other seeds do not depend on them.
    if seed.is_multiple_of(2) {
        cluster.settings.insert("pgbouncer".to_owned(), json!("on"));
    }
    if cluster.shape == Shape::Three && seed % 3 == 2 {
        cluster.shape = Shape::LeaderVip;
    }
    if cluster.shape == Shape::Five && seed.is_multiple_of(3) {
        cluster.settings.insert("nodes.3.tags.replicatefrom".to_owned(), json!("db03"));
        cluster.settings.insert("nodes.4.delay".to_owned(), json!("30s"));
    }
    let mut draw = Draw { random, cluster, faults: Vec::new(), operations: Vec::new() };
    let (mut steps, mut remaining) = (Vec::new(), actions);
    for episode in 1..=actions {
        for step in draw.episode(episode % 3 == 0) {
            if remaining == 0 && (is_action(&step) || matches!(step, Step::Overlap { .. })) {
                return finish(draw, steps);
            }
            remaining -= usize::from(is_action(&step));
            steps.push(step);
        }
    }
    finish(draw, steps)
}

/// Ends a sequence with a full check.
fn finish(mut draw: Draw, mut steps: Vec<Step>) -> Sequence {
    steps.pop_if(|last| matches!(last, Step::Recover | Step::Check { .. }));
    steps.push(Step::Check { moment: Some(draw.random.below(20)) });
    Sequence { cluster: draw.cluster, steps }
}

/// Returns whether a drawn step is a fault or an operation.
fn is_action(step: &Step) -> bool {
    !matches!(
        step,
        Step::Heal { .. } | Step::Overlap { .. } | Step::Wait { .. } | Step::Write | Step::Recover | Step::Check { .. }
    )
}

/// The generator `SplitMix64`. A library's generator may change with its version, and the seeds would change with it.
pub(super) struct Random(pub(super) u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 40).expect("24 bits") % limit
    }

    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Removes a random item.
    pub(super) fn take<T>(&mut self, deck: &mut Vec<T>) -> T {
        deck.swap_remove(self.below(deck.len()))
    }

    fn database_node(&mut self) -> Node {
        self.pick(&[Node::Leader, Node::Leader, Node::Leader, Node::Standby, Node::Standby, Node::Replica])
    }

    fn replica(&mut self) -> Node {
        self.pick(&[Node::Standby, Node::Replica])
    }

    fn any_node(&mut self) -> Node {
        self.pick(&[Node::Leader, Node::Leader, Node::Standby, Node::Replica, Node::Proxy, Node::EtcdLeader])
    }
}

fn cluster(random: &mut Random) -> Cluster {
    let shape = random.pick(&[
        Shape::Three,
        Shape::Three,
        Shape::Three,
        Shape::Witness,
        Shape::NoVip,
        Shape::Proxies,
        Shape::Five,
    ]);
    let durability = random.pick(&[
        Durability::QuorumStrict,
        Durability::Sync,
        Durability::SyncStrict,
        Durability::Quorum,
        Durability::Async,
    ]);
    let preset = random.pick(&[Preset::Fast, Preset::Fast, Preset::Fast, Preset::Normal, Preset::Normal, Preset::Safe]);
    let choices = [
        ("postgresql.wal_dir", vec![json!(super::install::WAL_DISK), json!(super::install::WAL_DISK), json!(null)]),
        ("backup.replica_source", vec![json!("repository"), json!("leader"), json!(null)]),
        ("backup.archive_processes", vec![json!(1), json!(null), json!(null)]),
        ("backup.rehearse_every", vec![json!("10min"), json!(null), json!(null), json!(null)]),
    ];
    let settings = choices.into_iter().map(|(key, values)| (key.to_owned(), random.pick(&values)));
    Cluster { shape, durability, preset, settings: settings.filter(|(_, value)| !value.is_null()).collect() }
}

/// Faults and operations come from two decks, so a kind returns only after all others have been drawn.
struct Draw {
    random: Random,
    cluster: Cluster,
    faults: Vec<Step>,
    /// Each operation, and the one that later reverses it.
    operations: Vec<(Step, Option<Step>)>,
}

impl Draw {
    fn episode(&mut self, is_checked: bool) -> Vec<Step> {
        let kind = self.random.below(9);
        let (operation, reversal) = if kind < 6 { self.operation() } else { (self.change(), None) };
        // A change of several keys has about this many steps.
        let overlap = Step::Overlap { after: 1 + self.random.below(if kind < 6 { 8 } else { 70 }) };
        let mut steps = match kind {
            0 | 1 => [vec![operation], self.fault(), self.fault()].concat(),
            2 => [vec![overlap, operation, Step::KillQuorate], self.fault()].concat(),
            3 | 6 => [vec![overlap, operation], self.fault()].concat(),
            4 => [self.fault(), vec![operation], self.fault()].concat(),
            5 => [self.fault(), vec![Step::Heal { node: None }], self.fault(), vec![Step::Recover, operation]].concat(),
            7 => vec![overlap, operation, Step::PowerOff { node: Node::Leader }, Step::Write],
            _ => vec![Step::PowerOff { node: self.random.any_node() }, Step::Write, operation, Step::Write],
        };
        if let Some(reversal) = reversal {
            // A recovery would itself resume the cluster, or add the node again.
            steps.push(if reversal == Step::Undo { Step::Recover } else { Step::Heal { node: None } });
            steps.push(reversal);
        }
        steps.push(if is_checked { Step::Check { moment: Some(self.random.below(20)) } } else { Step::Recover });
        steps
    }

    /// Returns a fault and a wait. The wait is too short for a failover, about as long as the leader lock lives, or lasts until clients can write.
    fn fault(&mut self) -> Vec<Step> {
        if self.faults.is_empty() {
            self.faults = self.all_faults();
        }
        let ttl = self.cluster.preset.ttl();
        let seconds = self.random.pick(&[1, 4, 10, 10, ttl - 3, ttl + 10]);
        let write = (seconds >= 10 && seconds != ttl - 3).then_some(Step::Write);
        [self.random.take(&mut self.faults), Step::Wait { seconds }].into_iter().chain(write).collect()
    }

    /// Returns a change of two to four keys, and of up to two secrets.
    fn change(&mut self) -> Step {
        let random = &mut self.random;
        let number = random.below(40);
        let mut keys = vec![
            ("patroni.unit", json!([format!("LimitNOFILE={}", 70000 + number)])),
            ("postgresql.parameters.max_connections", json!(80 + number)),
            ("postgresql.parameters.work_mem", json!(format!("{}kB", 5000 + number))),
            ("haproxy.stats_port", json!(7100 + number)),
            ("haproxy.timeout_client", json!(format!("{}s", 2000 + number))),
            ("etcd.heartbeat_ms", json!(60 + number)),
        ];
        if self.cluster.shape != Shape::NoVip {
            keys.push(("keepalived.router_id", json!(100 + number)));
        }
        let mut secrets = vec!["superuser", "replication", "rewind", "restapi", "probe", "role_app"];
        Step::Change {
            keys: (0..2 + random.below(3))
                .map(|_| random.take(&mut keys))
                .map(|(key, value)| (key.to_owned(), value))
                .collect(),
            secrets: (0..random.below(3)).map(|_| random.take(&mut secrets).to_owned()).collect(),
        }
    }

    fn all_faults(&mut self) -> Vec<Step> {
        let random = &mut self.random;
        let (from, to) = random.pick(&[
            (Node::Leader, Node::Standby),
            (Node::Standby, Node::Leader),
            (Node::Leader, Node::Replica),
            (Node::Replica, Node::Leader),
            (Node::Standby, Node::Replica),
        ]);
        let mut faults = vec![
            Step::Cut { node: Node::Leader },
            Step::Cut { node: random.any_node() },
            Step::CutLink { from, to },
            Step::PowerOff { node: Node::Leader },
            Step::PowerOff { node: random.any_node() },
            Step::Fill { disk: Disk::Data, node: random.database_node() },
            Step::Fill { disk: Disk::Wal, node: random.database_node() },
            Step::FailRepository { how: random.pick(&[RepositoryFault::Unmounted, RepositoryFault::Denied]) },
            Step::Promote { node: random.replica() },
        ];
        let pooler = self.cluster.settings.contains_key("pgbouncer").then_some(Daemon::Pgbouncer);
        for daemon in [Daemon::Etcd, Daemon::Patroni, Daemon::Postgresql, Daemon::Haproxy, Daemon::Keepalived]
            .into_iter()
            .chain(pooler)
        {
            if daemon == Daemon::Keepalived && self.cluster.shape == Shape::NoVip {
                continue;
            }
            let mut node = || match daemon {
                Daemon::Etcd => random.pick(&[Node::EtcdLeader, Node::Leader, Node::Standby]),
                Daemon::Patroni | Daemon::Postgresql => random.database_node(),
                Daemon::Haproxy | Daemon::Pgbouncer | Daemon::Keepalived => Node::Proxy,
            };
            faults.push(Step::Kill { daemon, node: node() });
            faults.push(Step::Stop { daemon, node: node() });
            faults.push(Step::Freeze { daemon, node: node() });
        }
        faults
    }

    fn operation(&mut self) -> (Step, Option<Step>) {
        if self.operations.is_empty() {
            self.operations = self.all_operations();
        }
        self.random.take(&mut self.operations)
    }

    fn all_operations(&mut self) -> Vec<(Step, Option<Step>)> {
        let random = &mut self.random;
        let apply = |key: &str, value| Step::Apply { key: key.to_owned(), value };
        let number = random.below(40);
        let reloads = [
            apply("haproxy.timeout_client", json!(format!("{}s", 2000 + number))),
            apply("postgresql.parameters.work_mem", json!(format!("{}kB", 5000 + number))),
        ];
        let restarts = [
            apply("postgresql.parameters.max_connections", json!(80 + number)),
            apply("postgresql.parameters.shared_buffers", json!(format!("{}MB", 60 + number))),
        ];
        // The other tags would leave a cluster of two database nodes without a failover candidate, or without a server for reads.
        let tags: &[&str] = if self.cluster.shape == Shape::Witness {
            &["clonefrom"]
        } else {
            &["nofailover", "nosync", "noloadbalance"]
        };
        let secret = random.pick(&["superuser", "replication", "rewind", "restapi", "dcs", "role_app"]);
        vec![
            (random.pick(&reloads), None),
            (random.pick(&restarts), None),
            (Step::Tag { node: random.database_node(), tag: random.pick(tags).to_owned() }, None),
            (Step::Password { secret: secret.to_owned() }, None),
            (Step::Switchover { to: random.pick(&[None, Some(Node::Replica)]) }, None),
            (Step::Reboot { node: random.any_node() }, None),
            (Step::Reinit { node: random.replica() }, None),
            (Step::Remove { node: random.replica() }, Some(Step::Add)),
            (Step::Pause, Some(Step::Resume)),
            (Step::Backup, None),
            (Step::Restore { moment: random.below(20) }, random.pick(&[None, Some(Step::Undo), Some(Step::Undo)])),
        ]
    }
}

#[test]
fn a_sequence_has_the_requested_number_of_actions_and_extends_a_shorter_one() {
    for seed in 0..50 {
        let (short, long) = (sequence(seed, 9), sequence(seed, 40));
        assert_eq!([&short, &long].map(|drawn| drawn.steps.iter().filter(|step| is_action(step)).count()), [9, 40]);
        assert_eq!(short.cluster, long.cluster);
        assert!(long.steps.starts_with(&short.steps[..short.steps.len() - 1]), "{short}\n{long}");
        assert_eq!(Sequence::parse(&long.to_string()).unwrap(), long);
    }
}

/// A change of this snapshot changes the meaning of every seed.
#[test]
fn a_seed_always_gives_the_same_sequence() {
    insta::assert_snapshot!(sequence(1, 20).to_string());
}
