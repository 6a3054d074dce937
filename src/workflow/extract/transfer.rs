//! Moves a dump in pieces, so that quorate's memory does not grow with it.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use sha2::{Digest as _, Sha256};
use tempfile::NamedTempFile;

use super::{Nodes, refusal};
use crate::apply::ApplyError;
use crate::apply::step::failure;
use crate::host::{Command, Host};
use crate::message::{Message, msg};
use crate::protocol::{DumpFile, Dumped, JobProgress};
use crate::workflow::meter::Meter;
use crate::workflow::session::out_of_order;

const PIECE_BYTES: u64 = 16 << 20;
const PIECE_LIMIT: Duration = Duration::from_mins(30);

/// Arguments: the path, the offset and the length. The user postgres controls the directory, so root does not open it.
const READ: &str = r#"cd / && setpriv --reuid=postgres --regid=postgres --clear-groups \
    dd if="$1" bs=1M skip="$2" count="$3" iflag=skip_bytes,count_bytes status=none"#;

/// Arguments: the path and the offset, at which the file is cut off first.
const WRITE: &str = r#"cd / && umask 077 && setpriv --reuid=postgres --regid=postgres --clear-groups \
    dd of="$1" bs=1M seek="$2" oflag=seek_bytes status=none"#;

/// A file that only its owner can read. It gets its name when it is complete, and never replaces another one.
pub struct OutputFile {
    path: PathBuf,
    partial: NamedTempFile,
}

impl OutputFile {
    /// Creates the temporary file next to `path`.
    ///
    /// # Errors
    /// [`io::Error`] if the path exists, or its directory is not writable.
    pub fn create(path: &Path) -> io::Result<Self> {
        if path.symlink_metadata().is_ok() {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."));
        let partial = tempfile::Builder::new().prefix(".quorate-extract-").tempfile_in(directory)?;
        Ok(Self { path: path.to_owned(), partial })
    }

    fn complete(self) -> io::Result<()> {
        self.partial.as_file().sync_all()?;
        let directory = self.partial.path().parent().map(std::fs::File::open);
        self.partial.persist_noclobber(&self.path)?;
        directory.map_or(Ok(()), |directory| directory?.sync_all())
    }
}

async fn run(host: &Host, command: Command) -> Result<Vec<u8>, ApplyError> {
    let command = command.timeout(PIECE_LIMIT).with_files();
    let mut output = host.run(&command).await.map_err(ApplyError::Lost)?;
    // The output of a failed transfer is binary data, which would hide the error.
    let bytes = std::mem::take(&mut output.stdout);
    if output.success() { Ok(bytes) } else { Err(ApplyError::Step(Box::new(failure(host, &command, &output)))) }
}

/// Passes each piece of a file to `take`, with its offset.
async fn read(
    nodes: Nodes<'_>,
    host: &Host,
    (directory, file): (&str, &DumpFile),
    title: &Message,
    mut take: impl AsyncFnMut(u64, Vec<u8>) -> Result<(), ApplyError>,
) -> Result<(), ApplyError> {
    let (mut meter, mut digest, mut offset) = (Meter::new(host), Sha256::new(), 0);
    while offset < file.bytes {
        let arguments = [format!("{directory}/{}", file.name), offset.to_string(), PIECE_BYTES.to_string()];
        let piece = run(host, Command::new("read-dump", title.clone(), READ).args(arguments)).await?;
        digest.update(&piece);
        take(offset, piece).await?;
        offset = file.bytes.min(offset + PIECE_BYTES);
        let progress =
            JobProgress { phase: "transfer".to_owned(), bytes_done: Some(offset), bytes_total: Some(file.bytes) };
        meter.report(nodes.events, &progress);
    }
    if crate::cluster::hex(&digest.finalize()) == file.sha256 {
        return Ok(());
    }
    Err(refusal(
        msg!("the dump from {node} does not have its checksum", node = host.name),
        msg!("Run the same command again."),
    ))
}

pub(super) async fn download(
    nodes: Nodes<'_>,
    host: &Host,
    dumped: &Dumped,
    mut output: OutputFile,
) -> Result<(), ApplyError> {
    let (file, title, path) =
        (dumped.files.first().ok_or_else(out_of_order)?, msg!("downloading the dump"), output.path.clone());
    let unwritable = |error: io::Error| {
        let text =
            msg!("could not write {path}: {error}", path = path.display().to_string(), error = error.to_string());
        refusal(text, msg!("Free up space, or choose another path for `--output`."))
    };
    let work = async {
        let write = async |_, piece: Vec<u8>| output.partial.write_all(&piece).map_err(unwritable);
        read(nodes, host, (&dumped.directory, file), &title, write).await?;
        output.complete().map_err(unwritable)
    };
    nodes.events.step(host.name.as_str(), title.clone(), Box::pin(work)).await
}

/// Copies all files of a dump into a directory of the leader.
pub(super) async fn relay(
    nodes: Nodes<'_>,
    host: &Host,
    dumped: &Dumped,
    leader: &Host,
    directory: &str,
) -> Result<(), ApplyError> {
    let title = msg!("copying the dump to {node}", node = leader.name);
    let work = async {
        for file in &dumped.files {
            let write = async |offset: u64, piece: Vec<u8>| {
                let arguments = [format!("{directory}/{}", file.name), offset.to_string()];
                run(leader, Command::new("write-dump", title.clone(), WRITE).args(arguments).stdin(piece))
                    .await
                    .map(drop)
            };
            read(nodes, host, (&dumped.directory, file), &title, write).await?;
        }
        Ok(())
    };
    nodes.events.step(host.name.as_str(), title.clone(), Box::pin(work)).await
}
