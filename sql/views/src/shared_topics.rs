//! Views that read two streams or tables of one topic. Their scans get the same decoded records.

use tidemill_sql_ksql::catalog::{SharedTopic, Source};
use tidemill_sql_ksql::engine::Tally;

use crate::View;
use crate::earlier_plans::{LAST_VERSION, warn};

/// Returns an error message if a view cannot read both sources.
pub(crate) fn conflict(shared: &SharedTopic<'_>) -> Option<String> {
    // The records of a stream get the time of the TIMESTAMP column, while those of a table keep their own.
    let has_two_times = shared.first.timestamp.is_some() && shared.first.kind != shared.second.kind;
    // Either scan can be the first.
    let reversed = SharedTopic { first: shared.second, second: shared.first };
    shared
        .conflict()
        .or_else(|| reversed.conflict())
        .or_else(|| has_two_times.then(|| shared.message("event times")))
}

impl View {
    pub(crate) fn shares_topic(&self, source: &Source) -> bool {
        self.sources.values().any(|other| other.name != source.name && other.topic.name == source.topic.name)
    }

    /// Warns if the view was stored with a conflict, or by a release that decoded only the columns of the first scan.
    pub fn warn_of_shared_topics(&self, tally: &Tally) {
        for shared in SharedTopic::among(self.sources.values()) {
            if let Some(conflict) = conflict(&shared) {
                tally.note(&format!("the results may be wrong: {conflict}"));
            } else if self.plan.version <= LAST_VERSION && !shared.first.has_change_events() {
                let topic = &shared.first.topic.name;
                warn(tally, &format!("columns could be NULL if two sources had the topic {topic}"));
            }
        }
    }
}
