//! Iterates over a key range of a backend in chunks, so that no backend lock or iterator is held while user
//! code runs.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use bytes::Bytes;

use super::StateError;
use super::backend::StateBackend;

const FIRST_PORTION: usize = 16;
const LARGEST_PORTION: usize = 1_024;

/// Keys and values as stored, in the order of the keys. The first error is the last item.
pub(super) struct BackendRange<'a> {
    backend: &'a dyn StateBackend,
    store: usize,
    /// The first key of the next chunk; `None` at the end.
    next_min: Option<Vec<u8>>,
    end: Option<Vec<u8>>,
    portion: usize,
    read: VecDeque<(Bytes, Bytes)>,
}

impl<'a> BackendRange<'a> {
    /// Begins the range `min <= key < end` of `store`.
    pub(super) fn new(backend: &'a dyn StateBackend, store: usize, min: &[u8], end: Option<&[u8]>) -> Self {
        Self {
            backend,
            store,
            next_min: Some(min.to_vec()),
            end: end.map(<[u8]>::to_vec),
            portion: FIRST_PORTION,
            read: VecDeque::new(),
        }
    }

    fn read_portion(&mut self, min: &[u8]) -> Result<(), StateError> {
        let portion = self.portion;
        let read = &mut self.read;
        self.backend.scan(self.store, min, self.end.as_deref(), &mut |key, value| {
            read.push_back((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
            if read.len() < portion { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        if read.len() == portion {
            // The smallest key after the last one.
            self.next_min = read.back().map(|(key, _)| [key, [0].as_slice()].concat());
            self.portion = (portion * 4).min(LARGEST_PORTION);
        }
        Ok(())
    }
}

impl Iterator for BackendRange<'_> {
    type Item = Result<(Bytes, Bytes), StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.read.is_empty()
            && let Some(min) = self.next_min.take()
            && let Err(error) = self.read_portion(&min)
        {
            return Some(Err(error));
        }
        self.read.pop_front().map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::MemoryBackend;
    use crate::state::changes::Changes;

    #[test]
    fn chunked_range_scan_returns_each_key_once() {
        let backend = MemoryBackend::new(Vec::new());
        let key = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
        let mut changes = Changes::default();
        (0..3_000).for_each(|number| changes.set(0, &key(number), Some(b"")));
        backend.apply(&changes, &[]).unwrap();
        let range = BackendRange::new(&backend, 0, &key(10), Some(&key(2_990)));
        let keys: Vec<Bytes> = range.map(|entry| entry.unwrap().0).collect();
        assert_eq!(keys, (10..2_990).map(key).collect::<Vec<_>>());
    }
}
