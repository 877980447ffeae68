//! The memory budget of a program without the feature `rocksdb`.

/// The memory that the databases of a process share. This program has no databases, so it limits nothing.
#[derive(Clone)]
pub struct StateMemory(());

impl StateMemory {
    /// Creates the budget.
    #[must_use]
    pub fn new(_limit_bytes: usize) -> Self {
        Self(())
    }

    pub(crate) fn for_many(limit_bytes: usize) -> Self {
        Self::new(limit_bytes)
    }
}
