//! Reads and unpacks the frozen files, and verifies their checksums.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::process::run;

/// The archive of topics, persistent queries and connectors. Every release wrote it from the inputs of release 0.1.
pub(super) const DATA_ARCHIVE: &str = "data/data.tar.gz";
/// The archive of views, schemas, users, ACLs and quotas, which release 0.1 does not have.
pub(super) const VIEWS_ARCHIVE: &str = "data/views.tar.gz";

/// A folder in `compatibility`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Release(&'static str);

pub(super) const V0_1: Release = Release("v0.1");
pub(super) const V0_2: Release = Release("v0.2");
const RELEASES: [Release; 2] = [V0_1, V0_2];

impl Release {
    pub(super) fn path(self, file: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../compatibility").join(self.0).join(file)
    }

    pub(super) fn read(self, file: &str) -> String {
        let path = self.path(file);
        std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Returns the lines of a file, without comments and blank lines.
    pub(super) fn lines(self, file: &str) -> Vec<String> {
        let text = self.read(file);
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let lines: Vec<String> = lines.map(str::to_owned).collect();
        assert!(!lines.is_empty(), "{file} of {self:?} is empty");
        lines
    }

    pub(super) fn json_lines(self, file: &str) -> Vec<Value> {
        self.lines(file).iter().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Unpacks an archive into a temporary folder.
    pub(super) fn unpack(self, archive: &str) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        // -m sets modification times to now: Streams wipes state that has been unused for 12 hours.
        let mut tar = Command::new("tar");
        run(tar.arg("-xzmf").arg(self.path(archive)).current_dir(folder.path()), b"").succeeded();
        folder
    }
}

/// Returns the lines of a list, oldest release first. Each release lists only its additions.
pub(super) fn list(name: &str) -> Vec<String> {
    RELEASES.iter().flat_map(|release| release.lines(&format!("lists/{name}"))).collect()
}

/// Runs `check` on the unpacked [`DATA_ARCHIVE`] of each release.
pub(super) fn for_each_data_directory(check: impl Fn(&Path)) {
    for release in RELEASES {
        // A failed test shows this line.
        println!("checking the data directory of {release:?}");
        check(release.unpack(DATA_ARCHIVE).path());
    }
}

/// Returns whether `actual` equals `frozen`, except that its objects may have gained fields.
pub(super) fn extends(actual: &Value, frozen: &Value) -> bool {
    match frozen {
        Value::Object(fields) => {
            fields.iter().all(|(name, field)| actual.get(name).is_some_and(|found| extends(found, field)))
        }
        Value::Array(elements) => actual.as_array().is_some_and(|found| {
            found.len() == elements.len()
                && found.iter().zip(elements).all(|(found, element)| extends(found, element))
        }),
        _ => actual == frozen,
    }
}

#[test]
fn frozen_files_match_their_checksums() {
    for release in RELEASES {
        let in_root = |program: &str, arguments: &[&str]| {
            run(Command::new(program).args(arguments).current_dir(release.path(".")), b"").succeeded()
        };
        in_root("sha256sum", &["--check", "--quiet", "--strict", "SHA256SUMS"]);
        let checksums = release.lines("SHA256SUMS");
        let listed: BTreeSet<&str> = checksums.iter().map(|line| line.split_once("  ").unwrap().1).collect();
        let found = in_root("find", &[".", "-type", "f", "-not", "-name", "SHA256SUMS", "-printf", "%P\n"]);
        assert_eq!(found.lines().collect::<BTreeSet<_>>(), listed, "{release:?}");
    }
}
