//! The initializer and aggregator that implement `aggregate`, `reduce` and `count` for all kinds of grouped
//! streams.

use std::sync::Arc;

use crate::record::Data;
use crate::serde::Serde;

/// Creates the initial aggregate.
pub(super) type Initializer<A> = Arc<dyn Fn() -> A + Send + Sync>;

/// Computes the new aggregate from the key, the value and the old aggregate.
pub(super) type Aggregator<K, V, A> = Arc<dyn Fn(&K, &V, Option<A>) -> A + Send + Sync>;

/// The functions of one stream aggregation.
pub(super) struct Aggregation<K, V, A> {
    /// `None` for a reduce, where the first value is the first aggregate.
    pub(super) initializer: Option<Initializer<A>>,
    pub(super) aggregator: Aggregator<K, V, A>,
    /// The value serde, which recognizes null values.
    pub(super) values: Option<Arc<dyn Serde<V>>>,
}

impl<K, V, A> Clone for Aggregation<K, V, A> {
    fn clone(&self) -> Self {
        Self {
            initializer: self.initializer.clone(),
            aggregator: Arc::clone(&self.aggregator),
            values: self.values.clone(),
        }
    }
}

impl<K: Data, V: Data, A: Data> Aggregation<K, V, A> {
    /// Aggregates with `aggregator`, starting from the result of `initializer`.
    pub(super) fn aggregate<I, F>(initializer: I, aggregator: F) -> Self
    where
        I: Fn() -> A + Send + Sync + 'static,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
    {
        let initializer: Initializer<A> = Arc::new(initializer);
        let first = Arc::clone(&initializer);
        let step =
            move |key: &K, value: &V, old: Option<A>| aggregator(key, value, old.unwrap_or_else(|| first()));
        Self { initializer: Some(initializer), aggregator: Arc::new(step), values: None }
    }

    /// Sets the value serde.
    pub(super) fn over(self, values: Option<Arc<dyn Serde<V>>>) -> Self {
        Self { values, ..self }
    }

    /// Returns whether a value is null.
    pub(super) fn is_null(&self, value: &V) -> bool {
        self.values.as_ref().is_some_and(|serde| serde.is_null(value))
    }

    /// Returns the initial aggregate.
    pub(super) fn initial(&self) -> Option<A> {
        self.initializer.as_ref().map(|initializer| initializer())
    }
}

impl<K: Data, V: Data> Aggregation<K, V, i64> {
    pub(super) fn count() -> Self {
        Self::aggregate(|| 0, |_, _, count| count + 1)
    }
}

impl<K: Data, V: Data> Aggregation<K, V, V> {
    /// Reduces with `reducer`; the first value becomes the aggregate.
    pub(super) fn reduce<F>(reducer: F) -> Self
    where
        F: Fn(V, &V) -> V + Send + Sync + 'static,
    {
        let step = move |_: &K, value: &V, old: Option<V>| match old {
            Some(old) => reducer(old, value),
            None => value.clone(),
        };
        Self { initializer: None, aggregator: Arc::new(step), values: None }
    }
}
