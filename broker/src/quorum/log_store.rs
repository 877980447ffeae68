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

use super::stored::{DIRECTORY, Position, StoredEntry, StoredVote, Types, VoterId};
use crate::catalog::metadata_log::for_each_value;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::json_file;

/// The size of a segment, and the limit on the size of an entry.
const SEGMENT_BYTES: u32 = 64 << 20;

/// The log of one voter. Clones share it.
#[derive(Clone)]
pub(crate) struct LogStore {
    stored: Arc<Mutex<StoredLog>>,
    clock: Arc<dyn Clock>,
}

struct StoredLog {
    storage: Arc<dyn Storage>,
    state_path: PathBuf,
    state: State,
    log: PartitionLog,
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
    pub(crate) fn open(
        storage: Arc<dyn Storage>,
        data_dir: &Path,
        new_id: VoterId,
        clock: Arc<dyn Clock>,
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
        let mut opened = StoredLog { storage, state_path, state, log, entries: BTreeMap::new() };
        if stored.is_none() {
            if opened.log.end_offset() > 0 {
                return Err(io::Error::other(format!("{} is missing", opened.state_path.display())));
            }
            for created in [&directory.join("log"), &directory, data_dir] {
                opened.storage.sync_directory(created).map_err(failed)?;
            }
            opened.store(state)?;
        }
        opened.delete_purged(&*clock)?;
        opened.load_entries()?;
        Ok(Self { stored: Arc::new(Mutex::new(opened)), clock })
    }

    pub(crate) fn id(&self) -> VoterId {
        self.stored.lock().state.id
    }

    /// Returns whether the voter has ever had an entry.
    pub(crate) fn has_entries(&self) -> bool {
        self.stored.lock().log.end_offset() > 0
    }

    /// Returns the entries from `index` on.
    pub(super) fn entries_from(&self, index: u64) -> Vec<EntryOf<Types>> {
        self.stored.lock().entries.range(index..).map(|(_, entry)| entry.clone()).collect()
    }

    /// Votes for this voter in a new term, and returns the term's first position, which is at least `min_index`.
    pub(super) fn begin_term(&self, min_index: u64) -> io::Result<Position> {
        let mut stored = self.stored.lock();
        let term = stored.state.vote.map_or(0, |vote| VoteOf::<Types>::from(vote).leader_id.term) + 1;
        let state =
            State { vote: Some((&VoteOf::<Types>::new(term, stored.state.id)).into()), ..stored.state };
        stored.store(state)?;
        Ok(Position { term, index: stored.log.end_offset().unsigned_abs().max(min_index) })
    }

    /// Deletes the entries up to and including `last`, which a snapshot has replaced.
    pub(super) fn purge_through(&self, last: Position) -> io::Result<()> {
        let mut stored = self.stored.lock();
        let state = State { purged: Some(last), ..stored.state };
        stored.store(state)?;
        stored.delete_purged(&*self.clock)
    }
}

impl StoredLog {
    fn store(&mut self, state: State) -> io::Result<()> {
        json_file::store(&*self.storage, &self.state_path, &state).map_err(failed)?;
        self.state = state;
        Ok(())
    }

    fn load_entries(&mut self) -> io::Result<()> {
        let mut values = Vec::new();
        for_each_value(&self.log, |_, value| {
            values.push(serde_json::from_slice::<StoredEntry>(value));
            Ok(())
        })
        .map_err(failed)?;
        for entry in values {
            let entry = entry.ok().filter(|entry| entry.version <= StoredEntry::VERSION);
            let entry: EntryOf<Types> =
                entry.ok_or_else(|| io::Error::other("a newer release has written the quorum's log"))?.into();
            self.entries.insert(entry.log_id.index, entry);
        }
        Ok(())
    }

    fn append(&mut self, entries: Vec<EntryOf<Types>>, clock: &dyn Clock) -> io::Result<()> {
        for entry in entries {
            assert_eq!(offset(entry.log_id.index), self.log.end_offset(), "Raft appends without gaps");
            let value = serde_json::to_vec(&StoredEntry::from(&entry))?;
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.try_append(clock.now().wall_ms, None, Some(&value), &[]);
            let options = AppendOptions { origin: AppendOrigin::Coordinator, leader_epoch: 0 };
            self.log.append(batch.build().map_err(failed)?, options, clock.now()).map_err(failed)?;
            self.entries.insert(entry.log_id.index, entry);
        }
        let outcome = self.log.begin_sync().run();
        self.log.complete_sync(outcome).map_err(failed)
    }

    /// Deletes the entries up to the stored purge point, which may be beyond the end of the log.
    fn delete_purged(&mut self, clock: &dyn Clock) -> io::Result<()> {
        let start = self.state.purged.map_or(0, |purged| purged.index + 1);
        self.entries = self.entries.split_off(&start);
        if offset(start) > self.log.end_offset() {
            self.log.truncate_fully_and_start_at(offset(start), clock.now()).map_err(failed)
        } else {
            self.log.delete_records_before(offset(start)).map_err(failed)
        }
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.stored.lock().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.stored.lock().state.vote.map(Into::into))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let stored = self.stored.lock();
        let last_purged_log_id = stored.state.purged.map(Into::into);
        let last_log_id =
            stored.entries.last_key_value().map(|(_, entry)| entry.log_id).or(last_purged_log_id);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        blocking(|| {
            let mut stored = self.stored.lock();
            let state = State { vote: Some(vote.into()), ..stored.state };
            stored.store(state)
        })
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
        I::IntoIter: Send,
    {
        blocking(|| self.stored.lock().append(entries.into_iter().collect(), &*self.clock))?;
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last_kept: Option<LogIdOf<Types>>) -> io::Result<()> {
        let end = last_kept.map_or(0, |id| id.index + 1);
        blocking(|| {
            let mut stored = self.stored.lock();
            stored.entries.split_off(&end);
            stored.log.truncate_to(offset(end), self.clock.now()).map_err(failed)
        })
    }

    async fn purge(&mut self, last_purged: LogIdOf<Types>) -> io::Result<()> {
        blocking(|| self.purge_through(last_purged.into()))
    }
}

fn offset(index: u64) -> i64 {
    index.cast_signed()
}

/// Converts an error with all its causes.
pub(super) fn failed(error: impl std::error::Error + 'static) -> io::Error {
    io::Error::other(chain(&error))
}
