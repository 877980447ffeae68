//! Starts push queries, and pull queries over streams.
//!
//! A stateless query consumes the source topic directly. A stateful one runs a temporary topology.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::{Consumer, Properties, TopicPartition};
use tidemill_sql_ksql::analyzer::TransientQuery;
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::engine::{AnswerRow, Problems, QueryError, TopicScan, push_topology};
use tidemill_sql_ksql::plan::Node;
use tidemill_streams::{
    Application, Emission, StreamsConfig, TaskError, ThreadError, ThreadFailureHandler, ThreadFailureResponse,
};
use tokio::sync::mpsc;

use super::open_queries::OpenQueries;
use super::open_queries::{OpenQuery, ROWS, RowStream};
use crate::server::context::ServerContext;
use crate::server::describe::diagnostics::PushDiagnostics;
use crate::server::persistent::partition_fit::{partitioned_topics, source_partitions};
use crate::server::persistent::query_config::{application_id, skipped_topics, streams_config};
use crate::server::persistent::query_errors::is_permanent;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::topic_offsets::{ends, skip_to_end};
use crate::server::request::{Request, SelectStatement};
use crate::server::statements::table_logs::note_lost_rows;

/// The number of failures at one record that end a push query. Their backoffs add up to about 25 seconds.
const MAX_DECODING_ATTEMPTS: u32 = 9;

/// Starts the queries that read topics.
pub(crate) struct PushQueries {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) open_queries: Arc<OpenQueries>,
}

impl PushQueries {
    /// Starts `query`, the plan of `select`. Without `EMIT` it is a pull query that stops at the current end
    /// offsets.
    pub(crate) fn read(
        &self,
        query: &Arc<TransientQuery>,
        select: SelectStatement<'_>,
        properties: &Properties,
        request: &Request,
    ) -> Result<RowStream, QueryError> {
        let ends_now = select.query.emit.is_none();
        let topics = query.plan.topics();
        let properties = &with_isolation(query, properties);
        let skipped = skipped_topics(&query.plan, properties);
        let at_end = !skipped.is_empty() && !ends_now;
        for source in
            query.plan.sources().into_iter().filter(|source| !skipped.contains(&&*source.topic.name))
        {
            note_lost_rows(&self.context.inspector, source, &request.tally)?;
        }
        // A table of change events needs a store for the columns that an update omits.
        let first = query.plan.sources()[0];
        let needs_store = first.has_change_events() && first.kind == SourceKind::Table && !ends_now;
        let number = rand::random::<u64>();
        let (sender, receiver) = mpsc::channel(query.plan.batch_limit().unwrap_or(ROWS));
        let mut id = format!("transient_{}_{number}", query.plan.sources()[0].name);
        let problems = self.persistent.problems_of(&id, &query.plan, request);
        let mut scanned = Arc::default();
        let application = match TopicScan::of(&problems, query)?.filter(|_| !needs_store) {
            Some(scan) => {
                scanned = scan.counts();
                if at_end
                    && properties
                        .get("ksql.query.push.v2.enabled")
                        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
                {
                    id = format!("SCALABLE_PUSH_QUERY_{number}");
                }
                let ends = ends(&self.context.admin, &topics)?;
                let consumer = self.context.config.consumer(properties).and_then(Consumer::connect)?;
                begin(&consumer, &ends, at_end)?;
                let open = |(partition, end): (TopicPartition, i64)| (end > 0).then_some((partition, end));
                let ends = ends_now.then(|| ends.into_iter().filter_map(open).collect());
                tokio::spawn(scan.run(consumer, ends, sender));
                None
            }
            None => {
                if ends_now {
                    return Err(QueryError::UnsupportedPull);
                }
                let mut config = self.push_config(&id, &query.plan, properties)?;
                config.thread_failures = failure_handler(problems.clone(), sender.clone());
                let counts = source_partitions(&self.context.admin, &query.plan);
                let problems =
                    problems.clone().with_partitioned_topics(partitioned_topics(&query.plan, counts));
                let topology = push_topology(problems, query, properties, sender)?;
                if at_end {
                    skip_to_end(&self.context.admin, &config.application_id, &skipped)?;
                }
                Some((Application::start(&topology, &config)?, config))
            }
        };
        let watch =
            (!ends_now).then(|| PushDiagnostics { query: Arc::clone(query), at_end, scanned, problems });
        let mut open = OpenQuery::of(request);
        open.text = select.text.to_owned();
        open.application = application;
        open.watch = watch;
        let mut answer = self.open_queries.register(id, query.columns.clone(), receiver, open);
        answer.limit = query.limit;
        answer.is_table = query.is_table();
        Ok(answer)
    }

