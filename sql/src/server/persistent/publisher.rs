//! Makes the topic of a replaced view equal to the staging topic of its new query, and hands it over to that query.
//!
//! The owner of partition 0 in a consumer group publishes. Its work can be repeated, so after a failure the next owner
//! starts again. Its transactional id fences the earlier one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tidemill_client::retention::TopicLog;
use tidemill_client::{
    AutoOffsetReset, BlockingConsumer, BlockingProducer, Consumer, Producer, ProducerRecord, Properties,
    TopicPartition, murmur2_partition,
};
use tidemill_environment::{Clock, SystemClock};
use tidemill_registry_client::Side as SchemaSide;

use super::difference::{ComparedRange, Difference};
use super::query_config::application_id;
use super::takeover::Takeover;
use super::unread::has_read;
use crate::server::Caller;
use crate::server::commands::log::Command;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::range_reader::{Outcome, RangeReader};
use crate::server::statements::topics::NeededTopic;
use crate::session::{Replacement, Stage, StartedQuery, Transition};

const PAUSE: Duration = Duration::from_millis(50);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a crashed publisher goes unnoticed.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// The publisher does not poll while it works.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(7 * 24 * 3_600);
/// A transaction is committed at this age, so that it does not time out.
const TRANSACTION_AGE: Duration = Duration::from_secs(10);
/// The new query is closed once a copy has had fewer offsets than this, or after this many copies.
const SMALL_COPY: i64 = 1_000;
const MAX_COPIES: usize = 10;

/// The publication of one replacement.
pub(super) struct Publisher<'a> {
    pub(super) context: &'a ServerContext,
    pub(super) commands: &'a CommandRunner,
    pub(super) id: &'a str,
    pub(super) started: &'a StartedQuery,
    pub(super) replacement: &'a Replacement,
}

