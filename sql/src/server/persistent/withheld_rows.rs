//! Tells all servers of a query about the rows that one of them cannot read.
//!
//! Each server stores the reason for each of its partitions as the metadata of an offset, in a group without members.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tidemill_client::{AdminError, BlockingAdmin, OffsetAndMetadata, TopicPartition};

/// Brokers limit the metadata of an offset to 4,096 bytes by default.
const MAX_REASON_BYTES: usize = 2_000;

pub(super) fn group(application_id: &str) -> String {
    format!("{application_id}-withheld")
}

/// What the other servers have reported.
#[derive(Default)]
pub(super) struct RemoteReason(Mutex<Option<String>>);

impl RemoteReason {
    pub(super) fn get(&self) -> Option<String> {
        self.0.lock().clone()
    }

    pub(super) fn clear(&self) {
        *self.0.lock() = None;
    }

    /// Stores this server's reasons, and reads those of the other partitions.
    pub(super) fn exchange(
        &self,
        admin: &BlockingAdmin,
        application_id: &str,
        own: &BTreeMap<TopicPartition, String>,
    ) -> Result<(), AdminError> {
        let group = group(application_id);
        let stored = admin.list_group_offsets(&group, None)?;
        let mut changed = BTreeMap::new();
        for (partition, reason) in own {
            let reason = &reason[..reason.floor_char_boundary(MAX_REASON_BYTES)];
            if stored.get(partition).map_or("", |stored| &stored.metadata) != reason {
                changed.insert(
                    partition.clone(),
                    OffsetAndMetadata { metadata: reason.to_owned(), ..OffsetAndMetadata::new(0) },
                );
            }
        }
        if !changed.is_empty() {
            admin.alter_group_offsets(&group, &changed)?.into_iter().try_for_each(|(_, altered)| altered)?;
        }
        let mut remote = stored
            .into_iter()
            .filter(|(partition, _)| !own.contains_key(partition))
            .map(|(_, offset)| offset.metadata);
        *self.0.lock() = remote.find(|reason| !reason.is_empty());
        Ok(())
    }
}
