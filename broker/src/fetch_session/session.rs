//! One fetch session: the partitions that a client fetches and the offsets last sent for each.
//!
//! A full request opens the session (KIP-227). Each later request lists only the partitions that are added, changed
//! or removed. It must carry the next epoch, and identify topics as the first request did: by name or by id.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::messages::fetch::{
    EpochEndOffset, FetchPartition, FetchTopic, FetchableTopicResponse, ForgottenTopic, PartitionData,
};
use tidemill_protocol::{ErrorCode, Records, Uuid};

use crate::partition::waiters::FetchWaiter;

/// The epoch of a request that opens a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of a request that closes a session and opens none.
pub const FINAL_EPOCH: i32 = -1;
/// The cached offset before the first response and after an error.
const UNKNOWN_OFFSET: i64 = -1;

/// A topic as the session's requests name it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum TopicKey {
    Name(Arc<str>),
    Id(Uuid),
}

type PartitionKey = (TopicKey, i32);

/// A partition of a session.
#[derive(Debug, Clone)]
struct CachedPartition {
    topic: TopicKey,
    /// The latest fetch parameters.
    wanted: FetchPartition,
    /// The offsets last sent to the client.
    high_watermark: i64,
    last_stable_offset: i64,
    log_start_offset: i64,
}

/// An incremental fetch session.
///
/// Invariant: `positions` maps every partition in `order` to its key there.
#[derive(Debug)]
pub struct FetchSession {
    by_id: bool,
    epoch: i32,
    /// The partitions in read order. A partition that returned records moves to the end.
    order: BTreeMap<u64, CachedPartition>,
    positions: HashMap<PartitionKey, u64>,
    next_position: u64,
    /// The keys in `order` of the partitions that must be read.
    marked: BTreeSet<u64>,
    last_full_read: Option<FullRead>,
    waiter: Arc<FetchWaiter>,
}

/// The time at which all partitions were marked.
#[derive(Debug, Clone, Copy)]
struct FullRead {
    at: Duration,
    metadata_offset: i64,
}

impl FetchSession {
    /// Opens a session with the partitions of a full request. `by_id` is true if it identifies topics by id.
    #[must_use]
    pub fn open(topics: &[FetchTopic], by_id: bool) -> Self {
        let mut session = Self {
            by_id,
            epoch: epoch_after(INITIAL_EPOCH),
            order: BTreeMap::new(),
            positions: HashMap::new(),
            next_position: 0,
            marked: BTreeSet::new(),
            last_full_read: None,
            waiter: FetchWaiter::new(),
        };
        session.update(topics, &[]);
        session
    }

