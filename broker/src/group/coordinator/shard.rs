//! The group shard: holds groups, offsets and timers, replays the log and dispatches requests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_environment::{Now, Random};
use tidemill_protocol::ErrorCode;

use super::any_group::AnyGroup;
use super::request::GroupRequest;
use crate::catalog::image::MetadataImage;
use crate::config::broker_config::GroupCoordinatorConfig;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::coordinator_shard::timers::TimerQueue;
use crate::group::classic_group::{ClassicGroup, Join};
use crate::group::consumer_group::{self, ConsumerGroup, Heartbeat};
use crate::group::offsets::{CommittedOffset, OffsetKey, OffsetStore};
use crate::group::pending_offsets::PendingOffsets;
use crate::group::records::{self, RecordError, StoredRecord};
use crate::group::timers::TimerKey;
use crate::group::turn::{CoordinatorRecord, LogEntry, Output, Reply, ReplyToken, TimerChange, Turn};
use tidemill_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse;

/// The inputs of a request, apart from the request.
pub(in crate::group) struct RequestInputs<'a> {
    pub(in crate::group) now: Now,
    pub(in crate::group) random: &'a mut dyn Random,
    /// The topics that are assigned to the classic members of consumer groups.
    pub(in crate::group) image: &'a MetadataImage,
}

/// All groups of one partition of `__consumer_offsets`.
///
/// Invariants: a group that has offsets, or pending ones, exists. After loading, a classic group with the id of a
/// consumer group is vacant.
#[derive(Debug)]
pub struct GroupShard {
    pub(super) config: GroupCoordinatorConfig,
    pub(super) consumer_config: ConsumerGroupConfig,
    /// Groups that use the classic protocol, or only have offsets.
    pub(super) groups: BTreeMap<String, ClassicGroup>,
    /// Groups that use the consumer protocol. Each hides a vacant classic group with the same id.
    pub(super) consumer_groups: BTreeMap<String, ConsumerGroup>,
    pub(super) offsets: OffsetStore,
    /// Offsets of open transactions.
    pub(super) pending: PendingOffsets,
    /// The log offset of the next entry. The shard is the log's only writer.
    next_offset: i64,
    timers: TimerQueue<TimerKey>,
}

impl GroupShard {
    /// Creates an empty shard. The caller replays the partition into it, then calls [`Self::finish_loading`].
    #[must_use]
    pub fn new(config: GroupCoordinatorConfig) -> Self {
        Self::with_consumer_config(config, ConsumerGroupConfig::default())
    }

    pub(crate) fn with_consumer_config(
        config: GroupCoordinatorConfig,
        consumer_config: ConsumerGroupConfig,
    ) -> Self {
        Self {
            config,
            consumer_config,
            consumer_groups: BTreeMap::new(),
            groups: BTreeMap::new(),
            offsets: OffsetStore::default(),
            pending: PendingOffsets::default(),
            next_offset: 0,
            timers: TimerQueue::default(),
        }
    }

    /// Applies the log entry stored at `offset`.
    ///
    /// # Errors
    /// [`RecordError`] if the record is corrupt. The shard is unchanged.
    pub fn replay(&mut self, offset: i64, entry: LogEntry) -> Result<(), RecordError> {
        match entry {
            LogEntry::Record(record) => self.replay_record(offset, record, None)?,
            LogEntry::Transactional(producer, record) => {
                self.replay_record(offset, record, Some(producer.id))?;
            }
            LogEntry::Marker(marker) => self.apply_marker(&marker),
        }
        self.next_offset = offset + 1;
        Ok(())
    }

    fn replay_record(
        &mut self,
        record_offset: i64,
        record: CoordinatorRecord,
        transaction: Option<i64>,
    ) -> Result<(), RecordError> {
        match records::read(record.key.clone(), record.value.clone())? {
            StoredRecord::Offset(key, offset) => {
                let offset = offset.map(|offset| CommittedOffset { record_offset, ..offset });
                self.apply_offset(key, offset, transaction);
            }
            StoredRecord::Group(group_id, Some(record)) => {
                self.groups.insert(group_id.clone(), ClassicGroup::from_record(group_id, record));
            }
            StoredRecord::Group(group_id, None) => {
                if !self.offsets.has_group(&group_id) && !self.pending.has_group(&group_id) {
                    self.groups.remove(&group_id);
                }
            }
            StoredRecord::Other { key_type } => {
                consumer_group::records::replay(&mut self.consumer_groups, key_type, record)?;
            }
        }
        Ok(())
    }

