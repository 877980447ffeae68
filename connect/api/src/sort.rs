//! An external merge sort of byte strings. Sorted runs go to unnamed files in the directory for temporary files.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::ops::Range;

/// The memory for the entries of one run, including their index.
const RUN_BYTES: usize = 24 * 1024 * 1024;
/// More runs are merged into one, which bounds the open files and their buffers.
const MAX_RUNS: usize = 128;
const FILE_BUFFER_BYTES: usize = 64 * 1024;

/// A temporary file could not be written or read.
#[derive(Debug, thiserror::Error)]
#[error("cannot sort keys in a temporary file; set TMPDIR to a directory with free space")]
pub struct SortError(#[source] io::Error);

/// Collects entries.
pub struct Sorter {
    run_bytes: usize,
    bytes: Vec<u8>,
    entries: Vec<Range<usize>>,
    runs: Vec<File>,
}

impl Default for Sorter {
    fn default() -> Self {
        Self { run_bytes: RUN_BYTES, bytes: Vec::new(), entries: Vec::new(), runs: Vec::new() }
    }
}

impl Sorter {
    /// Adds the concatenation of `parts`.
    ///
    /// # Errors
    /// [`SortError`] if a temporary file fails.
    pub fn push(&mut self, parts: &[&[u8]]) -> Result<(), SortError> {
        let start = self.bytes.len();
        parts.iter().for_each(|part| self.bytes.extend_from_slice(part));
        self.entries.push(start..self.bytes.len());
        if self.bytes.len() + size_of_val(self.entries.as_slice()) >= self.run_bytes {
            self.spill().map_err(SortError)?;
        }
        Ok(())
    }

    /// Returns the entries in ascending order.
    ///
    /// # Errors
    /// [`SortError`] if a temporary file fails.
    pub fn sorted(mut self) -> Result<Sorted, SortError> {
        self.spill().and_then(|()| Sorted::merge(self.runs)).map_err(SortError)
    }

    fn spill(&mut self) -> io::Result<()> {
        if self.entries.is_empty() {
            return Ok(());
        }
        let bytes = &self.bytes;
        self.entries.sort_unstable_by_key(|entry| &bytes[entry.clone()]);
        self.runs.push(write_run(self.entries.drain(..).map(|entry| Ok(&bytes[entry])))?);
        self.bytes.clear();
        if self.runs.len() >= MAX_RUNS {
            let mut merged = Sorted::merge(std::mem::take(&mut self.runs))?;
            self.runs.push(write_run(std::iter::from_fn(|| merged.pop().transpose()))?);
        }
        Ok(())
    }
}

/// Writes each entry after its length.
fn write_run(entries: impl Iterator<Item = io::Result<impl AsRef<[u8]>>>) -> io::Result<File> {
    let mut file = BufWriter::with_capacity(FILE_BUFFER_BYTES, tempfile::tempfile()?);
    for entry in entries {
        let entry = entry?;
        let length = u32::try_from(entry.as_ref().len()).map_err(io::Error::other)?;
        file.write_all(&length.to_be_bytes())?;
        file.write_all(entry.as_ref())?;
    }
    let mut file = file.into_inner()?;
    file.rewind()?;
    Ok(file)
}

/// The sorted entries.
pub struct Sorted {
    runs: Vec<BufReader<File>>,
    /// The next entry of each unfinished run, with the index of the run.
    heads: BinaryHeap<Reverse<(Vec<u8>, usize)>>,
}

impl Sorted {
    fn merge(runs: Vec<File>) -> io::Result<Self> {
        let runs = runs.into_iter().map(|run| BufReader::with_capacity(FILE_BUFFER_BYTES, run)).collect();
        let mut sorted = Self { runs, heads: BinaryHeap::new() };
        (0..sorted.runs.len()).try_for_each(|run| sorted.advance(run))?;
        Ok(sorted)
    }

    fn advance(&mut self, run: usize) -> io::Result<()> {
        let file = &mut self.runs[run];
        if file.fill_buf()?.is_empty() {
            return Ok(());
        }
        let mut length = [0; 4];
        file.read_exact(&mut length)?;
        let mut entry = vec![0; u32::from_be_bytes(length) as usize];
        file.read_exact(&mut entry)?;
        self.heads.push(Reverse((entry, run)));
        Ok(())
    }

    fn pop(&mut self) -> io::Result<Option<Vec<u8>>> {
        let Some(Reverse((entry, run))) = self.heads.pop() else { return Ok(None) };
        self.advance(run)?;
        Ok(Some(entry))
    }

    /// Returns the entry that `next_entry` will return.
    #[must_use]
    pub fn peek(&self) -> Option<&[u8]> {
        self.heads.peek().map(|Reverse((entry, _))| entry.as_slice())
    }

    /// Removes and returns the smallest entry.
    ///
    /// # Errors
    /// [`SortError`] if a temporary file fails.
    pub fn next_entry(&mut self) -> Result<Option<Vec<u8>>, SortError> {
        self.pop().map_err(SortError)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20))]
        #[test]
        fn entries_are_sorted_across_runs(mut entries in prop::collection::vec(any::<Vec<u8>>(), 0..600)) {
            let mut sorter = Sorter { run_bytes: 100, ..Sorter::default() };
            entries.iter().for_each(|entry| sorter.push(&[entry]).unwrap());
            let mut sorted = sorter.sorted().unwrap();
            entries.sort();
            prop_assert_eq!(std::iter::from_fn(|| sorted.next_entry().unwrap()).collect::<Vec<_>>(), entries);
        }
    }
}