impl Publisher<'_> {
    /// Returns once the replacement is complete or its view is dropped, whichever server has done the work.
    pub(super) fn run(&self) -> Outcome<()> {
        let group = format!("{}-publisher", application_id(&self.context.config, self.id));
        let mut config = self.context.config.consumer(&Properties::new())?;
        config.group_id = Some(group.clone());
        config.enable_auto_commit = false;
        config.auto_offset_reset = AutoOffsetReset::Latest;
        config.session_timeout = SESSION_TIMEOUT;
        config.max_poll_interval = MAX_POLL_INTERVAL;
        let member = Consumer::connect(config)?.blocking();
        let outcome = self.publish_if_elected(&member, &group);
        member.close(CLOSE_TIMEOUT);
        if self.current().is_none() {
            // Another server may still be a member. The group has no offsets, so the broker removes it later.
            drop(self.context.admin.delete_groups(&[&group]));
            return Ok(());
        }
        outcome
    }

    fn publish_if_elected(&self, member: &BlockingConsumer, group: &str) -> Outcome<()> {
        member.subscribe(&[self.staging()])?;
        self.wait_until(|| {
            member.poll(PAUSE)?;
            Ok(member.assignment().iter().any(|assigned| assigned.partition == 0))
        })?;
        let mut output = TransactionalOutput::new(self.context, group, &self.replacement.view.topic.name)?;
        let claim = usize::try_from(self.submit(Command::transition(self.id, Transition::Claim))?)?;
        let reader = RangeReader::new(self.context)?;
        self.check_claim(claim)?;
        self.wait_until_closed(&reader, &self.replacement.replaced, &output.topic)?;
        self.wait_for_takeover()?;
        for schema in self
            .commands
            .current()
            .schemas_of(&self.replacement.view, false)
            .map_err(|error| error.message)?
        {
            schema.supersede()?;
        }
        let mut positions = self.write_difference(&reader, &mut output)?;
        for _ in 0..MAX_COPIES {
            if self.copy(&reader, &mut positions, &mut output)? < SMALL_COPY {
                break;
            }
        }
        self.submit(Command::transition(self.id, Transition::HandOver(claim)))?;
        self.check_claim(claim)?;
        self.wait_until_closed(&reader, self.id, self.staging())?;
        self.copy(&reader, &mut positions, &mut output)?;
        let mut complete = Command::transition(self.id, Transition::Complete(claim));
        complete.topic_ids.extend(self.log(&output.topic)?.id.map(|id| (output.topic.to_string(), id)));
        self.submit(complete)?;
        if self.current().is_none() {
            self.delete_staging();
        }
        Ok(())
    }

    fn staging(&self) -> &str {
        &self.started.query.sink.topic.name
    }

    fn log(&self, topic: &str) -> Outcome<TopicLog> {
        Ok(self
            .context
            .inspector
            .describe_one(topic)?
            .ok_or_else(|| format!("topic {topic} does not exist"))?)
    }

    fn current(&self) -> Option<Replacement> {
        let replacement = self.commands.current().started().get(self.id)?.replacement.clone();
        replacement.filter(|replacement| matches!(replacement.stage, Stage::Publishing | Stage::Handover))
    }

    fn submit(&self, command: Command) -> Outcome<i64> {
        Ok(self.commands.submit(&format!("query/{}/replace", self.id), &command)?)
    }

    fn check_claim(&self, claim: usize) -> Outcome<()> {
        let is_own = self.current().is_some_and(|current| current.is_claimed_by(claim));
        if is_own { Ok(()) } else { Err("another server has taken over".into()) }
    }

    fn wait_until(&self, mut is_done: impl FnMut() -> Outcome<bool>) -> Outcome<()> {
        while !is_done()? {
            if self.context.is_stopping.load(Ordering::Acquire) || self.current().is_none() {
                return Err("the server or the replacement has ended".into());
            }
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }

    /// Waits until no server runs a query, and its last transaction in a topic has ended.
    fn wait_until_closed(&self, reader: &RangeReader<'_>, query: &str, topic: &str) -> Outcome<()> {
        let group = application_id(&self.context.config, query);
        self.wait_until(|| Ok(!self.context.admin.has_members(&group)?))?;
        let ends = self.context.inspector.describe_one(topic)?.map(|log| log.end_offsets());
        for (partition, end) in ends.unwrap_or_default() {
            self.wait_until(|| Ok(reader.stable_end(&TopicPartition::new(topic, partition))? >= end))?;
        }
        Ok(())
    }

    /// Waits until the new query is not behind the old one. An earlier publisher has done so before a handover.
    fn wait_for_takeover(&self) -> Outcome<()> {
        if self.current().is_some_and(|current| current.stage == Stage::Handover) {
            return Ok(());
        }
        let takeover = Takeover::default();
        let group = application_id(&self.context.config, self.id);
        self.wait_until(|| match takeover.advance(self.context, self.started)? {
            Some(offsets) => has_read(self.context, &group, &offsets),
            None => Ok(false),
        })
    }

    /// Writes the deletes of each partition and then its new rows. Returns the staged offsets that this covers.
    fn write_difference(
        &self,
        reader: &RangeReader<'_>,
        output: &mut TransactionalOutput,
    ) -> Outcome<BTreeMap<i32, i64>> {
        let staged = self.log(self.staging())?;
        let published = self.prepare_topic(reader, &staged)?;
        let mut positions = BTreeMap::new();
        for &number in staged.offsets.keys() {
            let old = ComparedRange {
                partition: TopicPartition::new(published.name.as_str(), number),
                offsets: published.range(number),
            };
            let partition = TopicPartition::new(self.staging(), number);
            let new = ComparedRange { offsets: 0..reader.stable_end(&partition)?, partition };
            // No transaction stays open while the topics are read.
            output.commit()?;
            let mut difference = Difference::of(reader, &old, &new)?;
            while let Some(key) = difference.deleted.next_entry()? {
                output.write(number, &key, None)?;
            }
            difference.visit_written(reader, &new, |record, is_written| match is_written {
                true => output.write(number, record.key.unwrap_or_default(), record.value),
                false => output.commit_if_due(),
            })?;
            positions.insert(number, new.offsets.end);
        }
        output.commit()?;
        Ok(positions)
    }

    /// Creates the view's topic again if a difference cannot make it right. Its readers then start again too.
    ///
    /// Consumers see no order between partitions, so the delete of an old key could remove a new row whose key has the
    /// same values and another partition.
    fn prepare_topic(&self, reader: &RangeReader<'_>, staged: &TopicLog) -> Outcome<TopicLog> {
        let view = &self.replacement.view;
        let inspector = &self.context.inspector;
        if let Some(log) = inspector.describe_one(&view.topic.name)? {
            let moves_keys = log.offsets.len() != staged.offsets.len()
                || (log.offsets.len() > 1
                    && (self.replacement.has_new_key || has_misplaced_key(reader, &log)?));
            if !moves_keys && !inspector.has_lost_rows(&log)? {
                return Ok(log);
            }
            tracing::warn!(topic = log.name, "creating the topic of a replaced view again");
            self.context
                .admin
                .delete_topics(&[&log.name])?
                .into_iter()
                .try_for_each(|(_, deleted)| deleted)?;
            self.wait_until(|| {
                Ok(inspector
                    .describe_one(&log.name)?
                    .is_none_or(|found| found.is_recreated(log.id.as_deref())))
            })?;
        }
        let like = Arc::new(self.started.query.sink.clone());
        NeededTopic::of(view, &self.replacement.properties, Some(&like)).create_if_missing(
            &self.context.admin,
            &Caller::Server,
            &self.started.text,
        )?;
        let log = self.log(&view.topic.name)?;
        if log.offsets.len() != staged.offsets.len() {
            return Err(format!("another client has created topic {}", log.name).into());
        }
        Ok(log)
    }

    /// Copies the staged records from `positions` on, and returns the number of their offsets.
    fn copy(
        &self,
        reader: &RangeReader<'_>,
        positions: &mut BTreeMap<i32, i64>,
        output: &mut TransactionalOutput,
    ) -> Outcome<i64> {
        let mut count = 0;
        for (&number, position) in positions {
            let partition = TopicPartition::new(self.staging(), number);
            let end = reader.stable_end(&partition)?;
            reader.read(&partition, *position..end, |record| {
                output.write(number, record.key.unwrap_or_default(), record.value)
            })?;
            count += end - *position;
            *position = end;
        }
        output.commit()?;
        Ok(count)
    }

    fn delete_staging(&self) {
        if let Err(error) = self.context.admin.delete_topics(&[self.staging()]) {
            tracing::warn!(%error, "cannot delete a staging topic; it is deleted with its view");
        }
        let topic = &self.started.query.sink.topic;
        for (side, info) in [(SchemaSide::Key, &topic.key.info), (SchemaSide::Value, &topic.value.info)] {
            // The subject exists only if the query has written a record.
            drop(
                info.registry
                    .as_ref()
                    .map(|registry| registry.delete(&side.subject(&topic.name), None, false)),
            );
        }
    }
}

