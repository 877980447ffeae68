//! Reports per-record errors, which do not stop a query, to the processing log.
//!
//! ```text
//! query step -> Problems -> QueryLog (rate limit) -> queue -> processing log writer
//! ```

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;

use parking_lot::Mutex;
use tidemill_environment::Clock;
use tidemill_registry_client::SchemaGuard;
use tidemill_sql_core::schema::{ROWOFFSET, ROWPARTITION};
use tidemill_sql_core::value::{MAX_ROW_BYTES, Row, Value};
use tidemill_streams::{RecordMetadata, Topology};

use super::tally::{Tally, TallyKind};
use crate::expressions::Compiled;
use crate::functions::{EvaluationError, Outcome, check_size};
use crate::plan::Node;

/// The maximum number of log entries per query and second. Further problems are only counted.
const MAX_PER_SECOND: u32 = 100;
/// Rows with more computed bytes count toward the memory limit of a pull query. A page of smaller rows cannot
/// exhaust memory.
const LARGE_BYTES: usize = 64 << 10;

/// The record that a row came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordPlace {
    pub topic: Arc<str>,
    pub position: RecordPosition,
}

/// The position of a record within its topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordPosition {
    pub partition: i32,
    pub offset: i64,
}

impl From<RecordMetadata> for RecordPlace {
    fn from(metadata: RecordMetadata) -> Self {
        let position = RecordPosition { partition: metadata.partition, offset: metadata.offset };
        Self { topic: metadata.topic, position }
    }
}

/// The type of a problem, which selects the message type in ksqlDB's processing log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProblemKind {
    /// The named part of a record, `key` or `value`, could not be deserialized.
    Unreadable(&'static str),
    /// A row could not be processed.
    Row,
    /// A record was late or in an unexpected partition. It is logged like [`Self::Row`], but counted
    /// separately.
    Notice,
    /// The broker rejected an output record because of its contents.
    Refused,
    /// A stream thread of the named application failed.
    Thread(String),
}

/// An entry for the processing log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub query: Arc<str>,
    /// The logger name of the plan step.
    pub step: &'static str,
    pub kind: ProblemKind,
    pub message: String,
    pub place: Option<RecordPlace>,
    /// Milliseconds since the Unix epoch.
    pub time_ms: i64,
}

/// Queues the problems of one query without blocking. Problems beyond the rate limit or the queue capacity
/// are only counted.
pub struct QueryLog {
    queue: SyncSender<Problem>,
    clock: Arc<dyn Clock>,
    counts: Mutex<LogCounters>,
}

#[derive(Debug, Default)]
struct LogCounters {
    /// The total number of per-record problems.
    of_records: u64,
    second: i64,
    /// Entries logged in the current second.
    logged: u32,
    /// Problems omitted since the last logged one.
    omitted: u64,
}

impl QueryLog {
    pub fn new(queue: SyncSender<Problem>, clock: Arc<dyn Clock>) -> Self {
        Self { queue, clock, counts: Mutex::default() }
    }

    fn add(&self, mut problem: Problem) {
        problem.time_ms = self.clock.now().wall_ms;
        let second = problem.time_ms / 1_000;
        let mut counts = self.counts.lock();
        let is_of_record = matches!(problem.kind, ProblemKind::Unreadable(_) | ProblemKind::Row);
        counts.of_records += u64::from(is_of_record);
        if counts.second != second {
            counts.second = second;
            counts.logged = 0;
        }
        if counts.omitted > 0 {
            problem.message += &format!(" ({} earlier errors were not logged)", counts.omitted);
        }
        if counts.logged < MAX_PER_SECOND && self.queue.try_send(problem).is_ok() {
            counts.logged += 1;
            counts.omitted = 0;
        } else {
            counts.omitted += 1;
        }
    }
}

/// Positions of the `ROWPARTITION` and `ROWOFFSET` columns of one source in a row.
#[derive(Debug)]
struct PlaceColumns {
    topic: Arc<str>,
    partition: usize,
    offset: usize,
}

/// The partition count and key metadata of a source topic.
#[derive(Debug)]
pub struct PartitionedTopic {
    pub partitions: i32,
    /// Whether the plan expects each key in the partition of its hash.
    pub is_keyed: bool,
    /// The first key of each partition, if the schema of the keys is watched.
    pub first_keys: Vec<Vec<u8>>,
}

/// The source topics of a query, by name.
pub type PartitionedTopics = BTreeMap<String, PartitionedTopic>;

