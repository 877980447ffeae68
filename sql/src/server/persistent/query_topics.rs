//! Checks that the topics of a query still have the records that its result depends on.
//!
//! ```text
//!                        table                     stream
//! topic is missing       the query stops           the query stops
//! topic was recreated    the query stops           warning; reads from the start
//! unread records gone    the query stops           warning; reads from the start
//! records will expire    warning
//! deletes were lost      warning
//! offsets or state lost  the query does not start  warning
//! partitions were added  the query restarts; it stops if its plan or its state does not allow them
//! ```
//!
//! With `tidemill.lost.records.action=skip`, a table is read like a stream. So is a windowed table, whose rows are
//! meant to expire.

use std::collections::BTreeSet;
use std::collections::{BTreeMap, HashMap};
use std::error::Error;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::retention::{BlockingLogInspector, Gap, ReadPosition, TableCleanup, TopicLog};
use tidemill_client::{AdminError, TopicPartition};
use tidemill_environment::{Clock, SystemClock};
use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::QueryError;
use tidemill_streams::{ExpiredChangelog, PositionResponse, SourcePosition, TopicGuard};

use super::partition_fit::{PartitionFit, plan_mismatch, state_mismatch};
use super::query_advice::QueryAdvice;
use super::query_history::HistoryLoss;
use super::running_query::QueryHost;
use super::topic_offsets::TopicIds;
use crate::session::StartedQuery;

/// The cause for a topic whose log no longer has every row.
pub(crate) const LOST_BEGINNING: &str = "its oldest records have expired";

