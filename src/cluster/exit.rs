//! The process's exit codes: `docs/reference/exit-codes.md` says what to do about each.

/// A fault of ours.
pub const BUG: u8 = 1;
/// A wrong use, inventory or template; nothing was contacted.
pub const USAGE: u8 = 2;
/// Something differs, and `--exit-code` asks for that answer.
pub const DIFFERS: u8 = 3;
/// A host could not be reached or asked; nothing was changed.
pub const UNREACHABLE: u8 = 4;
/// A check or an operator forbids it; nothing was changed.
pub const REFUSED: u8 = 5;
/// Another run has the lock or was there first; nothing was changed.
pub const LOCKED: u8 = 6;
/// A download or the cache failed; nothing was activated.
pub const ARTIFACT: u8 = 7;
/// A build or a daemon's own check of a file failed; nothing was activated.
pub const BUILD: u8 = 8;
/// It stopped half-way: what was done before is kept.
pub const HALF_WAY: u8 = 9;
/// A change failed and was put back.
pub const ROLLED_BACK: u8 = 10;
/// It serves, but not as it shall.
pub const DEGRADED: u8 = 11;
/// It does not serve.
pub const DOWN: u8 = 12;
/// A drill exceeded its outage budget, lost a row, or saw two writable nodes.
pub const DRILL_FAILED: u8 = 13;
/// The first of those that stand for a signal.
pub const SIGNALS: u8 = 128;
/// The signal that the terminal went away.
pub const HANGUP: u8 = SIGNALS + 1;
