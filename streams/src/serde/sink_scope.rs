//! Tells a serde that it writes to a user's topic, and not to a store or an internal topic.
//!
//! The topic is kept per thread. An argument would be lost in a serde of the user that wraps another, because
//! [`Serde::serialize`] has none for it.

use std::cell::RefCell;
use std::sync::Arc;

use super::{Presence, Serde, SerdeError};

thread_local! {
    static SINK_TOPIC: RefCell<Option<Arc<str>>> = const { RefCell::new(None) };
}

/// Until it is dropped, the serdes of this thread write to one topic of the user.
pub(crate) struct SinkScope {
    outer: Option<Arc<str>>,
}

impl SinkScope {
    pub(crate) fn enter(topic: &Arc<str>) -> Self {
        Self { outer: SINK_TOPIC.replace(Some(Arc::clone(topic))) }
    }
}

impl Drop for SinkScope {
    fn drop(&mut self) {
        SINK_TOPIC.set(self.outer.take());
    }
}

/// Returns whether this thread writes to a user's topic that `matches` accepts.
pub(super) fn is_writing_to(matches: impl FnOnce(&str) -> bool) -> bool {
    SINK_TOPIC.with_borrow(|topic| topic.as_deref().is_some_and(matches))
}

/// Returns whether this thread writes to any topic of the user.
pub(super) fn is_in_sink() -> bool {
    is_writing_to(|_| true)
}

/// Serializes `value` as a sink for `topic` does, for a program that produces the record itself.
///
/// Unlike [`Serde::serialize`], which writes state, it does not read the value back, and adds a new schema to the subject of
/// the topic.
///
/// # Errors
/// As [`Serde::serialize`].
pub fn serialize_for<T, S: Serde<T> + ?Sized>(
    topic: &str,
    serde: &S,
    value: &T,
    output: &mut Vec<u8>,
) -> Result<Presence, SerdeError> {
    let _scope = SinkScope::enter(&topic.into());
    serde.serialize(value, output)
}
