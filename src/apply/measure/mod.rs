//! Measures what a client experiences during a failure drill. `design/drill-measurement.md` describes the method.
//!
//! `recorder.rs` and `rows.rs` talk to the hosts. The other files are pure: they turn the samples into a `Measurement`.

mod clock;
mod evaluate;
mod phases;
mod recorder;
mod recording;
mod rows;
#[cfg(test)]
mod tests;

pub(crate) use recorder::Recorder;
