//! What tasks count.

/// Counts since a task, or an application, started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TaskMetrics {
    /// Records taken from source partitions (Kafka: `process-total`).
    pub processed_records: u64,
    /// Records that Kafka's rules drop: null keys or values where there must be none, negative timestamps, and late
    /// ones (Kafka: `dropped-records-total`).
    pub dropped_records: u64,
    /// Those of the dropped that came after the end and the grace of their window, once per window.
    pub late_records: u64,
    /// The latest event time of the records that came to windowed aggregations, milliseconds; nothing before the first. Windows close
    /// by it, those of each partition by that of its own records.
    pub window_time_ms: Option<i64>,
    /// Commits, one for each task that had something to commit.
    pub commits: u64,
    /// Punctuations that were done.
    pub punctuations: u64,
}

impl TaskMetrics {
    /// Adds the counts of another task.
    pub fn add(&mut self, other: &Self) {
        self.processed_records += other.processed_records;
        self.dropped_records += other.dropped_records;
        self.late_records += other.late_records;
        self.window_time_ms = self.window_time_ms.max(other.window_time_ms);
        self.commits += other.commits;
        self.punctuations += other.punctuations;
    }

    /// Takes note of the event time that a windowed aggregation has come to, milliseconds; -1 before its first record.
    pub(crate) fn note_window_time(&mut self, time_ms: i64) {
        self.window_time_ms = self.window_time_ms.max((time_ms >= 0).then_some(time_ms));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use crate::operator::{FailureHandlers, SourceRecord};
    use crate::runtime::{StateLocation, Task, TaskOptions, TaskState, Undecodable};
    use crate::serde::string;
    use crate::state::{Emission, MemoryBackend, PublishedState, StateBackend};
    use crate::{
        Consumed, Grouped, Headers, KGroupedStream, Materialized, SessionWindows, SlidingWindows,
        StreamsBuilder, TaskId, TimeWindows,
    };

    type Words = KGroupedStream<String, String>;

    const SIZE: Duration = Duration::from_secs(1);

    #[test]
    fn windows_of_each_kind_tell_how_far_their_time_has_come_also_when_a_task_begins_again() {
        let kinds: [fn(&Words); 3] = [
            |words| drop(words.windowed_by(TimeWindows::of_size(SIZE)).count(Materialized::default())),
            |words| {
                let windows = SlidingWindows::of_time_difference(SIZE);
                drop(words.windowed_by_sliding(windows).count(Materialized::default()));
            },
            |words| {
                let windows = SessionWindows::with_gap(SIZE);
                drop(words.windowed_by_session(windows).count(Materialized::default()));
            },
        ];
        for count in kinds {
            let builder = StreamsBuilder::new();
            let words = builder.stream("words", Consumed::with(string(), string()));
            count(&words.group_by_key(Grouped::inherited()));
            let topology = builder.build().unwrap();
            let id = TaskId { sub_topology: 0, partition: 0 };
            let globals: Arc<dyn StateBackend> = Arc::new(MemoryBackend::new(Vec::new()));
            let options = TaskOptions {
                application_id: "words",
                emission: Emission::default(),
                wall_ms: 0,
                globals: &globals,
                undecodable: &Undecodable::default(),
                failure_handlers: &FailureHandlers::default(),
                one_by_one: 0,
            };
            let begin = |state| Task::new(&topology, id, &options, state).unwrap();
            let mut task = begin(TaskState::open(&topology, id, StateLocation::Memory).unwrap());
            assert_eq!(task.metrics().window_time_ms, None);
            let record = SourceRecord {
                offset: 0,
                timestamp: 42,
                key: Some(b"a"),
                value: Some(b"ebb"),
                headers: Headers::default(),
            };
            task.push("words", &[record], 1).unwrap();
            task.process(1).unwrap();
            assert_eq!(task.metrics().window_time_ms, Some(42));
            let commit = task.prepare_commit().unwrap();
            task.finish_commit(&commit, &[], 0).unwrap();
            let task = begin(task.into_committed(&PublishedState::default()));
            assert_eq!(task.metrics().window_time_ms, Some(42));
        }
    }
}
