//! Allocates producer ids in blocks. A block is recorded in the metadata before its first id is used.

use std::ops::Range;

use tidemill_protocol::ErrorCode;
use tokio::sync::Mutex;

use super::change::Change;
use super::metadata::CommitError;
use crate::broker_state::BrokerState;
use crate::handlers::errors;

/// Ids reserved per metadata record, as in Kafka.
const BLOCK: i64 = 1_000;

/// The unused ids of the current block.
#[derive(Debug, Default)]
pub(crate) struct ProducerIds {
    unused: Mutex<Range<i64>>,
}

impl ProducerIds {
    /// Returns an unused producer id.
    ///
    /// # Errors
    /// COORDINATOR_LOAD_IN_PROGRESS, which producers retry, while there is no controller; otherwise a storage error.
    pub(crate) async fn next(&self, broker: &BrokerState) -> Result<i64, ErrorCode> {
        let mut unused = self.unused.lock().await;
        if unused.is_empty() {
            let reserved = broker.change_metadata(|image| {
                let block = image.producer_ids_end()..image.producer_ids_end() + BLOCK;
                (vec![Change::ProducerIdsReserved { end: block.end }], block)
            });
            *unused = reserved.await.map_err(|error| match error {
                CommitError::Unconfirmed { .. } => ErrorCode::CoordinatorLoadInProgress,
                error => errors::of_commit(&error),
            })?;
        }
        unused.start += 1;
        Ok(unused.start - 1)
    }
}
