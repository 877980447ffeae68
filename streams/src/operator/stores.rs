//! The state stores of one task, as its operators access them.

use std::any::Any;

use crate::state::StateStore;

/// The stores of a task, by their position in the topology's list.
#[derive(Default)]
pub(crate) struct TaskStores {
    pub(crate) slots: Vec<Option<Box<dyn StateStore>>>,
}

impl TaskStores {
    /// Returns a store by its type.
    pub(crate) fn get<S: StateStore>(&mut self, index: usize) -> &mut S {
        let store = self.slots.get_mut(index).and_then(Option::as_deref_mut);
        let store: &mut dyn Any = store.expect("a node's task has the node's stores");
        store.downcast_mut().expect("the DSL gives a store and its node the same types")
    }

    /// Returns a store if it is there and has this type.
    pub(crate) fn find<S: StateStore>(&mut self, index: usize) -> Option<&mut S> {
        let store: &mut dyn Any = self.slots.get_mut(index)?.as_deref_mut()?;
        store.downcast_mut()
    }

    /// Returns every store with its position.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (usize, &mut Box<dyn StateStore>)> {
        self.slots
            .iter_mut()
            .enumerate()
            .filter_map(|(index, slot)| slot.as_mut().map(|store| (index, store)))
    }

    /// Returns the estimated size of all store caches, in bytes.
    pub(crate) fn size_bytes(&self) -> usize {
        self.slots.iter().flatten().map(|store| store.size_bytes()).sum()
    }
}
