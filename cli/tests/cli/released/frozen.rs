//! Reads and unpacks the frozen files, and verifies their checksums.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::process::run;

fn root() -> PathBuf {
    let folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    folders.map(|folder| folder.join("compatibility/v0.1")).find(|folder| folder.is_dir()).unwrap()
}

/// Returns the lines of a file, without comments and blank lines.
pub(super) fn lines(path: &str) -> Vec<String> {
    let text = std::fs::read_to_string(root().join(path)).unwrap();
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<String> = lines.map(str::to_owned).collect();
    assert!(!lines.is_empty(), "{path} is empty");
    lines
}

pub(super) fn json_lines(path: &str) -> Vec<Value> {
    lines(path).iter().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Unpacks the data directory into a temporary folder.
pub(super) fn unpack() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    // -m sets modification times to now: Streams wipes state that has been unused for 12 hours.
    let mut tar = Command::new("tar");
    run(tar.arg("-xzmf").arg(root().join("data/data.tar.gz")).current_dir(folder.path()), b"").succeeded();
    folder
}

#[test]
fn frozen_files_match_their_checksums() {
    let in_root = |program: &str, arguments: &[&str]| {
        run(Command::new(program).args(arguments).current_dir(root()), b"").succeeded()
    };
    in_root("sha256sum", &["--check", "--quiet", "--strict", "SHA256SUMS"]);
    let checksums = lines("SHA256SUMS");
    let listed: BTreeSet<&str> = checksums.iter().map(|line| line.split_once("  ").unwrap().1).collect();
    let found = in_root("find", &["data", "lists", "program", "-type", "f"]);
    assert_eq!(found.lines().collect::<BTreeSet<_>>(), listed);
}
