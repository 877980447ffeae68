//! Startup cleanup of stray partition directories, which belong to no topic in the metadata.

use std::collections::HashSet;
use std::path::Path;

use tidemill_log::{
    PartitionLog, Storage, StorageError, is_deleted_directory_name, parse_partition_directory_name,
    partition_directory_name,
};

use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::metadata_log;

/// A directory with this suffix has records but no metadata; an operator decides whether to delete it.
const STRAY_SUFFIX: &str = "-stray";

/// There are partitions with records, but no metadata at all.
#[derive(Debug, thiserror::Error)]
#[error(
    "the metadata log {} is missing or empty, but {partition} has records; restore the metadata log from a backup, \
     or move the partition directories away to start without topics",
    metadata_log::DIRECTORY
)]
pub(crate) struct MissingMetadataError {
    partition: String,
}

/// Deletes the remains of interrupted creations and deletions, and renames unknown directories that have records.
pub(crate) fn clean_up(
    storage: &dyn Storage,
    data_dir: &Path,
    image: &MetadataImage,
) -> Result<(), MissingMetadataError> {
    let directories = |topic: &TopicImage| {
        let name = topic.name.clone();
        (0..topic.partition_count()).map(move |index| partition_directory_name(&name, index))
    };
    let mut expected: HashSet<String> = image.topics().flat_map(|topic| directories(topic)).collect();
    expected.insert(metadata_log::DIRECTORY.to_owned());
    let entries = storage.list(data_dir).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot list the data directory to find stray partitions");
        Vec::new()
    });
    let unknown = entries.into_iter().filter(|entry| entry.is_directory && !expected.contains(&entry.name));
    for name in unknown.map(|entry| entry.name) {
        let path = data_dir.join(&name);
        let cleaned = if is_deleted_directory_name(&name) {
            PartitionLog::delete_directory(storage, &path)
        } else if parse_partition_directory_name(&name).is_none() {
            continue;
        } else if is_unused(storage, &path) {
            PartitionLog::delete_directory(storage, &path)
        } else if image.end_offset() == 0 {
            return Err(MissingMetadataError { partition: name });
        } else {
            move_aside(storage, data_dir, &name)
        };
        if let Err(error) = cleaned {
            tracing::warn!(directory = name, %error, "cannot clean up a stray directory");
        }
    }
    Ok(())
}

/// Deletes the replicas that were removed or reassigned while this broker was down. `image` must be current, and come from
/// the quorum that the directory belongs to.
pub(crate) fn delete_unassigned(storage: &dyn Storage, data_dir: &Path, image: &MetadataImage, node_id: i32) {
    let entries = storage.list(data_dir).unwrap_or_default();
    for name in entries.into_iter().filter(|entry| entry.is_directory).map(|entry| entry.name) {
        let is_unassigned = parse_partition_directory_name(&name).is_some_and(|(topic, index)| {
            let state = image.topic(topic).and_then(|topic| topic.partition(index));
            name != metadata_log::DIRECTORY && !state.is_some_and(|state| state.replicas.contains(&node_id))
        });
        if is_unassigned || is_deleted_directory_name(&name) {
            tracing::info!(directory = name, "deleting a replica that is no longer assigned to this broker");
            if let Err(error) = PartitionLog::delete_directory(storage, &data_dir.join(&name)) {
                tracing::warn!(directory = name, %error, "cannot delete the directory");
            }
        }
    }
}

/// Returns whether a directory contains only the files of a partition that was never written to.
fn is_unused(storage: &dyn Storage, path: &Path) -> bool {
    storage.list(path).is_ok_and(|entries| {
        entries.iter().all(|entry| {
            let is_empty_segment = entry.name.ends_with(".log") && entry.size_bytes == 0;
            is_empty_segment || entry.name.starts_with("partition.metadata")
        })
    })
}

fn move_aside(storage: &dyn Storage, data_dir: &Path, name: &str) -> Result<(), StorageError> {
    tracing::warn!(
        directory = name,
        "directory belongs to no topic; it is kept with the suffix {STRAY_SUFFIX}"
    );
    storage.rename(&data_dir.join(name), &data_dir.join(format!("{name}{STRAY_SUFFIX}")))
}
