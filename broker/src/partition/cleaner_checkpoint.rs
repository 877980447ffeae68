//! The `cleaner-offset-checkpoint` file in the data directory, which stores the first dirty offset of each
//! log.
//!
//! ```text
//! 1                               version
//! 2                               entries
//! 4L6g3nShT-eMCtK--X86sw 0 1042   topic id, partition, first offset that was not compacted
//! 4L6g3nShT-eMCtK--X86sw 3 17
//! ```
//!
//! Kafka's format (version 0) uses topic names, so a recreated topic would inherit the old checkpoint, skip
//! compaction of those offsets and resurrect deleted keys. A missing, corrupt or version 0 file only causes
//! extra compaction work.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};

use tidemill_log::storage::{read_file, replace_file};
use tidemill_log::{Storage, StorageError};

use super::partition::PartitionId;

const NAME: &str = "cleaner-offset-checkpoint";
const VERSION: &str = "1";

/// Where the last pass over each log ended.
pub(super) type CleanedOffsets = BTreeMap<PartitionId, i64>;

pub(super) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(NAME)
}

/// Reads the checkpoint. An unreadable file is treated as empty.
pub(super) fn load(storage: &dyn Storage, path: &Path) -> CleanedOffsets {
    let content = match read_file(storage, path) {
        Ok(content) => content.unwrap_or_default(),
        Err(error) => {
            tracing::warn!(%error, "cannot read the cleaner checkpoint");
            Vec::new()
        }
    };
    let offsets = std::str::from_utf8(&content).ok().and_then(parse);
    if offsets.is_none() && !content.is_empty() {
        tracing::warn!(path = %path.display(), "ignoring a corrupt or unsupported cleaner checkpoint");
    }
    offsets.unwrap_or_default()
}

pub(super) fn store(
    storage: &dyn Storage,
    path: &Path,
    offsets: &CleanedOffsets,
) -> Result<(), StorageError> {
    let mut text = format!("{VERSION}\n{}\n", offsets.len());
    for (PartitionId { topic_id, index }, offset) in offsets {
        writeln!(text, "{topic_id} {index} {offset}").expect("writing to memory cannot fail");
    }
    replace_file(storage, path, text.as_bytes())
}

fn parse(text: &str) -> Option<CleanedOffsets> {
    let mut lines = text.lines();
    if lines.next()? != VERSION {
        return None;
    }
    let count: usize = lines.next()?.parse().ok()?;
    let offsets: Option<CleanedOffsets> = lines.map(parse_entry).collect();
    offsets.filter(|offsets| offsets.len() == count)
}

fn parse_entry(line: &str) -> Option<(PartitionId, i64)> {
    let mut fields = line.split(' ');
    let topic_id = fields.next()?.parse().ok()?;
    let index = fields.next()?.parse().ok()?;
    let offset = fields.next()?.parse().ok()?;
    fields.next().is_none().then_some((PartitionId { topic_id, index }, offset))
}

#[cfg(test)]
mod tests {
    use tidemill_log::Disk;
    use tidemill_protocol::Uuid;

    use super::*;

    #[test]
    fn a_checkpoint_round_trips_and_a_truncated_one_counts_as_empty() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::default();
        let path = path(folder.path());
        assert_eq!(load(&disk, &path), CleanedOffsets::new());
        let id = |topic: u8, index| PartitionId { topic_id: Uuid([topic; 16]), index };
        let offsets: CleanedOffsets = [(id(2, 3), 17), (id(1, 0), 1_042)].into();
        store(&disk, &path, &offsets).unwrap();
        let content = std::fs::read_to_string(&path).unwrap();
        assert_eq!(content, "1\n2\nAQEBAQEBAQEBAQEBAQEBAQ 0 1042\nAgICAgICAgICAgICAgICAg 3 17\n");
        assert_eq!(load(&disk, &path), offsets);
        for end in 0..content.len() - 2 {
            std::fs::write(&path, &content[..end]).unwrap();
            assert_eq!(load(&disk, &path), CleanedOffsets::new(), "cut at {end}");
        }
    }
}
