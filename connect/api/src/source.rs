//! The API for source tasks, which read records from an external system.

use std::sync::Arc;

use crate::capture::TableSource;
use crate::connector::{BoxFuture, ConnectorError, TaskContext};
use crate::record::Record;

/// A source partition or source offset: a JSON object whose fields the connector defines.
pub type OffsetMap = serde_json::Map<String, serde_json::Value>;

/// The only field of a source partition that is a checkpoint: state that a task stores with its offsets, and that the
/// offsets API hides. The worker commits checkpoints before the other offsets of a batch. An empty offset deletes one.
pub const CHECKPOINT_FIELD: &str = "tidemill.checkpoint";

/// A position in a source partition.
#[derive(Debug, Clone, PartialEq)]
pub struct SourceOffset {
    /// The source partition, such as a file or a database.
    pub partition: Arc<OffsetMap>,
    /// The offset within the partition, such as a file position or an LSN.
    pub offset: OffsetMap,
}

/// The result of one poll.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SourceBatch {
    /// The records, in source order.
    pub records: Vec<Record>,
    /// The offsets from which to resume once the records are stored.
    ///
    /// An empty list means that the source transaction continues in the next batch. No offset is committed
    /// until a batch carries offsets, and with exactly-once support the records stay invisible until then.
    pub offsets: Vec<SourceOffset>,
}

/// Read access to a connector's committed source offsets.
pub trait StoredOffsets: Send + Sync {
    /// Returns the last committed offset of a source partition.
    fn get(&self, partition: &OffsetMap) -> Option<OffsetMap>;

    /// Returns the names of the committed checkpoints; see [`CHECKPOINT_FIELD`].
    fn checkpoint_names(&self) -> Vec<String> {
        Vec::new()
    }
}

/// A task of a source connector.
///
/// The worker calls one method at a time and awaits its completion. It drops a future or the task only to end
/// the task; records polled since the last [`committed`](Self::committed) call are then read again.
pub trait SourceTask: Send {
    /// Connects to the source and resumes from the stored offsets.
    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>>;

    /// Returns the next records as soon as any are available, or an empty batch after about one second.
    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>>;

    /// Called after these offsets are committed, so that the source may discard the data before them.
    fn committed<'a>(
        &'a mut self,
        _offsets: &'a [SourceOffset],
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns the task's tables, if it captures any. Called after [`start`](Self::start).
    fn tables(&mut self) -> Option<&mut dyn TableSource> {
        None
    }

    /// Returns the problems to show in the task's status, each with its table, its cause and its remedy.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Releases all resources. No method is called afterwards.
    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
