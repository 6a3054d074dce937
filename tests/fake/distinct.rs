//! Many interruptions leave the hosts in the same state. A sweep checks the recovery from each state once.
//!
//! A state is the `Debug` text of the whole [`World`], so a new field of the fake counts without a change here. Only the fields and the
//! values that this file names are left out.

use std::collections::BTreeSet;

use quorate::cluster::sha256;
use serde_json::Value;

use super::{START, Shared, World};

/// The daemons renew their leases and repeat their loops within this many seconds. The phase of these cycles is no part of a state.
const CYCLE_SECONDS: f64 = 60.0;

/// The states that a sweep has seen.
#[derive(Default)]
pub(crate) struct States(BTreeSet<Vec<String>>);

impl States {
    /// Records the state of the hosts of all sites, and returns whether it is a new one.
    pub(crate) fn is_new(&mut self, hosts: &Shared) -> bool {
        self.0.insert(hosts.sites().iter().map(|site| site.with(World::fingerprint)).collect())
    }
}

impl World {
    fn fingerprint(&mut self) -> String {
        let seen = std::mem::take(&mut self.seen);
        let mut world = self.clone();
        self.seen = seen;
        // The next run resets these.
        world.begin();
        world.at_once.clear();
        // Only `history` and `rollback` read the entries of earlier runs. `destroy` checks whether the file exists.
        let has_journal: Vec<bool> =
            world.machines.values_mut().map(|machine| !std::mem::take(&mut machine.journal).is_empty()).collect();
        let mut text = format!("{world:?} {has_journal:?}");
        // Each run has a random id and a random token, which it sends with its request for the cluster lock.
        let requests = self.seen.iter().filter(|(_, command)| command.id == "lock");
        for holder in requests.map(|(_, command)| &command.args[2]).collect::<BTreeSet<_>>() {
            let holder: Value = serde_json::from_str(holder).unwrap();
            for field in ["run", "token"] {
                text = text.replace(holder[field].as_str().unwrap(), field);
            }
        }
        sha256(normalized(&text, world.clock).as_bytes())
    }
}

/// Replaces each time of the hosts with its rank, and removes the dates of the control machine. Both differ between any two runs.
fn normalized(text: &str, clock: f64) -> String {
    let text = text.replace("..", " ");
    let pieces: Vec<(&str, &str)> = words(&text).collect();
    let time = |word: &str| word.parse::<f64>().ok().filter(|time| (START..2.0 * START).contains(time));
    let is_in_a_cycle = |time: &f64| *time > clock && *time <= clock + CYCLE_SECONDS;
    let ranked = pieces.iter().filter_map(|(word, _)| time(word)).filter(|time| !is_in_a_cycle(time));
    let ranks: BTreeSet<u64> = ranked.map(f64::to_bits).collect();
    let mut result = String::with_capacity(text.len());
    for (word, separator) in pieces {
        match time(word) {
            Some(time) if is_in_a_cycle(&time) => result.push_str("soon"),
            Some(time) => result.push_str(&ranks.range(..time.to_bits()).count().to_string()),
            None if is_date(word) => {}
            None => result.push_str(word),
        }
        result.push_str(separator);
    }
    result
}

/// Returns each word with the character that ends it.
fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && !matches!(character, '.' | ':' | '-');
    text.split_inclusive(is_separator).map(move |piece| piece.split_at(piece.trim_end_matches(is_separator).len()))
}

fn is_date(word: &str) -> bool {
    word.ends_with('Z') && word.parse::<jiff::Timestamp>().is_ok()
}

#[test]
fn two_runs_that_do_the_same_leave_one_state_and_any_change_of_a_host_is_another() {
    use super::bench::{Bench, changed, set};

    let (bench, whole) = (changed(|cluster| set(cluster, "work_mem", 9000)), Bench::installed());
    bench.run(&whole).outcome.unwrap();
    let last_step = whole.ids(0).iter().position(|id| *id == "keep-generation").unwrap();
    let mut states = States::default();
    let [first, second] = [0.0, 7.0].map(|delay| {
        let world = Bench::installed();
        world.with(|world| world.pass(30.0 + delay));
        world.with(|world| world.fault = Some((last_step, super::Fault::Dead)));
        bench.run(&world).outcome.unwrap_err();
        world.with(|world| world.pass(60.0));
        world
    });
    assert_eq!([states.is_new(&first), states.is_new(&second)], [true, false]);
    let changes: [fn(&mut super::Machine); 3] = [
        |machine| machine.live.get_mut("/etc/haproxy/haproxy.cfg").unwrap().append("#"),
        |machine| machine.units.get_mut("haproxy.service").unwrap().active = false,
        // The unit has not read its file.
        |machine| {
            let started = machine.units["etcd.service"].started;
            machine.live.get_mut("/etc/etcd/etcd.env").unwrap().modified = started + 1.0;
        },
    ];
    for change in changes {
        let world = first.copy();
        world.with(|world| change(world.machines.values_mut().next().unwrap()));
        assert!(states.is_new(&world));
    }
}
