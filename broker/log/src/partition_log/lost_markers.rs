//! Names the transactions whose commit or abort marker may have been in a missing segment.
//!
//! The outcome of such a transaction is unknown. If a later producer snapshot has it as ended, its records count as committed.
//! Otherwise it stays open, and the producer's next marker decides it.

use super::PartitionLog;
use crate::batch_scan::{BatchScan, ScanError};
use std::collections::BTreeMap;
use std::ops::Range;

/// The first offset of each open transaction, by producer id.
type OpenTransactions = BTreeMap<i64, i64>;

impl PartitionLog {
    /// Logs a warning for each transaction that is open at the start of one of `lost_ranges`, which are in order.
    pub(super) fn warn_of_lost_markers(&self, lost_ranges: &[Range<i64>]) {
        let directory = self.directory.display();
        let mut unread_from = 0;
        for lost in lost_ranges {
            match self.transactions_open_after(unread_from..lost.start) {
                Ok(transactions) => {
                    for (producer_id, first_offset) in transactions {
                        tracing::warn!(%directory,
                            "the transaction of producer {producer_id} that begins at offset {first_offset} may have lost its \
                             marker; to keep read_committed consumers from getting its records although it was aborted, delete \
                             the records before offset {}; if they wait for it, now or after a change of leader, end it with \
                             `kafka-transactions.sh abort`", lost.end);
                    }
                }
                Err(error) => {
                    tracing::warn!(%directory, %error, "cannot find the transactions that may have lost their markers");
                }
            }
            unread_from = lost.end;
        }
    }

    /// Reads the batch headers of the segments that begin within `base_offsets`.
    fn transactions_open_after(&self, base_offsets: Range<i64>) -> Result<OpenTransactions, ScanError> {
        let mut transactions = OpenTransactions::new();
        for segment in self.segments.iter().filter(|segment| base_offsets.contains(&segment.base_offset())) {
            let file = segment.open_log(&*self.storage)?;
            let mut scan = BatchScan::new(&file, 0, segment.size_bytes());
            while let Some((_, header)) = scan.next_header()? {
                if header.attributes.is_control() {
                    transactions.remove(&header.producer_id);
                } else if header.attributes.is_transactional() {
                    transactions.entry(header.producer_id).or_insert(header.base_offset);
                }
            }
        }
        Ok(transactions)
    }
}
