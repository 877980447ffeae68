//! The Postgres source task: takes a snapshot if one is due, then streams changes (`replication::streaming`).
//!
//! The handover rule: a slot's exported snapshot contains exactly the transactions that committed before the slot's
//! consistent point. The snapshot is therefore read when the stream is at that LSN, and streaming continues from it.
//!
//! ```text
//! first start: create the slot -> read its snapshot -> stream
//! interrupted: create a temporary slot -> stream up to its LSN -> read the rest of its snapshot -> stream
//! ```
//!
//! A blocking snapshot, for a signal or a repair, takes the second path. Invariants:
//!
//! * No change is streamed while the rows of such a snapshot are read, so a row of the snapshot is never older than
//!   the previous record for that row, even after an interruption.
//! * A source offset is emitted only between transactions, and after the records that it covers. It includes the
//!   snapshot's progress until the last row has been emitted.
//! * The LSN confirmed to the slot never exceeds `stored_lsn`, so the server keeps the WAL that a restart needs.

use std::sync::Arc;
use std::time::Duration;

use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::TableSource;
use tidemill_connect_api::{
    BoxFuture, ConnectorError, Gauges, OffsetMap, SourceBatch, SourceOffset, SourceTask, StoredOffsets,
    TaskContext,
};
use tidemill_environment::{Clock, SystemClock};
use tokio::task::JoinHandle;

use super::boundaries::{Boundaries, current_lsn};
use super::catalog::SourceCatalog;
use super::config::options::SourceOptions;
use super::drift::{DriftChecker, DriftTracker};
use super::events::table::TableSchema;
use super::position::{SnapshotPosition, SourcePosition};
use super::replication::changes::ChangeDecoder;
use super::replication::connection::{ChangeStream, PARAMETERS, SlotPersistence, export_snapshot};
use super::replication::slot_guard::{SlotGuard, SlotUsage};
use super::snapshot::incremental::IncrementalSnapshots;
use super::snapshot::reader::Snapshot;
use super::snapshot::rows::RowReader;
use super::start_plan;
use super::start_plan::StartPlan;
use crate::postgres::connection::failure;

/// Maximum time that a poll blocks.
pub(super) const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// A migration can hold a lock for hours, and the worker fails a task whose call lasts for minutes. A lock timeout
/// ends the call instead.
const LOCK_TIMEOUT: &str = "30s";
/// The status reports the creation of a slot once it has lasted this long.
const SLOW_OPENING: Duration = Duration::from_secs(30);

/// The source task.
#[derive(Default)]
pub(super) struct DatabaseReader {
    /// Set by `start`.
    running: Option<StartedSource>,
}

/// The state of a started task.
pub(super) struct StartedSource {
    pub(super) options: Arc<SourceOptions>,
    pub(super) catalog: SourceCatalog,
    partition: Arc<OffsetMap>,
    pub(super) gauges: Arc<dyn Gauges>,
    pub(super) clock: SystemClock,
    pub(super) phase: SourcePhase,
    pub(super) changes: ChangeDecoder,
    /// An event held back until the current incremental snapshot chunk arrives, or until a lock is released.
    pub(super) held: Option<ReplicationEvent>,
    /// The action for the held event that is blocked by a table lock.
    pub(super) locked_action: Option<String>,
    /// The progress of the pending or running snapshot.
    pub(super) snapshot: Option<SnapshotPosition>,
    pub(super) incremental: IncrementalSnapshots,
    pub(super) drift: DriftTracker,
    pub(super) checker: DriftChecker,
    pub(super) boundaries: Boundaries,
    /// The connector's name.
    pub(super) name: String,
    guard: SlotGuard,
    /// The LSN of the committed source offset, or the consistent point of a slot that this task has created.
    stored_lsn: u64,
    /// The LSN of the last source offset that the streaming phase returned to the worker.
    pub(super) emitted_lsn: u64,
    /// When that offset was returned, on the monotonic clock.
    pub(super) emitted_at: Duration,
    /// Whether to return a source offset at the next opportunity.
    pub(super) is_offset_due: bool,
    pub(super) heartbeat: Duration,
    /// Number of records emitted while streaming.
    pub(super) events: usize,
}