    /// Returns the number of partitions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.order.len()
    }

    /// Returns whether the session has no partitions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    /// Checks that a request has the expected epoch and identifies topics as the session does.
    ///
    /// # Errors
    /// [`ErrorCode::InvalidFetchSessionEpoch`] or [`ErrorCode::FetchSessionTopicIdError`].
    pub fn check(&self, epoch: i32, by_id: bool) -> Result<(), ErrorCode> {
        if epoch != self.epoch {
            Err(ErrorCode::InvalidFetchSessionEpoch)
        } else if by_id != self.by_id {
            Err(ErrorCode::FetchSessionTopicIdError)
        } else {
            Ok(())
        }
    }

    /// Advances to the next expected epoch.
    pub fn advance(&mut self) {
        self.epoch = epoch_after(self.epoch);
    }

    /// Returns whether the request with `epoch` is still the latest one.
    #[must_use]
    pub fn is_answering(&self, epoch: i32) -> bool {
        self.epoch == epoch_after(epoch)
    }

    /// Adds or updates the partitions in `topics`, then removes those in `forgotten`.
    pub fn update(&mut self, topics: &[FetchTopic], forgotten: &[ForgottenTopic]) {
        for topic in topics {
            let key = self.key(&topic.topic, topic.topic_id);
            for wanted in &topic.partitions {
                self.set(&key, wanted);
            }
        }
        for topic in forgotten {
            let key = self.key(&topic.topic, topic.topic_id);
            for index in &topic.partitions {
                if let Some(position) = self.positions.remove(&(key.clone(), *index)) {
                    self.order.remove(&position);
                }
            }
        }
    }

    /// Returns the partitions to read, in order, in the form of a full request.
    #[must_use]
    pub fn wanted(&self) -> Vec<FetchTopic> {
        Self::by_topic(self.order.values())
    }

    /// Returns the waiter that stays parked on the partitions between requests.
    pub(crate) fn waiter(&self) -> &Arc<FetchWaiter> {
        &self.waiter
    }

    /// Marks a partition to be read, if the session has it. A request marks those that it lists, and a response those with
    /// an error.
    pub(crate) fn mark(&mut self, topic: &str, topic_id: Uuid, index: i32) {
        self.marked.extend(self.positions.get(&(self.key(topic, topic_id), index)));
    }

    /// Marks all partitions, unless that was done within `interval` and at the same metadata offset.
    pub(crate) fn mark_all_if_due(&mut self, now: Duration, interval: Duration, metadata_offset: i64) {
        let is_due = |last: FullRead| {
            now.saturating_sub(last.at) >= interval || last.metadata_offset != metadata_offset
        };
        if self.last_full_read.is_none_or(is_due) {
            self.last_full_read = Some(FullRead { at: now, metadata_offset });
            self.marked = self.order.keys().copied().collect();
        }
    }

    /// Returns the marked partitions like [`Self::wanted`], and removes the marks.
    pub(crate) fn take_marked(&mut self) -> Vec<FetchTopic> {
        let marked = std::mem::take(&mut self.marked);
        Self::by_topic(marked.iter().filter_map(|position| self.order.get(position)))
    }

    fn by_topic<'a>(partitions: impl Iterator<Item = &'a CachedPartition>) -> Vec<FetchTopic> {
        let mut topics: Vec<FetchTopic> = Vec::new();
        let mut last: Option<&TopicKey> = None;
        for partition in partitions {
            if last == Some(&partition.topic)
                && let Some(topic) = topics.last_mut()
            {
                topic.partitions.push(partition.wanted.clone());
                continue;
            }
            last = Some(&partition.topic);
            let (topic, topic_id) = match &partition.topic {
                TopicKey::Name(name) => (name.to_string(), Uuid::ZERO),
                TopicKey::Id(id) => (String::new(), *id),
            };
            topics.push(FetchTopic { topic, topic_id, partitions: vec![partition.wanted.clone()] });
        }
        topics
    }

    /// Removes unchanged partitions from `topics` and caches the offsets that are sent.
    ///
    /// A partition is sent if it has records, an error, a diverging epoch, a preferred replica, or a new high
    /// watermark, last stable offset or log start offset.
    pub fn note_response(&mut self, topics: &mut Vec<FetchableTopicResponse>) {
        for topic in topics.iter_mut() {
            let key = self.key(&topic.topic, topic.topic_id);
            topic.partitions.retain(|data| self.note(&key, data));
        }
        topics.retain(|topic| !topic.partitions.is_empty());
    }

    /// Caches the offsets of a full response, which is not filtered.
    pub fn note_full_response(&mut self, topics: &[FetchableTopicResponse]) {
        for topic in topics {
            let key = self.key(&topic.topic, topic.topic_id);
            for data in &topic.partitions {
                self.note(&key, data);
            }
        }
    }

    fn note(&mut self, topic: &TopicKey, data: &PartitionData) -> bool {
        let Some(position) = self.positions.get_mut(&(topic.clone(), data.partition_index)) else {
            return true;
        };
        let Some(partition) = self.order.get_mut(position) else {
            return true;
        };
        let has_records = data.records.as_ref().map_or(0, Records::size_bytes) > 0;
        let is_error = data.error_code != ErrorCode::None.code();
        let is_sent = has_records
            || is_error
            || data.high_watermark != partition.high_watermark
            || data.last_stable_offset != partition.last_stable_offset
            || data.log_start_offset != partition.log_start_offset
            || data.preferred_read_replica >= 0
            || data.diverging_epoch != EpochEndOffset::default();
        // Reset the cached offset so that the partition is sent again after an error.
        partition.high_watermark = if is_error { UNKNOWN_OFFSET } else { data.high_watermark };
        partition.last_stable_offset = data.last_stable_offset;
        partition.log_start_offset = data.log_start_offset;
        if is_error {
            self.marked.insert(*position);
        }
        if has_records && let Some(partition) = self.order.remove(position) {
            // Rotate to the end, so that size-limited responses do not starve other partitions.
            *position = self.next_position;
            self.next_position += 1;
            self.order.insert(*position, partition);
        }
        is_sent
    }

    fn set(&mut self, topic: &TopicKey, wanted: &FetchPartition) {
        let position = *self.positions.entry((topic.clone(), wanted.partition)).or_insert(self.next_position);
        self.marked.insert(position);
        if let Some(partition) = self.order.get_mut(&position) {
            partition.wanted = wanted.clone();
            return;
        }
        self.next_position += 1;
        let partition = CachedPartition {
            topic: topic.clone(),
            wanted: wanted.clone(),
            high_watermark: UNKNOWN_OFFSET,
            last_stable_offset: UNKNOWN_OFFSET,
            log_start_offset: UNKNOWN_OFFSET,
        };
        self.order.insert(position, partition);
    }

    fn key(&self, name: &str, id: Uuid) -> TopicKey {
        if self.by_id { TopicKey::Id(id) } else { TopicKey::Name(Arc::from(name)) }
    }
}

