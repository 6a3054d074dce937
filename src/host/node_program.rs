//! The commands that start the node program. Each sends the source code, so that it works on a host of any release.

use std::io::Write as _;
use std::sync::{Arc, LazyLock};

use flate2::Compression;
use flate2::write::ZlibEncoder;
use serde_json::json;

use super::Command;
use crate::cluster::NodeName;
use crate::message::{Message, msg};
use crate::protocol::{BackupTask, TaskRequest, program};

/// The exit code of `start-node.sh` on a host without Python 3.9 or later.
pub(crate) const NO_PYTHON: i32 = 94;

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
loader, checksum, *modules = zlib.decompress(sys.stdin.buffer.read(int(sys.argv[2]))).decode().split("\0")
exec(loader)
sys.meta_path.insert(0, Loader(dict(zip(modules[::2], modules[1::2])), checksum))
from quorate_node.main import main
sys.exit(main(sys.argv[3:]))"#;

/// The loader, the checksum, then the name and the source of each module, separated by NUL and compressed.
static SOURCES: LazyLock<Arc<Vec<u8>>> = LazyLock::new(|| {
    let mut text = format!("{}\0{}", program::LOADER, *program::CHECKSUM);
    for (name, source) in program::modules() {
        text.extend(["\0", &name, "\0", source]);
    }
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::new(3));
    // Writing to memory cannot fail.
    Arc::new(encoder.write_all(text.as_bytes()).and_then(|()| encoder.finish()).unwrap_or_default())
});

/// Compresses the sources in the background, while the hosts are still checking the logins.
pub(super) fn prepare_sources() {
    // Without the thread, the first use does the work.
    let _ = std::thread::Builder::new().spawn(|| LazyLock::force(&SOURCES).len());
}

fn start(id: &'static str, title: Message) -> Command {
    Command::new(id, title, include_str!("start-node.sh")).args([START_UP, &SOURCES.len().to_string()])
}

/// Returns the command that serves requests. The program prints `ready_mark` on a line of its own before it reads them.
pub(super) fn command(ready_mark: &str) -> Command {
    start("node-program", msg!("starting the node program"))
        .args(["serve", ready_mark])
        .shared_stdin(Arc::clone(&SOURCES))
}

/// Returns the command that performs a task, and prints a [`TaskResult`](crate::protocol::TaskResult). The request is the last line
/// of its input.
pub fn task_command(node: &NodeName, title: Message, task: &TaskRequest) -> Command {
    let request = format!("\n{}\n", json!({"node": node, "task": task}));
    let command = start("task", title).arg("task").stdin([SOURCES.as_slice(), request.as_bytes()].concat());
    let ends_with_connection = matches!(task, TaskRequest::Inspect(_) | TaskRequest::Backup(BackupTask::Check));
    if ends_with_connection { command.watched() } else { command }
}
