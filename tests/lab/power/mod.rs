//! A power cut of all hosts, which discards what they have not synced. `/mnt/shared` is not cut.
//!
//! The hosts' writable layers are on an ext4 image, and `cut.py` shuts that file system down.

use std::path::PathBuf;
use std::process::{Child, Command};

use crate::change::kills::broken_when;
use crate::change::stage::Stage;
use crate::harness::{Lab, Run, until};

/// With these options, only `fsync` and the kernel's writeback after 30 s store a file, as on XFS.
const MOUNT: &str = "mount -o loop,commit=600,noauto_da_alloc disk.img hosts";

const UNMOUNT_ROOTS: &str = r#"for root in hosts/*/root; do ! mountpoint -q "$root" || umount "$root"; done"#;

impl Lab {
    /// Returns the image. It exists only in a lab whose power can be cut.
    pub(crate) fn disk(&self) -> PathBuf {
        self.folder().join("disk.img")
    }

    fn in_directory(&self, script: &str) -> Run {
        Run::of(Command::new("sh").args(["-ec", script]).current_dir(self.folder()))
    }

    /// Moves the hosts, which must be shut down, to an image.
    #[track_caller]
    pub(crate) fn with_own_disk(self) -> Self {
        let create = "truncate -s 40G disk.img; mkfs.ext4 -q -J size=256 -E lazy_journal_init=1 disk.img";
        let copy = format!("mv hosts layers; mkdir hosts; {MOUNT}; cp -a layers/. hosts; sync -f hosts; rm -r layers");
        self.in_directory(&format!("{UNMOUNT_ROOTS}; {create}; {copy}")).exits(0);
        self
    }

    /// Runs `cut.py` on a directory of the lab.
    pub(crate) fn send_power_cut(&self, directory: &str) -> Run {
        let mut cut = Command::new("python3");
        cut.args(["-c", include_str!("cut.py")]).arg(self.folder().join(directory)).arg(self.disk());
        Run::of(cut.args(self.pids().into_values()))
    }

    /// Mounts the image again after a cut. The hosts stay off.
    #[track_caller]
    fn recover_disk(&self) {
        until("the hosts to end", || {
            (self.in_directory(&format!("{UNMOUNT_ROOTS}; umount hosts")).code == 0).then_some(())
        });
        // Another mount namespace can keep the file system that was shut down, and a new mount of the same image would get it.
        let detach =
            r#"[ -z "$(losetup -j disk.img)" ] || { cp --sparse=always disk.img copy.img; mv copy.img disk.img; }"#;
        self.in_directory(&format!("{detach}; {MOUNT}")).exits(0);
    }
}

impl Stage {
    /// Cuts the power of all hosts, and boots them again.
    #[track_caller]
    pub(crate) fn cut_power(&mut self) {
        self.lab().send_power_cut("hosts").exits(0);
        self.lab().recover_disk();
        self.boot();
    }

    /// Cuts the power when a command prints a JSON record that has all these texts, and boots the hosts again. The command is killed,
    /// because it would wait minutes for its connections.
    #[track_caller]
    pub(crate) fn cut_power_during(&mut self, verb: &[&str], texts: &[&str]) {
        self.cut_power_after(verb, texts, |_| {});
    }

    /// Like [`Self::cut_power_during`]. `wait` runs between the record and the cut.
    #[track_caller]
    pub(crate) fn cut_power_after(&mut self, verb: &[&str], texts: &[&str], wait: impl FnOnce(&Self)) {
        eprintln!("cutting the power during `{}` at {texts:?}", verb.join(" "));
        let cut = |quorate: &mut Child| {
            wait(self);
            // The cut takes a moment, in which the command must not begin its next step.
            Run::of(Command::new("kill").args(["-STOP", &quorate.id().to_string()]));
            self.lab().send_power_cut("hosts").exits(0);
            quorate.kill().expect("it can be killed");
        };
        let mut printed = Vec::new();
        let fits = |line: &str| {
            printed.push(line.to_owned());
            texts.iter().all(|text| line.contains(text))
        };
        let (record, _) = broken_when(self, verb, fits, cut);
        assert!(!record.is_empty(), "the command has ended before the cut:\n{}", printed.join("\n"));
        self.lab().recover_disk();
        self.boot();
    }
}
