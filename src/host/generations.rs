//! Generations: what a host's files, the inventory and the shared settings were after each change that was settled.

use std::collections::BTreeMap;

use super::Command;
use crate::cluster::read_sha256sum;
use crate::message::msg;

/// How many are kept on a host.
const KEPT: u32 = 5;

/// One generation, as a host has it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Generation {
    /// Its number, from 1.
    pub number: u32,
    /// The numbers of all that the host still has, in order.
    pub kept: Vec<u32>,
    /// Those of them from which a change went on that takes several steps: nobody asked for that state.
    pub steps: Vec<u32>,
    /// Whoever made it wrote this about it, in JSON.
    pub record: String,
    /// The inventory's text.
    pub inventory: String,
    /// The settings that the members share, in JSON.
    pub dcs: String,
    /// The SHA-256 sum of every file, by its path.
    pub sums: BTreeMap<String, String>,
}

/// Writes a generation from the live files at `paths` and makes it the current one, and keeps the newest five. Of the 45 before
/// them, only the inventory and the record are kept. Either the whole generation is written, or nothing is. Writing the same
/// number again replaces it.
pub fn write(
    number: u32,
    record: &str,
    inventory: &str,
    dcs: &str,
    paths: impl IntoIterator<Item = String>,
) -> Command {
    let sizes = [record, inventory, dcs].map(|text| text.len().to_string());
    Command::new("keep-generation", msg!("recording generation {number}"), include_str!("generation.sh"))
        .arg(number.to_string())
        .args(sizes)
        .arg(KEPT.to_string())
        .args(paths)
        .stdin([record, inventory, dcs].concat())
}

/// Writes down what is about to be done to the settings that the members share, or to roles, before it is: a run that does not end well leaves
/// no generation, and the next must know what was its own. [`write()`] forgets it.
pub fn begin(settings: &str) -> Command {
    const BEGIN: &str = r#"
mkdir -p /var/lib/quorate && printf '%s\n' "$1" >>/var/lib/quorate/begun && flush /var/lib/quorate/begun"#;
    Command::new("begin-settings", msg!("recording the pending changes"), BEGIN).arg(settings)
}

/// Asks for the current generation, in one answer: [`parse`] reads it.
pub fn current() -> Command {
    Command::new(
        "current-generation",
        msg!("reading the current configuration generation"),
        include_str!("current-generation.sh"),
    )
}

/// Prints the inventory of one generation; fails if the host does not have it.
pub fn inventory(number: u32) -> Command {
    let script = r#"cat "/var/lib/quorate/generations/$1/inventory.yml""#;
    Command::new("former-inventory", msg!("reading the inventory of configuration generation {number}"), script)
        .arg(number.to_string())
}

/// Prints what was written about one generation when it was made; fails if the host does not have it.
pub fn record(number: u32) -> Command {
    let script = r#"cat "/var/lib/quorate/generations/$1/record.json""#;
    Command::new("former-record", msg!("reading the software versions of configuration generation {number}"), script)
        .arg(number.to_string())
}

/// Reads the answer to [`current`]; `None` if there is no generation yet, or it can't be read.
pub fn parse(answer: &[u8]) -> Option<Generation> {
    let mut parts = BTreeMap::new();
    let mut rest = answer;
    while !rest.is_empty() {
        let end = rest.iter().position(|byte| *byte == b'\n')?;
        let (name, length) = std::str::from_utf8(rest.get(..end)?).ok()?.split_once(' ')?;
        let body = rest.get(end + 1..)?;
        let length: usize = length.parse().ok()?;
        parts.insert(name, std::str::from_utf8(body.get(..length)?).ok()?);
        rest = body.get(length + 1..)?;
    }
    let part = |name: &str| parts.get(name).map(|text| (*text).to_owned());
    let numbers = |text: &str| text.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    Some(Generation {
        number: parts.get("number")?.parse().ok()?,
        kept: numbers(parts.get("kept")?),
        steps: numbers(parts.get("steps")?),
        record: part("record.json")?,
        inventory: part("inventory.yml")?,
        dcs: part("dcs.json")?,
        sums: read_sha256sum(parts.get("sums")?),
    })
}

#[cfg(test)]
mod tests {
    use super::super::real_shell::{Machine, shells};
    use super::*;
    use crate::cluster::sha256;

    const CONF: &str = "/etc/x/a b.conf";

    fn now(machine: &Machine) -> Option<Generation> {
        parse(&machine.run(&current()).stdout)
    }

    fn keep(machine: &Machine, number: u32) -> bool {
        let (record, inventory) = (format!("{{\"n\":{number}}}"), format!("名前: {number}\n\n"));
        machine.run(&write(number, &record, &inventory, "{}", [CONF.to_owned()])).success()
    }

    #[test]
    fn a_generation_comes_back_whole_and_only_the_newest_five_stay() {
        for shell in shells() {
            let machine = Machine::new(shell);
            assert_eq!(now(&machine), None);
            for number in 1..=11 {
                machine.write(CONF, &format!("content {number}"));
                assert!(keep(&machine, number));
                // Twice, as after a run that died before it could say that it was done.
                assert!(keep(&machine, number));
            }
            let found = now(&machine).unwrap();
            assert_eq!((found.number, found.kept.as_slice()), (11, [7, 8, 9, 10, 11].as_slice()));
            assert_eq!((found.record.as_str(), found.inventory.as_str()), ("{\"n\":11}", "名前: 11\n\n"));
            let sums: Vec<_> = found.sums.iter().collect();
            let conf = machine.path(CONF).to_str().unwrap().to_owned();
            assert_eq!((found.dcs.as_str(), sums), ("{}", vec![(&conf, &sha256(b"content 11"))]));
            assert_eq!(machine.run(&inventory(8)).text(), "名前: 8\n\n");
            assert!(!machine.run(&inventory(6)).success());
        }
    }

    #[test]
    fn steps_on_the_way_are_told_apart() {
        for shell in shells() {
            let machine = Machine::new(shell);
            machine.write(CONF, "content");
            for (number, record) in [(1, r#"{"step":null}"#), (2, r#"{"step":"a sum"}"#), (3, "{}")] {
                assert!(machine.run(&write(number, record, "", "{}", [CONF.to_owned()])).success());
            }
            assert_eq!(now(&machine).unwrap().steps, [2]);
        }
    }

    #[test]
    fn one_that_fails_leaves_the_former_as_it_was() {
        let machine = Machine::new("/bin/sh");
        machine.write(CONF, "content");
        assert!(keep(&machine, 1));
        let before = now(&machine);
        std::fs::remove_file(machine.path(CONF)).unwrap();
        assert!(!keep(&machine, 2), "a file that is not there");
        machine.write(CONF, "content");
        let cut = write(2, "{}", "a: 1\n", "{}", [CONF.to_owned()]).stdin("{}a: 1");
        assert!(!machine.run(&cut).success(), "cut off on the way");
        assert_eq!(now(&machine), before);
    }

    #[test]
    fn a_cut_answer_is_none() {
        let machine = Machine::new("/bin/sh");
        machine.write(CONF, "content");
        assert!(keep(&machine, 1));
        let answer = machine.run(&current()).stdout;
        assert!(parse(&answer).is_some());
        for length in 0..answer.len() {
            assert_eq!(parse(&answer[..length]), None, "cut at {length}");
        }
    }
}
