//! The scenario of `quorate self-test`: it installs, changes, breaks, restores and destroys a temporary cluster.
//!
//! [`Scenario`] runs quorate's own commands as child processes, and checks their results as a client of the entry address. The lab
//! tests call its methods too. [`SelfTest`] adds what a run on a user's hosts needs: a private inventory, the order of the steps, and
//! the report.

mod client;
mod command;
mod error;
mod figures;
mod hosts;
mod report;
mod run;
mod scenario;
#[cfg(test)]
mod tests;
mod workspace;

pub use client::Login;
pub use error::Error;
pub use figures::Figures;
pub use report::{Outcome, Step, StepResult};
pub use run::SelfTest;
pub use scenario::Scenario;
pub use workspace::{Backups, Settings};

use std::time::{Duration, Instant};

use crate::message::{Message, msg};

/// The time limit of a polling loop.
struct Deadline {
    began: Instant,
    limit: Duration,
}

impl Deadline {
    fn after(limit: Duration) -> Self {
        Self { began: Instant::now(), limit }
    }

    /// Pauses before the next attempt, or fails if the time limit has passed.
    async fn retry(&self, condition: Message) -> Result<(), Error> {
        if self.began.elapsed() >= self.limit {
            let seconds = self.limit.as_secs();
            return Err(Error::Unexpected(msg!("timed out after {seconds} s waiting for {condition}")));
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
        Ok(())
    }
}
