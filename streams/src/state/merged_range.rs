//! Iterates over a key range by merging the uncommitted changes with the backend's entries.

use std::iter::Peekable;

use bytes::Bytes;

use super::StateError;
use super::backend_range::BackendRange;
use super::entries::Entries;

/// Stored key, value and timestamp of each entry, in the order of the keys. The first error is the last item.
pub(super) struct MergedRange<'a, V, C: Iterator<Item = (Bytes, usize)>> {
    entries: &'a Entries<V>,
    changed: Peekable<C>,
    stored: Peekable<BackendRange<'a>>,
}

impl<'a, V, C: Iterator<Item = (Bytes, usize)>> MergedRange<'a, V, C> {
    /// Merges the entries that changed, by key and position, with those that are stored.
    pub(super) fn new(entries: &'a Entries<V>, changed: C, stored: BackendRange<'a>) -> Self {
        Self { entries, changed: changed.peekable(), stored: stored.peekable() }
    }
}

impl<V: Clone + 'static, C: Iterator<Item = (Bytes, usize)>> Iterator for MergedRange<'_, V, C> {
    type Item = Result<(Bytes, V, i64), StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let stored_comes_first = match (self.changed.peek(), self.stored.peek()) {
                (Some((changed, _)), Some(Ok((stored, _)))) => {
                    if changed == stored {
                        self.stored.next();
                        false
                    } else {
                        stored < changed
                    }
                }
                (_, Some(_)) => true,
                (Some(_), None) => false,
                (None, None) => return None,
            };
            if stored_comes_first {
                let (key, stored) = match self.stored.next()? {
                    Ok(entry) => entry,
                    Err(error) => return Some(Err(error)),
                };
                let value = self.entries.read(&stored);
                return Some(value.map(|(value, timestamp)| (key, value, timestamp)));
            }
            let (key, position) = self.changed.next()?;
            // A cached deletion hides the stored entry.
            if let Some((value, timestamp)) = self.entries.value(position) {
                return Some(Ok((key, value.clone(), timestamp)));
            }
        }
    }
}
