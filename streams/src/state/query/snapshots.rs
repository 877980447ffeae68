//! Keeps the state of a task that runs in epochs at its recent cuts, while later commits change the store.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use tidemill_client::TopicPartition;
use tidemill_cuts::{Cut, SourceMarks};

use super::PublishedState;
use crate::state::backend::StateView;

/// A reader of several applications asks each for a cut that they have in common, which need not be the latest.
const KEPT_CUTS: usize = 64;
/// The only partition of the stores of such a task.
pub(super) const PARTITION: i32 = 0;

/// The progress of an application that runs in epochs, on the instance that has its task.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct EpochStatus {
    /// The states of the sources at the latest epoch; `None` before the first cut.
    pub sources: Option<SourceMarks>,
    /// The offsets up to which the latest epoch has read its input, including transaction markers.
    pub read_offsets: Arc<BTreeMap<TopicPartition, i64>>,
    /// The latest time at which that epoch had all records of the input topics, in epoch milliseconds.
    pub caught_up_ms: i64,
    /// Whether its input derives, or may derive, from a connector that publishes cuts.
    pub follows_source: bool,
    /// The cut topics that the task follows.
    pub cut_topics: Vec<Arc<str>>,
    /// Why the state does not advance, or may not be one of its source.
    pub warnings: Vec<String>,
}

/// The state at one cut.
struct CutState {
    cut: Cut,
    view: Option<Arc<StoreSnapshot>>,
}

#[derive(Default)]
pub(super) struct PublishedCuts {
    /// Oldest first.
    states: VecDeque<CutState>,
    read_offsets: Arc<BTreeMap<TopicPartition, i64>>,
    status: Option<EpochStatus>,
}

/// A snapshot of a store, which can be read until the store is closed.
pub struct StoreSnapshot {
    state: Weak<PublishedState>,
    store: String,
    /// The store owns it, so that it ends with the store.
    view: Weak<dyn StateView>,
}

impl StoreSnapshot {
    /// Returns the snapshot unless the store has been closed. The caller must hold the lock of the published stores.
    pub(super) fn view(&self) -> Option<Arc<dyn StateView>> {
        self.view.upgrade()
    }
}

impl Drop for StoreSnapshot {
    fn drop(&mut self) {
        let Some(state) = self.state.upgrade() else { return };
        if let Some(store) = state.stores.read().get(&(self.store.clone(), PARTITION)) {
            store.views.release(&self.view);
        }
    }
}

impl PublishedState {
    /// Makes the committed state that of `cut`. Unless it `has_changed`, it is that of the previous cut too. Without a `store`,
    /// the cut has no snapshot.
    pub(crate) fn add_cut(
        self: &Arc<Self>,
        store: Option<&str>,
        cut: Cut,
        read_offsets: BTreeMap<TopicPartition, i64>,
        has_changed: bool,
    ) {
        let new_view = store.filter(|_| has_changed).and_then(|store| self.take_snapshot(store));
        let mut cuts = self.cuts.lock();
        cuts.read_offsets = Arc::new(read_offsets);
        let view = new_view.or_else(|| store.and(cuts.states.back())?.view.clone());
        let replaced = cuts.states.pop_back_if(|last| cut.has_positions(&last.cut.sources));
        let expired = if cuts.states.len() == KEPT_CUTS { cuts.states.pop_front() } else { None };
        cuts.states.push_back(CutState { cut, view });
        // Dropping a snapshot takes the lock of the stores.
        drop(cuts);
        drop(replaced);
        drop(expired);
    }

    fn take_snapshot(self: &Arc<Self>, name: &str) -> Option<Arc<StoreSnapshot>> {
        let stores = self.stores.read();
        let store = stores.get(&(name.to_owned(), PARTITION))?;
        let view = store.views.hold(store.backend.view(store.index, &[], None));
        Some(Arc::new(StoreSnapshot { state: Arc::downgrade(self), store: name.to_owned(), view }))
    }

    pub(crate) fn clear_cuts(&self) {
        let cleared = std::mem::take(&mut *self.cuts.lock());
        drop(cleared);
    }

    pub(crate) fn set_epoch_status(&self, status: EpochStatus) {
        self.cuts.lock().status = Some(status);
    }

    /// Returns the states of the sources at the kept epochs, latest first.
    pub(crate) fn recent_epochs(&self) -> Vec<SourceMarks> {
        self.cuts.lock().states.iter().rev().map(|state| state.cut.sources.clone()).collect()
    }

    pub(crate) fn epoch_status(&self) -> Option<EpochStatus> {
        let cuts = self.cuts.lock();
        Some(EpochStatus {
            sources: cuts.states.back().map(|last| last.cut.sources.clone()),
            read_offsets: Arc::clone(&cuts.read_offsets),
            caught_up_ms: cuts.states.back().map_or(-1, |last| last.cut.time_ms),
            ..cuts.status.clone()?
        })
    }

    /// Returns the latest snapshot at which the sources have the `wanted` positions.
    pub(crate) fn snapshot(&self, wanted: &SourceMarks) -> Option<Arc<StoreSnapshot>> {
        self.cuts.lock().states.iter().rfind(|state| state.cut.has_positions(wanted))?.view.clone()
    }
}
