//! Writes a cut of the output topic with each commit of a task that runs in epochs.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, Delivery, OffsetSpec, ProducerRecord, Properties};
use tidemill_cuts::{Cut, TopicCut, application_cut_topic};

use crate::runtime::topics::internal::{InternalTopic, SMALL_SEGMENT_BYTES};
use crate::runtime::topics::offset_backup::topic_ids;
use crate::topology::EpochOutput;

/// Returns the cut topic of an application.
pub(crate) fn cut_topic_plan(application_id: &str) -> InternalTopic {
    InternalTopic {
        name: application_cut_topic(application_id),
        partitions: 1,
        configs: vec![("segment.bytes", SMALL_SEGMENT_BYTES.to_owned())],
        overrides: Properties::from([("cleanup.policy".to_owned(), "compact".to_owned())]),
        is_purged: false,
    }
}

/// The cut of one commit, without its topics.
pub(crate) struct CommitCut {
    pub(crate) cut: Cut,
    /// Whether the commit ends an epoch.
    pub(crate) is_settled: bool,
    /// Whether the output topic then holds the whole result of that epoch.
    pub(crate) is_output_settled: bool,
}

/// The end offsets of the output topic, from the start of a task on.
pub(crate) struct CutOutput {
    cut_topic: Arc<str>,
    topics: EpochOutput,
    ends: TopicCut,
    /// The last record that was sent to each partition since the last cut.
    last_records: HashMap<i32, Delivery>,
}

impl CutOutput {
    /// Looks up the end offsets. No earlier owner of the task may still commit records.
    pub(crate) fn start(
        application_id: &str,
        topics: &EpochOutput,
        admin: &BlockingAdmin,
    ) -> Result<Self, AdminError> {
        let mut ends = TopicCut::default();
        if let Some(topic) = &topics.topic {
            ends.id = topic_ids(admin, [&**topic])?.remove(topic);
            for (partition, end) in admin.topic_offsets(&[topic], OffsetSpec::Latest)? {
                ends.advance(partition.partition, end);
            }
        }
        let cut_topic = application_cut_topic(application_id).into();
        Ok(Self { cut_topic, topics: topics.clone(), ends, last_records: HashMap::new() })
    }

    /// Notes a record that was sent to any topic.
    pub(crate) fn note(&mut self, delivery: &Delivery) {
        let partition = delivery.partition();
        if self.topics.topic.as_ref() == Some(&partition.topic) {
            self.last_records.insert(partition.partition, delivery.clone());
        }
    }

    /// Waits until the output is acknowledged, and returns the record of a cut after it. A record that has failed also fails
    /// the commit, or is skipped.
    pub(crate) fn record(&mut self, commit: &CommitCut) -> ProducerRecord {
        let mut cut = commit.cut.clone();
        for written in self.last_records.drain().filter_map(|(_, delivery)| delivery.wait().ok()) {
            self.ends.advance(written.partition, written.offset + 1);
        }
        if let Some(topic) = &self.topics.topic {
            cut.topics.insert(
                topic.to_string(),
                TopicCut { is_settled: commit.is_output_settled, ..self.ends.clone() },
            );
        }
        if let Some(topic) = &self.topics.announced_topic {
            cut.topics.insert(topic.to_string(), TopicCut::default());
        }
        cut.record(&self.cut_topic)
    }
}
