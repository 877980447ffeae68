//! Sends bulk requests concurrently, preserving the order of operations on each document.
//!
//! ```text
//! write -> acquire permits (max.buffered.records) -> lane by document hash -> bulk request -> release permits
//! ```
//!
//! A flush acquires all permits, which succeeds once every operation has completed.

use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use tidemill_connect_api::ConnectorError;
use tidemill_environment::SeededRandom;
use tidemill_text::root_cause;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{JoinError, JoinSet};

use super::backoff::Backoff;
use super::bad_records::BadRecordReporter;
use super::bulk;
use super::config::{BulkConfig, OnBadRecord};
use super::conflicts::Conflicts;
use super::lane::{Lane, LaneProgress};
use super::operation::BulkOperation;
use crate::elasticsearch::client::{RequestError, SearchClient};

/// An operation takes one more permit for each multiple of this size.
const PERMIT_BYTES: usize = 16 * 1024;

/// Distributes operations over lanes. Dropping it aborts all requests.
pub(super) struct BulkWriter {
    lanes: Vec<(mpsc::Sender<BulkOperation>, Arc<Notify>)>,
    sending: JoinSet<Result<(), ConnectorError>>,
    room: BufferLimit,
    flush_timeout: Duration,
    has_failed: bool,
    pub(super) conflicts: Conflicts,
}

/// Limits the number of queued and in-flight operations.
#[derive(Clone)]
struct BufferLimit {
    free: Arc<Semaphore>,
    size: u32,
}

impl BufferLimit {
    /// Returns the number of permits that an operation takes.
    fn places(&self, operation: &BulkOperation) -> u32 {
        u32::try_from(1 + operation.lines.len() / PERMIT_BYTES).unwrap_or(u32::MAX).min(self.size)
    }

    /// Releases the permits of completed operations. A failed lane never releases its permits.
    fn free(&self, places: u32) {
        self.free.add_permits(places as usize);
    }
}

impl BulkWriter {
    /// Starts the lanes.
    pub(super) fn start(
        client: &Arc<SearchClient>,
        config: &BulkConfig,
        on_malformed: OnBadRecord,
        bad_records: &BadRecordReporter,
    ) -> Self {
        let size = config.max_buffered;
        let room = BufferLimit { free: Arc::new(Semaphore::new(size as usize)), size };
        let conflicts = Conflicts::default();
        let mut sending = JoinSet::new();
        let lanes = (0..config.max_in_flight).map(|_| {
            let (sender, inbox) = mpsc::channel(size as usize);
            let hurry = Arc::new(Notify::new());
            let sending_lane = SendingLane {
                inbox,
                hurry: Arc::clone(&hurry),
                lane: Lane::new(config.max_operations, config.max_bytes),
                linger: config.linger,
                backoff: Backoff::new(config.retry_backoff, config.max_retries),
                random: SeededRandom::new(rand::random()),
                client: Arc::clone(client),
                room: room.clone(),
                conflicts: conflicts.clone(),
                on_malformed,
                bad_records: bad_records.clone(),
            };
            sending.spawn(sending_lane.run());
            (sender, hurry)
        });
        let lanes = lanes.collect();
        Self { lanes, sending, room, flush_timeout: config.flush_timeout, has_failed: false, conflicts }
    }

    /// Queues an operation, waiting while the buffer is full.
    pub(super) async fn write(&mut self, operation: BulkOperation) -> Result<(), ConnectorError> {
        self.take(self.room.places(&operation)).await?.forget();
        let lane = usize::try_from(operation.document % self.lanes.len() as u64).unwrap_or_default();
        // The send fails only if the lane has exited; the next call returns its error.
        let _ = self.lanes[lane].0.try_send(operation);
        Ok(())
    }

    /// Waits until everything is written.
    pub(super) async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.lanes.iter().for_each(|(_, hurry)| hurry.notify_one());
        self.take(self.room.size).await.map(drop)
    }

    /// Sends completed operations again, and waits for them. No later operation on their documents may be pending.
    pub(super) async fn resend(&mut self, operations: Vec<BulkOperation>) -> Result<(), ConnectorError> {
        if operations.is_empty() {
            return Ok(());
        }
        for operation in operations {
            self.write(operation).await?;
        }
        self.flush().await
    }

    async fn take(&mut self, places: u32) -> Result<OwnedSemaphorePermit, ConnectorError> {
        if self.has_failed {
            return Err(ConnectorError::failed(
                "write documents",
                "the writer stopped after an earlier error",
            ));
        }
        let free = Arc::clone(&self.room.free).acquire_many_owned(places);
        let error = tokio::select! {
            biased;
            Some(ended) = self.sending.join_next() => ended_lane(ended),
            taken = tokio::time::timeout(self.flush_timeout, free) => match taken {
                Ok(Ok(permit)) => return Ok(permit),
                _ => ConnectorError::retriable(
                    "write all documents in time",
                    format!("timed out after {} ms (flush.timeout.ms)", self.flush_timeout.as_millis()),
                ),
            },
        };
        self.has_failed = true;
        Err(error)
    }
}

