//! Writes batches in a background task, so that the next records are consumed and encoded while the database
//! works. Queued batches are merged into one transaction.

use std::sync::Arc;

use sqlx::Connection;
use tidemill_connect_api::{ConnectorError, ErrantRecords};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::batch::Batch;
use super::database::Database;

/// Capacity of the batch queue.
const MAX_WAITING: usize = 16;

/// The handle to the background writes, which are aborted on drop.
pub(super) struct BatchWriter {
    /// Present while idle. `None` during writes and after a failure.
    database: Option<Database>,
    writing: Option<WriterTask>,
    max_rows: usize,
    errant: Arc<dyn ErrantRecords>,
}

/// A background task that owns the database until its channel is closed.
struct WriterTask {
    batches: mpsc::Sender<Batch>,
    task: JoinSet<Result<Database, ConnectorError>>,
}

impl BatchWriter {
    /// Creates a writer whose transactions hold at most `max_rows` records.
    pub(super) fn new(database: Database, max_rows: usize, errant: Arc<dyn ErrantRecords>) -> Self {
        Self { database: Some(database), writing: None, max_rows, errant }
    }

    /// Queues a batch of at most `max_rows` records, waiting while the queue is full. An error may belong to
    /// an earlier batch.
    pub(super) async fn write(&mut self, batch: Batch) -> Result<(), ConnectorError> {
        if batch.len() == 0 {
            return Ok(());
        }
        if let Some(database) = self.database.take() {
            let (batches, waiting) = mpsc::channel(MAX_WAITING);
            let mut task = JoinSet::new();
            task.spawn(write_all(database, waiting, self.max_rows, Arc::clone(&self.errant)));
            self.writing = Some(WriterTask { batches, task });
        }
        let is_taken = match &self.writing {
            Some(writing) => writing.batches.send(batch).await.is_ok(),
            None => false,
        };
        if is_taken { Ok(()) } else { self.settled().await.map(drop) }
    }

    /// Waits for all pending writes, then returns the database.
    pub(super) async fn settled(&mut self) -> Result<&mut Database, ConnectorError> {
        if let Some(WriterTask { batches, mut task }) = self.writing.take() {
            drop(batches);
            let ended = task.join_next().await.expect("the set has one task");
            let ended = ended.unwrap_or_else(|panic| Err(ConnectorError::failed("write rows", panic)));
            self.database = Some(ended?);
        }
        let gone = || ConnectorError::retriable("write rows", "the writer stopped after an earlier error");
        self.database.as_mut().ok_or_else(gone)
    }

    /// Waits for all pending writes, and commits their group. After a failed commit no later flush succeeds, because the
    /// rows are gone.
    pub(super) async fn flush(&mut self) -> Result<(), ConnectorError> {
        let committed = self.settled().await?.commit_group().await;
        committed.inspect_err(|_| self.database = None)
    }

    /// Waits for all pending writes and closes the connection.
    pub(super) async fn close(mut self) {
        if self.settled().await.is_ok()
            && let Some(Database { connection, .. }) = self.database
        {
            // The server detects the disconnect even if this fails.
            drop(connection.close().await);
        }
    }
}

async fn write_all(
    mut database: Database,
    mut waiting: mpsc::Receiver<Batch>,
    max_rows: usize,
    errant: Arc<dyn ErrantRecords>,
) -> Result<Database, ConnectorError> {
    let mut next = waiting.recv().await;
    while let Some(mut batch) = next.take() {
        while next.is_none()
            && let Ok(more) = waiting.try_recv()
        {
            if batch.has_room(&more, max_rows) {
                batch.append(more);
            } else {
                next = Some(more);
            }
        }
        database.write(batch, &*errant).await?;
        if next.is_none() {
            next = waiting.recv().await;
        }
    }
    Ok(database)
}
