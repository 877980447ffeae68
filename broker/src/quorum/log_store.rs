//! Stores the Raft log and the vote. Every write is synced before it is reported, and all entries are also kept in memory.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::{LogState, RaftLogReader};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_environment::Clock;
use tidemill_log::{AppendOptions, AppendOrigin, LogConfig, OpenOptions, PartitionLog, Storage};
use tidemill_protocol::records::{BatchBuilder, BatchOptions};

use super::disk::VoterDisk;
use super::stored::{DIRECTORY, Position, StoredEntry, StoredVote, Types, VoterId};
use crate::catalog::metadata_log::for_each_value;
use crate::error_chain::{chain, io_cause};
use crate::json_file;

/// The size of a segment, and the limit on the size of an entry.
const SEGMENT_BYTES: u32 = 64 << 20;

/// The log of one voter. Clones share it.
#[derive(Clone)]
pub(crate) struct LogStore {
    /// Locked during a write.
    files: Arc<Mutex<LogFiles>>,
    /// Never locked during I/O, so that a hanging disk blocks no reader.
    cache: Arc<Mutex<LogCache>>,
    disk: VoterDisk,
    clock: Arc<dyn Clock>,
}

struct LogFiles {
    storage: Arc<dyn Storage>,
    state_path: PathBuf,
    log: PartitionLog,
}

/// The content of the files.
struct LogCache {
    state: State,
    entries: BTreeMap<u64, EntryOf<Types>>,
}

/// The content of `state.json`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct State {
    id: VoterId,
    vote: Option<StoredVote>,
    purged: Option<Position>,
}

impl LogStore {
    /// Opens the log under `data_dir`, or creates it for the voter `new_id`.
    pub(super) fn open(
        storage: Arc<dyn Storage>,
        data_dir: &Path,
        new_id: VoterId,
        clock: Arc<dyn Clock>,
        disk: VoterDisk,
    ) -> io::Result<Self> {
        let directory = data_dir.join(DIRECTORY);
        let state_path = directory.join("state.json");
        let stored: Option<State> = json_file::load(&*storage, &state_path).map_err(failed)?;
        let config = LogConfig {
            segment_bytes: SEGMENT_BYTES,
            max_message_bytes: SEGMENT_BYTES,
            ..LogConfig::default()
        };
        let open = if stored.is_some() { PartitionLog::open_existing } else { PartitionLog::open };
        let (log, _) = open(
            Arc::clone(&storage),
            &directory.join("log"),
            config,
            OpenOptions { clean: false },
            clock.now(),
        )
        .map_err(failed)?;
        let state = stored.unwrap_or(State { id: new_id, vote: None, purged: None });
        if stored.is_none() {
            if log.end_offset() > 0 {
                return Err(io::Error::other(format!("{} is missing", state_path.display())));
            }
            for created in [&directory.join("log"), &directory, data_dir] {
                storage.sync_directory(created).map_err(failed)?;
            }
            json_file::store(&*storage, &state_path, &state).map_err(failed)?;
        }
        let mut files = LogFiles { storage, state_path, log };
        files.delete_purged(state.purged, &*clock)?;
        let cache = LogCache { state, entries: files.load_entries()? };
        Ok(Self { files: Arc::new(Mutex::new(files)), cache: Arc::new(Mutex::new(cache)), disk, clock })
    }

    pub(crate) fn id(&self) -> VoterId {
        self.cache.lock().state.id
    }

    /// Returns whether the voter has ever had an entry.
    pub(crate) fn has_entries(&self) -> bool {
        let cache = self.cache.lock();
        cache.state.purged.is_some() || !cache.entries.is_empty()
    }

    /// Returns the entries from `index` on.
    pub(super) fn entries_from(&self, index: u64) -> Vec<EntryOf<Types>> {
        self.cache.lock().entries.range(index..).map(|(_, entry)| entry.clone()).collect()
    }

    /// Votes for this voter in a new term, and returns the term's first position, which is at least `min_index`.
    pub(super) fn begin_term(&self, min_index: u64) -> io::Result<Position> {
        let state = self.cache.lock().state;
        let term = state.vote.map_or(0, |vote| VoteOf::<Types>::from(vote).leader_id.term) + 1;
        self.store_vote(&VoteOf::<Types>::new(term, state.id))?;
        Ok(Position { term, index: self.files.lock().log.end_offset().unsigned_abs().max(min_index) })
    }

