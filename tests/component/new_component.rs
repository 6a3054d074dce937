//! A component that is added: it is rendered, planned, applied, verified and destroyed by its folder alone.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::process::Command;

use quorate::component;
use quorate::health::{Finding, Level, Verdict};
use quorate::plan::DataFate;

use crate::common::look::name;
use crate::fake::bench::Bench;
use crate::tiny::{CONFIGURATION, Tiny};

/// Says to the process below that it is alone.
const ALONE: &str = "QUORATE_TEST_ALONE";

#[test]
fn a_new_component_is_its_folder_alone() {
    // Components are added for a whole process, and the other tests go without this one.
    if std::env::var_os(ALONE).is_none() {
        let mut test = Command::new(std::env::current_exe().unwrap());
        let test =
            test.args(["--exact", "component::new_component::a_new_component_is_its_folder_alone", "--nocapture"]);
        let output = test.env(ALONE, "yes").output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&said));
        return;
    }
    assert!(component::add(&[&Tiny]), "something was asked of the components already");
    let bench = Bench::new();

    let rendered = &bench.desired().nodes[&name("db02")].files;
    let file = rendered.iter().find(|file| file.path == CONFIGURATION).unwrap();
    assert!(file.content.expose().contains("name db02\n"), "{}", file.content.expose());

    let world = bench.world();
    let ran = bench.run(&world);
    assert_eq!(ran.code(), 0, "{:?}", ran.outcome);
    assert!(ran.planned.contains(&"db03/tiny/start".to_owned()), "{:?}", ran.planned);
    assert!(world.machines().values().all(|machine| machine.units["tiny.service"].runs()));
    assert!(bench.plan(&world).unwrap().is_empty());

    world.with(|world| {
        let machine = world.machines.get_mut(&name("db02")).unwrap();
        machine.live.get_mut(CONFIGURATION).unwrap().edit("tiny {\n  name other\n}\n");
    });
    let ran = bench.run(&world);
    assert_eq!((ran.code(), ran.planned), (0, vec!["db02/tiny/reload".to_owned()]), "{:?}", ran.outcome);

    let wrong = |finding: &&Finding| finding.level != Level::Ok;
    assert_eq!(Verdict::of(&bench.verify(&world).unwrap()).level(), Level::Ok);
    world.with(|world| {
        world.machines.get_mut(&name("db01")).unwrap().units.get_mut("tiny.service").unwrap().enabled = false;
    });
    let findings = bench.verify(&world).unwrap();
    let units = findings.iter().filter(wrong).find(|finding| finding.id == "units").unwrap();
    assert_eq!(units.text.english(), "tiny.service is not enabled to start at boot");

    let done = bench.destroy(&world, DataFate::Goes).unwrap();
    assert_eq!(done.removal_view.removal.steps[0].id, "db01/tiny/remove");
    assert!(world.machines().values().all(|machine| machine.live.is_empty() && machine.units.is_empty()));
    assert!(world.with(|world| world.violations.is_empty()));
}
