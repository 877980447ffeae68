//! What the worker runs: it begins to write whatever it is given at once, because nobody knows when more will come.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_connect_api::{
    BoxFuture, ConnectorError, ErrantRecords, Record, SafeOffsets, SinkTask, TaskContext, TopicPartition,
};

use super::connector::Dialect;
use super::database::Database;
use super::preparation::Preparation;
use crate::postgres::connection::failure;

/// See the module.
pub(super) struct TableWriter {
    dialect: &'static Dialect,
    /// There from the start on.
    running: Option<Preparation>,
}

impl TableWriter {
    /// Makes a task that is not started.
    pub(super) fn new(dialect: &'static Dialect) -> Self {
        Self { dialect, running: None }
    }

    /// Returns the database when everything is written.
    async fn settled(&mut self) -> Result<&mut Database, ConnectorError> {
        self.running.as_mut().expect("a task is started first").writer.settled().await
    }
}

impl SinkTask for TableWriter {
    fn start(
        &mut self,
        context: TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            self.running = Some(Preparation::open(self.dialect, &context, errant).await?);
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
            let taken = offsets.take(connection, partitions).await;
            let taken = taken.map_err(|error| failure("read offsets from __connect_offsets", error))?;
            tracing::info!(partitions = ?taken, "goes on where the database says, not the consumer group");
            Ok(taken)
        })
    }

    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(
            async move { self.running.as_mut().expect("records come after the start").put(&records).await },
        )
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> {
        Box::pin(async {
            self.settled().await?;
            Ok(SafeOffsets::All)
        })
    }

    fn close<'a>(
        &'a mut self,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async move {
            // There may be something to write still if others have the partitions already: the offsets know that.
            if let Some(offsets) = &mut self.settled().await?.offsets {
                offsets.leave(partitions);
            }
            Ok(())
        })
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(running) = self.running.take() {
                running.writer.close().await;
            }
        })
    }
}
