//! The left side of a foreign-key join: sends subscriptions, and resolves the responses into join results.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::key_header::{key_bytes, take_foreign_key};
use super::messages::{Instruction, Response, Subscription, ValueHash, hash_of};
use super::{Extractor, Joiner};
use crate::drop_reason::DropReason;
use crate::dsl::operators::join_kind::JoinKind;
use crate::dsl::operators::to::Sink;
use crate::dsl::table_view::Lookup;
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Change, Data, Record};
use crate::serde::{Presence, Serde};

/// Sends subscriptions for the updates of the left table.
pub(super) struct SubscriptionSender<K, V, KO> {
    pub(super) extractor: Extractor<K, V, KO>,
    pub(super) foreign_keys: Arc<dyn Serde<KO>>,
    pub(super) values: Arc<dyn Serde<V>>,
    pub(super) kind: JoinKind,
    pub(super) is_versioned: bool,
}

impl<K, V, KO> Clone for SubscriptionSender<K, V, KO> {
    fn clone(&self) -> Self {
        Self {
            extractor: Arc::clone(&self.extractor),
            foreign_keys: Arc::clone(&self.foreign_keys),
            values: Arc::clone(&self.values),
            kind: self.kind,
            is_versioned: self.is_versioned,
        }
    }
}

/// The subscriptions to send: foreign key and instruction.
type Instructions<KO> = Vec<(Option<KO>, Instruction)>;

/// Returns the hash of a value.
fn hash_value<V: 'static>(
    serde: &dyn Serde<V>,
    value: Option<&V>,
) -> Result<Option<ValueHash>, ProcessError> {
    let Some(value) = value else {
        return Ok(None);
    };
    let mut bytes = Vec::new();
    let presence = serde
        .serialize(value, &mut bytes)
        .map_err(|source| ProcessError::Serialize { part: "value", source })?;
    Ok((presence == Presence::Present).then(|| hash_of(&bytes)))
}

impl<K: Data, V: Data, KO: Data> SubscriptionSender<K, V, KO> {
    fn is_same(&self, one: Option<&KO>, other: Option<&KO>) -> Result<bool, ProcessError> {
        Ok(key_bytes(&*self.foreign_keys, one)? == key_bytes(&*self.foreign_keys, other)?)
    }

    /// Returns the subscriptions to send for a change, and whether a required foreign key is missing.
    fn instructions(&self, key: &K, change: &Change<V>) -> Result<(Instructions<KO>, bool), ProcessError> {
        let foreign_key = |value: Option<&V>| value.and_then(|value| (self.extractor)(key, value));
        let old_key = foreign_key(change.old.as_ref());
        let new_key = foreign_key(change.new.as_ref());
        let moves = old_key.is_some() && !self.is_same(old_key.as_ref(), new_key.as_ref())?;
        if self.kind == JoinKind::Left {
            let mut instructions = Vec::new();
            if moves {
                instructions.push((old_key, Instruction::Delete));
            }
            if change.old.is_some() || change.new.is_some() {
                // The response creates or deletes the result, even without a foreign key.
                instructions.push((new_key, Instruction::PropagateAlways));
            }
            return Ok((instructions, false));
        }
        let misses_key = change.new.is_some() && new_key.is_none();
        let instructions = match (old_key, new_key) {
            (None, None) => Vec::new(),
            (old_key, None) => vec![(old_key, Instruction::DeleteAndPropagate)],
            // Always respond, so that the result for the old foreign key is replaced or deleted.
            (old_key, new_key) if moves => {
                vec![(old_key, Instruction::Delete), (new_key, Instruction::PropagateAlways)]
            }
            (_, new_key) => vec![(new_key, Instruction::PropagateIfFound)],
        };
        Ok((instructions, misses_key))
    }
}

impl<K: Data, V: Data, KO: Data> Operator for SubscriptionSender<K, V, KO> {
    type InKey = K;
    type InValue = Change<V>;

    fn process(
        &mut self,
        run: Vec<Record<K, Change<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let mut subscriptions = Vec::with_capacity(run.len());
        for record in run {
            let (key, change, timestamp, origin) = record.into_parts();
            if self.is_versioned && !change.is_latest {
                context.drops.add(context.metrics, DropReason::OutOfOrder, origin.offset);
                continue;
            }
            let (instructions, misses_key) = self.instructions(&key, &change)?;
            if misses_key {
                context.drops.add(context.metrics, DropReason::NullForeignKey, origin.offset);
            }
            let hash = hash_value(self.values.as_ref(), change.new.as_ref())?;
            let partition = context.task.partition;
            for (foreign_key, instruction) in instructions {
                let subscription = Subscription { hash, instruction, key: key.clone(), partition };
                subscriptions.push(Record::caused_by(origin.clone(), foreign_key, subscription, timestamp));
            }
        }
        context.forward(subscriptions);
        Ok(())
    }
}

