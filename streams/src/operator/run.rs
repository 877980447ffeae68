//! A type-erased run: a batch of consecutive records that passes from one operator to the next.
//!
//! The edges of the graph are untyped, but the DSL guarantees that both ends use the same types. A run is
//! downcast once, however many records it has.

use std::any::Any;

use crate::record::{Data, Record};

/// Owned records of one pair of types.
pub(crate) struct ErasedRun {
    records: Box<dyn AnyRun>,
}

trait AnyRun: Any + Send {
    fn len(&self) -> usize;
    fn offset(&self) -> i64;
    fn copy(&self) -> Box<dyn AnyRun>;
    fn split(self: Box<Self>) -> Vec<ErasedRun>;
    fn into_any(self: Box<Self>) -> Box<dyn Any>;
}

impl<K: Data, V: Data> AnyRun for Vec<Record<K, V>> {
    fn len(&self) -> usize {
        self.len()
    }

    fn offset(&self) -> i64 {
        self.first().map_or(-1, Record::offset)
    }

    fn copy(&self) -> Box<dyn AnyRun> {
        Box::new(self.clone())
    }

    fn split(self: Box<Self>) -> Vec<ErasedRun> {
        (*self).into_iter().map(|record| ErasedRun::new(vec![record])).collect()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

impl ErasedRun {
    /// Creates a run.
    pub(crate) fn new<K: Data, V: Data>(records: Vec<Record<K, V>>) -> Self {
        Self { records: Box::new(records) }
    }

    /// Returns the number of records.
    pub(crate) fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns the source offset of the first record; -1 if it has none.
    pub(crate) fn offset(&self) -> i64 {
        self.records.offset()
    }

    /// Returns a copy for another child node.
    pub(crate) fn copy(&self) -> Self {
        Self { records: self.records.copy() }
    }

    /// Returns runs of one record each.
    pub(crate) fn split(self) -> Vec<Self> {
        self.records.split()
    }

    /// Returns the records.
    pub(crate) fn downcast<K: Data, V: Data>(self) -> Vec<Record<K, V>> {
        *self.records.into_any().downcast().expect("the DSL gives both ends of an edge the same types")
    }
}
