//! Explains why a push or persistent query produces no rows. `EXPLAIN <query id>` returns the reasons as
//! warnings, and the shell requests them when a push query stays silent.
//!
//! ```text
//! EXPLAIN `transient_ORDERS_7`;  ->  one warning per reason: start offset, failed, late or filtered records, stream time
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemill_client::{OffsetSpec, TopicPartition};
use tidemill_sql_core::value::{Value, time_text};
use tidemill_sql_ksql::analyzer::TransientQuery;
use tidemill_sql_ksql::ast::JoinKind;
use tidemill_sql_ksql::engine::{Problems, ScanCounts, closes_at_ms};
use tidemill_sql_ksql::plan::{Node, Step};
use tidemill_streams::Application;

use crate::server::context::ServerContext;
use crate::server::persistent::query_config::{application_id, skipped_topics};
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::topic_offsets::ends;
use crate::server::request::RequestError;
use crate::server::transient::open_queries::OpenQuery;
use crate::session::StartedQuery;

const EARLIEST_HINT: &str =
    "SET 'auto.offset.reset' = 'earliest'; makes later queries start from the beginning";

/// The diagnostic state of a push query.
pub(crate) struct PushDiagnostics {
    pub(crate) query: Arc<TransientQuery>,
    /// Whether the query started at the end of its topics.
    pub(crate) at_end: bool,
    /// The counters of a stateless query. A topology has its own metrics.
    pub(crate) scanned: Arc<ScanCounts>,
    pub(crate) problems: Problems,
}

#[derive(Debug, Clone, Default)]
struct RecordCounts {
    /// Records in the topics.
    stored: i64,
    /// Records that a persistent query has not committed yet.
    left: Option<i64>,
    /// Records that the query has read.
    read: u64,
    /// Records that arrived after the end of their window plus its grace period.
    late: u64,
    /// Records that failed deserialization or processing.
    failed: u64,
    /// By clause, the number of rows that its condition has evaluated and accepted.
    conditions: BTreeMap<&'static str, [u64; 2]>,
    /// The stream time of the windowed aggregation, in epoch milliseconds.
    window_time_ms: Option<i64>,
}

impl RecordCounts {
    fn of_scan(counts: &ScanCounts) -> Self {
        let counts = [&counts.read, &counts.rows, &counts.kept];
        let [read, rows, kept] = counts.map(|count| count.load(Ordering::Relaxed));
        Self { read, conditions: BTreeMap::from([("WHERE", [rows, kept])]), ..Self::default() }
    }

    fn of_topology(application: &Application) -> Self {
        let metrics = application.metrics();
        let condition = |clause: &'static str| Some((clause, application.node_records(clause)?));
        Self {
            read: metrics.processed_records,
            late: metrics.late_records,
            conditions: ["WHERE", "HAVING"].into_iter().filter_map(condition).collect(),
            window_time_ms: metrics.window_time_ms,
            ..Self::default()
        }
    }
}

/// Explains why a query produces no rows.
pub(crate) struct Diagnostics {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) persistent: Arc<PersistentQueries>,
}

impl Diagnostics {
    /// Returns the possible reasons why a push query has no rows yet.
    ///
    /// # Errors
    /// [`RequestError`] if a Kafka request fails.
    pub(crate) fn diagnose_push(
        &self,
        open: &OpenQuery,
        watch: &PushDiagnostics,
    ) -> Result<Vec<String>, RequestError> {
        let counts = match &open.application {
            Some((application, _)) => RecordCounts::of_topology(application),
            None => RecordCounts::of_scan(&watch.scanned),
        };
        let counts = RecordCounts { failed: watch.problems.count(), ..counts };
        Ok([self.reasons(&watch.query.plan, watch.at_end, counts, None)?, watch.problems.tally().notes()]
            .concat())
    }

