//! Finds the record of a topic that has its newest key and columns.

use tidemill_client::retention::TopicLog;
use tidemill_connect_api::Record;

use super::TopicScan;
use super::events::operation;
use crate::worker::conversion::Conversion;
use crate::worker::task_error::TaskError;

impl TopicScan {
    /// Returns the last record that has a row, as a sink would get it.
    pub(in crate::worker) fn newest_row(
        &self,
        log: &TopicLog,
        conversion: &mut Conversion,
    ) -> Result<Option<Record>, TaskError> {
        let mut newest = Vec::new();
        for &partition in log.offsets.keys() {
            newest.extend(self.find_last(log, partition, |raw| {
                let record = conversion.read(&raw).ok()??;
                let has_row =
                    !record.value.value.is_null() && !matches!(operation(&record.value), Some("d" | "t"));
                has_row.then_some(record)
            })?);
        }
        Ok(newest.into_iter().max_by_key(|record| record.timestamp))
    }
}
