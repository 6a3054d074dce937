//! Detects stalls of the machine that runs the labs, so that a disturbed measurement can be repeated.
//!
//! Outages are measured in wall time. If a limit is exceeded shortly after a stall, the runner repeats the whole test. A stall that quorate
//! causes happens again, and the last attempt fails. Other failures, such as a lost row, are never repeated.

use std::os::unix::fs::FileExt as _;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// How often a disturbed test is run in total.
pub(crate) const ATTEMPTS: u32 = 3;
/// The pause between two probes of the disk.
const PAUSE: Duration = Duration::from_millis(100);
/// A pause and a probe that together take longer than this count as a stall.
const STALL: Duration = Duration::from_millis(300);
/// A stall explains a failed check for this long.
const RECENT: Duration = Duration::from_secs(90);

static LAST_STALL: Mutex<Option<Instant>> = Mutex::new(None);

/// The payload of the panic of a timing check that failed after a stall.
pub(crate) struct Disturbed;

/// Starts the thread that watches the disk and the scheduler until the suite exits.
pub(crate) fn watch() {
    let file = tempfile::tempfile_in("/var/tmp").expect("a temporary file");
    std::thread::spawn(move || {
        loop {
            let began = Instant::now();
            std::thread::sleep(PAUSE);
            file.write_all_at(&[0; 4096], 0).and_then(|()| file.sync_data()).expect("a writable /var/tmp");
            if began.elapsed() > STALL {
                *LAST_STALL.lock().expect("no panic before") = Some(Instant::now());
            }
        }
    });
}

/// Fails the test unless a condition on an outage or a timeout holds.
#[track_caller]
pub(crate) fn assert_timely(holds: bool, message: impl std::fmt::Debug) {
    if holds {
        return;
    }
    let last = *LAST_STALL.lock().expect("no panic before");
    if let Some(stall) = last.filter(|stall| stall.elapsed() < RECENT) {
        eprintln!("{message:?}\nthe machine stalled {:.0} s ago", stall.elapsed().as_secs_f64());
        std::panic::panic_any(Disturbed);
    }
    panic!("{message:?}");
}
