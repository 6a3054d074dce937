//! The names of the suite's labs. Creating a lab removes any other lab of that name, so no two tests may share one.

use std::fmt;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// The name of a lab. `scripts/labs.sh` finds the suite's labs and its bases by their prefixes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Name(String);

impl Name {
    /// Returns the name of a base, which all tests share.
    pub(crate) fn shared(label: &str) -> Self {
        Self(format!("suite-base-{label}"))
    }

    /// Returns the name of a lab that belongs to one test. The lab program accepts at most 20 characters.
    fn of_test(test: &str, label: &str) -> Self {
        let mut hasher = DefaultHasher::new();
        (test, label).hash(&mut hasher);
        Self(format!("suite-{label:.8}-{:05x}", hasher.finish() & 0xf_ffff))
    }
}

/// A plain label names a lab of the running test.
impl From<&str> for Name {
    fn from(label: &str) -> Self {
        Self::of_test(std::thread::current().name().expect("only a test's own thread names labs"), label)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

#[test]
fn two_tests_with_the_same_label_get_different_labs() {
    let in_test = |test: &str, label: &'static str| {
        std::thread::Builder::new().name(test.to_owned()).spawn(move || Name::from(label)).unwrap().join().unwrap()
    };
    let name = in_test("shards::replicas::five_nodes", "replicas");
    assert_eq!(name, in_test("shards::replicas::five_nodes", "replicas"));
    assert_ne!(name, in_test("shards::backup::replicas_and_rehearsals", "replicas"));
    let long = ["a-very-long-label-1", "a-very-long-label-2"].map(|label| in_test("one", label).to_string());
    assert!(long[0] != long[1] && long[0].len() == 20, "{long:?}");
}
