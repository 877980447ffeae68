//! What goes wrong with single rows, which ends no query, on its way to the processing log.
//!
//! ```text
//! step of a query -> Problems -> QueryLog: at most so many a second -> queue -> whoever writes the log
//! ```

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;

use parking_lot::Mutex;
use tidemill_environment::Clock;
use tidemill_streams::{RecordMetadata, Topology};

use super::tally::{Kind, Tally};
use crate::catalog::{ROWOFFSET, ROWPARTITION};
use crate::expressions::Compiled;
use crate::functions::{EvaluationError, Outcome, check_size};
use crate::plan::Node;
use crate::value::{MAX_ROW_BYTES, Row, Value};

/// How many problems of a query are logged in a second; others are counted.
const MOST_A_SECOND: u32 = 100;
/// A page of smaller rows cannot exhaust memory.
const LARGE_BYTES: usize = 64 << 10;

/// The record that a row came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordPlace {
    pub(crate) topic: Arc<str>,
    /// Partition and offset.
    pub(crate) position: (i32, i64),
}

impl From<RecordMetadata> for RecordPlace {
    fn from(metadata: RecordMetadata) -> Self {
        Self { topic: metadata.topic, position: (metadata.partition, metadata.offset) }
    }
}

/// What went wrong; ksqlDB has a form for each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ProblemKind {
    /// This part of a record, `key` or `value`, could not be read.
    Unreadable(&'static str),
    /// A row could not be processed.
    Row,
    /// A record was late or misplaced. It is logged like [`Self::Row`], but counted elsewhere.
    Notice,
    /// The cluster refuses a row for what it is.
    Refused,
    /// A thread of this application failed.
    Thread(String),
}

/// Something that went wrong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) query: Arc<str>,
    /// The step of its plan.
    pub(crate) step: &'static str,
    pub(crate) kind: ProblemKind,
    pub(crate) message: String,
    pub(crate) place: Option<RecordPlace>,
    /// Milliseconds since the Unix epoch.
    pub(crate) time_ms: i64,
}

/// Takes the problems of one query. Nobody waits for it: what there is no place for is counted.
pub(crate) struct QueryLog {
    queue: SyncSender<Problem>,
    clock: Arc<dyn Clock>,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    /// With single records.
    of_records: u64,
    second: i64,
    /// In this second.
    logged: u32,
    /// Since the last one that was logged.
    left_out: u64,
}

impl QueryLog {
    pub(crate) fn new(queue: SyncSender<Problem>, clock: Arc<dyn Clock>) -> Self {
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
        if counts.left_out > 0 {
            problem.message += &format!(" ({} problems before this one are not in the log)", counts.left_out);
        }
        if counts.logged < MOST_A_SECOND && self.queue.try_send(problem).is_ok() {
            counts.logged += 1;
            counts.left_out = 0;
        } else {
            counts.left_out += 1;
        }
    }
}

/// The columns of a row that say which record it came from.
#[derive(Debug)]
struct PlaceColumns {
    topic: Arc<str>,
    partition: usize,
    offset: usize,
}

/// Takes what goes wrong with the rows of a step.
#[derive(Clone)]
pub(crate) struct Problems {
    query: Arc<str>,
    step: &'static str,
    /// One for each source, as long as rows have these columns.
    places: Arc<[PlaceColumns]>,
    log: Option<Arc<QueryLog>>,
    tally: Arc<Tally>,
    /// The partition counts of the source topics whose keys must lie in the partition of their hash.
    keyed_topics: Arc<BTreeMap<String, i32>>,
    /// Whether large computed values count against a limit of the whole answer.
    is_pulled: bool,
}

impl Problems {
    /// Takes the problems of a query that has no log: it is only planned, or its rows are those of a table.
    pub(crate) fn of(query: &str) -> Self {
        Self {
            query: query.into(),
            step: "KsqlTopic.Source",
            places: Arc::new([]),
            log: None,
            tally: Arc::default(),
            keyed_topics: Arc::default(),
            is_pulled: false,
        }
    }

    /// Takes the problems of a query that runs.
    pub(crate) fn logged(query: &str, log: QueryLog) -> Self {
        Self { log: Some(Arc::new(log)), ..Self::of(query) }
    }

    /// Takes the problems of a pull query on a table.
    pub(super) fn pulled(tally: &Arc<Tally>) -> Self {
        Self { is_pulled: true, ..Self::of("pull query").with_tally(tally) }
    }

    /// Counts the problems in the tally of a request.
    pub(crate) fn with_tally(self, tally: &Arc<Tally>) -> Self {
        Self { tally: Arc::clone(tally), ..self }
    }

