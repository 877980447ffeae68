//! Removes one of the two copies of the state in a `tidemill dev` directory.
//!
//! State is stored in RocksDB and in changelog topics, and either copy would hide the loss of the other.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::{Path, PathBuf};

use tidemill_client::{AlterOperation, ConfigAlteration, ConfigResource, ItemResults, OffsetSpec};
use tidemill_testkit::Signal;

use super::servers::{admin, partitions, start_dev_broker};

const CLEANUP_POLICY: &str = "cleanup.policy";

/// Deletes the task directories of all queries.
///
/// The `process-id` files stay. Without its file a query would join as a new static member, and wait 45 seconds for the
/// session of the stored member to expire.
pub(super) fn delete_local_state(folder: &Path) {
    let tasks: Vec<PathBuf> =
        subfolders(&folder.join(".tidemill/state")).iter().flat_map(|query| subfolders(query)).collect();
    assert!(!tasks.is_empty());
    for task in tasks {
        std::fs::remove_dir_all(task).unwrap();
    }
}

fn subfolders(folder: &Path) -> Vec<PathBuf> {
    folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_dir()).collect()
}

/// Deletes all changelog records and returns the number of changelog topics. End offsets stay, so the checkpoints in
/// RocksDB remain valid.
pub(super) fn purge_changelogs(folder: &Path) -> usize {
    let mut broker = start_dev_broker(folder, &[]);
    let admin = admin(broker.address("kafka"));
    let mut changelogs = admin.list_topics().unwrap();
    changelogs.retain(|topic| topic.name.ends_with("-changelog"));
    let topics: Vec<_> = changelogs.iter().map(|topic| ConfigResource::topic(&*topic.name)).collect();
    let mut deletable = Vec::new();
    let mut original = Vec::new();
    for (topic, config) in all(admin.describe_configs(&topics)) {
        // DeleteRecords rejects topics that are only compacted.
        deletable.push((topic.clone(), set_policy("compact,delete")));
        original.push((topic, set_policy(config.value(CLEANUP_POLICY).unwrap())));
    }
    all(admin.incremental_alter_configs(&deletable));

    let partitions = changelogs.iter().flat_map(|topic| partitions(&admin, &topic.name));
    let latest = partitions.map(|partition| (partition, OffsetSpec::Latest)).collect();
    let ends = all(admin.list_offsets(&latest)).into_iter();
    let ends: BTreeMap<_, _> = ends.map(|(partition, end)| (partition, end.unwrap().offset)).collect();
    assert_eq!(BTreeMap::from_iter(all(admin.delete_records(&ends))), ends);

    all(admin.incremental_alter_configs(&original));
    assert!(broker.stop(Signal::TERM).success());
    changelogs.len()
}

fn set_policy(policy: &str) -> Vec<ConfigAlteration> {
    let value = Some(policy.to_owned());
    vec![ConfigAlteration { name: CLEANUP_POLICY.to_owned(), operation: AlterOperation::Set, value }]
}

/// Returns the results of an admin call whose items must all succeed.
fn all<K, T, E: Debug>(results: Result<ItemResults<K, T>, E>) -> Vec<(K, T)> {
    results.unwrap().into_iter().map(|(item, result)| (item, result.unwrap())).collect()
}
