//! Client rules and the costs that a plan states, seen from a client.

/// The scenario of `make test`.
pub(crate) fn run() {
    super::on_a_copy("rules", &[]);
}

/// The scenario of `make test-full`.
pub(crate) fn long() {
    super::on_a_copy("rules-long", &[]);
}
