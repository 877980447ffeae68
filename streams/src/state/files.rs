//! Reads, writes and removes the small files of the state directory.
#![expect(clippy::disallowed_methods, reason = "Streams does not depend on the storage layer of the broker")]

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::StateError;

pub(super) fn read_if_present(path: &Path) -> Result<Option<String>, StateError> {
    match fs::read_to_string(path) {
        Ok(content) => Ok(Some(content)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed("read", path)(error)),
    }
}

/// Replaces a file. A power loss can undo that, or leave the file empty.
pub(super) fn write_atomically(path: &Path, content: &str) -> Result<(), StateError> {
    let unfinished = unfinished_path(path);
    fs::write(&unfinished, content).map_err(failed("write", &unfinished))?;
    fs::rename(&unfinished, path).map_err(failed("rename to", path))
}

/// Replaces a file that tells how to read a database, and so must reach the disk before any later change does.
pub(super) fn write_durably(path: &Path, content: &str) -> Result<(), StateError> {
    let unfinished = unfinished_path(path);
    let mut file = File::create(&unfinished).map_err(failed("create", &unfinished))?;
    file.write_all(content.as_bytes()).map_err(failed("write", &unfinished))?;
    file.sync_all().map_err(failed("sync", &unfinished))?;
    fs::rename(&unfinished, path).map_err(failed("rename to", path))?;
    sync_parent(path)
}

/// One name serves a whole folder, because only its owner writes there. A store's name may have any extension.
fn unfinished_path(path: &Path) -> PathBuf {
    path.with_file_name("unfinished")
}

fn sync_parent(path: &Path) -> Result<(), StateError> {
    let parent = path.parent().expect("the path is inside the state directory");
    File::open(parent).and_then(|folder| folder.sync_all()).map_err(failed("sync", parent))
}

pub(super) fn remove_file(path: &Path) -> Result<(), StateError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed("remove", path)(error)),
        _ => Ok(()),
    }
}

/// Removes a folder durably, so that a discarded database cannot return.
pub(super) fn remove_folder(path: &Path) -> Result<(), StateError> {
    match fs::remove_dir_all(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(failed("remove", path)(error)),
    }
}

pub(super) fn failed<'a>(action: &'static str, path: &'a Path) -> impl Fn(io::Error) -> StateError + use<'a> {
    move |source: io::Error| match source.kind() {
        io::ErrorKind::StorageFull => StateError::DiskFull { action: format!("{action} {}", path.display()) },
        _ => StateError::Directory { action, path: path.to_path_buf(), source },
    }
}
