//! The Postgres sink task. It starts writing records as soon as it receives them, without waiting for a full
//! batch.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_connect_api::SinkTarget;
use tidemill_connect_api::TargetKind;
use tidemill_connect_api::{
    BoxFuture, ConnectorError, ErrantRecords, Record, SafeOffsets, SinkTask, TaskContext, TopicPartition,
};

use super::batch_builder::BatchBuilder;
use super::connector::CompatibleConnector;
use super::database::Database;
use crate::postgres::connection::failure;

pub(super) struct TableWriter {
    dialect: &'static CompatibleConnector,
    /// Set by `start`.
    running: Option<BatchBuilder>,
}

impl TableWriter {
    /// Creates a task that has not been started.
    pub(super) fn new(dialect: &'static CompatibleConnector) -> Self {
        Self { dialect, running: None }
    }

    /// Waits for all pending writes, then returns the database.
    async fn settled(&mut self) -> Result<&mut Database, ConnectorError> {
        self.running.as_mut().expect("the task was started").writer.settled().await
    }
}

impl SinkTask for TableWriter {
    fn start(
        &mut self,
        context: TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            self.running = Some(BatchBuilder::open(self.dialect, &context, errant).await?);
            Ok(())
        })
    }

    fn open<'a>(
        &'a mut self,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, i64>, ConnectorError>> {
        Box::pin(async move {
            let Database { connection, offsets: Some(offsets), .. } = self.settled().await? else {
                return Ok(BTreeMap::new());
            };
            let taken = offsets.take(connection, partitions, 0).await;
            let taken = taken.map_err(|error| failure("read offsets from __connect_offsets", error))?;
            let offset = |(TopicPartition { topic, partition }, offset): (&TopicPartition, &i64)| {
                format!("{topic}-{partition}:{offset}")
            };
            let offsets = taken.iter().map(offset).collect::<Vec<_>>().join(",");
            tracing::info!(offsets, "resuming from the offsets stored in the database");
            Ok(taken)
        })
    }

    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move { self.running.as_mut().expect("put is called after start").put(&records).await })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> {
        Box::pin(async {
            self.running.as_mut().expect("the task was started").writer.flush().await?;
            Ok(SafeOffsets::All)
        })
    }

    fn close<'a>(
        &'a mut self,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async move {
            // Writes may still be pending after the partitions were reassigned. The epochs fence them.
            if let Some(offsets) = &mut self.settled().await?.offsets {
                offsets.leave(partitions);
            }
            Ok(())
        })
    }

    fn warnings(&self) -> Vec<String> {
        let running = self.running.iter().filter(|running| running.options.kind() != TargetKind::Stream);
        running
            .flat_map(|running| {
                running.targets.collisions().into_iter().chain(running.mirrors.rounded.warnings())
            })
            .collect()
    }

    fn target(&mut self) -> Option<&mut dyn SinkTarget> {
        Some(self.running.as_mut()?)
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(running) = self.running.take() {
                running.writer.close().await;
            }
        })
    }
}
