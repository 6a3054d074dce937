//! Removes a lab, whole or half-built: processes, mounts, network, cgroups, folder. What isn't there is passed over.

use quorate::message::{Message, msg};

use super::copy::refuse_copied;
use super::error::{FileOperation, file};
use super::lock::Lock;
use super::process;
use super::spec::{LabName, all_labs, labs_folder};
use super::{Error, cache, cgroup, files, machine, network};

/// Takes a lab down; with `purge` also the images that no other lab stands on.
pub fn down(name: &LabName, purge: bool, event: &dyn Fn(Message)) -> Result<(), Error> {
    machine::need_root()?;
    let mut removed = false;
    let mut told = |there: bool, what: Message| {
        if there {
            removed = true;
            event(msg!("removed {resource}", resource = what));
        }
    };
    if labs_folder().is_dir() {
        let _lock = Lock::take(&name.lock_file())?;
        refuse_copied(name)?;
        let relays = || process::relays_in(&name.namespace_file());
        told(cgroup::end(name, None, &relays)?, msg!("the lab's processes"));
        let folder = name.folder();
        let mounted = !files::mounts_below(&folder)?.is_empty();
        files::unmount_below(&folder)?;
        told(mounted, msg!("the lab's mounts"));
        told(network::remove(name)?, msg!("the lab's network"));
        told(cgroup::remove(name, None)?, msg!("the lab's cgroups"));
        told(remove_folder(name)?, Message::verbatim(folder.display()));
        network::restore_forwarding()?;
    }
    if purge {
        told(cache::purge()?, msg!("the image cache"));
    }
    if all_labs().is_empty() {
        // Not if somebody is about to make a lab: then a lock stands in it.
        let _ = std::fs::remove_dir(labs_folder());
    }
    if !removed {
        event(msg!("lab `{name}` does not exist: nothing to remove"));
    }
    Ok(())
}

/// Removes the lab's folder, on which nothing may be mounted any more; whether it was there.
fn remove_folder(name: &LabName) -> Result<bool, Error> {
    let (folder, removed) = (name.folder(), name.removed_folder());
    // What an interrupted removal or copy left.
    files::unmount_below(&removed)?;
    files::remove_folder(&removed)?;
    files::remove_folder(&name.copied_folder())?;
    match std::fs::rename(&folder, &removed) {
        Ok(()) => files::remove_folder(&removed).map(|()| true),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(file(FileOperation::Rename, &folder)(error)),
    }
}
