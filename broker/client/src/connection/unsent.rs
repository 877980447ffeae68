//! A request frame as a list of buffers, so that record batches are written with vectored I/O instead of
//! being copied.

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, Bytes};

/// The parts that are not written yet. None is empty.
#[derive(Debug)]
pub(super) struct Unsent(VecDeque<Bytes>);

impl FromIterator<Bytes> for Unsent {
    fn from_iter<I: IntoIterator<Item = Bytes>>(parts: I) -> Self {
        Self(parts.into_iter().filter(|part| !part.is_empty()).collect())
    }
}

impl Buf for Unsent {
    fn remaining(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    fn chunk(&self) -> &[u8] {
        self.0.front().map_or(&[], |part| part)
    }

    fn chunks_vectored<'a>(&'a self, output: &mut [IoSlice<'a>]) -> usize {
        let slots = output.iter_mut().zip(&self.0);
        slots.map(|(slot, part)| *slot = IoSlice::new(part)).count()
    }

    fn advance(&mut self, mut count: usize) {
        while let Some(part) = self.0.front_mut().filter(|_| count > 0) {
            let written = part.len().min(count);
            part.advance(written);
            count -= written;
            if part.is_empty() {
                self.0.pop_front();
            }
        }
        assert_eq!(count, 0, "advanced past the end");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_written_one_after_the_other_wherever_a_write_ends() {
        let mut unsent: Unsent =
            ["ab", "", "cde", "f"].map(|part| Bytes::from_static(part.as_bytes())).into_iter().collect();
        let mut slices = [IoSlice::new(&[]); 4];
        assert_eq!(unsent.chunks_vectored(&mut slices), 3);
        assert_eq!(&*slices[1], b"cde");
        assert_eq!(unsent.remaining(), 6);
        unsent.advance(3);
        assert_eq!(unsent.chunk(), b"de");
        assert_eq!(&*unsent.copy_to_bytes(3), b"def");
        assert!(!unsent.has_remaining());
    }
}
