//! Records where a test spends its time. `scripts/lab-times.sh` sums the records.

use std::cell::Cell;
use std::fs::File;
use std::io::Write as _;
use std::process::Command;
use std::time::Instant;

thread_local! {
    /// Whether this thread is inside [`record`]. The commands of a wait or of an installation are not counted again.
    static IS_RECORDING: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work`, and appends the test's name, the activity and the seconds to the file that `QUORATE_LAB_TIMES` names.
pub(crate) fn record<T>(activity: &str, work: impl FnOnce() -> T) -> T {
    let thread = std::thread::current();
    // Only the test's own thread has a name. Its other threads run at the same time, and would be counted twice.
    let (Some(path), Some(test), false) = (std::env::var_os("QUORATE_LAB_TIMES"), thread.name(), IS_RECORDING.get())
    else {
        return work();
    };
    IS_RECORDING.set(true);
    let began = Instant::now();
    let result = work();
    IS_RECORDING.set(false);
    let line = format!("{test}\t{activity}\t{:.2}\n", began.elapsed().as_secs_f64());
    let file = File::options().create(true).append(true).open(path);
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("QUORATE_LAB_TIMES names a file");
    result
}

/// Returns the activity of a command: one of quorate's commands, or a script.
pub(crate) fn activity_of(command: &Command) -> String {
    if !command.get_program().to_string_lossy().ends_with("quorate") {
        return "script".to_owned();
    }
    let arguments: Vec<_> = command.get_args().map(|argument| argument.to_string_lossy()).collect();
    let words = arguments.iter().skip_while(|word| word.starts_with(['-', '/']));
    let words: Vec<&str> = words.map(AsRef::as_ref).take(2).collect();
    match words[..] {
        [first @ ("lab" | "backup" | "site"), second] | [first, second @ "--wait"] => {
            format!("quorate {first} {second}")
        }
        _ => format!("quorate {}", words.first().unwrap_or(&"")),
    }
}