    /// Returns the possible reasons why a persistent query writes nothing, from this server's counters.
    ///
    /// # Errors
    /// [`RequestError`] if a Kafka request fails or a topic has been deleted.
    pub(crate) fn diagnose_persistent(
        &self,
        id: &str,
        started: &StartedQuery,
    ) -> Result<Vec<String>, RequestError> {
        let running = self.persistent.get(id);
        let Some(running) = running else { return Ok(Vec::new()) };
        let application = match running.application() {
            Ok(application) => application,
            Err(error) => return Ok(vec![format!("the query is not running: {error}")]),
        };
        let [_, _, failed] = running.counts();
        let counts = RecordCounts { failed, ..RecordCounts::of_topology(application) };
        // A source table is always read from the beginning of its topic.
        let at_end = !skipped_topics(&started.query.plan, &started.properties).is_empty()
            && !started.only_materializes;
        if started.query.sink.is_view() {
            return Ok(running.warnings());
        }
        let group = application_id(&self.context.config, id);
        Ok([
            self.reasons(&started.query.plan, at_end, counts, Some(&group))?,
            running.tally().notes(),
            running.topic_warnings(),
        ]
        .concat())
    }

    /// Adds the size of the source topics and the lag of `group` to `counts`, and returns the reasons.
    fn reasons(
        &self,
        plan: &Node,
        at_end: bool,
        counts: RecordCounts,
        group: Option<&str>,
    ) -> Result<Vec<String>, RequestError> {
        let topics = plan.topics();
        let committed = group
            .map(|group| self.context.short_timeout_admin.list_group_offsets(group, None))
            .transpose()?;
        let starts = self.context.short_timeout_admin.topic_offsets(&topics, OffsetSpec::Earliest)?;
        let end: i64 = ends(&self.context.short_timeout_admin, &topics)?.values().sum();
        let left = committed.map(|committed| {
            let next = |(partition, start): (&TopicPartition, &i64)| {
                committed.get(partition).map_or(*start, |next| next.offset.max(*start))
            };
            (end - starts.iter().map(next).sum::<i64>()).max(0)
        });
        let stored = end - starts.values().sum::<i64>();
        Ok(reasons(plan, at_end, &RecordCounts { stored, left, ..counts }))
    }
}

fn has(plan: &Node, is_meant: fn(&Step) -> bool) -> bool {
    is_meant(&plan.step) || plan.inputs().into_iter().any(|input| has(input, is_meant))
}

fn reasons(plan: &Node, at_end: bool, counts: &RecordCounts) -> Vec<String> {
    let RecordCounts { stored, left, read, late, failed, .. } = *counts;
    let topics = plan.topics().join(", ");
    if read == 0 && left.is_none() {
        return vec![match (stored, at_end) {
            (0, _) => format!("there are no records in {topics}"),
            (_, true) => format!(
                "no records have arrived since the query started, and it skipped the {stored} earlier records. \
                 {EARLIEST_HINT}"
            ),
            (_, false) => format!("the query is starting to read the {stored} records in {topics}"),
        }];
    }
    let is_inner_join = |step: &Step| matches!(step, Step::Join(join) if join.kind == JoinKind::Inner);
    let progress = match left {
        Some(left) => format!("records left to read in {topics}: {left} of {stored}"),
        None => format!("records read so far: {read}"),
    };
    let first = [
        (true, progress),
        (failed > 0, format!("failed records: {failed}. SELECT * FROM KSQL_PROCESSING_LOG; lists them")),
        (late > 0, format!("late records, past the end and GRACE PERIOD of their window: {late}")),
    ];
    let last = [
        (has(plan, is_inner_join), "an inner join emits rows only for keys present on both sides".to_owned()),
        (at_end, format!("records written before the query started are skipped. {EARLIEST_HINT}")),
    ];
    let holds = |(holds, reason): (bool, String)| holds.then_some(reason);
    let first = first.into_iter().filter_map(holds).chain(filtered(plan, counts));
    first.chain(of_windows(plan, counts)).chain(last.into_iter().filter_map(holds)).collect()
}

/// Reports the rows that each filter of a plan has dropped, in processing order.
fn filtered(plan: &Node, counts: &RecordCounts) -> Vec<String> {
    let own = matches!(plan.step, Step::Filter { .. }).then(|| {
        let clause = plan.clause();
        match counts.conditions.get(clause) {
            Some([rows, kept]) => {
                format!("rows filtered out by {clause}: {} of {rows}", rows.saturating_sub(*kept))
            }
            None => format!("rows may be filtered out by {clause}"),
        }
    });
    plan.inputs().into_iter().flat_map(|input| filtered(input, counts)).chain(own).collect()
}

