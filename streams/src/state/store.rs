//! The kinds, settings and common interface of state stores: creation, commit and cache eviction.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::StateError;
use super::backend::{StateBackend, StoreCheckpoint};
use super::changes::Changes;
use super::entries::{ChangeRule, Changed};
use super::row::RowFormat;
use crate::record::Change;
use crate::serde::Serde;

/// When a table forwards its updates downstream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Emission {
    /// Once per key and commit, with the latest value, like Kafka Streams with its record cache.
    #[default]
    Coalesced,
    /// Every update immediately, like Kafka Streams with `statestore.cache.max.bytes=0`.
    EveryUpdate,
}

/// The kind of a store; times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoreKind {
    /// One value per key.
    KeyValue,
    /// One value per key and window.
    Window {
        /// How long a window is kept, from its start.
        retention_ms: i64,
    },
    /// The records of one side of a join, several per key and time.
    JoinWindow {
        /// How long a record is kept.
        retention_ms: i64,
    },
    /// One value per key and session.
    Session {
        /// How long a session is kept, from its end.
        retention_ms: i64,
    },
    /// The values a key has had, each valid from its timestamp on.
    Versioned {
        /// The history retention.
        history_ms: i64,
    },
    /// Buffered records that are released by time.
    Buffer,
}

impl StoreKind {
    /// Returns the name used in messages and in the state directory.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::KeyValue => "key-value",
            Self::Window { .. } => "window",
            Self::JoinWindow { .. } => "join",
            Self::Session { .. } => "session",
            Self::Versioned { .. } => "versioned",
            Self::Buffer => "buffer",
        }
    }

    /// Returns whether it has one value per key and window.
    pub(crate) fn is_window(self) -> bool {
        matches!(self, Self::Window { .. })
    }

    /// Returns whether it has one value per key and session.
    pub(crate) fn is_session(self) -> bool {
        matches!(self, Self::Session { .. })
    }

    /// Returns the key format, if rows are keyed by time.
    pub(crate) fn row_format(self) -> Option<RowFormat> {
        match self {
            Self::KeyValue | Self::Buffer => None,
            Self::Window { .. } | Self::JoinWindow { .. } => Some(RowFormat::Window),
            Self::Session { .. } => Some(RowFormat::Session),
            Self::Versioned { .. } => Some(RowFormat::Version),
        }
    }

    /// Returns the retention, if compaction may remove old rows.
    pub(crate) fn retention_ms(self) -> Option<i64> {
        match self {
            // A key's last version before the history retention is still valid, so versions are only removed
            // on write.
            Self::KeyValue | Self::Buffer | Self::Versioned { .. } => None,
            Self::Window { retention_ms }
            | Self::JoinWindow { retention_ms }
            | Self::Session { retention_ms } => Some(retention_ms),
        }
    }
}

/// The serdes of a store, as the topology keeps them for queries.
pub(crate) struct StoreSerdes<K, V> {
    pub(crate) key: Arc<dyn Serde<K>>,
    pub(crate) value: Arc<dyn Serde<V>>,
}

impl<K, V> Clone for StoreSerdes<K, V> {
    fn clone(&self) -> Self {
        Self { key: Arc::clone(&self.key), value: Arc::clone(&self.value) }
    }
}

/// Whether a table includes the previous value in its updates. Downstream operators request it while the
/// topology is built.
#[derive(Debug, Clone, Default)]
pub(crate) struct OldValues {
    wanted: Arc<AtomicBool>,
}

impl OldValues {
    /// Requests previous values.
    pub(crate) fn request(&self) {
        self.wanted.store(true, Ordering::Relaxed);
    }

    /// Returns whether any operator requested them.
    pub(crate) fn are_wanted(&self) -> bool {
        self.wanted.load(Ordering::Relaxed)
    }
}

/// The arguments with which a task creates a store.
#[derive(Clone)]
pub(crate) struct StoreSetup {
    /// The name.
    pub(crate) name: Arc<str>,
    /// The position in the topology's list of the store, or of its host if it is embedded.
    pub(crate) index: usize,
    /// The first bytes of all keys of an embedded store; otherwise empty.
    pub(crate) key_prefix: Vec<u8>,
    /// Its kind.
    pub(crate) kind: StoreKind,
    /// Where committed state lives.
    pub(crate) backend: Arc<dyn StateBackend>,
    /// Whether updates are held back until the commit.
    pub(crate) emission: Emission,
    /// Whether updates include the previous value.
    pub(crate) old_values: bool,
    /// The checkpoint after the restore.
    pub(crate) checkpoint: StoreCheckpoint,
    /// Whether another thread writes the store, so that reads must not be cached.
    pub(crate) is_shared: bool,
    /// Whether a value survives a panic in the code that updates it.
    pub(crate) is_guarded: bool,
}

impl StoreSetup {
    /// Returns how the store treats changes.
    pub(super) fn rule(&self) -> ChangeRule {
        ChangeRule {
            hold_back: self.emission == Emission::Coalesced,
            old_values: self.old_values,
            is_guarded: self.is_guarded,
        }
    }
}

/// Whether and how a store update is forwarded downstream.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Update<V> {
    /// It will be forwarded with the commit.
    HeldBack,
    /// It must be forwarded now.
    Forward {
        /// The values before and after.
        change: Change<V>,
        /// The timestamp of the new value, milliseconds.
        timestamp: i64,
    },
}

impl<V: Clone> Update<V> {
    /// Creates the update of a change that was made by `rule`.
    pub(super) fn new(rule: ChangeRule, changed: Changed<'_, V>) -> Self {
        if rule.hold_back {
            return Self::HeldBack;
        }
        let Changed { new, old, timestamp } = changed;
        Self::Forward { change: Change { new: new.cloned(), old, is_latest: true }, timestamp }
    }
}

/// The type-erased interface through which a task commits a store and limits its cache.
pub(crate) trait StateStore: Any + Send {
    /// Adds the changes since the last commit; they count as committed from then on.
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError>;

    /// Returns the event times that the store has reached.
    fn times(&self) -> StoreTimes {
        StoreTimes::default()
    }

    /// Returns the estimated size of the cache, in bytes.
    fn size_bytes(&self) -> usize;

    /// Evicts cached entries down to about `limit_bytes`, if possible. Called only right after a commit.
    fn evict(&mut self, limit_bytes: usize);
}

/// The event times that a store has reached; -1 before the first record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StoreTimes {
    /// The greatest timestamp that its operator has seen, in milliseconds. It determines which records are
    /// late.
    pub(crate) stream_time_ms: i64,
    /// The greatest time of a stored row, in milliseconds. It determines which rows expire.
    pub(crate) last_row_ms: i64,
}

impl Default for StoreTimes {
    fn default() -> Self {
        Self { stream_time_ms: -1, last_row_ms: -1 }
    }
}

impl StoreTimes {
    /// Advances each time to that of `other`, if it is later.
    pub(crate) fn advance(&mut self, other: Self) {
        self.stream_time_ms = self.stream_time_ms.max(other.stream_time_ms);
        self.last_row_ms = self.last_row_ms.max(other.last_row_ms);
    }
}
