//! The processing log: a topic of record-level failures, and the stream `KSQL_PROCESSING_LOG` over it.
//!
//! ```text
//! {"level":"ERROR","logger":"processing.CSAS_O_1.Project","time":1700000000000,"message":{"type":1,
//!  "recordProcessingError":{"errorMessage":"..","record":null,"cause":[],"topic":"clicks","partition":0,"offset":7},..}}
//! ```
//!
//! Entries have ksqlDB's format plus the record's topic, partition and offset. They never contain the row
//! itself.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use serde_json::{Value as Json, json};
use tidemill_client::{AdminError, BlockingAdmin, BlockingProducer, NewTopic, ProducerRecord};
use tidemill_environment::{Clock, SystemClock};
use tidemill_sql_ksql::engine::{Problem, ProblemKind, Problems, QueryLog};
use tidemill_sql_ksql::plan::{Node, logger};

use super::config::SqlServerConfig;
use super::statements::topics;
use crate::session::StartedQuery;

/// The capacity of the queue to the writer thread. Failures that do not fit are only counted.
const QUEUE: usize = 10_000;

/// Collects the record failures of all queries of a server.
pub(crate) struct ProcessingLog {
    /// The topic and the queue to its writer thread, or `None` if there is no processing log.
    log: Option<(Arc<str>, SyncSender<Problem>)>,
    clock: Arc<dyn Clock>,
}

impl ProcessingLog {
    /// Creates the topic if it is missing and starts the writer thread. On failure, the server runs without
    /// the log.
    pub(super) fn open(config: &SqlServerConfig, admin: &BlockingAdmin, producer: &BlockingProducer) -> Self {
        let log = config.log_topic.as_deref().and_then(|topic| {
            let started = create(topic, config.log_replicas, admin).map_err(|error| error.to_string());
            let started = started.and_then(|()| start(topic, producer).map_err(|error| error.to_string()));
            let queue =
                started.inspect_err(|error| tracing::warn!(error, topic, "cannot open the processing log"));
            Some((Arc::from(topic), queue.ok()?))
        });
        Self { log, clock: Arc::new(SystemClock::new()) }
    }

    /// Returns the failure collector for a query with this plan. `others` are the running queries.
    pub(super) fn problems(&self, query: &str, plan: &Node, others: &[&StartedQuery]) -> Problems {
        let Some((topic, queue)) = &self.log else { return Problems::of(query) };
        // A query that reads the log could loop on its own failures, so they are counted but not logged.
        let queue = if reads(plan, topic, others) { sync_channel(0).0 } else { queue.clone() };
        Problems::logged(query, QueryLog::new(queue, Arc::clone(&self.clock)))
    }
}

/// Returns whether a plan reads a topic, directly or through other queries.
fn reads(plan: &Node, topic: &str, others: &[&StartedQuery]) -> bool {
    let mut made = BTreeSet::from([topic]);
    loop {
        let is_read = |plan: &Node| plan.topics().into_iter().any(|topic| made.contains(topic));
        let readers = others.iter().filter(|other| is_read(&other.query.plan));
        let sinks: Vec<&str> = readers.map(|reader| &*reader.query.sink.topic.name).collect();
        let count = made.len();
        if is_read(plan) {
            return true;
        }
        made.extend(sinks);
        if made.len() == count {
            return false;
        }
    }
}

fn create(topic: &str, replicas: i16, admin: &BlockingAdmin) -> Result<(), AdminError> {
    if topics::find(admin, topic)?.is_some() {
        return Ok(());
    }
    admin
        .create_topic_with_defaults(NewTopic::new(topic, 1).replication_factor(replicas), &Default::default())
}

fn start(topic: &str, producer: &BlockingProducer) -> std::io::Result<SyncSender<Problem>> {
    let (queue, problems) = sync_channel(QUEUE);
    let topic = Arc::from(topic);
    let producer = producer.clone();
    let thread = std::thread::Builder::new().name("processing log".to_owned());
    thread.spawn(move || write(&problems, &topic, &producer))?;
    Ok(queue)
}

/// Writes entries until every sender has been dropped.
fn write(problems: &Receiver<Problem>, topic: &Arc<str>, producer: &BlockingProducer) {
    for problem in problems {
        let record = ProducerRecord::new(Arc::clone(topic)).value(entry(&problem).to_string());
        if let Err(error) = producer.send(record.timestamp(problem.time_ms)) {
            tracing::warn!(%error, %topic, "cannot write to the processing log");
        }
    }
}

