//! Clusters that this run of the suite installs once and shuts down; other tests start from copies of them.
//!
//! They are made by the program under test in this very run, never taken from an earlier one, and removed at its end unless a test
//! failed whose lab is left for looking at. The first test that needs one installs it, so a run may skip [`current`].

use std::fs;
use std::panic::catch_unwind;
use std::sync::OnceLock;

use crate::change;
use crate::harness::{INVENTORY_FILES, Lab};
use crate::install;

/// Hosts to start from.
struct Base {
    name: &'static str,
    /// Makes them of a lab of that name.
    make: fn(&str) -> Lab,
    // Whether they are there: made by the first test that asks for them, while others wait.
    made: OnceLock<bool>,
}

/// The cluster that the lab's own inventory makes of bare hosts, ready for clients.
static CURRENT: Base = Base::new("base", install);
/// Hosts from which that cluster was taken away: the packages stay, and nothing else.
static VACATED: Base = Base::new("vacated", vacate);
/// A cluster to upgrade, installed there: the oldest versions that can be built on the lab's system.
static OLDER: Base = Base::new("older", change::installed_of_older_versions);

impl Base {
    const fn new(name: &'static str, make: fn(&str) -> Lab) -> Self {
        Self { name, make, made: OnceLock::new() }
    }

    #[track_caller]
    fn ensure(&self) {
        let made = self.made.get_or_init(|| catch_unwind(|| (self.make)(self.name).stop()).is_ok());
        assert!(made, "what this test starts from, {:?}, could not be made: see above", self.name);
    }

    #[track_caller]
    fn copy(&self, name: &str) -> Lab {
        self.ensure();
        Lab::copy(self.name, name)
    }
}

fn install(name: &str) -> Lab {
    let lab = install::on_bare_hosts(name);
    let folder = lab.folder();
    for file in INVENTORY_FILES {
        fs::copy(folder.join(file), folder.join(format!("first-{file}"))).expect("the lab's folder can be written");
    }
    change::ready_for_clients(lab)
}

fn vacate(name: &str) -> Lab {
    let lab = copy(name);
    lab.verb(&["destroy", "--confirm", "lab"]).exits(0);
    // The inventory is that of a new lab again: tests add lines to it.
    let folder = lab.folder();
    for file in INVENTORY_FILES {
        fs::rename(folder.join(format!("first-{file}")), folder.join(file)).expect("the lab's folder can be written");
    }
    lab
}

/// Installs the cluster of the lab's own inventory, as the first of those who need it.
pub(crate) fn current() {
    CURRENT.ensure();
}

/// Makes what is taken away and what is upgraded.
pub(crate) fn vacated_and_older() {
    OLDER.ensure();
}

/// A running copy of the cluster.
#[track_caller]
pub(crate) fn copy(name: &str) -> Lab {
    let lab = CURRENT.copy(name);
    lab.verb(&["verify", "--wait", "120"]).exits(0);
    lab
}

/// Hosts with its packages, and without it.
#[track_caller]
pub(crate) fn copy_of_vacated(name: &str) -> Lab {
    VACATED.copy(name)
}

/// A running copy of the cluster of older versions.
#[track_caller]
pub(crate) fn copy_of_older(name: &str) -> Lab {
    let lab = OLDER.copy(name);
    lab.verb(&["verify", "--wait", "120"]).exits(0);
    lab
}

/// Removes them, the copies first. One stays if there still are copies of it.
pub(crate) fn remove() {
    for base in [&OLDER, &VACATED, &CURRENT] {
        if base.made.get().is_some() {
            Lab::remove(base.name);
        }
    }
}
