//! Options that must fail do so before any host is contacted, and name their cause.

use super::commands::{exits, folder_with_roles, run};

#[test]
fn a_mistaken_option_gets_its_hint_at_once() {
    let directory = folder_with_roles();
    let extract =
        |rest: &'static str| ["extract", "--before", "7", "-d", "shop"].into_iter().chain(rest.split(' ')).collect();
    let cases: [(Vec<&str>, &str); 10] = [
        (extract("-t orders -o newdir/"), "does not end with a file name"),
        (extract("-t orders -o -"), "standard output"),
        (extract("-t orders -o missing/o.dump"), "missing/o.dump"),
        (extract("-t  -o o.dump"), "the value is empty"),
        (extract("--show "), "the value is empty"),
        (extract("--from backup -o o.dump"), "omit `--from`"),
        (extract("--lsn 0/3000148"), "`--time TIME`"),
        (vec!["extract", "--time", "2026-12-01", "14:03:00+09:00"], "Put quotes around"),
        (vec!["restore", "--latest", "--database", "shop", "--table", "orders"], "quorate extract"),
        (vec!["restore", "--latest", "--show", " "], "the value is empty"),
    ];
    for (words, expected) in cases {
        let (_, error) = exits(&run(directory.path(), &words), 2);
        assert!(error.contains(expected), "{words:?}: {error}");
    }
}