fn entry(problem: &Problem) -> Json {
    let place = problem.place.as_ref();
    let position = place.map(|place| place.position);
    let mut error = json!({
        "errorMessage": problem.message, "cause": [], "topic": place.map(|place| &*place.topic),
        "partition": position.map(|position| position.partition),
        "offset": position.map(|position| position.offset),
    });
    let mut logger = logger(&problem.query, problem.step);
    let (kind, name) = match &problem.kind {
        ProblemKind::Unreadable(part) => {
            error["target"] = (*part).into();
            error["recordB64"] = Json::Null;
            (0, "deserializationError")
        }
        ProblemKind::Row | ProblemKind::Notice => {
            error["record"] = Json::Null;
            (1, "recordProcessingError")
        }
        ProblemKind::Refused => {
            error = json!({ "errorMessage": problem.message });
            logger = format!("processing.{}", problem.query);
            (2, "productionError")
        }
        ProblemKind::Thread(thread) => {
            error = json!({ "errorMessage": problem.message, "threadName": thread, "cause": [] });
            logger = format!("processing.{}.ksql.logger.thread.exception.uncaught", problem.query);
            (4, "kafkaStreamsThreadError")
        }
    };
    let mut message = json!({
        "type": kind, "deserializationError": null, "recordProcessingError": null, "productionError": null,
        "serializationError": null, "kafkaStreamsThreadError": null,
    });
    message[name] = error;
    json!({ "level": "ERROR", "logger": logger, "time": problem.time_ms, "message": message })
}

/// Returns the statement that creates the processing log stream, or `None` if it is disabled.
pub(super) fn stream(config: &SqlServerConfig) -> Option<String> {
    let topic = config.log_topic.as_ref()?;
    let stream = config.log_stream.as_ref()?;
    let place = "`topic` VARCHAR, `partition` INT, `offset` BIGINT";
    Some(format!(
        "CREATE STREAM {stream} (logger VARCHAR, level VARCHAR, time BIGINT, message STRUCT<type INT, \
         deserializationError STRUCT<target VARCHAR, errorMessage VARCHAR, recordB64 VARCHAR, cause ARRAY<VARCHAR>, {place}>, \
         recordProcessingError STRUCT<errorMessage VARCHAR, record VARCHAR, cause ARRAY<VARCHAR>, {place}>, \
         productionError STRUCT<errorMessage VARCHAR>, \
         serializationError STRUCT<target VARCHAR, errorMessage VARCHAR, record VARCHAR, cause ARRAY<VARCHAR>, `topic` VARCHAR>, \
         kafkaStreamsThreadError STRUCT<errorMessage VARCHAR, threadName VARCHAR, cause ARRAY<VARCHAR>>>) \
         WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON');"
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tidemill_streams::RecordMetadata;

    use super::*;
    use crate::session::Session;

    #[test]
    fn direct_and_indirect_readers_of_the_log_are_detected() {
        let config = SqlServerConfig::new("localhost:9092").unwrap();
        let mut session = Session::new(&BTreeMap::new());
        session.execute(&stream(&config).unwrap()).unwrap();
        session
            .execute(
                "CREATE STREAM s (k INT KEY, v INT) WITH (kafka_topic='s', value_format='JSON');
                 CREATE STREAM plain AS SELECT * FROM s;
                 CREATE STREAM problems AS SELECT * FROM KSQL_PROCESSING_LOG;
                 CREATE STREAM copied AS SELECT * FROM problems;",
            )
            .unwrap();
        let others: Vec<&StartedQuery> = session.started().values().collect();
        for (sink, expected) in [("PLAIN", false), ("PROBLEMS", true), ("COPIED", true)] {
            let query = &others.iter().find(|other| &*other.query.sink.name == sink).unwrap().query;
            assert_eq!(reads(&query.plan, "default_ksql_processing_log", &others), expected, "{sink}");
        }
    }

    #[test]
    fn an_entry_has_the_columns_of_the_stream() {
        let config = SqlServerConfig::new("localhost:9092").unwrap();
        let mut session = Session::new(&BTreeMap::new());
        session.execute(&stream(&config).unwrap()).unwrap();
        let sources = session.sources();
        let source = &sources[0];
        assert_eq!((&*source.name, &*source.topic), ("KSQL_PROCESSING_LOG", "default_ksql_processing_log"));
        let place = RecordMetadata { topic: "clicks".into(), partition: 2, offset: 7 };
        let mut problem = Problem {
            query: "CSAS_O_1".into(),
            step: "Project",
            kind: ProblemKind::Row,
            message: "division by zero".to_owned(),
            place: Some(place.into()),
            time_ms: 5,
        };
        let row = |problem: &Problem| {
            let codec = session.value_codec("KSQL_PROCESSING_LOG").unwrap();
            let read = codec.decode(entry(problem).to_string().as_bytes()).unwrap().unwrap();
            serde_json::from_slice::<Json>(&read).unwrap()
        };
        let read = row(&problem);
        assert_eq!(read["LOGGER"], "processing.CSAS_O_1.Project");
        let error = &read["MESSAGE"]["RECORDPROCESSINGERROR"];
        assert_eq!(
            (&error["topic"], &error["partition"], &error["offset"]),
            (&json!("clicks"), &json!(2), &json!(7))
        );
        problem.kind = ProblemKind::Unreadable("key");
        let read = row(&problem);
        assert_eq!(read["MESSAGE"]["DESERIALIZATIONERROR"]["TARGET"], "key");
        assert!(read["MESSAGE"]["RECORDPROCESSINGERROR"].is_null());
        problem.kind = ProblemKind::Thread("copies".to_owned());
        let read = row(&problem);
        assert_eq!(read["MESSAGE"]["KAFKASTREAMSTHREADERROR"]["THREADNAME"], "copies");
    }
}