/// The phase of a task.
pub(super) enum SourcePhase {
    /// Waits for slot creation, which blocks until running transactions finish. If `lsn` is set, changes from
    /// there up to the new slot must be streamed first.
    Opening {
        opening: JoinHandle<Result<SlotSnapshot, ConnectorError>>,
        lsn: Option<u64>,
        waited: Duration,
    },
    /// Streams changes, up to the LSN of the snapshot `next` if there is one.
    Changes {
        stream: ChangeStream,
        next: Option<Snapshot>,
    },
    Rows(RowReader),
    /// Idle: the snapshot is complete and streaming is disabled.
    Rest,
}

/// A new slot's consistent point, and the snapshot taken at it.
pub(super) struct SlotSnapshot {
    lsn: u64,
    snapshot: Option<Snapshot>,
}

impl SourceTask for DatabaseReader {
    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            self.running = Some(StartedSource::start(context, offsets.as_ref()).await?);
            Ok(())
        })
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            let Some(running) = &mut self.running else { return Ok(SourceBatch::default()) };
            running.changes.records.now_ms = running.clock.now().wall_ms;
            running.watch_slot().await?;
            match &running.phase {
                SourcePhase::Opening { .. } => running.open().await,
                SourcePhase::Changes { .. } => running.read_changes().await,
                SourcePhase::Rows(_) => running.read_rows().await,
                SourcePhase::Rest => {
                    tokio::time::sleep(POLL_TIMEOUT).await;
                    Ok(SourceBatch::default())
                }
            }
        })
    }

    fn committed<'a>(&'a mut self, offsets: &'a [SourceOffset]) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async {
            let Some(running) = &mut self.running else { return Ok(()) };
            for position in offsets.iter().filter_map(|stored| SourcePosition::read(&stored.offset)) {
                running.stored_lsn = running.stored_lsn.max(position.lsn);
            }
            if let SourcePhase::Changes { stream, .. } = &running.phase {
                stream.confirm(running.stored_lsn);
            }
            Ok(())
        })
    }

    fn tables(&mut self) -> Option<&mut dyn TableSource> {
        Some(self.running.as_mut()?)
    }

    fn warnings(&self) -> Vec<String> {
        let Some(running) = &self.running else { return Vec::new() };
        let mut warnings = running.drift_warnings();
        if matches!(running.phase, SourcePhase::Opening { waited, .. } if waited >= SLOW_OPENING) {
            warnings.push(
                "nothing is captured at present, because a new replication slot or snapshot waits for open transactions \
                 on the server. Find them in pg_stat_activity, by xact_start"
                    .to_owned(),
            );
        }
        warnings.extend(running.locked_action.iter().map(|action| {
            format!(
                "nothing is captured at present, because another session holds a lock and the source must {action}. Find \
                 that session in pg_locks; capture continues when it releases the lock"
            )
        }));
        warnings
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let Some(mut running) = self.running.take() else { return };
            match running.phase {
                SourcePhase::Opening { opening, .. } => opening.abort(),
                SourcePhase::Changes { stream, .. } => stream.close().await,
                SourcePhase::Rows(_) | SourcePhase::Rest => {}
            }
            if running.options.drops_slot
                && let Err(error) = running.catalog.drop_slot(&running.options.slot).await
            {
                tracing::warn!(slot = running.options.slot, "cannot drop the slot: {error}");
            }
        })
    }
}

