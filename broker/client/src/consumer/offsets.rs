//! The consumer's offset lookups: position, committed offsets, offsets by time, beginning and end offsets,
//! and lag.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_protocol::ErrorCode;

use super::errors::OffsetError;
use super::handle::Consumer;
use crate::cluster::CoordinatorError;
use crate::committed;
use crate::list_offsets::{self, EARLIEST, LATEST};
use crate::network;
use crate::{OffsetAndMetadata, OffsetAndTimestamp, TopicPartition};

/// A retriable or permanent failure of a lookup.
enum LookupFailure {
    Retriable(String),
    Permanent(OffsetError),
}

impl Consumer {
    /// Returns the offset of the next record of `partition`, waiting until it is known.
    ///
    /// # Errors
    /// [`OffsetError`] if the partition is not assigned or its position does not become known in time.
    pub async fn position(&self, partition: &TopicPartition) -> Result<i64, OffsetError> {
        let known = || self.shared.state.lock().fetcher.position(partition);
        let wait = async {
            loop {
                match known() {
                    None => {
                        return Err(OffsetError::NotAssigned { partition: partition.clone() });
                    }
                    Some(Some(position)) => return Ok(position.offset),
                    Some(None) => tokio::time::sleep(self.shared.cluster.config().retry_backoff / 4).await,
                }
            }
        };
        let timeout = self.shared.config.api_timeout;
        let late = OffsetError::Timeout { timeout, last: "the position is not known yet".to_owned() };
        network::within(async { tokio::time::timeout(timeout, wait).await.unwrap_or(Err(late)) }).await
    }

    /// Returns the committed offsets, omitting partitions that have none.
    ///
    /// # Errors
    /// [`OffsetError`] if the coordinator returns an error or does not respond in time.
    pub async fn committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, OffsetAndMetadata>, OffsetError> {
        network::within(async {
            let mut retry = self.retry();
            loop {
                match self.try_committed(partitions).await {
                    Ok(found) => return Ok(found),
                    Err(LookupFailure::Permanent(error)) => return Err(error),
                    Err(LookupFailure::Retriable(last)) => retry.wait(last).await?,
                }
            }
        })
        .await
    }

    async fn try_committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, OffsetAndMetadata>, LookupFailure> {
        let Some(group) = &self.shared.group else {
            return Err(LookupFailure::Permanent(OffsetError::NoGroup));
        };
        let build = |version| committed::offset_fetch_request(&group.key, Some(partitions), version, true);
        let answer = match group.call(group.ordinary(committed::OFFSET_FETCH_LIMIT), build).await {
            Ok(answer) => answer,
            Err(CoordinatorError::Call(source)) if !source.is_retriable() => {
                return Err(LookupFailure::Permanent(OffsetError::Call { source }));
            }
            Err(error) => return Err(LookupFailure::Retriable(error.to_string())),
        };
        let whole = committed::fetch_error(&answer);
        group.notice(whole);
        let mut found = BTreeMap::new();
        for (partition, code, offset) in committed::fetched_offsets(answer) {
            classify(&partition, if whole == ErrorCode::None { code } else { whole })?;
            if let Some(offset) = offset {
                found.insert(partition, offset);
            }
        }
        match (whole, partitions.first()) {
            (ErrorCode::None, _) | (_, None) => Ok(found),
            (code, Some(first)) => classify(first, code).map(|()| found),
        }
    }

    /// Returns, for each partition, the offset of the first record at or after the timestamp (milliseconds
    /// since the Unix epoch). Partitions without such a record are omitted.
    ///
    /// # Errors
    /// [`OffsetError`] if a leader returns an error or does not respond in time.
    pub async fn offsets_for_times(
        &self,
        timestamps: &BTreeMap<TopicPartition, i64>,
    ) -> Result<BTreeMap<TopicPartition, OffsetAndTimestamp>, OffsetError> {
        network::within(self.list_offsets(timestamps)).await
    }

