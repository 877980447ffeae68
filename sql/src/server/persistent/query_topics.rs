//! Checks that the topics of a query still have the records that its result depends on.
//!
//! ```text
//!                        table                     stream
//! topic is missing       the query stops           the query stops
//! topic was recreated    the query stops           warning; reads from the start
//! unread records gone    the query stops           warning; reads from the start
//! records will expire    warning
//! deletes were lost      warning
//! partitions were added  a view stops if its plan does not allow them, and otherwise restarts
//! ```
//!
//! With `tidemill.lost.records.action=skip`, a table is read like a stream. So is a windowed table, whose rows are
//! meant to expire.

use std::collections::BTreeSet;
use std::collections::{BTreeMap, HashMap};
use std::error::Error;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::TopicPartition;
use tidemill_client::retention::{BlockingLogInspector, Gap, ReadPosition, TableCleanup, TopicLog};
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{PositionResponse, SourcePosition, StartError, TopicGuard};

use crate::catalog::Source;
use crate::engine::{LOST_RECORDS_ACTION, QueryError, StartedQuery};
use crate::schema::quoted;

/// The cause for a topic whose log no longer has every row.
pub(crate) const LOST_BEGINNING: &str = "its oldest records have expired";

/// The topics of one query, and their problems.
pub(crate) struct QueryTopics {
    id: Arc<str>,
    started: StartedQuery,
    inspector: BlockingLogInspector,
    /// The partition count of each source topic when the query started.
    partition_counts: BTreeMap<String, i32>,
    findings: Mutex<Findings>,
}

#[derive(Default)]
struct Findings {
    /// The id of each topic when the query was created, or else when this server first saw it.
    topic_ids: BTreeMap<String, String>,
    /// The id of the topic that the consumer's position in each partition belongs to.
    position_ids: HashMap<TopicPartition, Option<String>>,
    /// The gap that has stopped the query.
    gap: Option<String>,
    /// The topics whose lost records have stopped the query.
    lost: BTreeSet<String>,
    /// The topics that were repaired without the deletes that the query needs. Their marks can expire.
    lost_deletes: BTreeSet<String>,
    /// The last gap that was skipped in each topic.
    skipped: BTreeMap<Arc<str>, String>,
    /// Why the changelogs of a view no longer fit the partitions of its sources.
    changelog_mismatch: Option<String>,
    /// Why a view must be refreshed after the partition count of a source has changed.
    partition_mismatch: Option<String>,
    /// Whether a source of a view has gained partitions since the query started.
    has_new_partitions: bool,
    /// The results of the last periodic check.
    failure: Option<String>,
    warnings: Vec<String>,
}

impl Findings {
    fn is_recreated(&mut self, log: &TopicLog) -> bool {
        let Some(id) = &log.id else { return false };
        self.topic_ids.entry(log.name.clone()).or_insert_with(|| id.clone()) != id
    }
}

/// Returns the streams and tables whose topics a query reads or writes.
pub(crate) fn used_sources(started: &StartedQuery) -> Vec<&Source> {
    let mut sources: Vec<&Source> =
        started.query.plan.sources().into_iter().map(|source| &**source).collect();
    if !started.only_materializes {
        sources.push(&started.query.sink);
    }
    sources
}

/// Returns the warning about a table whose records expire, if they do.
pub(crate) fn expiry_warning(table: &Source, log: &TopicLog) -> Option<String> {
    (table.needs_whole_log() && log.expires()).then(|| {
        format!(
            "the records of topic {} expire, so later readers of {} will lack the rows that have not changed since. \
             Run: {}",
            log.name,
            table.name,
            if table.is_keyless() { TableCleanup::KeepAll } else { TableCleanup::Compact }.command(&log.name)
        )
    })
}

impl QueryTopics {
    pub(super) fn new(
        id: &str,
        started: &StartedQuery,
        inspector: &BlockingLogInspector,
        partition_counts: BTreeMap<String, i32>,
    ) -> Self {
        let findings = Findings { topic_ids: started.origin.topic_ids.clone(), ..Findings::default() };
        Self {
            id: id.into(),
            started: started.clone(),
            inspector: inspector.clone(),
            partition_counts,
            findings: Mutex::new(findings),
        }
    }

    /// Returns why the query is stopped.
    pub(super) fn failure(&self) -> Option<String> {
        let findings = self.findings.lock();
        findings.failure.clone().or_else(|| findings.gap.clone())
    }

    /// Returns the topics whose lost records have stopped the query, or may have made its result wrong.
    pub(super) fn lost_topics(&self) -> BTreeSet<String> {
        let findings = self.findings.lock();
        let mut topics = &findings.lost | &findings.lost_deletes;
        // The query has continued after a gap that may have been a marker. A source sends all rows again anyway.
        let is_captured = |topic: &&Arc<str>| {
            self.stops_for(topic) && self.source_of(topic).is_some_and(Source::has_change_events)
        };
        topics.extend(findings.skipped.keys().filter(is_captured).map(ToString::to_string));
        topics
    }

