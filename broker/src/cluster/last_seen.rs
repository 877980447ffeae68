//! A broker's record of its latest registration and metadata, `last-seen.json`.
//!
//! The controller compares it with the metadata. If the broker has been active in a later registration, the directory was
//! restored from a backup. If the broker has seen later metadata, the quorum was.

use serde::{Deserialize, Serialize};

use crate::catalog::recovery;

/// The name of the file. A directory of release 0.2 has none.
pub(super) const FILE: &str = "last-seen.json";

/// The content of the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastSeen {
    /// Stored before the broker becomes active in this epoch.
    pub(crate) broker_epoch: Option<i64>,
    /// The end offset of an image that the replicas have followed.
    pub(crate) metadata_offset: i64,
    /// Whether the quorum has been found behind that offset.
    pub(crate) has_outrun_quorum: bool,
}

impl LastSeen {
    /// Returns the offset that the quorum must have reached. A quorum that went back can reach the same offset again with
    /// other records, so only a recovery satisfies a broker that has noticed it.
    pub(crate) fn required_offset(&self) -> i64 {
        let seen = self.metadata_offset.max(self.broker_epoch.map_or(0, |epoch| epoch + 1));
        if self.has_outrun_quorum { recovery::next_generation_start(seen) } else { seen }
    }
}