    /// Has the sources check the partitions of the keys in these topics, given with their partition counts.
    pub(crate) fn with_keyed_topics(self, topics: BTreeMap<String, i32>) -> Self {
        Self { keyed_topics: Arc::new(topics), ..self }
    }

    pub(super) fn partitions_of_keyed(&self, topic: &str) -> Option<i32> {
        self.keyed_topics.get(topic).copied()
    }

    pub(crate) fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Reports the late records of a topology.
    pub(super) fn watch(&self, topology: Topology) -> Topology {
        let problems = Self { step: "Aggregate", ..self.clone() };
        topology.on_dropped_record(move |dropped| {
            if dropped.is_late {
                let place = dropped.topic.clone().zip(dropped.offset);
                let place =
                    place.map(|(topic, offset)| RecordPlace { topic, position: (dropped.partition, offset) });
                problems.tally.add(Kind::Late, || {
                    format!("{}. A longer GRACE PERIOD keeps such records", dropped.reason)
                });
                problems.log(ProblemKind::Notice, place, format!("a record is dropped: {}", dropped.reason));
            }
        })
    }

    /// Warns once about the whole query.
    pub(super) fn warn(&self, place: RecordPlace, warning: &str) {
        if self.tally.note(warning) {
            tracing::warn!(query = %self.query, "{warning}");
            self.log(ProblemKind::Notice, Some(place), warning.to_owned());
        }
    }

    /// Returns what takes the problems of a step.
    pub(super) fn at(&self, node: &Node) -> Self {
        let places = node.inputs().first().map(|input| place_columns(input)).unwrap_or_default();
        Self { step: node.step.names().1, places: places.into(), ..self.clone() }
    }

    /// Returns how many there were with single records: a query that fails tries again, which says nothing of their number.
    pub(crate) fn count(&self) -> u64 {
        self.log.as_ref().map_or(0, |log| log.counts.lock().of_records)
    }

    /// Notes what went wrong with a row.
    pub(super) fn add(&self, what: &str, row: &[Value], reason: &dyn Display) {
        let place = self.places.iter().find_map(|columns| {
            match (row.get(columns.partition)?, row.get(columns.offset)?) {
                (Value::Integer(partition), Value::Bigint(offset)) => {
                    Some(RecordPlace { topic: Arc::clone(&columns.topic), position: (*partition, *offset) })
                }
                _ => None,
            }
        });
        self.add_at(what, place, reason);
    }

    /// Notes what went wrong with a record.
    pub(super) fn add_at(&self, what: &str, place: Option<RecordPlace>, reason: &dyn Display) {
        let message = format!("{what}: {reason}");
        let is_null = what.ends_with("null") || what.starts_with("a function");
        self.tally
            .add(if is_null { Kind::Failed } else { Kind::Skipped }, || placed(&message, place.as_ref()));
        self.log(ProblemKind::Row, place, message);
    }

    /// Notes that a part of a record, `key` or `value`, cannot be read.
    pub(super) fn unreadable(&self, part: &'static str, place: RecordPlace, reason: &dyn Display) {
        self.tally
            .add(Kind::Skipped, || placed(&format!("its {part} cannot be read: {reason}"), Some(&place)));
        self.log(ProblemKind::Unreadable(part), Some(place), format!("a record is skipped: {reason}"));
    }

    /// Notes what is wrong with the query itself, or with what it writes.
    pub(crate) fn add_of_query(&self, kind: ProblemKind, message: String) {
        self.log(kind, None, message);
    }

    fn log(&self, kind: ProblemKind, place: Option<RecordPlace>, message: String) {
        tracing::debug!(target: "tidemill_sql::processing", query = %self.query, ?place, "{message}");
        if let Some(log) = &self.log {
            let (query, step) = (Arc::clone(&self.query), self.step);
            log.add(Problem { query, step, kind, message, place, time_ms: 0 });
        }
    }

    /// Returns the value of an expression for a row; what has none is null, as are functions in it that fail.
    pub(super) fn value(&self, what: &str, row: &[Value], expression: &Compiled) -> Value {
        self.value_knowing(what, (row, &[]), expression)
    }

    /// Does the same with what is known of the row from other expressions.
    pub(super) fn value_knowing(
        &self,
        what: &str,
        (row, known): (&[Value], &[OnceCell<Value>]),
        expression: &Compiled,
    ) -> Value {
        let outcome = expression.evaluate_knowing((row, known), &|error| self.failed_function(row, error));
        self.or_null(what, row, outcome)
    }