    /// Deletes the entries up to and including `last`, which a snapshot has replaced.
    pub(super) fn purge_through(&self, last: Position) -> io::Result<()> {
        self.store_state(|state| state.purged = Some(last))?;
        self.cache.lock().entries.retain(|index, _| *index > last.index);
        self.files.lock().delete_purged(Some(last), &*self.clock)
    }

    fn store_vote(&self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.store_state(|state| state.vote = Some(vote.into()))
    }

    fn store_state(&self, edit: impl FnOnce(&mut State)) -> io::Result<()> {
        let files = self.files.lock();
        let mut state = self.cache.lock().state;
        edit(&mut state);
        json_file::store(&*files.storage, &files.state_path, &state).map_err(failed)?;
        self.cache.lock().state = state;
        Ok(())
    }
}

impl LogFiles {
    fn load_entries(&self) -> io::Result<BTreeMap<u64, EntryOf<Types>>> {
        let mut values = Vec::new();
        for_each_value(&self.log, |_, value| {
            values.push(serde_json::from_slice::<StoredEntry>(value));
            Ok(())
        })
        .map_err(failed)?;
        let mut entries = BTreeMap::new();
        for entry in values {
            let entry = entry.ok().filter(|entry| entry.version <= StoredEntry::VERSION);
            let entry: EntryOf<Types> =
                entry.ok_or_else(|| io::Error::other("a newer release has written the quorum's log"))?.into();
            entries.insert(entry.log_id.index, entry);
        }
        Ok(entries)
    }

    /// Appends and syncs entries, and removes each from `entries` once it is written. A failed call can be repeated.
    fn append(&mut self, entries: &mut &[EntryOf<Types>], clock: &dyn Clock) -> io::Result<()> {
        while let Some((entry, rest)) = entries.split_first() {
            assert_eq!(offset(entry.log_id.index), self.log.end_offset(), "Raft appends without gaps");
            let value = serde_json::to_vec(&StoredEntry::from(entry))?;
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.try_append(clock.now().wall_ms, None, Some(&value), &[]);
            let options = AppendOptions { origin: AppendOrigin::Coordinator, leader_epoch: 0 };
            self.log.append(batch.build().map_err(failed)?, options, clock.now()).map_err(failed)?;
            *entries = rest;
        }
        let outcome = self.log.begin_sync().run();
        self.log.complete_sync(outcome).map_err(failed)
    }

    /// Deletes the entries up to `purged`, which may be beyond the end of the log.
    fn delete_purged(&mut self, purged: Option<Position>, clock: &dyn Clock) -> io::Result<()> {
        let start = offset(purged.map_or(0, |purged| purged.index + 1));
        if start > self.log.end_offset() {
            self.log.truncate_fully_and_start_at(start, clock.now()).map_err(failed)
        } else {
            self.log.delete_records_before(start).map_err(failed)
        }
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.cache.lock().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.cache.lock().state.vote.map(Into::into))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let cache = self.cache.lock();
        let last_purged_log_id = cache.state.purged.map(Into::into);
        let last_log_id =
            cache.entries.last_key_value().map(|(_, entry)| entry.log_id).or(last_purged_log_id);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.disk.write(|| self.store_vote(vote)).await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        let mut unwritten = entries.as_slice();
        self.disk.write(|| self.files.lock().append(&mut unwritten, &*self.clock)).await?;
        self.cache.lock().entries.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last_kept: Option<LogIdOf<Types>>) -> io::Result<()> {
        let end = last_kept.map_or(0, |id| id.index + 1);
        self.cache.lock().entries.split_off(&end);
        let truncate = || {
            // A truncation that fails for lack of space cannot be repeated, so a smaller write goes first.
            self.store_state(|_| {})?;
            self.files.lock().log.truncate_to(offset(end), self.clock.now()).map_err(failed)
        };
        self.disk.write(truncate).await
    }

    async fn purge(&mut self, last_purged: LogIdOf<Types>) -> io::Result<()> {
        self.disk.write(|| self.purge_through(last_purged.into())).await
    }
}

fn offset(index: u64) -> i64 {
    index.cast_signed()
}

/// Converts an error with all its causes, and keeps the kind of an I/O error among them.
pub(super) fn failed(error: impl std::error::Error + 'static) -> io::Error {
    io::Error::new(io_cause(&error).map_or(io::ErrorKind::Other, io::Error::kind), chain(&error))
}
