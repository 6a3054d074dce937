//! The command that starts the node program.

use std::io::Write as _;
use std::sync::{Arc, LazyLock};

use flate2::Compression;
use flate2::write::ZlibEncoder;

use super::Command;
use crate::message::msg;
use crate::protocol::sources::{LOADER, MODULES, REPOSITORY_MODULES};

/// The exit code of `start-node.sh` on a host without Python 3.9 or later.
pub(super) const NO_PYTHON: i32 = 94;

/// Checks the interpreter before it reads any input, so that the next one can be tried. Debian's python3-minimal has no `json`.
/// The higher threshold avoids garbage collections while modules are imported.
const START_UP: &str = r#"
import sys
try:
    assert sys.version_info >= (3, 9)
    import gc; gc.set_threshold(50_000)
    import json, zlib
except (AssertionError, ImportError):
    sys.exit(94)
loader, *modules = zlib.decompress(sys.stdin.buffer.read(int(sys.argv[2]))).decode().split("\0")
exec(loader)
start(modules, sys.argv[3])"#;

/// The loader, then the name and the source of each module, separated by NUL and compressed.
static SOURCES: LazyLock<Arc<Vec<u8>>> = LazyLock::new(|| {
    let modules = MODULES.iter().chain(REPOSITORY_MODULES).flat_map(|(name, source)| [*name, source]);
    let parts: Vec<&str> = [LOADER, "quorate_node", ""].into_iter().chain(modules).collect();
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::new(3));
    // Writing to memory cannot fail.
    let compressed = encoder.write_all(parts.join("\0").as_bytes()).and_then(|()| encoder.finish());
    Arc::new(compressed.unwrap_or_default())
});

/// Returns the command that starts the program. The program prints `ready_mark` on a line of its own before it reads requests.
pub(super) fn command(ready_mark: &str) -> Command {
    Command::new("node-program", msg!("starting the node program"), include_str!("start-node.sh"))
        .args([START_UP, &SOURCES.len().to_string(), ready_mark])
        .shared_stdin(Arc::clone(&SOURCES))
}