/// Reports the per-record errors of one plan step.
#[derive(Clone)]
pub struct Problems {
    query: Arc<str>,
    step: &'static str,
    /// One entry per source, or none if the rows no longer have these columns.
    places: Arc<[PlaceColumns]>,
    log: Option<Arc<QueryLog>>,
    tally: Arc<Tally>,
    /// Only a query that runs a topology on a server has them.
    partitioned_topics: Arc<PartitionedTopics>,
    is_persistent: bool,
    /// Whether large computed values count toward the memory limit of a pull query.
    is_pulled: bool,
    /// Limits the schemas of the source records, if ACLs limit the query's submitter.
    schema_guard: Option<Arc<SchemaGuard>>,
}

impl Problems {
    /// Creates a reporter without a processing log, for a query that is only planned or that reads a
    /// materialized table.
    pub fn of(query: &str) -> Self {
        Self {
            query: query.into(),
            step: "KsqlTopic.Source",
            places: Arc::new([]),
            log: None,
            tally: Arc::default(),
            partitioned_topics: Arc::default(),
            is_persistent: false,
            is_pulled: false,
            schema_guard: None,
        }
    }

    /// Creates a reporter that writes to the processing log.
    pub fn logged(query: &str, log: QueryLog) -> Self {
        Self { log: Some(Arc::new(log)), ..Self::of(query) }
    }

    /// Creates the reporter of a pull query on a table.
    pub(super) fn pulled(tally: &Arc<Tally>) -> Self {
        Self { is_pulled: true, ..Self::of("pull query").with_tally(tally) }
    }

    /// Counts the problems in the tally of a request.
    pub fn with_tally(self, tally: &Arc<Tally>) -> Self {
        Self { tally: Arc::clone(tally), ..self }
    }

    /// Enables the checks of the keys of these topics.
    pub fn with_partitioned_topics(self, topics: PartitionedTopics) -> Self {
        Self { partitioned_topics: Arc::new(topics), ..self }
    }

    /// Makes the query's sources check the schema of each record.
    pub fn with_schema_guard(self, schema_guard: Option<Arc<SchemaGuard>>) -> Self {
        Self { schema_guard, ..self }
    }

    pub(super) fn schema_guard(&self) -> Option<&Arc<SchemaGuard>> {
        self.schema_guard.as_ref()
    }

    /// Returns whether the query has met a schema that its submitter may not read.
    pub fn has_forbidden_schema(&self) -> bool {
        self.schema_guard.as_ref().is_some_and(|guard| guard.has_denied())
    }

    /// Marks a query whose status is watched, so that it can continue after an unreadable change event.
    pub fn persistent(self) -> Self {
        Self { is_persistent: true, ..self }
    }

    pub(super) fn is_persistent(&self) -> bool {
        self.is_persistent
    }

    /// Returns whether a source topic of a persistent query has one partition.
    pub(super) fn has_one_partition(&self, topic: &str) -> bool {
        self.is_persistent && self.partitioned_topics.get(topic).is_some_and(|topic| topic.partitions == 1)
    }

    /// Returns a source topic if it is known to have several partitions.
    pub fn partitioned_topic(&self, topic: &str) -> Option<&PartitionedTopic> {
        self.partitioned_topics.get(topic).filter(|topic| topic.partitions > 1)
    }

    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    pub fn shared_tally(&self) -> Arc<Tally> {
        Arc::clone(&self.tally)
    }

    /// Counts and logs a record that a watermark or a TTL removes.
    pub fn add_dropped(&self, kind: TallyKind, reason: &str) {
        self.tally.add(kind, || reason.to_owned());
        self.log(ProblemKind::Notice, None, format!("a record was dropped: {reason}"));
    }

    /// Reports the late records of a topology.
    pub(super) fn watch(&self, topology: Topology) -> Topology {
        let problems = Self { step: "Aggregate", ..self.clone() };
        topology.on_dropped_record(move |dropped| {
            if dropped.is_late {
                let place = dropped.topic.clone().zip(dropped.offset);
                let place = place.map(|(topic, offset)| RecordPlace {
                    topic,
                    position: RecordPosition { partition: dropped.partition, offset },
                });
                problems.tally.add(TallyKind::Late, || {
                    format!("{}. A longer GRACE PERIOD keeps such records", dropped.reason)
                });
                problems.log(ProblemKind::Notice, place, format!("a record was dropped: {}", dropped.reason));
            }
        })
    }

    /// Warns once about the whole query.
    pub(super) fn warn(&self, place: Option<RecordPlace>, warning: &str) {
        if self.tally.note(warning) {
            tracing::warn!(query = %self.query, "{warning}");
            self.log(ProblemKind::Notice, place, warning.to_owned());
        }
    }

