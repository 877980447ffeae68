//! The row counts of the persistent queries on this server, for `/metrics` and for `EXPLAIN`.

use std::sync::atomic::Ordering;

use tidemill_http::metrics::{Registry, counter, gauge, single};
use tidemill_sql_ksql::engine::TallyKind;
use tidemill_sql_ksql::plan::{Node, Step};
use tidemill_sql_views::View;
use tidemill_streams::{Application, TopicRecords};

use super::freshness::local_freshness;
use super::registry::PersistentQueries;
use super::running_query::RunningQuery;

/// A counter's name, help text and accessor.
type Metric = (&'static str, &'static str, fn(&RunningQuery) -> u64);

const OF_QUERIES: [Metric; 6] = [
    ("rows_in", "Records read from the source topics", |query| topic_records(query).read),
    ("rows_out", "Records written to the output topic", |query| topic_records(query).written),
    ("rows_skipped", "Records that were unreadable or failed", |query| {
        query.tally().count(TallyKind::Skipped)
    }),
    ("rows_late", "Records dropped behind the watermark or a closed window", |query| {
        query.tally().count(TallyKind::Late)
    }),
    ("rows_expired", "Records removed by the TTL", |query| query.tally().count(TallyKind::Expired)),
    ("expressions_failed", "Expressions that failed and became null", |query| {
        query.tally().count(TallyKind::Failed)
    }),
];

fn topic_records(query: &RunningQuery) -> TopicRecords {
    query.application().map(Application::topic_records).unwrap_or_default()
}

/// The totals have the names that ksqlDB's dashboards use.
pub(crate) fn collect(queries: &PersistentQueries) -> Registry {
    let running = queries.running();
    let mut registry = Registry::default();
    for (name, help, read) in OF_QUERIES {
        let series = running.iter().map(|(id, query)| (vec![("query", id.to_string())], read(query) as f64));
        counter(&mut registry, &format!("tidemill_sql_query_{name}"), help, series);
    }
    let states = running
        .iter()
        .map(|(id, query)| (vec![("query", id.to_string()), ("status", query.state().to_lowercase())], 1.0));
    gauge(&mut registry, "tidemill_sql_query_status", "State of a query, in the status label", states);
    let ages = running.iter().filter_map(|(id, query)| {
        Some((vec![("query", id.to_string())], local_freshness(queries.cuts(), query)?))
    });
    gauge(
        &mut registry,
        "tidemill_sql_view_freshness_seconds",
        "Time since a view on this server was last current",
        ages,
    );
    let failing = running.values().filter(|query| query.state() == "ERROR").count();
    for (name, help, count) in [
        ("num_persistent_queries", "Persistent queries", running.len()),
        ("error_queries", "Failing queries", failing),
    ] {
        gauge(&mut registry, &format!("ksql_ksql_engine_query_stats_{name}"), help, single(count as f64));
    }
    registry
}

/// Returns the output of each line of a query's plan in `EXPLAIN`. Steps that are fused with their neighbours have no count.
pub(crate) fn row_counts(query: &RunningQuery) -> Option<Vec<Option<u64>>> {
    let application = query.application().ok()?;
    let plan = &query.started.query.plan;
    let TopicRecords { read, written, .. } = application.topic_records();
    let mut counts = Vec::from_iter((!query.started.only_materializes).then_some(Some(written)));
    match View::of(plan) {
        Some(view) => counts.extend(
            (0..view.plan.nodes.len())
                .rev()
                .map(|node| Some(query.tally().emitted_by(node).load(Ordering::Relaxed))),
        ),
        None => of_steps(plan, application, (plan.sources().len() == 1).then_some(read), &mut counts),
    }
    Some(counts)
}

fn of_steps(node: &Node, application: &Application, read: Option<u64>, counts: &mut Vec<Option<u64>>) {
    counts.push(match node.step {
        Step::Source(_) => read,
        Step::Filter { .. } => application.node_records(node.clause()).map(|[_, kept]| kept),
        _ => None,
    });
    node.inputs().into_iter().for_each(|input| of_steps(input, application, read, counts));
}
