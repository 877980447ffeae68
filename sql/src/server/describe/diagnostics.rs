//! Why a query that goes on has no rows yet. The shell asks when nothing comes; `EXPLAIN` of the query's id answers everybody, also about
//! queries that write.
//!
//! ```text
//! EXPLAIN `transient_ORDERS_7`;   ->   a queryDescription with a warning for each reason: offset, failed, late, filtered, time of windows
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemill_client::{OffsetSpec, TopicPartition};
use tidemill_streams::Application;

use crate::analyzer::TransientQuery;
use crate::ast::JoinKind;
use crate::engine::{Problems, ScanCounts, StartedQuery, closes_at_ms};
use crate::plan::{Node, Step};
use crate::server::context::ServerContext;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::running_query::{application_id, ends, offsets, skipped_topics};
use crate::server::request::RequestError;
use crate::server::transient::open_queries::OpenQuery;
use crate::value::{Value, time_text};

const FIRST: &str = "SET 'auto.offset.reset' = 'earliest'; has the next query begin with the first record";

/// What is known of a query that goes on.
pub(crate) struct Watch {
    pub(crate) query: Arc<TransientQuery>,
    /// Whether it began with what comes next.
    pub(crate) at_end: bool,
    /// What it has counted, unless it is a topology, which counts by itself.
    pub(crate) scanned: Arc<ScanCounts>,
    pub(crate) problems: Problems,
}

#[derive(Debug, Clone, Default)]
struct Counts {
    /// Records in the topics.
    stored: i64,
    /// Those of them that are behind what a query that writes has committed.
    left: Option<i64>,
    /// Records that the query has read.
    read: u64,
    /// Those that came after the end and the grace period of their windows.
    late: u64,
    /// What went wrong with single records.
    failed: u64,
    /// How many rows came to the condition of a clause, and how many went on.
    conditions: BTreeMap<&'static str, [u64; 2]>,
    /// The event time of the latest record that came to windows, milliseconds.
    window_time_ms: Option<i64>,
}

impl Counts {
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
    /// Returns why a query may have no rows yet.
    ///
    /// # Errors
    /// [`RequestError`] if the cluster does not answer.
    pub(crate) fn silence(&self, open: &OpenQuery, watch: &Watch) -> Result<Vec<String>, RequestError> {
        let counts = match &open.application {
            Some((application, _)) => Counts::of_topology(application),
            None => Counts::of_scan(&watch.scanned),
        };
        let counts = Counts { failed: watch.problems.count(), ..counts };
        Ok([self.reasons(&watch.query.plan, watch.at_end, counts, None)?, watch.problems.tally().notes()]
            .concat())
    }

    /// Returns why a query may write nothing, with what this server has counted of it.
    ///
    /// # Errors
    /// [`RequestError`] if the cluster does not answer, or a topic is gone.
    pub(crate) fn silence_of_writer(
        &self,
        id: &str,
        started: &StartedQuery,
    ) -> Result<Vec<String>, RequestError> {
        let running = self.persistent.get(id);
        let Some(running) = running else { return Ok(Vec::new()) };
        let application = match running.application() {
            Ok(application) => application,
            Err(error) => return Ok(vec![format!("it does not run: {error}")]),
        };
        let [_, _, failed] = running.counts();
        let counts = Counts { failed, ..Counts::of_topology(application) };
        // A table is all of its topic.
        let at_end =
            !skipped_topics(&started.query.plan, &started.properties).is_empty() && !started.only_keeps;
        let group = application_id(&self.context.config, id);
        Ok([self.reasons(&started.query.plan, at_end, counts, Some(&group))?, running.tally().notes()]
            .concat())
    }

    /// Finds out what topics have, and how far a group has come there, if there is one.
    fn reasons(
        &self,
        plan: &Node,
        at_end: bool,
        counts: Counts,
        group: Option<&str>,
    ) -> Result<Vec<String>, RequestError> {
        let topics = plan.topics();
        let committed =
            group.map(|group| self.context.hasty_admin.list_group_offsets(group, None)).transpose()?;
        let starts = offsets(&self.context.hasty_admin, &topics, OffsetSpec::Earliest)?;
        let end: i64 = ends(&self.context.hasty_admin, &topics)?.values().sum();
        let left = committed.map(|committed| {
            let next = |(partition, start): (&TopicPartition, &i64)| {
                committed.get(partition).map_or(*start, |next| next.offset.max(*start))
            };
            (end - starts.iter().map(next).sum::<i64>()).max(0)
        });
        let stored = end - starts.values().sum::<i64>();
        Ok(reasons(plan, at_end, &Counts { stored, left, ..counts }))
    }
}

fn has(plan: &Node, is_meant: fn(&Step) -> bool) -> bool {
    is_meant(&plan.step) || plan.inputs().into_iter().any(|input| has(input, is_meant))
}

fn reasons(plan: &Node, at_end: bool, counts: &Counts) -> Vec<String> {
    let Counts { stored, left, read, late, failed, .. } = *counts;
    let topics = plan.topics().join(", ");
    if read == 0 && left.is_none() {
        return vec![match (stored, at_end) {
            (0, _) => format!("there are no records in {topics}"),
            (_, true) => format!(
                "nothing came since it began, and the {stored} records before that are left out. {FIRST}"
            ),
            (_, false) => format!("it begins to read the {stored} records in {topics}"),
        }];
    }
    let is_inner_join = |step: &Step| matches!(step, Step::Join(join) if join.kind == JoinKind::Inner);
    let progress = match left {
        Some(left) => format!("records left to read in {topics}: {left} of {stored}"),
        None => format!("records read so far: {read}"),
    };
    let first = [
        (true, progress),
        (
            failed > 0,
            format!("problems with single records: {failed}. SELECT * FROM KSQL_PROCESSING_LOG; says which"),
        ),
        (late > 0, format!("records after the end and the GRACE PERIOD of their windows: {late}")),
    ];
    let last = [
        (has(plan, is_inner_join), "an inner join has rows for the keys that both sides have".to_owned()),
        (at_end, format!("records from before it began are left out. {FIRST}")),
    ];
    let holds = |(holds, reason): (bool, String)| holds.then_some(reason);
    let first = first.into_iter().filter_map(holds).chain(filtered(plan, counts));
    first.chain(of_windows(plan, counts)).chain(last.into_iter().filter_map(holds)).collect()
}