/// Joins responses with the left rows, dropping those whose row has since been deleted or changed its foreign
/// key.
///
/// A dropped response that would have deleted the result may have no successor, because a row without a match gets no
/// response. Such rows are checked again at the next commit, when the subscriptions have caught up with the table.
pub(super) struct ResponseResolver<K, V, KO, VO, R> {
    pub(super) table: Arc<dyn Lookup<K, V>>,
    pub(super) values: Arc<dyn Serde<V>>,
    pub(super) joiner: Joiner<V, VO, R>,
    pub(super) extractor: Extractor<K, V, KO>,
    pub(super) foreign_keys: Arc<dyn Serde<KO>>,
    pub(super) keys: Arc<dyn Serde<K>>,
    pub(super) kind: JoinKind,
    /// Writes to the topic of subscriptions.
    pub(super) subscriptions: Sink<Option<KO>, Subscription<K>>,
    /// The dropped deletions, by serialized key.
    pub(super) dropped_deletions: BTreeMap<Option<Bytes>, Record<K, ()>>,
}

impl<K: Data, V: Data, KO: Data, VO: Data, R: Data> Operator for ResponseResolver<K, V, KO, VO, R> {
    type InKey = K;
    type InValue = Response<VO>;

    fn process(
        &mut self,
        run: Vec<Record<K, Response<VO>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        self.table.prefetch(context.stores, &mut run.iter().map(|record| &record.key))?;
        let mut results = Vec::with_capacity(run.len());
        for mut record in run {
            let response_key = take_foreign_key(&mut record.headers);
            let current = self.table.get(context.stores, &record.key)?.map(|(value, _)| value);
            let is_for_current_key = match (&current, response_key) {
                (Some(value), Some(header)) if record.value.hash.is_some() => {
                    let foreign_key = (self.extractor)(&record.key, value);
                    key_bytes(&*self.foreign_keys, foreign_key.as_ref())? == header.value
                }
                _ => false,
            };
            if !is_for_current_key && hash_value(self.values.as_ref(), current.as_ref())? != record.value.hash
            {
                // Nothing is lost, so there is no warning: a newer response follows.
                context.metrics.dropped_records += 1;
                let is_deletion = match self.kind {
                    JoinKind::Inner => record.value.value.is_none(),
                    JoinKind::Left => record.value.hash.is_none(),
                };
                if is_deletion {
                    self.dropped_deletions
                        .insert(key_bytes(&*self.keys, Some(&record.key))?, record.with_value(()));
                }
                continue;
            }
            if !self.dropped_deletions.is_empty() {
                self.dropped_deletions.remove(&key_bytes(&*self.keys, Some(&record.key))?);
            }
            let result = current.and_then(|value| (self.joiner)(&value, record.value.value.as_ref()));
            results.push(record.with_value(result));
        }
        context.forward(results);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        for dropped in std::mem::take(&mut self.dropped_deletions).into_values() {
            context.attempt(dropped.offset(), |context| self.check_again(dropped, context).map(Some))?;
        }
        Ok(())
    }
}

impl<K: Data, V: Data, KO: Data, VO: Data, R: Data> ResponseResolver<K, V, KO, VO, R> {
    /// Deletes the result of a row that cannot have one. Otherwise requests a response whether or not there is a match.
    fn check_again(
        &mut self,
        dropped: Record<K, ()>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let current = self.table.get(context.stores, &dropped.key)?.map(|(value, _)| value);
        if self.kind == JoinKind::Left && current.is_some() {
            // Every row of a left join gets a response.
            return Ok(());
        }
        let Some(foreign_key) = current.as_ref().and_then(|value| (self.extractor)(&dropped.key, value))
        else {
            context.forward(vec![dropped.with_value(None::<R>)]);
            return Ok(());
        };
        let (key, (), timestamp, origin) = dropped.into_parts();
        let subscription = Subscription {
            hash: hash_value(self.values.as_ref(), current.as_ref())?,
            instruction: Instruction::PropagateAlways,
            key,
            partition: context.task.partition,
        };
        self.subscriptions
            .process(vec![Record::caused_by(origin, Some(foreign_key), subscription, timestamp)], context)
    }
}