/// Reports the stream time and, for `EMIT FINAL`, when the latest window closes.
fn of_windows(plan: &Node, counts: &RecordCounts) -> Vec<String> {
    let windowed = plan.aggregation().and_then(|step| Some((step.is_final, step.window?)));
    let Some((is_final, window)) = windowed else { return Vec::new() };
    let text = |time_ms| time_text(&Value::Timestamp(time_ms)).unwrap_or_default();
    let latest = counts.window_time_ms.map(|time_ms| {
        format!("windows close by stream time (the latest record timestamp), now {}", text(time_ms))
    });
    let closes = counts.window_time_ms.map(|time_ms| {
        let closes = text(closes_at_ms(window, time_ms));
        format!(": the latest window needs a record with timestamp {closes} or later in its partition")
    });
    let shown = is_final.then(|| {
        let closes = closes.unwrap_or_default();
        format!("EMIT FINAL emits a window once stream time passes its end plus its GRACE PERIOD{closes}")
    });
    latest.into_iter().chain(shown).collect()
}

#[cfg(test)]
mod tests {
    use tidemill_sql_ksql::analyzer::transient_query;
    use tidemill_sql_ksql::ast::Statement;

    use super::*;
    use crate::session::Session;

    fn diagnosis(query: &str, at_end: bool, counts: &RecordCounts) -> String {
        let mut session = Session::new(&BTreeMap::new());
        session
            .execute("CREATE STREAM s (k INT KEY, v INT) WITH (kafka_topic='s', value_format='JSON');")
            .unwrap();
        let (_, statements) = session.parsed(query).unwrap();
        let Statement::Query(query) = &statements[0].statement else { panic!("expected a query") };
        reasons(&transient_query(query, session.catalog()).unwrap().plan, at_end, counts).join("; ")
    }

    #[test]
    fn a_query_that_has_read_nothing_reports_its_start_offset() {
        const ALL: &str = "SELECT * FROM s EMIT CHANGES;";
        let stored = RecordCounts { stored: 7, ..RecordCounts::default() };
        assert_eq!(diagnosis(ALL, true, &RecordCounts::default()), "there are no records in s");
        assert!(
            diagnosis(ALL, true, &stored)
                .contains("it skipped the 7 earlier records. SET 'auto.offset.reset'")
        );
        assert_eq!(diagnosis(ALL, false, &stored), "the query is starting to read the 7 records in s");
        let writes = RecordCounts { left: Some(2), ..stored };
        assert_eq!(diagnosis(ALL, false, &writes), "records left to read in s: 2 of 7");
    }

    #[test]
    fn a_query_reports_failed_and_filtered_records() {
        let conditions = BTreeMap::from([("WHERE", [8, 3]), ("HAVING", [3, 0])]);
        let counts = RecordCounts { stored: 9, read: 9, failed: 1, conditions, ..RecordCounts::default() };
        let filter = "SELECT k, COUNT(*) FROM s WHERE v > 5 GROUP BY k HAVING COUNT(*) > 7 EMIT CHANGES;";
        let filter = diagnosis(filter, false, &counts);
        assert!(filter.starts_with("records read so far: 9; failed records: 1. "), "{filter}");
        let filtered = "; rows filtered out by WHERE: 5 of 8; rows filtered out by HAVING: 3 of 3";
        assert!(filter.ends_with(filtered), "{filter}");
    }

    #[test]
    fn a_windowed_query_reports_stream_time_and_when_its_window_closes() {
        let counts =
            RecordCounts { read: 9, late: 2, window_time_ms: Some(123_000), ..RecordCounts::default() };
        for (window, closes) in [
            ("TUMBLING (SIZE 1 MINUTE)", "00:03:00.000"),
            ("TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 5 SECONDS)", "00:03:05.000"),
            ("HOPPING (SIZE 1 MINUTE, ADVANCE BY 20 SECONDS)", "00:02:20.000"),
            ("SESSION (1 MINUTE)", "00:03:03.001"),
        ] {
            let query = format!("SELECT k, COUNT(*) AS n FROM s WINDOW {window} GROUP BY k EMIT FINAL;");
            let last = diagnosis(&query, false, &counts);
            assert!(last.contains("GRACE PERIOD of their window: 2; windows close by"), "{last}");
            assert!(last.contains("record timestamp), now 1970-01-01T00:02:03.000; EMIT FINAL"), "{last}");
            assert!(last.contains(&format!("with timestamp 1970-01-01T{closes} or later")), "{last}");
        }
    }
}
