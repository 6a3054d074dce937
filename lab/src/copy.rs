//! Copies a lab whose hosts are shut down: the same disks, keys and inventory under another name, to boot side by side.
//!
//! No disk is copied: each host of the copy gets an empty layer of its own over the layer of the host it is a copy of. So a lab with copies
//! is neither booted nor removed before they are.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate::message::{Message, msg};

use super::error::{FileOperation, file};
use super::lock::Lock;
use super::ps::{self, HostState};
use super::spec::{Lab, LabName, RECORD, copies_of, node_folder};
use super::{Error, files, machine, network};

/// Makes a lab of the name `to` as it is a copy of the lab `from`. Fails if hosts of `from` run, or if there is a lab `to`.
pub fn copy(from: &LabName, to: &LabName, event: &dyn Fn(Message)) -> Result<(), Error> {
    machine::need_root()?;
    let base = Lab::load(from)?;
    let exists = || {
        Error(msg!(
            "lab `{name}` already exists; choose another name, or remove it with `quorate lab down --name {name}`",
            name = to
        ))
    };
    // Before the locks: a lab that is copied to its own name would wait for itself.
    if to.folder().exists() {
        return Err(exists());
    }
    let _locks = [Lock::take(&to.lock_file())?, Lock::wait(&from.lock_file())?];
    let running = base.nodes.iter().filter(|node| ps::status(&base, node).state != HostState::Down);
    let running: Vec<&str> = running.map(|node| node.name.as_str()).collect();
    if !running.is_empty() {
        return Err(Error(msg!(
            "cannot copy lab `{name}` while its hosts are running ({nodes}); shut them down with `quorate lab stop --name {name}`",
            name = from,
            nodes = running.join(", ")
        )));
    }
    if to.folder().exists() {
        return Err(exists());
    }
    let folder = to.copied_folder();
    files::remove_folder(&folder)?;
    files::make_folder(&folder, 0o700)?;
    copy_files(&from.folder(), &folder, &|text| {
        text.replace(&*from.folder().to_string_lossy(), &to.folder().to_string_lossy())
    })?;
    for node in &base.nodes {
        let own = folder.join(node_folder(node));
        files::make_folder(&own, 0o700)?;
        copy_files(&base.node_folder(node), &own, &str::to_owned)?;
    }
    let copy = Lab { name: to.clone(), uplink: network::choose_uplink(to)?, base: Some(from.clone()), ..base };
    copy.save_in(&folder)?;
    fs::rename(&folder, to.folder()).map_err(file(FileOperation::Rename, &folder))?;
    event(msg!("copied lab `{from}` to `{to}`; boot the copy with `quorate lab up --name {to}`"));
    Ok(())
}

/// Fails if labs stand on the disks of this one.
pub(super) fn refuse_copied(name: &LabName) -> Result<(), Error> {
    let copies: Vec<String> = copies_of(name).iter().map(LabName::to_string).collect();
    if copies.is_empty() {
        return Ok(());
    }
    Err(Error(msg!(
        "lab `{name}` cannot be changed, because its copies {copies} share its files; remove them first with `quorate lab down --name NAME`",
        copies = copies.join(", ")
    )))
}

/// Copies the files of a folder that are the lab's: keys, inventory, secrets, marks. What tells of processes and the record stay.
fn copy_files(from: &Path, to: &Path, change: &dyn Fn(&str) -> String) -> Result<(), Error> {
    for entry in fs::read_dir(from).map_err(file(FileOperation::Read, from))?.flatten() {
        let (path, name) = (entry.path(), entry.file_name());
        let stays = |ending: &str| path.extension().is_some_and(|extension| extension == ending);
        if !path.is_file() || name == RECORD || ["pid", "ready", "log"].into_iter().any(stays) {
            continue;
        }
        let mode = entry.metadata().map_err(file(FileOperation::Read, &path))?.permissions().mode() & 0o777;
        let text = fs::read_to_string(&path).map_err(file(FileOperation::Read, &path))?;
        files::write(&to.join(name), mode, &change(&text))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::guest;
    use super::*;

    #[test]
    fn what_is_the_labs_is_copied_and_what_tells_of_processes_is_not() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        for name in ["key", "inventory.yml", RECORD, "server.pid", "server.ready", "console.log", guest::MADE] {
            files::write(&from.path().join(name), 0o600, "config: /labs/a/ssh_config\n").unwrap();
        }
        fs::create_dir(from.path().join("hosts")).unwrap();
        copy_files(from.path(), to.path(), &|text| text.replace("/labs/a", "/labs/b")).unwrap();
        let mut names: Vec<_> = fs::read_dir(to.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        names.sort();
        assert_eq!(names, ["inventory.yml", "key", guest::MADE]);
        let path = to.path().join("inventory.yml");
        assert_eq!(fs::read_to_string(&path).unwrap(), "config: /labs/b/ssh_config\n");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