/// Returns whether partitions were added to a topic after it had records.
fn has_misplaced_key(reader: &RangeReader<'_>, log: &TopicLog) -> Outcome<bool> {
    /// The oldest records are the ones that may have been placed differently.
    const SEARCHED_OFFSETS: i64 = 1_000;
    let count = i32::try_from(log.offsets.len())?;
    let mut is_misplaced = false;
    for (&number, range) in &log.offsets {
        let offsets = range.start..range.end.min(range.start + SEARCHED_OFFSETS);
        reader.read(&TopicPartition::new(log.name.as_str(), number), offsets, |record| {
            is_misplaced |= record.key.is_some_and(|key| murmur2_partition(key, count) != number);
            Ok(())
        })?;
    }
    Ok(is_misplaced)
}

/// Writes to the view's topic in transactions.
struct TransactionalOutput {
    producer: BlockingProducer,
    topic: Arc<str>,
    clock: SystemClock,
    /// The monotonic time at which the open transaction began.
    begun: Option<Duration>,
}

impl TransactionalOutput {
    fn new(context: &ServerContext, transactional_id: &str, topic: &Arc<str>) -> Outcome<Self> {
        let mut config = context.config.producer()?;
        config.transactional_id = Some(transactional_id.to_owned());
        config.linger = PAUSE;
        let producer = Producer::connect_without_topic_creation(config)?.blocking();
        producer.init_transactions()?;
        Ok(Self { producer, topic: Arc::clone(topic), clock: SystemClock::new(), begun: None })
    }

    fn write(&mut self, partition: i32, key: &[u8], value: Option<&[u8]>) -> Outcome<()> {
        if self.begun.is_none() {
            self.producer.begin_transaction()?;
            self.begun = Some(self.clock.now().monotonic);
        }
        let record = ProducerRecord::new(Arc::clone(&self.topic))
            .partition(partition)
            .key(Bytes::copy_from_slice(key));
        // The commit fails if the delivery does.
        drop(self.producer.send(ProducerRecord { value: value.map(Bytes::copy_from_slice), ..record })?);
        self.commit_if_due()
    }

    fn commit_if_due(&mut self) -> Outcome<()> {
        let is_due = self.begun.is_some_and(|begun| self.clock.now().monotonic - begun >= TRANSACTION_AGE);
        if is_due { self.commit() } else { Ok(()) }
    }

    fn commit(&mut self) -> Outcome<()> {
        if self.begun.take().is_some() {
            self.producer.commit_transaction()?;
        }
        Ok(())
    }
}