    /// Notes that a view cannot start, if the cause is a changelog with fewer partitions than its source now has.
    pub(super) fn note_start_error(&self, error: &QueryError) {
        if let QueryError::Start(StartError::InternalTopic { topic, mismatch }) = error
            && mismatch.contains("partitions")
            && self.started.query.plan.view().is_some()
        {
            let cause = format!("the partition count of a source does not match topic {topic}: {mismatch}");
            self.findings.lock().changelog_mismatch = Some(cause);
        }
    }

    /// Returns why a view must be refreshed, if the partitions of a source do not fit its plan or its state.
    pub(super) fn partition_mismatch(&self) -> Option<String> {
        self.findings.lock().partition_mismatch.clone()
    }

    /// Returns whether a view must restart to read new partitions.
    pub(super) fn needs_restart(&self) -> bool {
        let findings = self.findings.lock();
        findings.has_new_partitions && findings.failure.is_none()
    }

    /// Takes over the lost records that an earlier run of the query has found, because a check cannot find them again.
    pub(super) fn inherit_losses(&self, earlier: &Self) {
        let earlier = earlier.findings.lock();
        let mut findings = self.findings.lock();
        findings.skipped.extend(earlier.skipped.clone());
        findings.lost_deletes.extend(earlier.lost_deletes.clone());
    }

    pub(super) fn skipped_gaps(&self) -> Vec<String> {
        self.findings.lock().skipped.values().cloned().collect()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let findings = self.findings.lock();
        findings.skipped.values().chain(&findings.warnings).cloned().collect()
    }

    /// Returns the guard of the query's application.
    pub(super) fn guard(self: &Arc<Self>) -> TopicGuard {
        let topics = Arc::clone(self);
        let check = move |position: &SourcePosition| {
            topics.check_position(position).unwrap_or_else(|error| {
                PositionResponse::Fail(format!("cannot check topic {}: {error}", position.partition.topic))
            })
        };
        TopicGuard::new(check).without_topic_creation()
    }

    /// Checks the identity and the settings of each topic. `logs` has all of them that exist.
    /// `lost_deletes` has the [`lost_deletes_ms`](BlockingLogInspector::lost_deletes_ms) of each.
    pub(super) fn check_logs(&self, logs: &BTreeMap<String, TopicLog>, lost_deletes: &BTreeMap<&str, i64>) {
        let mut findings = self.findings.lock();
        let mut failure = self.check_partitions(logs, &mut findings);
        let mut warnings = Vec::new();
        // A later time comes from a clock that is ahead, and would also outdate a refresh.
        let lifetime_ms = self.started.origin.time_ms..SystemClock::new().now().wall_ms;
        for source in used_sources(&self.started) {
            let topic = &*source.topic.name;
            let Some(log) = logs.get(topic) else {
                failure = Some(format!("topic {topic} of {} was deleted. {}", source.name, self.repair()));
                continue;
            };
            warnings.extend(expiry_warning(source, log));
            if source.needs_whole_log()
                && lost_deletes.get(topic).is_some_and(|lost_ms| lifetime_ms.contains(lost_ms))
            {
                findings.lost_deletes.insert(topic.to_owned());
            }
            if findings.lost_deletes.contains(topic) {
                warnings.push(format!(
                    "the result may include deleted rows of {}, because topic {topic} was repaired after its records had \
                     expired. {}",
                    source.name,
                    self.repair()
                ));
            }
            if !findings.is_recreated(log) {
                continue;
            }
            let cause = format!("topic {topic} of {} was deleted and created again", source.name);
            if self.stops_for(topic) {
                findings.lost.insert(topic.to_owned());
                failure = Some(self.stop_message(&cause));
            } else {
                warnings.push(cause);
            }
        }
        warnings.dedup();
        for message in failure.iter().chain(&warnings) {
            if findings.failure.as_ref() != Some(message) && !findings.warnings.contains(message) {
                tracing::warn!(query = %self.id, "{message}");
            }
        }
        findings.failure = failure;
        findings.warnings = warnings;
    }

    /// Returns why the partitions of its sources stop a view.
    fn check_partitions(&self, logs: &BTreeMap<String, TopicLog>, findings: &mut Findings) -> Option<String> {
        let source_logs = || self.started.query.plan.topics().into_iter().filter_map(|topic| logs.get(topic));
        findings.has_new_partitions = source_logs().any(|log| self.has_new_partitions(log));
        let plan_mismatch = source_logs().find_map(|log| self.find_plan_mismatch(log));
        let cause = plan_mismatch.or_else(|| findings.changelog_mismatch.clone());
        // A refresh from a recreated topic would discard the rows that its writer has not sent again.
        let is_recreated = source_logs().any(|log| findings.is_recreated(log));
        findings.partition_mismatch = cause.clone().filter(|_| !is_recreated);
        cause.map(|cause| format!("{cause}. {}", self.repair()))
    }