/// Returns what the conditions of a plan leave out, in the order in which rows come to them.
fn filtered(plan: &Node, counts: &Counts) -> Vec<String> {
    let own = matches!(plan.step, Step::Filter { .. }).then(|| {
        let clause = plan.clause();
        match counts.conditions.get(clause) {
            Some([rows, kept]) => {
                format!("rows that do not fulfil {clause}: {} of {rows}", rows.saturating_sub(*kept))
            }
            None => format!("rows that do not fulfil {clause} are left out"),
        }
    });
    plan.inputs().into_iter().flat_map(|input| filtered(input, counts)).chain(own).collect()
}

/// Returns how far the time of windows has come, and when those are seen of which only the last result is.
fn of_windows(plan: &Node, counts: &Counts) -> Vec<String> {
    let windowed = plan.aggregation().and_then(|step| Some((step.is_final, step.window?)));
    let Some((is_final, window)) = windowed else { return Vec::new() };
    let text = |time_ms| time_text(&Value::Timestamp(time_ms)).unwrap_or_default();
    let latest = counts.window_time_ms.map(|time_ms| {
        format!("windows close by the time of their records, the latest of which is of {}", text(time_ms))
    });
    let closes = counts.window_time_ms.map(|time_ms| {
        let closes = text(closes_at_ms(window, time_ms));
        format!(": that of the latest once one of {closes} or later is in its partition")
    });
    let shown = is_final.then(|| {
        let closes = closes.unwrap_or_default();
        format!("EMIT FINAL shows a window once a record is later than its end and its GRACE PERIOD{closes}")
    });
    latest.into_iter().chain(shown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analyzer::transient_query;
    use crate::ast::Statement;
    use crate::engine::Session;

    fn said(query: &str, at_end: bool, counts: &Counts) -> String {
        let mut session = Session::new(&BTreeMap::new());
        session
            .execute("CREATE STREAM s (k INT KEY, v INT) WITH (kafka_topic='s', value_format='JSON');")
            .unwrap();
        let (_, statements) = session.parsed(query).unwrap();
        let Statement::Query(query) = &statements[0].statement else { panic!("it is a query") };
        reasons(&transient_query(query, session.catalog()).unwrap().plan, at_end, counts).join("; ")
    }

    #[test]
    fn a_query_that_has_read_nothing_says_where_it_began() {
        const ALL: &str = "SELECT * FROM s EMIT CHANGES;";
        let stored = Counts { stored: 7, ..Counts::default() };
        assert_eq!(said(ALL, true, &Counts::default()), "there are no records in s");
        assert!(
            said(ALL, true, &stored)
                .contains("the 7 records before that are left out. SET 'auto.offset.reset'")
        );
        assert_eq!(said(ALL, false, &stored), "it begins to read the 7 records in s");
        let writes = Counts { left: Some(2), ..stored };
        assert_eq!(said(ALL, false, &writes), "records left to read in s: 2 of 7");
    }

    #[test]
    fn a_query_that_has_read_records_says_what_became_of_them() {
        let conditions = BTreeMap::from([("WHERE", [8, 3]), ("HAVING", [3, 0])]);
        let counts = Counts { stored: 9, read: 9, failed: 1, conditions, ..Counts::default() };
        let filter = "SELECT k, COUNT(*) FROM s WHERE v > 5 GROUP BY k HAVING COUNT(*) > 7 EMIT CHANGES;";
        let filter = said(filter, false, &counts);
        assert!(filter.starts_with("records read so far: 9; problems with single records: 1. "), "{filter}");
        let filtered = "; rows that do not fulfil WHERE: 5 of 8; rows that do not fulfil HAVING: 3 of 3";
        assert!(filter.ends_with(filtered), "{filter}");
    }

    #[test]
    fn a_query_with_windows_says_which_time_has_come_and_which_they_wait_for() {
        let counts = Counts { read: 9, late: 2, window_time_ms: Some(123_000), ..Counts::default() };
        for (window, closes) in [
            ("TUMBLING (SIZE 1 MINUTE)", "00:03:00.000"),
            ("TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 5 SECONDS)", "00:03:05.000"),
            ("HOPPING (SIZE 1 MINUTE, ADVANCE BY 20 SECONDS)", "00:02:20.000"),
            ("SESSION (1 MINUTE)", "00:03:03.001"),
        ] {
            let query = format!("SELECT k, COUNT(*) AS n FROM s WINDOW {window} GROUP BY k EMIT FINAL;");
            let last = said(&query, false, &counts);
            assert!(last.contains("GRACE PERIOD of their windows: 2; windows close by"), "{last}");
            assert!(last.contains("the latest of which is of 1970-01-01T00:02:03.000; EMIT FINAL"), "{last}");
            assert!(last.contains(&format!("once one of 1970-01-01T{closes} or later")), "{last}");
        }
    }
}
