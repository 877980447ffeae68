//! A custom source connector on an embedded worker. It writes a counter to a topic once per second.
//!
//! ```text
//! cargo run --example clock -p tidemill-connect -- localhost:9092
//! curl -X PUT localhost:8083/connectors/clock/config -H 'Content-Type: application/json' \
//!     -d '{"connector.class":"Clock","topic":"seconds"}'
//! ```

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect::{Worker, WorkerConfig};
use tidemill_connect_api::{
    BoxFuture, ConfigKey, ConfigType, Connector, ConnectorError, Datum, OffsetMap, Record, SourceBatch,
    SourceOffset, SourceTask, StoredOffsets, Task, TaskContext, Value,
};

struct Clock;

#[derive(Default)]
struct ClockTask {
    topic: Arc<str>,
    partition: Arc<OffsetMap>,
    seconds: i64,
}

impl Connector for Clock {
    fn class(&self) -> &'static str {
        "com.example.ClockConnector"
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        const KEYS: &[ConfigKey] = &[ConfigKey::new("topic", ConfigType::String, "The topic to write to.")];
        KEYS
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::<ClockTask>::default())
    }
}

impl SourceTask for ClockTask {
    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        self.topic = context.settings.text("topic").into();
        let stored = offsets.get(&self.partition).and_then(|offset| offset.get("seconds")?.as_i64());
        self.seconds = stored.unwrap_or_default();
        Box::pin(std::future::ready(Ok(())))
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            self.seconds += 1;
            let value = Datum::schemaless(Value::Int64(self.seconds));
            let offset = OffsetMap::from_iter([("seconds".to_owned(), self.seconds.into())]);
            Ok(SourceBatch {
                records: vec![Record::new(Arc::clone(&self.topic), value)],
                offsets: vec![SourceOffset { partition: Arc::clone(&self.partition), offset }],
            })
        })
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let brokers = std::env::args().nth(1).unwrap_or_else(|| "localhost:9092".to_owned());
    let worker = Worker::builder(WorkerConfig::new(&brokers)?).plugin(Clock).start()?;
    println!("http://{}/connectors", worker.address());
    loop {
        std::thread::park();
    }
}