impl StartedSource {
    async fn start(context: TaskContext, offsets: &dyn StoredOffsets) -> Result<Self, ConnectorError> {
        let options = SourceOptions::of_task(&context.settings).await?;
        let parameters = [PARAMETERS.as_slice(), &[("lock_timeout", LOCK_TIMEOUT)]].concat();
        let connection = options.server.connect(&options.application_name(), &parameters).await;
        let connection = connection.map_err(|error| failure("connect to the database", error))?;
        let mut catalog = SourceCatalog::new(connection, &options).await?;
        let partition = Arc::new(SourcePosition::partition(&options.prefix));
        let position = offsets.get(&partition).as_ref().and_then(SourcePosition::read);
        let mut drift = DriftTracker::load(&options, offsets, position.as_ref());
        let incremental = position.as_ref().map(|position| position.incremental.clone()).unwrap_or_default();
        let stored_lsn = position.as_ref().map_or(0, |position| position.lsn);
        let start = start_plan::prepare(&mut catalog, &options, position, &drift).await?;
        let mut checker = DriftChecker::new(&options);
        if let StartPlan::Resume { lsn, .. } = start.plan {
            drift.compare_timelines(&mut catalog.connection, lsn).await?;
        }
        drift.start(checker.first_observation(&drift, &start).await?, &start);
        tracing::info!(slot = options.slot, plan = %start.plan, "starting Postgres source");
        let mut boundaries = Boundaries::default();
        if let StartPlan::Resume { .. } = start.plan {
            boundaries.repeated_until = current_lsn(&mut catalog.connection).await?;
        }
        let (phase, lsn, snapshot) = match start.plan {
            StartPlan::Rest => {
                boundaries.note_snapshot(SystemClock::new().now().wall_ms);
                (SourcePhase::Rest, stored_lsn, None)
            }
            StartPlan::CreateSlot { snapshot } => {
                (SourcePhase::create(&options, snapshot.clone()), 0, snapshot)
            }
            StartPlan::Resume { lsn, snapshot: Some(snapshot) } => {
                (SourcePhase::catch_up(&options, snapshot.clone(), lsn), lsn, Some(snapshot))
            }
            StartPlan::Resume { lsn, snapshot: None } => {
                (SourcePhase::changes(&options, lsn, lsn).await?, lsn, None)
            }
        };
        Ok(Self {
            changes: ChangeDecoder::new(Arc::clone(&options), lsn),
            incremental: IncrementalSnapshots::new(&options, incremental),
            drift,
            checker,
            boundaries,
            name: context.id.rsplit_once('-').map_or(context.id.as_str(), |(name, _)| name).to_owned(),
            options,
            catalog,
            partition,
            gauges: context.gauges,
            clock: SystemClock::new(),
            phase,
            held: None,
            locked_action: None,
            snapshot,
            guard: SlotGuard::default(),
            stored_lsn: lsn,
            emitted_lsn: lsn,
            emitted_at: Duration::ZERO,
            is_offset_due: false,
            heartbeat: Duration::ZERO,
            events: 0,
        })
    }

    /// Checks the replication slot every `status.update.interval.ms`.
    async fn watch_slot(&mut self) -> Result<(), ConnectorError> {
        let use_of_slot = match &self.phase {
            // The slot may not exist yet.
            SourcePhase::Opening { .. } => return Ok(()),
            SourcePhase::Changes { .. } => SlotUsage::Reads,
            SourcePhase::Rows(_) => SlotUsage::Needs,
            SourcePhase::Rest => SlotUsage::None,
        };
        if self.guard.is_due(self.clock.now().monotonic, &self.options) {
            let catalog = &mut self.catalog;
            let gauges = self.gauges.as_ref();
            self.guard.look(catalog, &self.options, use_of_slot, gauges).await?;
        }
        Ok(())
    }

    /// Waits for the slot, then enters the snapshot or streaming phase.
    async fn open(&mut self) -> Result<SourceBatch, ConnectorError> {
        let SourcePhase::Opening { opening, lsn, waited } = &mut self.phase else {
            return Ok(SourceBatch::default());
        };
        let Ok(opened) = tokio::time::timeout(POLL_TIMEOUT, opening).await else {
            *waited += POLL_TIMEOUT;
            return Ok(SourceBatch::default());
        };
        let opened = opened.map_err(|error| ConnectorError::failed("create a replication slot", error))?;
        let lsn = *lsn;
        let SlotSnapshot { lsn: slot_lsn, snapshot } = opened?;
        let begin = lsn.unwrap_or(slot_lsn);
        if lsn.is_none() {
            self.stored_lsn = slot_lsn;
            self.changes.skip_to(slot_lsn);
            self.boundaries.note_snapshot(self.clock.now().wall_ms);
        }
        if let (Some(position), Some(snapshot)) = (&mut self.snapshot, &snapshot) {
            position.since.get_or_insert(snapshot.since);
        }
        match (lsn, snapshot) {
            (None, Some(snapshot)) => self.begin_rows(snapshot),
            (_, next) => {
                let stream = ChangeStream::open(&self.options, begin, self.stored_lsn).await?;
                self.phase = SourcePhase::Changes { stream, next };
            }
        }
        Ok(SourceBatch { records: Vec::new(), offsets: self.offsets(begin) })
    }

    /// Enters the snapshot phase, once the stream has reached the snapshot's LSN.
    pub(super) fn begin_rows(&mut self, snapshot: Snapshot) {
        self.gauges.set("SnapshotRunning", 1.0);
        self.gauges.set("SnapshotCompleted", 0.0);
        self.gauges.set("TotalTableCount", snapshot.tables as f64);
        let now = self.clock.now();
        self.boundaries.note_snapshot(now.wall_ms);
        self.phase = SourcePhase::Rows(RowReader::new(snapshot, now.wall_ms, now.monotonic));
    }

