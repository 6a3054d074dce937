//! Sessions that are held over reloads of HAProxy: none is cut.

use std::collections::BTreeSet;
use std::ops::Range;

use super::stage::Stage;

use crate::harness::until;
use crate::safety::{Client, Mark, Mode};

/// Sessions on each port.
const SESSIONS: u8 = 10;

/// Sessions on both ports.
pub(crate) struct Held([Client; 2]);

impl Held {
    /// Opens them.
    pub(crate) fn start(stage: &Stage) -> Self {
        let held = Self([5000, 5001].map(|port| stage.client(Mode::Held, port, SESSIONS)));
        for client in &held.0 {
            live(client, Mark::default());
        }
        held
    }

    /// What the sessions of some of the two ports said that were cut.
    pub(crate) fn cut(&self, ports: Range<usize>) -> Vec<String> {
        let lines = self.0[ports].iter().flat_map(|client| client.lines(Mark::default()));
        lines.filter(|line| line.split(' ').nth(2) != Some("ok")).collect()
    }

    /// Demands that none was cut, and that each still has its answers.
    #[track_caller]
    pub(crate) fn none_was_cut(&self) {
        let cut = self.cut(0..2);
        assert!(cut.is_empty(), "sessions were cut: {cut:#?}");
        for client in &self.0 {
            live(client, client.now());
        }
    }
}

/// Waits until every session of a client has had an answer since a mark.
#[track_caller]
fn live(client: &Client, from: Mark) {
    until("an answer in every held session", || {
        let lines = client.lines(from);
        let answered: BTreeSet<&str> = lines.iter().filter_map(|line| line.split(' ').nth(1)).collect();
        (answered.len() == usize::from(SESSIONS)).then_some(())
    });
}
