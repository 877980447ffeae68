//! The directories of corrupt replicas, `<topic>-<partition>.<topic id in hexadecimal>-faulty`.
//!
//! One is kept while its replica is copied again, because the leader's log may turn out to be corrupt elsewhere.

use std::collections::BTreeMap;
use std::path::Path;

use tidemill_log::{Storage, deleted_directory_name};
use tidemill_protocol::Uuid;

use super::partition::PartitionId;

const SUFFIX: &str = "-faulty";

/// Returns the name under which a replica's directory is set aside.
pub(super) fn name_of(topic: &str, id: PartitionId) -> String {
    let deleted = deleted_directory_name(topic, id.index, u128::from_be_bytes(id.topic_id.0));
    format!("{}{SUFFIX}", &deleted[..deleted.len() - SUFFIX.len()])
}

fn parse(name: &str) -> Option<PartitionId> {
    let (partition, digits) = name.strip_suffix(SUFFIX)?.rsplit_once('.')?;
    let topic_id = Uuid(u128::from_str_radix(digits, 16).ok()?.to_be_bytes());
    Some(PartitionId { topic_id, index: partition.rsplit_once('-')?.1.parse().ok()? })
}

/// Returns the names of the directories that are set aside, by replica.
pub(crate) fn list(storage: &dyn Storage, data_dir: &Path) -> BTreeMap<PartitionId, String> {
    let entries = storage.list(data_dir).unwrap_or_default();
    entries.into_iter().filter_map(|entry| Some((parse(&entry.name)?, entry.name))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_identifies_its_replica_and_stays_short() {
        let id = PartitionId { topic_id: Uuid([7; 16]), index: 12 };
        let name = name_of(&"a.b-".repeat(62), id);
        assert_eq!(name.len(), 255);
        assert_eq!(parse(&name), Some(id));
        assert_eq!(parse("notes-faulty"), None);
    }
}
