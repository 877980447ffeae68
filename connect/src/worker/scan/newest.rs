//! Finds the record of a topic that has its newest key and columns.

use tidemill_client::retention::TopicLog;
use tidemill_connect_api::Record;

use super::TopicScan;
use super::events::has_row;
use crate::converters::is_outage;
use crate::worker::conversion::RecordConversion;
use crate::worker::task_error::TaskError;

impl TopicScan {
    /// Returns the last record that has a row, as a sink would get it. The search in a partition ends after
    /// `max_skipped` records that cannot be read or that a transform drops, and at a delete from before `since_ms`.
    pub(in crate::worker) fn newest_row(
        &self,
        log: &TopicLog,
        conversion: &mut RecordConversion,
        max_skipped: Option<usize>,
        since_ms: Option<i64>,
    ) -> Result<Option<Record>, TaskError> {
        let mut newest = Vec::new();
        for &partition in log.offsets.keys() {
            let mut skipped = 0;
            let mut outage = None;
            let found = self.find_last(log, partition, |raw| {
                match conversion.read(&raw) {
                    Ok(Some(record)) if has_row(&record.value) => return Some(Some(record)),
                    Ok(Some(delete)) => {
                        let is_older =
                            delete.timestamp.zip(since_ms).is_some_and(|(time, since)| time < since);
                        return is_older.then_some(None);
                    }
                    Err((_, error)) if is_outage(&error) => outage = Some(error),
                    Ok(None) | Err(_) => skipped += 1,
                }
                (outage.is_some() || Some(skipped) == max_skipped).then_some(None)
            })?;
            if let Some(error) = outage {
                return Err(TaskError::Registry(error));
            }
            newest.extend(found.flatten());
        }
        Ok(newest.into_iter().max_by_key(|record| record.timestamp))
    }
}