    /// Returns the log start offset of each partition.
    ///
    /// # Errors
    /// As [`Consumer::offsets_for_times`].
    pub async fn beginning_offsets(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, OffsetError> {
        self.ends(partitions, EARLIEST).await
    }

    /// Returns the end offset of each partition: the high watermark or, with `read_committed`, the last
    /// stable offset.
    ///
    /// # Errors
    /// As [`Consumer::offsets_for_times`].
    pub async fn end_offsets(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, OffsetError> {
        self.ends(partitions, LATEST).await
    }

    /// Returns the offset of the next record of `partition` without waiting; `None` if it is not known yet.
    #[must_use]
    pub fn known_position(&self, partition: &TopicPartition) -> Option<i64> {
        Some(self.shared.state.lock().fetcher.position(partition)??.offset)
    }

    /// Returns the distance from the position to the end offset as of the last fetch, or `None` before the
    /// first fetch.
    #[must_use]
    pub fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        let state = self.shared.state.lock();
        let position = state.fetcher.position(partition)??;
        Some((state.fetcher.visible_end(partition)? - position.offset).max(0))
    }

    /// Returns the id of a topic in the consumer's metadata, without a request; `None` if it is not known.
    #[must_use]
    pub fn topic_id(&self, topic: &str) -> Option<String> {
        let id = self.shared.cluster.metadata().topic_id(topic);
        (!id.is_zero()).then(|| id.to_string())
    }

    async fn ends(
        &self,
        partitions: &[TopicPartition],
        timestamp: i64,
    ) -> Result<BTreeMap<TopicPartition, i64>, OffsetError> {
        let wanted = partitions.iter().map(|partition| (partition.clone(), timestamp)).collect();
        let found = network::within(self.list_offsets(&wanted)).await?;
        Ok(found.into_iter().map(|(partition, found)| (partition, found.offset)).collect())
    }

    async fn list_offsets(
        &self,
        wanted: &BTreeMap<TopicPartition, i64>,
    ) -> Result<BTreeMap<TopicPartition, OffsetAndTimestamp>, OffsetError> {
        let mut retry = self.retry();
        let topics = wanted.keys().map(|partition| std::sync::Arc::clone(&partition.topic));
        if let Some(number) = self.shared.cluster.follow(topics) {
            let refreshed = self.shared.cluster.refreshed_or_rejected(number);
            // After a timeout the leaders stay unknown, which the loop below reports.
            if let Ok(Err(source)) =
                tokio::time::timeout(self.shared.cluster.request_timeout(), refreshed).await
            {
                return Err(OffsetError::Call { source });
            }
        }
        loop {
            match self.try_list_offsets(wanted).await {
                Ok(found) => return Ok(found),
                Err(LookupFailure::Permanent(error)) => return Err(error),
                Err(LookupFailure::Retriable(last)) => {
                    self.shared.cluster.request_refresh();
                    retry.wait(last).await?;
                }
            }
        }
    }

    async fn try_list_offsets(
        &self,
        wanted: &BTreeMap<TopicPartition, i64>,
    ) -> Result<BTreeMap<TopicPartition, OffsetAndTimestamp>, LookupFailure> {
        let view = self.shared.cluster.metadata();
        let mut by_leader: BTreeMap<i32, Vec<list_offsets::OffsetLookup>> = BTreeMap::new();
        for (partition, timestamp) in wanted {
            let found = view.partition(&partition.topic, partition.partition);
            let Some((leader, leader_epoch)) =
                found.and_then(|found| Some((found.leader?, found.leader_epoch)))
            else {
                return Err(LookupFailure::Retriable(format!("{partition} has no known leader")));
            };
            let partition = partition.clone();
            let timestamp = *timestamp;
            by_leader.entry(leader).or_default().push(list_offsets::OffsetLookup {
                partition,
                timestamp,
                leader_epoch,
            });
        }
        let mut offsets = BTreeMap::new();
        for (leader, rows) in by_leader {
            let request = list_offsets::request(&rows, self.shared.config.isolation_level);
            let answer = match self.shared.cluster.call_node(leader, |_| request).await {
                Ok(answer) => answer,
                Err(error) if error.is_retriable() => {
                    return Err(LookupFailure::Retriable(error.to_string()));
                }
                Err(source) => return Err(LookupFailure::Permanent(OffsetError::Call { source })),
            };
            for (partition, code, found) in list_offsets::answers(answer) {
                classify(&partition, code)?;
                if let Some(found) = found {
                    offsets.insert(partition, found);
                }
            }
        }
        Ok(offsets)
    }

    fn retry(&self) -> LookupRetry {
        LookupRetry {
            started: network::now().monotonic,
            timeout: self.shared.config.api_timeout,
            delay: self.shared.cluster.config().retry_backoff,
        }
    }
}

/// Classifies an error code as retriable or permanent.
fn classify(partition: &TopicPartition, code: ErrorCode) -> Result<(), LookupFailure> {
    match code {
        ErrorCode::None => Ok(()),
        code if code.is_retriable() => Err(LookupFailure::Retriable(format!("{partition}: {}", code.name()))),
        code => Err(LookupFailure::Permanent(OffsetError::Refused { partition: partition.clone(), code })),
    }
}

/// The retry state of one lookup, bounded by `default.api.timeout.ms`.
struct LookupRetry {
    started: Duration,
    timeout: Duration,
    delay: Duration,
}

impl LookupRetry {
    async fn wait(&mut self, last: String) -> Result<(), OffsetError> {
        let waited = network::now().monotonic.saturating_sub(self.started);
        if waited + self.delay >= self.timeout {
            return Err(OffsetError::Timeout { timeout: self.timeout, last });
        }
        tokio::time::sleep(self.delay).await;
        Ok(())
    }
}
