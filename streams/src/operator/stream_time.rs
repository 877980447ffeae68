//! Tracks how stream time advances within a run, so that the time a processor sees does not depend on the run
//! size.

/// The offset of each record in a run that advanced the stream time, with the new time in milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StreamTimeAdvances {
    before_ms: i64,
    steps: Vec<(i64, i64)>,
}

impl StreamTimeAdvances {
    /// Begins with a stream time.
    pub(crate) fn since(before_ms: i64) -> Self {
        Self { before_ms, steps: Vec::new() }
    }

    /// Adds a record.
    pub(crate) fn note(&mut self, offset: i64, timestamp: i64) {
        if timestamp > self.last_ms() {
            self.steps.push((offset, timestamp));
        }
    }

    /// Returns the stream time after the last record.
    pub(crate) fn last_ms(&self) -> i64 {
        self.steps.last().map_or(self.before_ms, |(_, time_ms)| *time_ms)
    }

    /// Returns the stream time after the record with this offset.
    pub(crate) fn at(&self, offset: i64) -> i64 {
        let count = self.steps.partition_point(|(moved_by, _)| *moved_by <= offset);
        count.checked_sub(1).map_or(self.before_ms, |last| self.steps[last].1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_record_sees_the_stream_time_at_its_offset() {
        let mut progress = StreamTimeAdvances::since(5);
        for (offset, timestamp) in [(10, 3), (11, 7), (13, 6), (14, 9)] {
            progress.note(offset, timestamp);
        }
        assert_eq!([10, 11, 13, 14].map(|offset| progress.at(offset)), [5, 7, 7, 9]);
        assert_eq!(progress.last_ms(), 9);
    }
}