    /// Returns the Streams configuration of a push query.
    fn push_config(
        &self,
        id: &str,
        plan: &Node,
        properties: &Properties,
    ) -> Result<StreamsConfig, QueryError> {
        let config = streams_config(
            &self.context.config,
            &self.context.shared,
            application_id(&self.context.config, id),
            plan,
            properties,
        );
        let mut config = config?;
        config.static_membership = false;
        let given = self.context.config.streams_properties(properties);
        if !given.contains_key("statestore.cache.max.bytes") && !given.contains_key("tidemill.emission") {
            config.emission = Emission::EveryUpdate;
        }
        Ok(config)
    }
}

/// Returns the handler that ends the response of a push query at a permanent error, at a forbidden schema, or if one record
/// stays undecodable. The client would otherwise wait without a message.
fn failure_handler(problems: Problems, rows: mpsc::Sender<AnswerRow>) -> ThreadFailureHandler {
    let failures_by_record = Mutex::new(BTreeMap::new());
    ThreadFailureHandler::new(move |error| {
        tracing::warn!(%error, "a push query failed");
        let is_stuck = match error {
            ThreadError::Task(TaskError::Deserialize { topic, partition, offset, .. }) => {
                let mut failures_by_record = failures_by_record.lock();
                let failures = failures_by_record.entry(format!("{topic}-{partition}@{offset}")).or_insert(0);
                *failures += 1;
                *failures >= MAX_DECODING_ATTEMPTS
            }
            _ => false,
        };
        if !(is_permanent(error) || is_stuck || problems.has_forbidden_schema()) {
            return ThreadFailureResponse::ReplaceThread;
        }
        let rows = rows.clone();
        let message = error.to_string();
        let failure = if problems.has_forbidden_schema() {
            AnswerRow::of_error(&QueryError::ForbiddenSchema { message })
        } else {
            AnswerRow::failed(&message)
        };
        // The queue may be full, and the caller must not wait for the client.
        std::thread::spawn(move || rows.blocking_send(failure));
        ThreadFailureResponse::ShutDownClient
    })
}

/// Assigns the partitions to a consumer, and seeks to their beginning or, with `at_end`, to `ends`.
pub(crate) fn begin(
    consumer: &Consumer,
    ends: &BTreeMap<TopicPartition, i64>,
    at_end: bool,
) -> Result<(), QueryError> {
    let partitions: Vec<TopicPartition> = ends.keys().cloned().collect();
    consumer.assign(partitions.clone())?;
    if !at_end {
        return consumer.seek_to_beginning(&partitions).map_err(QueryError::from);
    }
    ends.iter().try_for_each(|(partition, end)| consumer.seek(partition, *end)).map_err(QueryError::from)
}

/// Makes a query read committed records, if one of its topics can have the rows of aborted transactions.
fn with_isolation(query: &TransientQuery, properties: &Properties) -> Properties {
    let mut properties = properties.clone();
    if query.plan.sources().iter().any(|source| source.has_transactions()) {
        properties.insert("ksql.streams.consumer.isolation.level".to_owned(), "read_committed".to_owned());
    }
    properties
}
