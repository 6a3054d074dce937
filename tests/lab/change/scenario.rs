//! A scenario is a list of parts that run in turn on one cluster.

use super::stage::Stage;

/// A part of a scenario, and its name.
pub(crate) type Part = (&'static str, fn(&mut Stage));

/// Lists functions as the parts of a scenario, named after their paths.
macro_rules! parts {
    ($($part:path),+ $(,)?) => {
        &[$((stringify!($part), $part)),+]
    };
}
pub(crate) use parts;

/// Returns the parts whose names contain one of the comma-separated texts of `QUORATE_LAB_PART`, or all parts if it is not set.
#[track_caller]
pub(crate) fn selected<T>(parts: &[T], name: impl Fn(&T) -> &str) -> Vec<&T> {
    let filter = std::env::var("QUORATE_LAB_PART").unwrap_or_default();
    let names: Vec<&str> = parts.iter().map(&name).collect();
    for text in filter.split(',') {
        assert!(names.iter().any(|name| name.contains(text)), "QUORATE_LAB_PART: {text:?} matches none of {names:?}");
    }
    parts.iter().filter(|part| filter.split(',').any(|text| name(part).contains(text))).collect()
}

impl Stage {
    /// Runs parts of a scenario in turn, and checks the safety invariants after each. Then removes the lab.
    #[track_caller]
    pub(crate) fn play(mut self, parts: &[Part]) {
        for (name, run) in selected(parts, |(name, _)| name) {
            let began = std::time::Instant::now();
            eprintln!("--- {name}");
            run(&mut self);
            self.assert_safe();
            eprintln!("{name} took {:.0} s", began.elapsed().as_secs_f64());
        }
        self.down();
    }
}
