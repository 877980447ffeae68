//! Startup cleanup of stray partition directories, which belong to no topic in the metadata.
//!
//! A directory with records is deleted only if its `partition.metadata` names a topic that is known to be deleted, or a
//! replica that is known to have moved. Any other is renamed and kept.

use std::collections::HashSet;
use std::path::Path;

use tidemill_log::{
    PartitionLog, PartitionMetadata, Storage, StorageError, is_deleted_directory_name,
    parse_partition_directory_name, partition_directory_name,
};

use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::{metadata_log, recovery};

/// A directory with this suffix has records but no metadata; an operator decides whether to delete it.
const STRAY_SUFFIX: &str = "-stray";
/// The limit of common file systems on a name.
const MAX_NAME_BYTES: usize = 255;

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
            keep_stray(storage, data_dir, &name)
        };
        if let Err(error) = cleaned {
            tracing::warn!(directory = name, %error, "cannot clean up a stray directory");
        }
    }
    Ok(())
}

/// Removes the replicas that are no longer assigned to a broker that was down. `image` must be current, and come from the
/// quorum that the directory belongs to. The replicas last followed the image at `seen_offset`.
pub(crate) fn clean_up_replicas(
    storage: &dyn Storage,
    data_dir: &Path,
    image: &MetadataImage,
    node_id: i32,
    seen_offset: i64,
) {
    // A recovery may have lost the reassignment that brought a replica here.
    let knows_moves = recovery::generation(seen_offset) == recovery::generation(image.end_offset());
    let entries = storage.list(data_dir).unwrap_or_default();
    for name in entries.into_iter().filter(|entry| entry.is_directory).map(|entry| entry.name) {
        let path = data_dir.join(&name);
        let cleaned = match parse_partition_directory_name(&name) {
            None if is_deleted_directory_name(&name) => PartitionLog::delete_directory(storage, &path),
            Some((topic, index)) if name != metadata_log::DIRECTORY => {
                let is_partition = name == partition_directory_name(topic, index);
                let current = image.topic(topic).filter(|_| is_partition);
                let state = current.and_then(|current| current.partition(index));
                if state.is_some_and(|state| state.replicas.contains(&node_id)) {
                    continue;
                }
                let id = PartitionMetadata::read(storage, &path).ok().flatten().map(|found| found.topic_id);
                let is_deleted =
                    is_partition && id.and_then(|id| image.deleted_topics().name_of(id)) == Some(topic);
                let has_moved = knows_moves && state.is_some() && id == current.map(|current| current.id);
                if is_deleted || has_moved {
                    tracing::info!(directory = name, "deleting a replica that was deleted or moved");
                    PartitionLog::delete_directory(storage, &path)
                } else {
                    keep_stray(storage, data_dir, &name)
                }
            }
            _ => continue,
        };
        if let Err(error) = cleaned {
            tracing::warn!(directory = name, %error, "cannot clean up a stray directory");
        }
    }
}

/// Returns whether a directory contains only the files of a partition that was never written to.
fn is_unused(storage: &dyn Storage, path: &Path) -> bool {
    storage.list(path).is_ok_and(|entries| {
        entries.iter().all(|entry| {
            let is_empty_segment = entry.name == "00000000000000000000.log" && entry.size_bytes == 0;
            is_empty_segment || entry.name.starts_with("partition.metadata")
        })
    })
}

/// Renames a directory that the metadata does not explain, and warns.
pub(super) fn keep_stray(storage: &dyn Storage, data_dir: &Path, name: &str) -> Result<(), StorageError> {
    let kept = move_aside(storage, data_dir, name)?;
    tracing::warn!(directory = name, "directory belongs to no topic on this broker; it is kept as {kept}");
    Ok(())
}

/// Renames a directory to `NAME-stray`, or to `NAME.2-stray` and so on if that exists. Returns the new name.
pub(crate) fn move_aside(storage: &dyn Storage, data_dir: &Path, name: &str) -> Result<String, StorageError> {
    let numbered = (2_u64..).map(|number| format!(".{number}{STRAY_SUFFIX}"));
    let mut candidates = std::iter::once(STRAY_SUFFIX.to_owned()).chain(numbered).map(|suffix| {
        let kept_bytes = name.floor_char_boundary(MAX_NAME_BYTES - suffix.len());
        format!("{}{suffix}", &name[..kept_bytes])
    });
    let free =
        candidates.find(|free| storage.list(&data_dir.join(free)).is_err()).expect("the numbers do not end");
    storage.rename(&data_dir.join(name), &data_dir.join(&free))?;
    storage.sync_directory(data_dir)?;
    Ok(free)
}