    /// Returns the next snapshot records. After the last, switches to streaming.
    async fn read_rows(&mut self) -> Result<SourceBatch, ConnectorError> {
        let SourcePhase::Rows(rows) = &mut self.phase else { return Ok(SourceBatch::default()) };
        let lsn = rows.lsn();
        let replaces = |table: &TableSchema| self.options.is_exact || self.drift.is_copying(&table.name);
        let Ok(read) =
            tokio::time::timeout(POLL_TIMEOUT, rows.read(&mut self.changes.records, replaces)).await
        else {
            return Ok(SourceBatch::default());
        };
        let read = read?;
        let now = self.clock.now().monotonic;
        self.gauges.set("RemainingTableCount", rows.progress.remaining_tables as f64);
        self.gauges.set("RowsScanned", rows.count() as f64);
        self.gauges.set("SnapshotDurationInSeconds", rows.progress.duration(now).as_secs_f64());
        let Some(next) = read else {
            tracing::info!("snapshot completed: {}", rows.progress.report(now));
            self.snapshot = None;
            self.drift.end_snapshot();
            self.gauges.set("SnapshotRunning", 0.0);
            self.gauges.set("SnapshotCompleted", 1.0);
            self.phase = if self.options.snapshot.mode.has_changes {
                SourcePhase::changes(&self.options, lsn, self.stored_lsn).await?
            } else {
                SourcePhase::Rest
            };
            return Ok(SourceBatch { records: Vec::new(), offsets: self.offsets(lsn) });
        };
        if rows.progress.is_due(now) {
            tracing::info!("snapshot progress: {}", rows.progress.report(now));
        }
        let mut offsets = Vec::new();
        if let (Some(next), Some(snapshot)) = (next, &mut self.snapshot) {
            snapshot.next = Some(next);
            offsets = self.offsets(lsn);
        }
        Ok(SourceBatch { records: self.changes.take().0, offsets })
    }

    /// Returns the source offset for `lsn`, including snapshot progress, after the checkpoints that have changed.
    pub(super) fn offsets(&mut self, lsn: u64) -> Vec<SourceOffset> {
        let mut offsets = self.drift.take_checkpoints(lsn);
        let position = SourcePosition {
            lsn,
            snapshot: self.snapshot.clone(),
            incremental: self.incremental.position().clone(),
            generation: self.drift.generation(),
        };
        offsets.push(SourceOffset { partition: Arc::clone(&self.partition), offset: position.offset() });
        offsets
    }
}

impl SourcePhase {
    /// Creates the slot and, if `snapshot` is set, opens its exported snapshot.
    fn create(options: &Arc<SourceOptions>, snapshot: Option<SnapshotPosition>) -> Self {
        let options = Arc::clone(options);
        let opening = async move {
            let exported = export_snapshot(&options, &options.slot, SlotPersistence::Persistent).await?;
            let lsn = exported.lsn;
            let snapshot = match snapshot {
                Some(from) => Some(Snapshot::open(&options, exported, &from).await?),
                None => None,
            };
            Ok(SlotSnapshot { lsn, snapshot })
        };
        Self::Opening { opening: tokio::spawn(opening), lsn: None, waited: Duration::ZERO }
    }

    /// Creates a temporary slot for a new snapshot, which is read after streaming from `lsn` up to it.
    pub(super) fn catch_up(options: &Arc<SourceOptions>, from: SnapshotPosition, lsn: u64) -> Self {
        let options = Arc::clone(options);
        let opening = async move {
            let slot: String = options.slot.chars().take(58).chain("_rows".chars()).collect();
            let exported = export_snapshot(&options, &slot, SlotPersistence::Temporary).await?;
            let snapshot = Snapshot::open(&options, exported, &from).await?;
            Ok(SlotSnapshot { lsn: snapshot.lsn, snapshot: Some(snapshot) })
        };
        Self::Opening { opening: tokio::spawn(opening), lsn: Some(lsn), waited: Duration::ZERO }
    }

    async fn changes(options: &SourceOptions, lsn: u64, stored_lsn: u64) -> Result<Self, ConnectorError> {
        Ok(Self::Changes { stream: ChangeStream::open(options, lsn, stored_lsn).await?, next: None })
    }
}