/// Returns the next epoch, wrapping around to 1 to skip the initial and final epochs.
pub(crate) fn epoch_after(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(INITIAL_EPOCH + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, partitions: &[(i32, i64)]) -> FetchTopic {
        let partition = |(partition, fetch_offset): &(i32, i64)| FetchPartition {
            partition: *partition,
            fetch_offset: *fetch_offset,
            ..FetchPartition::default()
        };
        FetchTopic {
            topic: name.to_owned(),
            topic_id: Uuid::ZERO,
            partitions: partitions.iter().map(partition).collect(),
        }
    }

    fn quiet(partition_index: i32) -> PartitionData {
        PartitionData { partition_index, high_watermark: 5, log_start_offset: 0, ..PartitionData::default() }
    }

    fn with_records(partition_index: i32) -> PartitionData {
        PartitionData { records: Some(Records::Deferred(10)), ..quiet(partition_index) }
    }

    /// Responds with `data` for topic `t` and returns the partitions that are sent.
    fn answer(session: &mut FetchSession, data: Vec<PartitionData>) -> Vec<i32> {
        let topic = FetchableTopicResponse { topic: "t".to_owned(), topic_id: Uuid::ZERO, partitions: data };
        let mut topics = vec![topic];
        session.note_response(&mut topics);
        topics.iter().flat_map(|topic| &topic.partitions).map(|data| data.partition_index).collect()
    }

    fn order(session: &FetchSession) -> Vec<(String, i32, i64)> {
        let wanted = session.wanted();
        let topics = wanted.iter();
        topics
            .flat_map(|topic| topic.partitions.iter().map(|wanted| (topic.topic.clone(), wanted)))
            .map(|(name, wanted)| (name, wanted.partition, wanted.fetch_offset))
            .collect()
    }

    fn open(partitions: &[(i32, i64)]) -> FetchSession {
        let mut session = FetchSession::open(&[topic("t", partitions)], false);
        let data = partitions.iter().map(|(index, _)| quiet(*index)).collect();
        session.note_full_response(&[FetchableTopicResponse {
            topic: "t".to_owned(),
            partitions: data,
            ..FetchableTopicResponse::default()
        }]);
        session
    }

    #[test]
    fn unchanged_partitions_are_omitted() {
        let mut session = open(&[(0, 0), (1, 0)]);
        assert!(answer(&mut session, vec![quiet(0), quiet(1)]).is_empty());
        assert_eq!(answer(&mut session, vec![quiet(0), with_records(1)]), [1]);
        assert_eq!(answer(&mut session, vec![quiet(0), with_records(1)]), [1], "records are always told");
    }

    #[test]
    fn a_new_high_watermark_or_log_start_is_sent_once() {
        let mut session = open(&[(0, 0)]);
        let moved = PartitionData { high_watermark: 6, ..quiet(0) };
        assert_eq!(answer(&mut session, vec![moved.clone()]), [0]);
        assert!(answer(&mut session, vec![moved.clone()]).is_empty());
        let trimmed = PartitionData { log_start_offset: 3, ..moved };
        assert_eq!(answer(&mut session, vec![trimmed.clone()]), [0]);
        assert!(answer(&mut session, vec![trimmed]).is_empty());
    }

    #[test]
    fn an_error_is_sent_every_time_and_recovery_once() {
        let mut session = open(&[(0, 0)]);
        let failed = PartitionData {
            error_code: ErrorCode::NotLeaderOrFollower.code(),
            high_watermark: -1,
            ..quiet(0)
        };
        assert_eq!(answer(&mut session, vec![failed.clone()]), [0]);
        assert_eq!(answer(&mut session, vec![failed]), [0]);
        assert_eq!(answer(&mut session, vec![quiet(0)]), [0]);
        assert!(answer(&mut session, vec![quiet(0)]).is_empty());
    }

    #[test]
    fn a_diverging_epoch_and_a_preferred_replica_are_sent() {
        let mut session = open(&[(0, 0)]);
        let diverging = EpochEndOffset { epoch: 1, end_offset: 2 };
        assert_eq!(answer(&mut session, vec![PartitionData { diverging_epoch: diverging, ..quiet(0) }]), [0]);
        assert_eq!(answer(&mut session, vec![PartitionData { preferred_read_replica: 2, ..quiet(0) }]), [0]);
    }

    #[test]
    fn partitions_that_returned_records_rotate_to_the_end() {
        let mut session = open(&[(0, 0), (1, 0), (2, 0)]);
        answer(&mut session, vec![with_records(0), quiet(1), quiet(2)]);
        let indexes =
            |session: &FetchSession| order(session).into_iter().map(|(_, index, _)| index).collect();
        let rotated: Vec<i32> = indexes(&session);
        assert_eq!(rotated, [1, 2, 0]);
        answer(&mut session, vec![with_records(1), with_records(2)]);
        let rotated: Vec<i32> = indexes(&session);
        assert_eq!(rotated, [0, 1, 2]);
    }

    #[test]
    fn requests_add_change_and_forget_partitions() {
        let mut session = open(&[(0, 0), (1, 0)]);
        session.update(&[topic("t", &[(1, 7)]), topic("u", &[(0, 1)])], &[]);
        let of = |name: &str, index, offset| (name.to_owned(), index, offset);
        assert_eq!(order(&session), [of("t", 0, 0), of("t", 1, 7), of("u", 0, 1)]);
        let forgotten =
            ForgottenTopic { topic: "t".to_owned(), partitions: vec![0, 1, 9], ..ForgottenTopic::default() };
        session.update(&[], &[forgotten]);
        assert_eq!((order(&session), session.len()), (vec![of("u", 0, 1)], 1));
        // A partition that is added again is sent in full.
        session.update(&[topic("t", &[(0, 0)])], &[]);
        assert_eq!(answer(&mut session, vec![quiet(0)]), [0]);
    }

    #[test]
    fn only_changed_partitions_are_marked_between_full_reads() {
        let mut session = open(&[(0, 0), (1, 0), (2, 0)]);
        let marked_at = |session: &mut FetchSession, seconds, metadata_offset| {
            session.mark_all_if_due(Duration::from_secs(seconds), Duration::from_secs(10), metadata_offset);
            let topics = session.take_marked();
            Vec::from_iter(topics.iter().flat_map(|topic| &topic.partitions).map(|wanted| wanted.partition))
        };
        assert_eq!(marked_at(&mut session, 0, 1), [0, 1, 2]);
        assert!(marked_at(&mut session, 1, 1).is_empty());
        session.update(&[topic("t", &[(2, 7)])], &[]);
        session.mark("t", Uuid::ZERO, 0);
        assert_eq!(marked_at(&mut session, 2, 1), [0, 2]);
        assert_eq!(marked_at(&mut session, 3, 2), [0, 1, 2]);
        assert_eq!(marked_at(&mut session, 13, 2), [0, 1, 2]);
    }

    #[test]
    fn partitions_that_are_named_twice_are_kept_once() {
        let session = FetchSession::open(&[topic("t", &[(0, 0), (0, 3)])], false);
        assert_eq!(order(&session), [("t".to_owned(), 0, 3)]);
    }

    #[test]
    fn session_rejects_a_wrong_epoch_or_a_switch_to_topic_ids() {
        let mut session = open(&[(0, 0)]);
        assert_eq!(session.check(1, false), Ok(()));
        assert_eq!(session.check(2, false), Err(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(session.check(1, true), Err(ErrorCode::FetchSessionTopicIdError));
        session.advance();
        assert!(session.is_answering(1));
        assert_eq!(session.check(1, false), Err(ErrorCode::InvalidFetchSessionEpoch));
        session.epoch = i32::MAX;
        session.advance();
        assert_eq!(session.check(1, false), Ok(()));
    }

    #[test]
    fn topics_without_names_are_distinguished_by_id() {
        let by_id = |byte| FetchTopic { topic_id: Uuid([byte; 16]), ..topic("", &[(0, 0)]) };
        let session = FetchSession::open(&[by_id(1), by_id(2)], true);
        assert_eq!(session.wanted(), [by_id(1), by_id(2)]);
    }
}
