//! Tests of tasks that exceed `tidemill.task.call.timeout.ms`.

use std::sync::Arc;

use serde_json::json;
use tidemill_connect_api::{
    BoxFuture, ConfigKey, Connector, ConnectorError, ErrantRecords, Record, SafeOffsets, SinkTask, Task,
    TaskContext,
};
use tidemill_testkit::wait_until;
use tokio::sync::Semaphore;

use crate::worker::Connect;

type Outcome<'a, T> = BoxFuture<'a, Result<T, ConnectorError>>;

/// A sink whose `flush` returns only after the semaphore is closed. Each task holds a reference to the semaphore.
struct BlockedSink(Arc<Semaphore>);

impl Connector for BlockedSink {
    fn class(&self) -> &'static str {
        "example.BlockedSinkConnector"
    }

    fn version(&self) -> &'static str {
        "1"
    }

    fn keys(&self) -> &'static [ConfigKey] {
        &[]
    }

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(Self(Arc::clone(&self.0))))
    }
}

impl SinkTask for BlockedSink {
    fn start(&mut self, _context: TaskContext, _errant: Arc<dyn ErrantRecords>) -> Outcome<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn put(&mut self, _records: Vec<Record>) -> Outcome<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn flush(&mut self) -> Outcome<'_, SafeOffsets> {
        Box::pin(async {
            self.0.acquire().await.unwrap_err();
            Ok(SafeOffsets::All)
        })
    }
}

#[test]
fn a_sink_that_is_stuck_in_flush_fails_and_does_not_commit_later() {
    let semaphore = Arc::new(Semaphore::new(0));
    let mut connect = Connect::start();
    connect.plugins.push(Arc::new(BlockedSink(Arc::clone(&semaphore))));
    connect.properties.insert("tidemill.task.call.timeout.ms".to_owned(), "1000".to_owned());
    connect.restart();
    let references_without_task = Arc::strong_count(&semaphore);
    connect.broker.create_topic("orders", 1);
    connect.send("orders", &[("", "a"), ("", "b")]);
    connect.create("sink", &json!({ "connector.class": "example.BlockedSinkConnector", "topics": "orders" }));
    connect.wait_for_status("sink", "FAILED", "did not return from flush");

    semaphore.close();
    wait_until("the abandoned thread has ended", || Arc::strong_count(&semaphore) == references_without_task);
    let offsets = connect.get("/connectors/sink/offsets");
    let committed = offsets["offsets"][0]["offset"]["kafka_offset"].as_i64();
    assert!(committed.is_none_or(|offset| offset == 0), "{offsets}");
}