    fn has_new_partitions(&self, log: &TopicLog) -> bool {
        let earlier_count = self.partition_counts.get(&log.name);
        self.started.query.plan.view().is_some()
            && earlier_count.is_some_and(|count| log.offsets.contains_key(count))
    }

    fn find_plan_mismatch(&self, log: &TopicLog) -> Option<String> {
        let view = self.started.query.plan.view()?;
        let mut sources = view.sources.values().filter(|source| *source.topic.name == log.name);
        sources.find_map(|source| {
            let planned = view.plan.required_partitions_of(&source.name)?;
            (usize::try_from(planned) != Ok(log.offsets.len())).then(|| {
                format!(
                    "topic {} of {} has {} partitions, but the view was planned for {planned}",
                    log.name,
                    source.name,
                    log.offsets.len()
                )
            })
        })
    }

    fn source_of(&self, topic: &str) -> Option<&Source> {
        let sources = used_sources(&self.started).into_iter().filter(|source| *source.topic.name == *topic);
        sources.max_by_key(|source| source.needs_whole_log())
    }

    /// Returns whether the query stops if a topic loses records. A repartition topic counts as the result does.
    fn stops_for(&self, topic: &str) -> bool {
        let source = self.source_of(topic).unwrap_or(&self.started.query.sink);
        source.needs_whole_log() && !self.started.skips_lost_records()
    }

    fn check_position(&self, position: &SourcePosition) -> Result<PositionResponse, Box<dyn Error>> {
        let TopicPartition { topic, partition } = &position.partition;
        let log = self.inspector.describe_one(topic)?.ok_or("it does not exist")?;
        if let Some(cause) = self.find_plan_mismatch(&log) {
            return Ok(PositionResponse::Fail(format!("{cause}. {}", self.repair())));
        }
        let range = log.range(*partition);
        let mut findings = self.findings.lock();
        let is_recreated = findings.is_recreated(&log);
        let position_id = findings.position_ids.insert(position.partition.clone(), log.id.clone()).flatten();
        drop(findings);
        // A committed offset is deleted with its topic, but the position of a running consumer is not.
        let is_void = position.partition_time_ms.is_none() && log.is_recreated(position_id.as_deref());
        let mut stops = self.stops_for(topic);
        let cause = match position.offset {
            _ if is_void || (is_recreated && stops) => "it was deleted and created again".to_owned(),
            None if range.start > 0 && stops && self.inspector.has_lost_rows(&log)? => {
                LOST_BEGINNING.to_owned()
            }
            None => return Ok(PositionResponse::Continue),
            Some(offset) => {
                let Some(gap) = self.find_gap(&log, position, offset)? else {
                    return Ok(PositionResponse::Continue);
                };
                stops = stops && !self.inspector.may_be_marker(&log, &gap)?;
                gap.to_string()
            }
        };
        let name = self.source_of(topic).map_or(&self.started.query.sink.name, |source| &source.name);
        let cause = format!("topic {topic} of {name} has lost records: {cause}");
        if stops {
            let message = self.stop_message(&cause);
            let mut findings = self.findings.lock();
            findings.gap = Some(message.clone());
            findings.lost.insert(topic.to_string());
            return Ok(PositionResponse::Fail(message));
        }
        tracing::warn!(query = %self.id, "{cause}");
        self.findings.lock().skipped.insert(Arc::clone(topic), cause);
        let next = position.offset.filter(|offset| !is_void && range.contains(offset));
        Ok(PositionResponse::Seek(next.unwrap_or(range.start)))
    }

    fn find_gap(
        &self,
        log: &TopicLog,
        position: &SourcePosition,
        offset: i64,
    ) -> Result<Option<Gap>, Box<dyn Error>> {
        let partition = position.partition.partition;
        let needs_tombstones = self.source_of(&log.name).is_some_and(Source::needs_whole_log);
        let Some(read_ms) = position.partition_time_ms.filter(|_| needs_tombstones) else {
            return Ok(log.out_of_range(partition, offset));
        };
        // The query needs no tombstone that was written before it existed.
        let position = ReadPosition::new(partition, offset, read_ms.max(self.started.origin.time_ms));
        Ok(self.inspector.find_gap(log, position, SystemClock::new().now().wall_ms)?)
    }

    fn stop_message(&self, cause: &str) -> String {
        format!(
            "{cause}. {} To continue with a wrong result instead, run: SET '{LOST_RECORDS_ACTION}'='skip'; RESUME {};",
            self.repair(),
            quoted(&self.id)
        )
    }

    fn repair(&self) -> String {
        let sink = &self.started.query.sink;
        match sink.name.as_ref() {
            name if sink.is_view() => format!(
                "Once its sources have all their rows, run: REFRESH MATERIALIZED VIEW {};",
                quoted(name)
            ),
            name if self.started.only_materializes && sink.has_change_events() => {
                format!("Once the topic has all rows, run: ALTER TABLE {} REFRESH;", quoted(name))
            }
            name => format!("Drop {name} and create it again."),
        }
    }
}