/// The topics of one query, and their problems.
pub(crate) struct QueryTopics {
    id: Arc<str>,
    started: StartedQuery,
    is_headless: bool,
    inspector: BlockingLogInspector,
    /// The partition count of each source topic when the query started.
    start_counts: BTreeMap<String, i32>,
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
    /// The warning about the offsets or the state that the query has started without.
    lost_history: Option<String>,
    /// The internal topics with which this server last started the query.
    internal_topics: TopicIds,
    has_deleted_internal_topic: bool,
    /// Why the query could not start, if its state does not fit the partitions of its sources.
    state_mismatch: Option<String>,
    // The last periodic check has set the remaining fields.
    partition_fit: PartitionFit,
    /// Whether every source topic exists, and none was recreated.
    has_same_sources: bool,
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
        host: &QueryHost<'_>,
        start_counts: BTreeMap<String, i32>,
    ) -> Self {
        let findings = Findings { topic_ids: started.origin.topic_ids.clone(), ..Findings::default() };
        Self {
            id: id.into(),
            started: started.clone(),
            is_headless: host.config.is_headless(),
            inspector: host.inspector.clone(),
            start_counts,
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

    /// Notes why the query cannot start. Streams' advice for changed partitions does not apply to SQL, and is replaced.
    pub(super) fn note_start_error(&self, error: QueryError) -> QueryError {
        let Some(cause) = state_mismatch(&error) else { return error };
        let message = self.advice().with_partition_repair(&cause);
        self.findings.lock().state_mismatch = Some(cause);
        QueryError::UnusableState { message }
    }

    /// Returns why a view must be refreshed, if the partitions of a source do not fit its plan or its state.
    pub(super) fn partition_mismatch(&self) -> Option<String> {
        let findings = self.findings.lock();
        match &findings.partition_fit {
            // A refresh from a recreated topic would discard the rows that its writer has not sent again.
            PartitionFit::Mismatch(cause) if findings.has_same_sources => Some(cause.clone()),
            _ => None,
        }
    }

    /// Returns whether the query must restart to read new partitions, or because an internal topic is missing.
    pub(super) fn needs_restart(&self) -> bool {
        let findings = self.findings.lock();
        (findings.partition_fit == PartitionFit::Added || findings.has_deleted_internal_topic)
            && findings.failure.is_none()
    }

    /// Takes over what an earlier run of the query has found, and a check cannot find again.
    pub(super) fn inherit(&self, earlier: &Self) {
        let earlier = earlier.findings.lock();
        let mut findings = self.findings.lock();
        findings.topic_ids.extend(earlier.topic_ids.clone());
        findings.skipped.extend(earlier.skipped.clone());
        findings.lost_deletes.extend(earlier.lost_deletes.clone());
        findings.lost_history.clone_from(&earlier.lost_history);
        findings.internal_topics.clone_from(&earlier.internal_topics);
    }

    /// Notes what the query lacks to continue where it stopped.
    ///
    /// # Errors
    /// The reason not to start, if the result is a table that would be wrong. A start would hide the loss from other servers.
    pub(super) fn note_loss(&self, loss: &HistoryLoss) -> Result<(), QueryError> {
        let PersistentQuery { plan, sink, .. } = &*self.started.query;
        if loss.is_certain() && self.stops_for(&sink.topic.name) {
            self.findings.lock().lost.extend(plan.topics().into_iter().map(str::to_owned));
            return Err(QueryError::UnusableState { message: self.advice().stop_message(&loss.cause()) });
        }
        let warning = self.advice().with_repair(&loss.cause());
        tracing::warn!(query = %self.id, "{warning}");
        self.findings.lock().lost_history = Some(warning);
        Ok(())
    }

    pub(super) fn internal_topics(&self) -> TopicIds {
        self.findings.lock().internal_topics.clone()
    }

    pub(super) fn set_internal_topics(&self, topics: TopicIds) {
        self.findings.lock().internal_topics = topics;
    }

    /// Restarts the query if one of its internal topics is not among the `current` ones. The start fills a new backup, or
    /// reports the loss.
    pub(super) fn check_internal_topics(&self, current: &TopicIds) {
        let mut findings = self.findings.lock();
        findings.has_deleted_internal_topic =
            findings.internal_topics.iter().any(|(topic, id)| current.get(topic) != Some(id));
    }

    /// Removes the topics that were deleted and created again.
    pub(super) fn without_recreated<'a>(&self, mut topics: Vec<&'a str>) -> Result<Vec<&'a str>, AdminError> {
        let logs = self.inspector.describe(&topics)?;
        let mut findings = self.findings.lock();
        topics.retain(|topic| !logs.get(*topic).is_some_and(|log| findings.is_recreated(log)));
        Ok(topics)
    }

    pub(super) fn skipped_gaps(&self) -> Vec<String> {
        let findings = self.findings.lock();
        findings.skipped.values().chain(&findings.lost_history).cloned().collect()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let findings = self.findings.lock();
        findings.skipped.values().chain(&findings.lost_history).chain(&findings.warnings).cloned().collect()
    }

    /// Returns the guard of the query's application.
    pub(super) fn guard(self: &Arc<Self>) -> TopicGuard {
        let topics = Arc::clone(self);
        let check = move |position: &SourcePosition| {
            topics.check_position(position).unwrap_or_else(|error| {
                PositionResponse::Fail(format!("cannot check topic {}: {error}", position.partition.topic))
            })
        };
        let topics = Arc::clone(self);
        TopicGuard::new(check)
            .without_topic_creation()
            .on_expired_changelog(move |expired| topics.note_expired_changelog(expired))
    }

    /// The query continues with a warning, because its state need not depend on the missing records.
    fn note_expired_changelog(&self, expired: &ExpiredChangelog) {
        let with_repair = self.advice().with_repair(&expired.to_string());
        let warning = format!("{with_repair} {}", expired.prevention);
        tracing::warn!(query = %self.id, "{warning}");
        self.findings.lock().skipped.insert(Arc::clone(&expired.partition.topic), warning);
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
                failure =
                    Some(self.advice().with_repair(&format!("topic {topic} of {} was deleted", source.name)));
                continue;
            };
            warnings.extend(expiry_warning(source, log));
            if source.needs_whole_log()
                && lost_deletes.get(topic).is_some_and(|lost_ms| lifetime_ms.contains(lost_ms))
            {
                findings.lost_deletes.insert(topic.to_owned());
            }
            if findings.lost_deletes.contains(topic) {
                warnings.push(self.advice().with_repair(&format!(
                    "the result may include deleted rows of {}, because topic {topic} was repaired after its records had \
                     expired",
                    source.name
                )));
            }
            if !findings.is_recreated(log) {
                continue;
            }
            let cause = format!("topic {topic} of {} was deleted and created again", source.name);
            if self.stops_for(topic) {
                findings.lost.insert(topic.to_owned());
                failure = Some(self.advice().stop_message(&cause));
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

    /// Returns why the partitions of its sources stop the query.
    fn check_partitions(&self, logs: &BTreeMap<String, TopicLog>, findings: &mut Findings) -> Option<String> {
        let plan = &self.started.query.plan;
        let is_same = |topic: &str| logs.get(topic).is_some_and(|log| !findings.is_recreated(log));
        findings.has_same_sources = plan.topics().into_iter().all(is_same);
        let fit = PartitionFit::of(plan, &self.start_counts, logs);
        let cause = match (&fit, &findings.state_mismatch) {
            (PartitionFit::Mismatch(cause), _) | (_, Some(cause)) => Some(cause.clone()),
            _ => None,
        };
        findings.partition_fit = cause.clone().map_or(fit, PartitionFit::Mismatch);
        cause.map(|cause| self.advice().with_partition_repair(&cause))
    }

    fn advice(&self) -> QueryAdvice<'_> {
        QueryAdvice { id: &self.id, started: &self.started, is_headless: self.is_headless }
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
        if let Some(cause) = plan_mismatch(&self.started.query.plan, &log) {
            return Ok(PositionResponse::Fail(self.advice().with_repair(&cause)));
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
            let message = self.advice().stop_message(&cause);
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
}