    /// Sets the log end offset after replay.
    pub fn note_end_offset(&mut self, end_offset: i64) {
        self.next_offset = end_offset;
    }

    /// Starts the member sessions and the offset expiry timer after replay.
    pub fn finish_loading(&mut self, now: Now) -> Output {
        let config = self.config;
        let mut turn = Turn::new(now, &config, self.next_offset);
        self.delete_superseded_consumer_groups(&mut turn);
        for group in self.groups.values_mut() {
            group.on_loaded(&mut turn);
        }
        for group in self.consumer_groups.values_mut() {
            group.on_loaded(&mut turn, &self.consumer_config);
        }
        turn.schedule(TimerKey::OffsetExpiry, config.offsets_retention_check_interval);
        self.finish(turn)
    }

    /// Handles a request without topic metadata, which only the classic members of a consumer group need.
    ///
    /// The reply to `token` is in this output or in that of a later call; it is never lost while the shard lives.
    ///
    /// # Errors
    /// An error code if a string in the request is too long to store. The state is unchanged.
    pub fn handle(
        &mut self,
        now: Now,
        random: &mut dyn Random,
        request: GroupRequest,
        token: ReplyToken,
    ) -> Result<Output, ErrorCode> {
        self.handle_with(RequestInputs { now, random, image: &MetadataImage::default() }, request, token)
    }

    /// Handles a request as [`Self::handle`] does, with topic metadata.
    pub(in crate::group) fn handle_with(
        &mut self,
        inputs: RequestInputs<'_>,
        request: GroupRequest,
        token: ReplyToken,
    ) -> Result<Output, ErrorCode> {
        request.check_texts()?;
        let RequestInputs { now, random, image } = inputs;
        let config = self.config;
        let mut turn = Turn::new(now, &config, self.next_offset);
        match request {
            GroupRequest::Join { request, version, client_id, client_host } => {
                let client_id = client_id.as_str();
                let client_host = client_host.as_str();
                let join = Join { request: &request, version, client_id, client_host, token };
                self.join(&mut turn, &join, image, random);
            }
            GroupRequest::Sync(request) => self.sync(&mut turn, &request, image, token),
            GroupRequest::Heartbeat(request) => self.heartbeat(&mut turn, &request, image, token),
            GroupRequest::Leave(request) => self.leave(&mut turn, &request, token),
            GroupRequest::CommitOffsets { request, version } => {
                let response = self.commit_offsets(&mut turn, &request, version);
                turn.reply(token, Reply::OffsetCommit(response));
            }
            GroupRequest::FetchOffsets { group, require_stable } => {
                let response = self.fetch_offsets(&group, require_stable);
                turn.reply(token, Reply::OffsetFetch(response));
            }
            GroupRequest::CommitTransactionalOffsets { request, .. } => {
                let response = self.commit_transactional_offsets(&mut turn, &request);
                turn.reply(token, Reply::TransactionalOffsetCommit(response));
            }
            GroupRequest::EndTransaction(marker) => {
                turn.append_marker(marker);
                self.apply_marker(&marker);
                turn.reply(token, Reply::TransactionEnded);
            }
            GroupRequest::DeleteOffsets(request) => {
                let response = self.delete_offsets(&mut turn, &request);
                turn.reply(token, Reply::OffsetDelete(response));
            }
            GroupRequest::Describe { group_id } => {
                let described = self.describe(&group_id);
                turn.reply(token, Reply::Describe(described));
            }
            GroupRequest::List { states, types } => {
                let groups = self.group_ids().into_iter().filter_map(|id| self.any_group(id));
                let listed = groups.filter_map(|group| group.list(&states, &types)).collect();
                turn.reply(token, Reply::List(listed));
            }
            GroupRequest::Delete { group_id } => {
                let result = self.delete(&mut turn, &group_id);
                turn.reply(token, Reply::Delete(result));
            }
        }
        Ok(self.finish(turn))
    }

    /// Handles a ConsumerGroupHeartbeat. The response must wait for the records like any reply.
    pub(crate) fn consumer_heartbeat(
        &mut self,
        now: Now,
        heartbeat: &Heartbeat,
    ) -> (Output, ConsumerGroupHeartbeatResponse) {
        let config = self.config;
        let mut turn = Turn::new(now, &config, self.next_offset);
        let response = self.route_consumer_heartbeat(&mut turn, heartbeat).unwrap_or_else(Into::into);
        (self.finish(turn), response)
    }