    /// Returns the reporter for a plan step.
    pub(super) fn at(&self, node: &Node) -> Self {
        let places = node.inputs().first().map(|input| place_columns(input)).unwrap_or_default();
        Self { step: node.step.names().1, places: places.into(), ..self.clone() }
    }

    /// Returns the number of per-record problems. Query failures are excluded, because each retry would count
    /// again.
    pub fn count(&self) -> u64 {
        self.log.as_ref().map_or(0, |log| log.counts.lock().of_records)
    }

    /// Reports an error in a row. `what` describes the consequence.
    pub(super) fn add(&self, what: &str, row: &[Value], reason: &dyn Display) {
        let place = self.places.iter().find_map(|columns| {
            match (row.get(columns.partition)?, row.get(columns.offset)?) {
                (Value::Integer(partition), Value::Bigint(offset)) => {
                    let position = RecordPosition { partition: *partition, offset: *offset };
                    Some(RecordPlace { topic: Arc::clone(&columns.topic), position })
                }
                _ => None,
            }
        });
        self.add_at(what, place, reason);
    }

    /// Reports an error in a record. The wording of `what` decides whether it is tallied as a failed
    /// expression or a skipped record.
    pub fn add_at(&self, what: &str, place: Option<RecordPlace>, reason: &dyn Display) {
        let message = format!("{what}: {reason}");
        let is_null = what.ends_with("null") || what.starts_with("a function");
        self.tally.add(if is_null { TallyKind::Failed } else { TallyKind::Skipped }, || {
            placed(&message, place.as_ref())
        });
        self.log(ProblemKind::Row, place, message);
    }

    /// Reports that a part of a record, `key` or `value`, cannot be deserialized.
    pub(super) fn unreadable(&self, part: &'static str, place: RecordPlace, reason: &dyn Display) {
        self.tally.add(TallyKind::Skipped, || {
            placed(&format!("its {part} cannot be read: {reason}"), Some(&place))
        });
        self.log(ProblemKind::Unreadable(part), Some(place), format!("a record was skipped: {reason}"));
    }

    /// Reports a failure of the query itself, or of producing its output.
    pub fn add_of_query(&self, kind: ProblemKind, message: String) {
        self.log(kind, None, message);
    }

    fn log(&self, kind: ProblemKind, place: Option<RecordPlace>, message: String) {
        tracing::debug!(target: "tidemill_sql::processing", query = %self.query, ?place, "{message}");
        if let Some(log) = &self.log {
            let query = Arc::clone(&self.query);
            let step = self.step;
            log.add(Problem { query, step, kind, message, place, time_ms: 0 });
        }
    }

    /// Evaluates an expression for a row. A failed expression or function call is reported and yields null.
    pub(super) fn value(&self, what: &str, row: &[Value], expression: &Compiled) -> Value {
        self.value_knowing(what, row, &[], expression)
    }

    /// Like [`value`](Self::value), but reuses the results of repeated calls cached in `known`.
    pub(super) fn value_knowing(
        &self,
        what: &str,
        row: &[Value],
        known: &[OnceCell<Value>],
        expression: &Compiled,
    ) -> Value {
        let outcome = expression.evaluate_cached(row, known, &|error| self.failed_function(row, error));
        self.or_null(what, row, outcome)
    }

    /// Evaluates a projection. Fails the query if the computed columns together exceed the memory limit of a
    /// row.
    pub fn columns(&self, row: &[Value], known: &[OnceCell<Value>], expressions: &[Compiled]) -> Row {
        let mut computed_bytes = 0;
        let column = |expression: &Compiled| {
            if expression.is_column() {
                return self.value_knowing("a column was set to null", row, known, expression);
            }
            if self.tally.failure().is_some() {
                return Value::Null;
            }
            let value = self.value_knowing("a column was set to null", row, known, expression);
            computed_bytes += value.size_up_to(MAX_ROW_BYTES);
            self.or_null("a column was set to null", row, check_size(computed_bytes, 1).map(|()| value))
        };
        let columns = expressions.iter().map(column).collect();
        if self.is_pulled && computed_bytes > LARGE_BYTES {
            self.tally.add_pulled(computed_bytes);
        }
        columns
    }

    /// Reports a failed function call. The enclosing expression continues with null.
    pub(super) fn failed_function(&self, row: &[Value], error: &EvaluationError) {
        self.add("a function failed", row, error);
    }

    /// Returns the value, or reports the error and returns null. An oversized value fails the query.
    pub(super) fn or_null(&self, what: &str, row: &[Value], outcome: Outcome) -> Value {
        outcome.unwrap_or_else(|error| {
            if error.is_too_large() {
                self.tally.fail(&error);
            } else {
                self.add(what, row, &error);
            }
            Value::Null
        })
    }
}

