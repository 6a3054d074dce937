//! A restore to a time gives the state at that time.

/// The scenario of `make test`.
pub(crate) fn run() {
    super::on_a_copy("target", &[]);
}

/// The scenario of `make test-full`.
pub(crate) fn long() {
    super::on_a_copy("target-long", &[]);
}