    /// Returns the monotonic time at which [`Self::on_time`] must next be called.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Duration> {
        self.timers.next_deadline()
    }

    /// Runs the join, sync, session and offset expiry timers that are due.
    pub fn on_time(&mut self, now: Now) -> Output {
        let config = self.config;
        let turn = Turn::new(now, &config, self.next_offset);
        self.finish(turn)
    }

    /// Deletes the offsets of deleted topics.
    pub fn on_topics_deleted(&mut self, now: Now, topics: &[String]) -> Output {
        let config = self.config;
        let mut turn = Turn::new(now, &config, self.next_offset);
        for topic in topics {
            let mut keys: BTreeSet<OffsetKey> = self.offsets.keys_of_topic(topic).into_iter().collect();
            keys.extend(self.pending.keys_of_topic(topic).cloned());
            for key in keys {
                self.delete_offset(&mut turn, key);
            }
        }
        self.finish(turn)
    }

    /// Consumes the shard and returns the tokens of all parked requests.
    #[must_use]
    pub fn into_parked(mut self) -> Vec<ReplyToken> {
        self.groups.values_mut().flat_map(ClassicGroup::take_parked).collect()
    }

    /// Returns a group, for tests and metrics.
    #[must_use]
    pub fn group(&self, group_id: &str) -> Option<&ClassicGroup> {
        self.groups.get(group_id)
    }

    /// Returns the groups in the order of their ids.
    pub fn groups(&self) -> impl Iterator<Item = (&String, &ClassicGroup)> {
        self.groups.iter()
    }

    /// Returns the committed offsets.
    #[must_use]
    pub fn offsets(&self) -> &OffsetStore {
        &self.offsets
    }

    /// Returns the offsets of open transactions.
    #[must_use]
    pub fn pending_offsets(&self) -> &PendingOffsets {
        &self.pending
    }

    /// Returns the offset that the next entry will have.
    #[must_use]
    pub fn next_offset(&self) -> i64 {
        self.next_offset
    }

    /// Returns the ids of the groups of both protocols.
    pub(in crate::group) fn group_ids(&self) -> BTreeSet<&String> {
        self.groups.keys().chain(self.consumer_groups.keys()).collect()
    }

    pub(super) fn any_group(&self, group_id: &str) -> Option<AnyGroup<'_>> {
        let classic = self.groups.get(group_id);
        let consumer =
            self.consumer_groups.get(group_id).filter(|_| classic.is_none_or(ClassicGroup::is_vacant));
        consumer.map(AnyGroup::Consumer).or(classic.map(AnyGroup::Classic))
    }

    pub(super) fn group_or_new(&mut self, group_id: &str, now_ms: i64) -> &mut ClassicGroup {
        self.groups
            .entry(group_id.to_owned())
            .or_insert_with(|| ClassicGroup::new(group_id.to_owned(), now_ms))
    }

    /// Applies the step's timer changes and runs due timers until none is left.
    fn finish(&mut self, mut turn: Turn<'_>) -> Output {
        let limit = turn.now.monotonic;
        loop {
            for change in std::mem::take(&mut turn.timers) {
                match change {
                    TimerChange::Schedule(key, deadline) => self.timers.schedule(key, deadline),
                    TimerChange::Cancel(key) => self.timers.cancel(&key),
                }
            }
            let Some(key) = self.timers.pop_due(limit) else {
                break;
            };
            self.on_timer(&mut turn, &key);
        }
        self.next_offset = turn.next_offset();
        turn.output
    }

    fn on_timer(&mut self, turn: &mut Turn<'_>, key: &TimerKey) {
        match key {
            TimerKey::Join { group_id } => {
                if let Some(group) = self.groups.get_mut(group_id) {
                    group.on_join_timer(turn);
                }
            }
            TimerKey::Sync { group_id } => {
                if let Some(group) = self.groups.get_mut(group_id) {
                    group.on_sync_timer(turn);
                }
            }
            TimerKey::Session { group_id, member_id } => {
                if let Some(group) = self.groups.get_mut(group_id) {
                    group.on_session_timer(turn, member_id);
                }
                if let Some(group) = self.consumer_groups.get_mut(group_id) {
                    group.remove_member(turn, member_id);
                }
            }
            TimerKey::OffsetExpiry => {
                self.expire_offsets(turn);
                // At least 1 ms, so that the loop in `finish` terminates.
                let interval = turn.config.offsets_retention_check_interval.max(Duration::from_millis(1));
                turn.schedule(TimerKey::OffsetExpiry, interval);
            }
        }
    }
}
