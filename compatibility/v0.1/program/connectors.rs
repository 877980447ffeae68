//! A custom source connector and a custom sink connector on an embedded worker.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::{Arc, Mutex};

use tidemill_connect::{Worker, WorkerConfig};
use tidemill_connect_api::{
    BoxFuture, ConfigKey, ConfigType, Connector, ConnectorError, Datum, ErrantRecords, OffsetMap, Record,
    SafeOffsets, Schema, SchemaKind, SinkTask, SourceBatch, SourceOffset, SourceTask, StoredOffsets, Task,
    TaskContext, Value,
};

use super::{POLL, TIMEOUT, create_topics, eventually, properties};

type Outcome<'a, T> = BoxFuture<'a, Result<T, ConnectorError>>;

/// Produces the squares of the integers below `end`.
#[derive(Clone)]
struct Squares {
    topic: Arc<str>,
    next: i64,
    end: i64,
}

impl Connector for Squares {
    fn class(&self) -> &'static str {
        "example.SquaresSourceConnector"
    }

    fn version(&self) -> &'static str {
        "1"
    }

    fn keys(&self) -> &'static [ConfigKey] {
        const KEYS: &[ConfigKey] =
            &[ConfigKey::new("topic", ConfigType::String, "Target topic.").or("squares")];
        KEYS
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(self.clone()))
    }
}

fn offset_map(key: &str, value: i64) -> OffsetMap {
    OffsetMap::from_iter([(key.to_owned(), value.into())])
}

impl SourceTask for Squares {
    fn start(&mut self, context: TaskContext, offsets: Arc<dyn StoredOffsets>) -> Outcome<'_, ()> {
        self.topic = context.settings.text("topic").into();
        self.next = offsets.get(&offset_map("shard", 0)).map_or(0, |offset| offset["next"].as_i64().unwrap());
        Box::pin(async { Ok(()) })
    }

    fn poll(&mut self) -> Outcome<'_, SourceBatch> {
        Box::pin(async {
            if self.next == self.end {
                tidemill_client::sleep(POLL).await;
                return Ok(SourceBatch::default());
            }
            let schema = Schema::of_fields([("square", Schema::new(SchemaKind::Int64))]);
            let record = Record {
                topic: self.topic.clone(),
                partition: None,
                key: Datum::NULL,
                value: Datum::new(Arc::new(schema), Value::Struct(vec![Value::Int64(self.next * self.next)])),
                headers: Vec::new(),
                timestamp: None,
                origin: None,
            };
            self.next += 1;
            let partition = Arc::new(offset_map("shard", 0));
            let offset = SourceOffset { partition, offset: offset_map("next", self.next) };
            Ok(SourceBatch { records: vec![record], offsets: vec![offset] })
        })
    }
}

/// Collects the offset and the field `square` of each record.
#[derive(Clone, Default)]
struct Collector(Arc<Mutex<Vec<(i64, i64)>>>);

impl Connector for Collector {
    fn class(&self) -> &'static str {
        "example.CollectorSinkConnector"
    }

    fn version(&self) -> &'static str {
        "1"
    }

    fn keys(&self) -> &'static [ConfigKey] {
        &[]
    }

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(self.clone()))
    }
}

impl SinkTask for Collector {
    fn start(&mut self, _context: TaskContext, _errant: Arc<dyn ErrantRecords>) -> Outcome<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn put(&mut self, records: Vec<Record>) -> Outcome<'_, ()> {
        for record in records {
            let square = record.value.field("square").and_then(Value::as_integer).unwrap();
            self.0.lock().unwrap().push((record.origin.unwrap().offset, square));
        }
        Box::pin(async { Ok(()) })
    }

    fn flush(&mut self) -> Outcome<'_, SafeOffsets> {
        Box::pin(async { Ok(SafeOffsets::All) })
    }
}

/// Returns whether the worker accepted the configuration.
fn put_connector(worker: &Worker, name: &str, config: &str) -> bool {
    let (address, length) = (worker.address(), config.len());
    let mut connection = TcpStream::connect(address).unwrap();
    connection.set_read_timeout(Some(TIMEOUT)).unwrap();
    let request = format!(
        "PUT /connectors/{name}/config HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\
         Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{config}"
    );
    connection.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response.starts_with("HTTP/1.1 20")
}

/// Runs both connectors on a worker, then on a second worker that resumes from their offsets.
pub fn source_and_sink(bootstrap: &str) {
    create_topics(bootstrap, &["squares"], 1);
    let collector = Collector::default();
    let start = |end| {
        let config = WorkerConfig::from_properties(&properties(&[
            ("bootstrap.servers", bootstrap),
            ("listeners", "http://127.0.0.1:0"),
            ("value.converter", "org.apache.kafka.connect.json.JsonConverter"),
            ("offset.storage.partitions", "1"),
            ("status.storage.partitions", "1"),
        ]));
        let source = Squares { topic: "".into(), next: 0, end };
        Worker::builder(config.unwrap()).plugin(source).plugin(collector.clone()).start().unwrap()
    };
    let worker = start(3);
    let source = r#"{"connector.class": "example.SquaresSourceConnector"}"#;
    let sink = r#"{"connector.class": "example.CollectorSinkConnector", "topics": "squares"}"#;
    eventually(true, || put_connector(&worker, "source", source));
    eventually(true, || put_connector(&worker, "sink", sink));
    eventually(vec![(0, 0), (1, 1), (2, 4)], || collector.0.lock().unwrap().clone());
    worker.shutdown();
    let worker = start(5);
    eventually(vec![(0, 0), (1, 1), (2, 4), (3, 9), (4, 16)], || collector.0.lock().unwrap().clone());
    worker.shutdown();
}
