//! How often hosts are asked again while something is waited for.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// The pause behind a question that was answered quickly.
const SHORTEST: Duration = Duration::from_millis(200);
/// The pause behind one that took long.
const LONGEST: Duration = Duration::from_secs(1);

/// Pauses for as long as the question took that began at `asked`, from 0.2 to 1 s.
///
/// A host that answers slowly is busy, mostly with what is waited for. More questions would only take its processors from that.
pub async fn pause_after(asked: Instant) {
    sleep(asked.elapsed().clamp(SHORTEST, LONGEST)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_as_long_as_the_question_within_its_limits() {
        for (question, pause) in [(5, 200), (600, 600), (30_000, 1000)] {
            let asked = Instant::now();
            sleep(Duration::from_millis(question)).await;
            pause_after(asked).await;
            assert_eq!(asked.elapsed(), Duration::from_millis(question + pause));
        }
    }
}
