//! Python programs that components provide for the steps of a run.

use crate::message::Phrase;

/// A Python program that a node runs beside a step.
#[derive(Debug, Clone, Copy)]
pub struct Aside {
    /// What it does, for people.
    pub title: Phrase,
    /// Its text.
    pub program: &'static str,
    /// Its argument.
    pub argument: &'static str,
}
