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
/// The interval over which the steal time is measured: the CPU time that the hypervisor gave to other virtual machines.
const STEAL_INTERVAL: Duration = Duration::from_secs(2);
/// An interval with more steal time than this counts as a stall. It slows every step, without one long pause.
const STEAL_PERCENT: u64 = 20;
/// A stall explains a failed check for this long.
const RECENT: Duration = Duration::from_secs(90);

static LAST_STALL: Mutex<Option<Instant>> = Mutex::new(None);

/// The payload of the panic of a timing check that failed after a stall.
pub(crate) struct Disturbed;

/// Returns the steal time and the total time of all processors since boot, in ticks.
fn cpu_times() -> (u64, u64) {
    let stat = std::fs::read_to_string("/proc/stat").expect("/proc/stat");
    let times: Vec<u64> = stat.split_whitespace().skip(1).take(8).map(|ticks| ticks.parse().expect("ticks")).collect();
    (times[7], times.iter().sum())
}

fn watch_steal_time() {
    loop {
        let (stolen_before, total_before) = cpu_times();
        std::thread::sleep(STEAL_INTERVAL);
        let (stolen, total) = cpu_times();
        if 100 * stolen.saturating_sub(stolen_before) > STEAL_PERCENT * total.saturating_sub(total_before) {
            *LAST_STALL.lock().expect("no panic before") = Some(Instant::now());
        }
    }
}

/// Starts the threads that watch the hypervisor, the disk and the scheduler until the suite exits.
pub(crate) fn watch() {
    std::thread::spawn(watch_steal_time);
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
