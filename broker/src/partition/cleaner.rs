//! The log cleaner threads: select logs for compaction, throttle I/O and handle failures.
//!
//! Each thread takes the dirtiest eligible log that no other thread is compacting, and backs off when there
//! is none. A storage error is retried in the next round. Any other error or a panic marks only that
//! partition as uncleanable until the broker restarts.

use std::collections::HashSet;
use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_log::{
    CompactionError, CompactionOptions, CompactionReport, CompactionState, KeyMapOptions, MaintenanceError,
    Replaced, Storage,
};

use super::cleaner_checkpoint::{self, CleanedOffsets};
use super::io_pace::{CONFIG_POLL, IoPace};
use super::partition::{Partition, PartitionId};
use crate::broker_state::BrokerState;
use crate::config::background_config::CleanerConfig;
use crate::error_chain::chain;

/// Minimum backoff between checks for work.
const MIN_BACKOFF: Duration = Duration::from_millis(10);

/// Why a pass over a partition ended early.
#[derive(Debug, thiserror::Error)]
enum PassError {
    #[error(transparent)]
    Compaction(#[from] CompactionError),
    #[error(transparent)]
    Log(#[from] MaintenanceError),
}

/// State shared by the cleaner threads.
pub(crate) struct Cleaner {
    broker: Arc<BrokerState>,
    pace: Arc<IoPace>,
    seed: u128,
    checkpoint_path: PathBuf,
    progress: Mutex<CleanerProgress>,
}

#[derive(Default)]
struct CleanerProgress {
    /// Partitions that are being compacted.
    busy: HashSet<PartitionId>,
    /// Partitions whose compaction failed.
    uncleanable: HashSet<PartitionId>,
    /// Where the last pass over each log ended.
    cleaned: CleanedOffsets,
}

/// A log that is due for compaction.
struct DirtyLog {
    partition: Arc<Partition>,
    state: CompactionState,
}

impl Cleaner {
    pub(crate) fn new(broker: Arc<BrokerState>, pace: Arc<IoPace>) -> Self {
        let checkpoint_path = cleaner_checkpoint::path(broker.data_dir_path());
        let cleaned = cleaner_checkpoint::load(&**broker.partitions.storage(), &checkpoint_path);
        let seed = {
            let mut random = broker.random.lock();
            (u128::from(random.next_u64()) << 64) | u128::from(random.next_u64())
        };
        let progress = Mutex::new(CleanerProgress { cleaned, ..CleanerProgress::default() });
        Self { broker, pace, seed, checkpoint_path, progress }
    }

    /// Returns the current configuration.
    fn config(&self) -> CleanerConfig {
        let image = self.broker.metadata.image();
        CleanerConfig::new(self.broker.layers(&image)).unwrap_or_else(|error| {
            tracing::error!(%error, "invalid cleaner configuration; compaction is paused");
            CleanerConfig {
                enabled: false,
                threads: 1,
                dedupe_buffer_bytes: 0,
                load_factor: 0.9,
                io_buffer_bytes: 0,
                bytes_per_second: 1.0,
                backoff: Duration::from_secs(15),
            }
        })
    }

    /// Keeps `log.cleaner.threads` threads running until the broker stops.
    pub(super) fn run(&self) {
        thread::scope(|scope| {
            let mut started = 0;
            loop {
                while started < self.config().threads {
                    let number = started;
                    let builder = thread::Builder::new().name(format!("cleaner-{number}"));
                    if let Err(error) = builder.spawn_scoped(scope, move || self.work(number)) {
                        tracing::error!(%error, "cannot start a cleaner thread");
                        break;
                    }
                    started += 1;
                }
                if !self.pace.rest(CONFIG_POLL) {
                    return;
                }
            }
        });
    }

    /// Compacts the logs that are due. A thread whose `number` is beyond `log.cleaner.threads` idles.
    fn work(&self, number: usize) {
        loop {
            self.compact_due(number);
            if !self.pace.rest_for(|| self.config().backoff.max(MIN_BACKOFF)) {
                return;
            }
        }
    }

    /// Compacts logs until none is due, or the configuration changes.
    pub(crate) fn compact_due(&self, number: usize) {
        let config = self.config();
        let mut tried = HashSet::new();
        while config.enabled
            && number < config.threads
            && config == self.config()
            && let Some(work) = self.take_dirtiest(&tried)
        {
            let id = work.partition.id();
            let result = panic::catch_unwind(AssertUnwindSafe(|| self.compact(&work, &config)));
            let goes_on = self.note(&work, result);
            self.progress.lock().busy.remove(&id);
            if !goes_on {
                tried.insert(id);
            }
        }
    }

    /// Claims the dirtiest log that is due, not in `tried`, and not being compacted by another thread.
    fn take_dirtiest(&self, tried: &HashSet<PartitionId>) -> Option<DirtyLog> {
        let mut progress = self.progress.lock();
        let now = self.broker.clock.now();
        let mut max_dirty = 0.0_f64;
        let mut dirtiest = None::<DirtyLog>;
        for partition in self.broker.partitions.all() {
            let id = partition.id();
            if progress.busy.contains(&id) || progress.uncleanable.contains(&id) || tried.contains(&id) {
                continue;
            }
            self.forget_replaced(&partition, &mut progress.cleaned);
            let high_watermark = partition.high_watermark();
            let checkpoint = progress.cleaned.get(&id).copied();
            let found = partition.with_log(|log| {
                let config = log.config();
                let min_ratio = config.min_cleanable_ratio;
                let state =
                    config.cleanup.compact.then(|| log.compaction_state(checkpoint, high_watermark, now));
                state.map(|state| state.map(|state| (state, min_ratio)))
            });
            match found {
                None => {}
                Some(Ok((state, min_ratio))) => {
                    max_dirty = max_dirty.max(state.dirty_ratio());
                    let rank = |state: &CompactionState| (state.overdue, state.dirty_ratio());
                    if state.is_due(min_ratio)
                        && dirtiest.as_ref().is_none_or(|other| rank(&state) > rank(&other.state))
                    {
                        dirtiest = Some(DirtyLog { partition, state });
                    }
                }
                Some(Err(error)) => {
                    tracing::error!(topic = %partition.topic(), partition = id.index, error = chain(&error),
                        "partition is uncleanable until the broker is restarted");
                    progress.uncleanable.insert(id);
                }
            }
        }
        #[expect(clippy::cast_possible_truncation, reason = "between 0 and 100")]
        self.broker.metrics.cleaner.max_dirty_percent.set((max_dirty * 100.0) as i64);
        if let Some(work) = &dirtiest {
            progress.busy.insert(work.partition.id());
        }
        dirtiest
    }

    /// Counts the records that a follower has fetched after a truncation as dirty. Otherwise a pass would drop tombstones among them
    /// without dropping the values that they delete.
    fn forget_replaced(&self, partition: &Partition, cleaned: &mut CleanedOffsets) {
        let replaced_from = partition.take_replaced_from();
        if let Some(offset) = cleaned.get_mut(&partition.id()).filter(|offset| **offset > replaced_from) {
            *offset = replaced_from;
            self.store_checkpoint(cleaned);
        }
    }

    fn store_checkpoint(&self, cleaned: &CleanedOffsets) {
        let storage: &dyn Storage = &**self.broker.partitions.storage();
        if let Err(error) = cleaner_checkpoint::store(storage, &self.checkpoint_path, cleaned) {
            tracing::warn!(error = chain(&error), "cannot write the cleaner checkpoint");
        }
    }

    /// Runs one compaction pass. Returns `None` if it was interrupted and can be retried later.
    fn compact(
        &self,
        work: &DirtyLog,
        config: &CleanerConfig,
    ) -> Result<Option<CompactionReport>, PassError> {
        let partition = &work.partition;
        // Deleting the partition's directory waits for this guard.
        let _gate = partition.background_gate();
        if partition.is_closed() {
            return Ok(None);
        }
        let share = |bytes: usize| bytes / config.threads.max(1);
        let key_map = KeyMapOptions {
            memory_bytes: share(config.dedupe_buffer_bytes),
            load_factor: config.load_factor,
            seed: self.seed,
        };
        let options = CompactionOptions { key_map, io_buffer_bytes: share(config.io_buffer_bytes) };
        // A configuration change aborts the pass, which later restarts with the new values.
        let goes_on = || !partition.is_closed() && self.config() == *config;
        let mut pace = |bytes| self.pace.spend(bytes, config.bytes_per_second, goes_on);
        let now = self.broker.clock.now();
        let mut pass = partition.with_log_mut(|log| {
            log.keep_deletions_from(partition.copied_by_all());
            log.begin_compaction(&work.state, options, now)
        })?;
        match pass.map_keys(&mut pace) {
            Err(CompactionError::Stopped) => return Ok(None),
            result => result?,
        }
        loop {
            let group = match pass.clean_next(&mut pace) {
                Ok(Some(group)) => group,
                Ok(None) => return Ok(Some(pass.report())),
                Err(CompactionError::Stopped) => return Ok(None),
                Err(error) => return Err(error.into()),
            };
            if partition.with_log_mut(|log| log.replace_segments(group))? == Replaced::Outdated {
                return Ok(None);
            }
        }
    }

    /// Records the result of a pass. Returns whether the partition may be selected again without a backoff.
    fn note(
        &self,
        work: &DirtyLog,
        result: thread::Result<Result<Option<CompactionReport>, PassError>>,
    ) -> bool {
        let partition = &work.partition;
        let topic = partition.topic();
        let index = partition.id().index;
        let reason = match result {
            Ok(Ok(Some(report))) => {
                self.note_pass(work, &report);
                return true;
            }
            Ok(Ok(None)) => return false,
            // The disk may have free space again in the next round.
            Ok(Err(PassError::Compaction(CompactionError::Storage(error)))) => {
                tracing::error!(%topic, partition = index, error = chain(&error), "compaction failed; will retry");
                return false;
            }
            Ok(Err(error)) => chain(&error),
            Err(_) => "the compaction panicked".to_owned(),
        };
        tracing::error!(%topic, partition = index, reason,
            "partition is uncleanable until the broker is restarted");
        let mut progress = self.progress.lock();
        progress.uncleanable.insert(partition.id());
        let count = i64::try_from(progress.uncleanable.len()).unwrap_or(i64::MAX);
        self.broker.metrics.cleaner.uncleanable.set(count);
        false
    }

    fn note_pass(&self, work: &DirtyLog, report: &CompactionReport) {
        let topic = work.partition.topic();
        let index = work.partition.id().index;
        tracing::info!(%topic, partition = index, end_offset = report.end_offset, bytes_read = report.bytes_read,
            bytes_kept = report.bytes_written, records_read = report.records_read,
            records_kept = report.records_kept, keys = report.keys, map_was_full = report.map_was_full,
            "compacted a log");
        let metrics = &self.broker.metrics.cleaner;
        metrics.passes.inc();
        metrics.bytes_read.inc_by(report.bytes_read);
        metrics.bytes_written.inc_by(report.bytes_written);
        metrics.records_removed.inc_by(report.records_read.saturating_sub(report.records_kept));
        let mut progress = self.progress.lock();
        progress.cleaned.insert(work.partition.id(), report.end_offset);
        let partitions = self.broker.partitions.all();
        let present: HashSet<PartitionId> = partitions.iter().map(|partition| partition.id()).collect();
        progress.cleaned.retain(|id, _| present.contains(id));
        self.store_checkpoint(&progress.cleaned);
    }
}