fn placed(message: &str, place: Option<&RecordPlace>) -> String {
    let Some(RecordPlace { topic, position }) = place else { return message.to_owned() };
    let RecordPosition { partition, offset } = position;
    format!("{message} (topic {topic}, partition {partition}, offset {offset})")
}

/// Finds the `ROWPARTITION` and `ROWOFFSET` columns. Each source has a pair until a projection removes it.
fn place_columns(input: &Node) -> Vec<PlaceColumns> {
    let positions = |name: &str| -> Vec<usize> {
        // After a join, column names are prefixed with the alias of their source.
        let is_meant =
            |found: &str| found.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('_'));
        let columns = input.schema.value().enumerate();
        columns.filter(|(_, column)| is_meant(&column.name)).map(|(index, _)| index).collect()
    };
    let sources = input.sources();
    let partitions = positions(ROWPARTITION);
    let offsets = positions(ROWOFFSET);
    if partitions.len() != sources.len() || offsets.len() != sources.len() {
        return Vec::new();
    }
    let columns = sources.into_iter().zip(partitions).zip(offsets);
    columns
        .map(|((source, partition), offset)| PlaceColumns {
            topic: Arc::clone(&source.topic.name),
            partition,
            offset,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;
    use std::time::Duration;

    use tidemill_environment::{ManualClock, Now};

    use super::*;
    use crate::ast::{SelectItem, Statement};
    use crate::expressions::{Scope, compile};
    use crate::parser::parse;

    #[test]
    fn failed_function_call_is_logged_and_yields_null() {
        let (queue, logged) = sync_channel(1);
        let clock = Arc::new(ManualClock::new(Now::at_ms(0)));
        let problems = Problems::logged("Q", QueryLog::new(queue, clock));
        let text = "SELECT COALESCE(PARSE_DATE('soon', 'yyyy-MM-dd'), FROM_DAYS(1)) FROM S;";
        let statement = parse(text, &|_| None).unwrap().remove(0).statement;
        let Statement::Query(query) = statement else { panic!("expected a query") };
        let SelectItem::Expression { expression, .. } = &query.select[0] else {
            panic!("expected an expression")
        };
        let compiled = compile(expression, &Scope::new(&[])).unwrap();
        assert_eq!(problems.value("a column was set to null", &[], &compiled), Value::Date(1));
        let problem = logged.try_recv().unwrap();
        assert!(problem.message.starts_with("a function failed: "), "{problem:?}");
    }

    #[test]
    fn log_is_rate_limited_and_reports_omitted_entries() {
        let clock = Arc::new(ManualClock::new(Now::at_ms(5_000)));
        let (queue, logged) = sync_channel(1_000);
        let problems = Problems::logged("Q", QueryLog::new(queue, Arc::clone(&clock) as Arc<dyn Clock>));
        for _ in 0..MAX_PER_SECOND + 3 {
            problems.add("a column was set to null", &[], &"division by zero");
        }
        assert_eq!(logged.try_iter().count(), MAX_PER_SECOND as usize);
        clock.advance(Duration::from_secs(1));
        problems.add("a column was set to null", &[], &"division by zero");
        let next = logged.try_recv().unwrap();
        assert!(next.message.ends_with("(3 earlier errors were not logged)"), "{next:?}");
        assert_eq!((next.time_ms, problems.count()), (6_000, u64::from(MAX_PER_SECOND) + 4));
    }

    #[test]
    fn query_failures_are_not_counted_as_record_errors() {
        let clock = Arc::new(ManualClock::new(Now::at_ms(0)));
        let (queue, logged) = sync_channel(3);
        let problems = Problems::logged("Q", QueryLog::new(queue, clock));
        problems.add("a row was skipped", &[], &"not a number");
        problems.add_of_query(ProblemKind::Refused, "a row is too large".to_owned());
        problems.add_of_query(ProblemKind::Thread("Q".to_owned()), "the cluster is unreachable".to_owned());
        assert_eq!((logged.try_iter().count(), problems.count()), (3, 1));
    }

    #[test]
    fn full_queue_does_not_block() {
        let clock = Arc::new(ManualClock::new(Now::at_ms(0)));
        let (queue, logged) = sync_channel(1);
        let problems = Problems::logged("Q", QueryLog::new(queue, clock));
        (0..5).for_each(|_| problems.add("a row was skipped", &[], &"not a number"));
        assert_eq!((logged.try_iter().count(), problems.count()), (1, 5));
    }
}
