//! The right side of a foreign-key join: stores subscriptions, and sends the referenced rows to their
//! subscribers.

use std::marker::PhantomData;
use std::sync::Arc;

use super::key_header::{key_bytes, with_foreign_key};
use super::messages::{CombinedKey, CombinedKeySerde, Instruction, Response, Subscription};
use crate::drop_reason::DropReason;
use crate::dsl::table_view::Lookup;
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Change, Data, Origin, Record};
use crate::serde::Serde;
use crate::state::KeyValueStore;

/// Maintains the subscription store.
pub(super) struct SubscriptionReceiver<KO, K> {
    pub(super) store: usize,
    pub(super) types: PhantomData<fn(KO, K)>,
}

impl<KO, K> Clone for SubscriptionReceiver<KO, K> {
    fn clone(&self) -> Self {
        Self { store: self.store, types: PhantomData }
    }
}

impl<KO: Data, K: Data> Operator for SubscriptionReceiver<KO, K> {
    type InKey = Option<KO>;
    type InValue = Subscription<K>;

    fn process(
        &mut self,
        mut run: Vec<Record<Option<KO>, Subscription<K>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        // A null foreign key is not stored, but a left join still needs a response.
        context.drop_records(&mut run, &DropReason::NullForeignKey, |record| {
            record.key.is_none() && record.value.instruction != Instruction::PropagateAlways
        });
        let store = context.stores.get::<KeyValueStore<CombinedKey<KO, K>, Subscription<K>>>(self.store);
        for record in &run {
            let Some(foreign_key) = record.key.clone() else {
                continue;
            };
            let subscription = &record.value;
            let timestamp = record.timestamp;
            let key = CombinedKey { foreign: foreign_key, own: subscription.key.clone() };
            if let Some(place) = store.place(&key)? {
                let is_deletion =
                    matches!(subscription.instruction, Instruction::Delete | Instruction::DeleteAndPropagate);
                let kept = (!is_deletion).then(|| subscription.clone());
                store.update(place, &Origin::default(), |_, _| (kept, timestamp));
            }
        }
        context.forward(run);
        Ok(())
    }
}

/// Responds to a subscription with the current right row.
pub(super) struct SubscriptionJoin<KO, K, VO> {
    pub(super) table: Arc<dyn Lookup<KO, VO>>,
    pub(super) foreign_keys: Arc<dyn Serde<KO>>,
    pub(super) types: PhantomData<fn(K)>,
}

impl<KO, K, VO> Clone for SubscriptionJoin<KO, K, VO> {
    fn clone(&self) -> Self {
        Self {
            table: Arc::clone(&self.table),
            foreign_keys: Arc::clone(&self.foreign_keys),
            types: PhantomData,
        }
    }
}

impl<KO: Data, K: Data, VO: Data> Operator for SubscriptionJoin<KO, K, VO> {
    type InKey = Option<KO>;
    type InValue = Subscription<K>;

    fn process(
        &mut self,
        run: Vec<Record<Option<KO>, Subscription<K>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        self.table.prefetch(context.stores, &mut run.iter().filter_map(|record| record.key.as_ref()))?;
        let mut responses = Vec::with_capacity(run.len());
        for record in run {
            let (foreign_key, subscription, timestamp, mut origin) = record.into_parts();
            let row = match &foreign_key {
                Some(foreign_key) => self.table.get(context.stores, foreign_key)?,
                None => None,
            };
            let latest = row.as_ref().map_or(timestamp, |row| timestamp.max(row.1));
            let value = match (subscription.instruction, row) {
                (Instruction::Delete, _) | (Instruction::PropagateIfFound, None) => continue,
                (Instruction::DeleteAndPropagate, _) => None,
                (Instruction::PropagateAlways | Instruction::PropagateIfFound, row) => {
                    row.map(|(value, _)| value)
                }
            };
            // That instruction is sent to the previous foreign key of a row that has none now.
            let referred =
                foreign_key.as_ref().filter(|_| subscription.instruction != Instruction::DeleteAndPropagate);
            origin.headers = with_foreign_key(&origin.headers, key_bytes(&*self.foreign_keys, referred)?);
            let response = Response { hash: subscription.hash, value, partition: subscription.partition };
            responses.push(Record::caused_by(origin, subscription.key, response, latest));
        }
        context.forward(responses);
        Ok(())
    }
}

/// Sends each update of a right row to all its subscribers.
pub(super) struct ForeignTableJoin<KO, K, VO> {
    pub(super) store: usize,
    pub(super) keys: CombinedKeySerde<KO, K>,
    pub(super) is_versioned: bool,
    pub(super) types: PhantomData<fn(VO)>,
}

impl<KO, K, VO> Clone for ForeignTableJoin<KO, K, VO> {
    fn clone(&self) -> Self {
        Self {
            store: self.store,
            keys: self.keys.clone(),
            is_versioned: self.is_versioned,
            types: PhantomData,
        }
    }
}

impl<KO: Data, K: Data, VO: Data> Operator for ForeignTableJoin<KO, K, VO> {
    type InKey = KO;
    type InValue = Change<VO>;

    fn process(
        &mut self,
        run: Vec<Record<KO, Change<VO>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let store = context.stores.get::<KeyValueStore<CombinedKey<KO, K>, Subscription<K>>>(self.store);
        let mut responses = Vec::new();
        for record in run {
            let (foreign_key, change, timestamp, mut origin) = record.into_parts();
            if self.is_versioned && !change.is_latest {
                context.drops.add(context.metrics, DropReason::OutOfOrder, origin.offset);
                continue;
            }
            let mut prefix = Vec::new();
            self.keys
                .write_prefix(&foreign_key, &mut prefix)
                .map_err(|source| ProcessError::Serialize { part: "key", source })?;
            origin.headers =
                with_foreign_key(&origin.headers, key_bytes(&*self.keys.foreign, Some(&foreign_key))?);
            for entry in store.prefix_scan(&prefix) {
                let Subscription { hash, key, partition, .. } = entry?.value;
                let response = Response { hash, value: change.new.clone(), partition };
                responses.push(Record::caused_by(origin.clone(), key, response, timestamp));
            }
        }
        context.forward(responses);
        Ok(())
    }
}