fn ended_lane(ended: Result<Result<(), ConnectorError>, JoinError>) -> ConnectorError {
    match ended {
        Ok(Err(error)) => error,
        Ok(Ok(())) => ConnectorError::retriable("write documents", "a bulk sender exited unexpectedly"),
        Err(panic) => ConnectorError::failed("write documents", panic),
    }
}

struct SendingLane {
    inbox: mpsc::Receiver<BulkOperation>,
    /// Signals a flush, which ends the linger time.
    hurry: Arc<Notify>,
    lane: Lane,
    linger: Duration,
    backoff: Backoff,
    random: SeededRandom,
    client: Arc<SearchClient>,
    room: BufferLimit,
    conflicts: Conflicts,
    on_malformed: OnBadRecord,
    bad_records: BadRecordReporter,
}

impl SendingLane {
    async fn run(mut self) -> Result<(), ConnectorError> {
        while self.fill().await {
            let LaneProgress { done, malformed, again, refused } = self.send().await?;
            if !done.is_empty() || !malformed.is_empty() {
                self.backoff.reset();
            }
            let places = done.iter().map(|operation| self.room.places(operation)).sum();
            // A flush must find the conflicts of all operations.
            self.conflicts.note_completed(done);
            self.room.free(places);
            for (operation, reason) in malformed {
                self.bad_records.report(self.on_malformed, &operation.origin, reason).await?;
                self.conflicts.note_malformed(&operation);
                self.room.free(self.room.places(&operation));
            }
            if let Some((operation, reason)) = refused {
                return Err(ConnectorError::failed(
                    format!("write the record of {}", operation.origin),
                    reason,
                )
                .of_topic(&operation.origin.partition.topic));
            }
            if let Some(reason) = again {
                let Some(pause) = self.backoff.next(&mut self.random) else {
                    return Err(ConnectorError::retriable(
                        "write documents, after max.retries attempts",
                        reason,
                    ));
                };
                tracing::debug!(?pause, "retrying bulk operations: {reason}");
                tokio::time::sleep(pause).await;
            }
        }
        Ok(())
    }

    /// Waits for operations to send. Returns false once the writer has been dropped.
    async fn fill(&mut self) -> bool {
        if self.lane.is_empty() {
            let Some(operation) = self.inbox.recv().await else { return false };
            self.lane.push(operation);
            let mut end = std::pin::pin!(tokio::time::sleep(self.linger));
            while !self.lane.is_full() {
                tokio::select! {
                    Some(operation) = self.inbox.recv() => self.lane.push(operation),
                    () = self.hurry.notified() => break,
                    () = &mut end => break,
                }
            }
        }
        while let Ok(operation) = self.inbox.try_recv() {
            self.lane.push(operation);
        }
        true
    }

    async fn send(&mut self) -> Result<LaneProgress, ConnectorError> {
        let body = self.lane.request();
        let again = |reason: String| LaneProgress { again: Some(reason), ..LaneProgress::default() };
        match self.client.call_with(Method::POST, bulk::PATH, Some(body), bulk::BulkResponse::parse).await {
            Ok(answer) => Ok(match answer.verdicts(&self.lane.sent()) {
                Some(verdicts) => self.lane.settle(verdicts),
                None => again("the bulk response does not match the request".to_owned()),
            }),
            Err(RequestError::Refused { status: 400, reason, .. }) if bulk::is_server_problem(&reason) => {
                Ok(again(reason))
            }
            Err(RequestError::Refused { status: 400 | 413, reason, .. }) => Ok(self.lane.halve(reason)),
            Err(error) if error.is_temporary() => {
                self.lane.narrow();
                Ok(again(root_cause(&error)))
            }
            Err(error) => Err(error.during("write documents")),
        }
    }
}