    /// Returns the columns of a row. Together they are within the memory limit of a row, or the query fails.
    pub(super) fn columns(
        &self,
        (row, known): (&[Value], &[OnceCell<Value>]),
        expressions: &[Compiled],
    ) -> Row {
        let mut computed_bytes = 0;
        let column = |expression: &Compiled| {
            if expression.is_column() {
                return self.value_knowing("a column is null", (row, known), expression);
            }
            if self.tally.failure().is_some() {
                return Value::Null;
            }
            let value = self.value_knowing("a column is null", (row, known), expression);
            computed_bytes += value.size_up_to(MAX_ROW_BYTES);
            self.or_null("a column is null", row, check_size(computed_bytes, 1).map(|()| value))
        };
        let columns = expressions.iter().map(column).collect();
        if self.is_pulled && computed_bytes > LARGE_BYTES {
            self.tally.add_pulled(computed_bytes);
        }
        columns
    }

    /// Notes that a function in an expression fails; the expression goes on with a null.
    pub(super) fn failed_function(&self, row: &[Value], error: &EvaluationError) {
        self.add("a function has no value", row, error);
    }

    /// Returns a value; what has none is null.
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
    let Some(RecordPlace { topic, position: (partition, offset) }) = place else { return message.to_owned() };
    format!("{message} (topic {topic}, partition {partition}, offset {offset})")
}

/// Finds the columns that say which record a row came from: there is a pair for each source until others are selected.
fn place_columns(input: &Node) -> Vec<PlaceColumns> {
    let positions = |name: &str| -> Vec<usize> {
        // Behind a join, names begin with that of their source.
        let is_meant =
            |found: &str| found.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('_'));
        let columns = input.schema.value().enumerate();
        columns.filter(|(_, column)| is_meant(&column.name)).map(|(index, _)| index).collect()
    };
    let (sources, partitions, offsets) = (input.sources(), positions(ROWPARTITION), positions(ROWOFFSET));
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
    fn a_function_that_fails_in_an_expression_is_a_problem_of_the_row() {
        let (queue, logged) = sync_channel(1);
        let clock = Arc::new(ManualClock::new(Now::at_ms(0)));
        let problems = Problems::logged("Q", QueryLog::new(queue, clock));
        let text = "SELECT COALESCE(PARSE_DATE('soon', 'yyyy-MM-dd'), FROM_DAYS(1)) FROM S;";
        let statement = parse(text, &|_| None).unwrap().remove(0).statement;
        let Statement::Query(query) = statement else { panic!("it is a query") };
        let SelectItem::Expression { expression, .. } = &query.select[0] else { panic!("it has a value") };
        let compiled = compile(expression, &Scope::new(&[])).unwrap();
        assert_eq!(problems.value("a column is null", &[], &compiled), Value::Date(1));
        let problem = logged.try_recv().unwrap();
        assert!(problem.message.starts_with("a function has no value: "), "{problem:?}");
    }

    #[test]
    fn a_query_logs_so_many_problems_a_second_and_counts_the_others() {
        let clock = Arc::new(ManualClock::new(Now::at_ms(5_000)));
        let (queue, logged) = sync_channel(1_000);
        let problems = Problems::logged("Q", QueryLog::new(queue, Arc::clone(&clock) as Arc<dyn Clock>));
        for _ in 0..MOST_A_SECOND + 3 {
            problems.add("a column is null", &[], &"division by zero");
        }
        assert_eq!(logged.try_iter().count(), MOST_A_SECOND as usize);
        clock.advance(Duration::from_secs(1));
        problems.add("a column is null", &[], &"division by zero");
        let next = logged.try_recv().unwrap();
        assert!(next.message.ends_with("(3 problems before this one are not in the log)"), "{next:?}");
        assert_eq!((next.time_ms, problems.count()), (6_000, u64::from(MOST_A_SECOND) + 4));
    }

    #[test]
    fn a_query_that_fails_and_tries_again_is_no_problem_with_a_record() {
        let clock = Arc::new(ManualClock::new(Now::at_ms(0)));
        let (queue, logged) = sync_channel(3);
        let problems = Problems::logged("Q", QueryLog::new(queue, clock));
        problems.add("a row is left out", &[], &"no number");
        problems.add_of_query(ProblemKind::Refused, "a row is too large".to_owned());
        problems.add_of_query(ProblemKind::Thread("Q".to_owned()), "the cluster is away".to_owned());
        assert_eq!((logged.try_iter().count(), problems.count()), (3, 1));
    }

    #[test]
    fn a_full_queue_holds_nobody_up() {
        let clock = Arc::new(ManualClock::new(Now::at_ms(0)));
        let (queue, logged) = sync_channel(1);
        let problems = Problems::logged("Q", QueryLog::new(queue, clock));
        (0..5).for_each(|_| problems.add("a row is left out", &[], &"no number"));
        assert_eq!((logged.try_iter().count(), problems.count()), (1, 5));
    }
}
