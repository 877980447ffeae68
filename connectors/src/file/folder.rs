//! Confines the file connectors to one directory.

use std::io;
use std::path::{Component, Path, PathBuf};

use tidemill_connect_api::{ConfigProblem, ConnectorError, Settings};

/// The directory whose files may be read and written.
#[derive(Debug, Clone)]
pub(super) struct Folder(pub(super) PathBuf);

impl Folder {
    /// Validates the `file` key.
    pub(super) fn problems(&self, settings: &Settings) -> Vec<ConfigProblem> {
        self.file(settings.text("file")).err().into_iter().collect()
    }

    /// Resolves the `file` key of a task.
    pub(super) fn file_of(&self, settings: &Settings) -> Result<PathBuf, ConnectorError> {
        self.file(settings.text("file")).map_err(|problem| ConnectorError::failed("open the file", problem))
    }

    /// Resolves an absolute path, or one relative to the directory.
    ///
    /// The file need not exist, but its parent must, so that symbolic links that lead outside can be
    /// detected.
    fn file(&self, name: &str) -> Result<PathBuf, ConfigProblem> {
        let refused = |reason: String| ConfigProblem::new("file", reason);
        let path = self.0.join(name);
        if name.trim().is_empty() || path.components().any(|part| part == Component::ParentDir) {
            return Err(refused(format!("invalid file path {name:?}: must not be empty or contain \"..\"")));
        }
        let real = |path: &Path| {
            path.canonicalize().map_err(|error| refused(format!("cannot use {}: {error}", path.display())))
        };
        let (parent, last) = path
            .parent()
            .zip(path.file_name())
            .ok_or_else(|| refused(format!("{name} is not a file path")))?;
        let folder = real(&self.0)?;
        let mut found = real(parent)?.join(last);
        if found.is_symlink() {
            found = real(&found)?;
        }
        if !found.starts_with(&folder) {
            let allowed = folder.display();
            return Err(refused(format!(
                "{name} is outside {allowed}, the directory that this worker allows for file connectors"
            )));
        }
        Ok(found)
    }
}

/// Returns a non-retriable error for a failed file operation.
pub(super) fn failed(action: &str, path: &Path, source: io::Error) -> ConnectorError {
    ConnectorError::failed(format!("{action} {}", path.display()), source)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_that_escape_the_directory_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let inside = dir.path().join("in");
        let outside = dir.path().join("out");
        std::fs::create_dir_all(&inside).unwrap();
        std::fs::create_dir_all(&outside).unwrap();
        std::os::unix::fs::symlink(&outside, inside.join("link")).unwrap();
        std::os::unix::fs::symlink(outside.join("x"), inside.join("x")).unwrap();
        std::fs::write(outside.join("x"), "").unwrap();
        let folder = Folder(inside.clone());
        assert_eq!(folder.file("a.txt").unwrap(), inside.canonicalize().unwrap().join("a.txt"));
        assert!(folder.file(inside.join("a.txt").to_str().unwrap()).is_ok());
        let absolute = outside.join("a.txt");
        for name in ["../out/a.txt", "link/a.txt", "x", "", "none/a.txt", absolute.to_str().unwrap()] {
            assert!(folder.file(name).is_err(), "{name}");
        }
    }
}
