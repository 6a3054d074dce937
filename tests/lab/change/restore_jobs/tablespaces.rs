//! Restores of a cluster with tablespaces.

use super::{expect_everywhere, expect_no_leftovers, now, repository, sql};
use crate::change::restores::rewinding;
use crate::change::stage::{NODES, Stage};

const ROOT: &str = "/var/lib/postgresql/spaces";

/// The tablespaces: created before the backup, between the backup and the recovery target, and after the target.
const SPACES: [&str; 3] = ["early", "late", "newest"];

const COUNTS: &str = "SELECT (SELECT count(*) FROM early), (SELECT count(*) FROM late), to_regclass('newest')";

const LOCATIONS: &str =
    "SELECT string_agg(pg_tablespace_location(oid), ' ' ORDER BY spcname) FROM pg_tablespace WHERE spcname !~ '^pg_'";

/// Creates a tablespace with a table of the same name and 1000 rows.
fn create(stage: &Stage, name: &str) {
    for node in NODES {
        stage.root(node, &format!("install -d -o postgres -g postgres -m 700 {ROOT}/{name}"));
    }
    sql(stage, &format!("CREATE TABLESPACE {name} OWNER lab LOCATION '{ROOT}/{name}'"));
    let options = format!("WITH (autovacuum_enabled = off) TABLESPACE {name}");
    sql(stage, &format!("SET ROLE lab; CREATE TABLE {name} {options} AS SELECT generate_series(1, 1000) n"));
}

/// A rehearsal leaves the live tablespaces untouched. A restore and its undo keep the locations.
pub(crate) fn run(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    let [early, late, newest] = SPACES;
    create(stage, early);
    repository::set_up(stage);
    create(stage, late);
    let time = now(stage);
    create(stage, newest);
    sql(stage, "DELETE FROM early WHERE n > 10; DELETE FROM late WHERE n > 20");
    sql(stage, "VACUUM FREEZE early, late, newest");
    sql(stage, "CHECKPOINT");
    let (restored, current) = ("1000|1000|", "10|20|newest");
    let locations = |spaces: &[&str]| spaces.iter().map(|name| format!("{ROOT}/{name}")).collect::<Vec<_>>().join(" ");

    let files = format!("find {ROOT} -mindepth 2 -printf '%p %i %s %T@\\n' | sort");
    let before = stage.root(stage.leader(), &files);
    for (target, expected) in [(&["--time", &time][..], restored), (&["--latest"], current)] {
        let run = stage.run(&[&["restore", "--rehearse", "--database", "lab", "--show", COUNTS], target].concat());
        let errors = run.exits(0).err;
        assert!(errors.lines().any(|line| line == expected), "{errors}");
        assert_eq!(stage.root(stage.leader(), &files), before, "the rehearsal changed the live tablespaces");
    }

    rewinding(stage.lab(), 2, || stage.run(&["restore", "--time", &time, "--yes"]).exits(0));
    expect_everywhere(stage, COUNTS, restored);
    expect_everywhere(stage, LOCATIONS, &locations(&[early, late]));
    rewinding(stage.lab(), 2, || stage.run(&["restore", "--undo", "--yes"]).exits(0));
    expect_everywhere(stage, COUNTS, current);
    expect_everywhere(stage, "SELECT count(*) FROM newest", "1000");
    expect_everywhere(stage, LOCATIONS, &locations(&SPACES));

    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    expect_no_leftovers(stage);
    expect_everywhere(stage, COUNTS, current);
    crate::change::restores::finish_backup(stage);
    sql(stage, "DROP TABLE early, late, newest");
    for name in SPACES {
        sql(stage, &format!("DROP TABLESPACE {name}"));
    }
    expect_everywhere(stage, LOCATIONS, "");
    for node in NODES {
        assert_eq!(stage.root(node, &files), "", "{node}");
    }
    stage.wait_until_healthy();
}
