//! Sweeps: tests that repeat a run once for each command at which it can fail.
//!
//! Each sweep is two tests. `NAME::sample` tries a few of the points. `NAME::complete` tries all of them, and is ignored by default.

/// How many points a sample has.
const SAMPLE_SIZE: usize = 3;

/// The points that a sweep tries.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Sweep {
    /// Evenly spaced points. Their offset depends only on this name, so that the sweeps over one run try different points.
    Sample(&'static str),
    Complete,
}

impl Sweep {
    /// Returns the points to try, in their order. Panics if there are none.
    #[track_caller]
    pub(crate) fn select<T>(self, points: impl IntoIterator<Item = T>) -> Vec<T> {
        self.select_at_most(SAMPLE_SIZE, points)
    }

    /// Like [`Self::select`], for a sample of another size.
    #[track_caller]
    pub(crate) fn select_at_most<T>(self, size: usize, points: impl IntoIterator<Item = T>) -> Vec<T> {
        let points: Vec<T> = points.into_iter().collect();
        let count = points.len();
        assert!(count > 0, "the sweep has no points");
        let Self::Sample(name) = self else { return points };
        let offset = name.bytes().map(usize::from).sum::<usize>() % count;
        let is_selected = |index: usize| (0..size).any(|step| (step * count + offset) / size == index);
        points.into_iter().enumerate().filter(|(index, _)| is_selected(*index)).map(|(_, point)| point).collect()
    }
}

/// Declares the tests `NAME::sample` and `NAME::complete` for a function `NAME(Sweep)`.
macro_rules! sweep {
    ($name:ident) => {
        mod $name {
            use crate::fake::sweep::Sweep;

            #[test]
            fn sample() {
                super::$name(Sweep::Sample(stringify!($name)));
            }

            #[test]
            #[ignore = "a complete sweep: `make test-full SHARD=offline`"]
            fn complete() {
                super::$name(Sweep::Complete);
            }
        }
    };
}
pub(crate) use sweep;

#[test]
fn a_sample_is_fixed_and_evenly_spaced() {
    assert_eq!(Sweep::Sample("a").select(0..100), [32, 65, 99]);
    assert_eq!(Sweep::Sample("ab").select_at_most(2, 0..100), [47, 97]);
    assert_eq!(Sweep::Sample("a").select(0..2), [0, 1]);
    assert_eq!(Sweep::Complete.select(0..100).len(), 100);
}
