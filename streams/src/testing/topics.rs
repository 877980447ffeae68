//! The typed input and output topics of the test driver.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use super::driver::{DriverState, TestDriverError};
use crate::operator::{OutgoingRecord, Placement};
use crate::record::{Data, Record};
use crate::serde::{Presence, Serde, SerdeError};

/// Pipes records into a topic of the test driver.
pub struct TestInputTopic<K, V> {
    driven: Rc<RefCell<DriverState>>,
    topic: Arc<str>,
    key: Arc<dyn Serde<K>>,
    value: Arc<dyn Serde<V>>,
}

/// Reads the records written to a topic of the test driver.
pub struct TestOutputTopic<K, V> {
    driven: Rc<RefCell<DriverState>>,
    topic: String,
    key: Arc<dyn Serde<K>>,
    value: Arc<dyn Serde<V>>,
}

impl<K: Data, V: Data> TestInputTopic<K, V> {
    pub(super) fn new(
        driven: Rc<RefCell<DriverState>>,
        topic: &str,
        key: Arc<dyn Serde<K>>,
        value: Arc<dyn Serde<V>>,
    ) -> Self {
        Self { driven, topic: topic.into(), key, value }
    }

    /// Puts one record into the topic and lets the topology process it; `timestamp` is in milliseconds.
    ///
    /// # Errors
    /// [`TestDriverError`] if the record cannot be serialized or a task fails.
    pub fn pipe(&self, key: K, value: V, timestamp: i64) -> Result<(), TestDriverError> {
        self.pipe_queued(vec![Record::new(key, value, timestamp)])
    }

    /// Queues all records before the topology processes them, in runs as large as the options allow.
    ///
    /// # Errors
    /// [`TestDriverError`] if a record cannot be serialized or a task fails.
    pub fn pipe_queued(&self, records: Vec<Record<K, V>>) -> Result<(), TestDriverError> {
        self.enqueue(records)?;
        self.driven.borrow_mut().process_queued()
    }

    /// Queues records without processing them, like the backlog of an application that is stopped. The next pipe or
    /// [commit](super::TopologyTestDriver::commit) processes the backlogs of all topics in timestamp order.
    ///
    /// # Errors
    /// [`TestDriverError`] if a record cannot be serialized, or the topology cannot read it.
    pub fn enqueue(&self, records: Vec<Record<K, V>>) -> Result<(), TestDriverError> {
        let encoded: Result<Vec<OutgoingRecord>, SerdeError> =
            records.into_iter().map(|record| self.encode(record)).collect();
        let encoded =
            encoded.map_err(|source| TestDriverError::Serde { topic: self.topic.to_string(), source })?;
        self.driven.borrow_mut().enqueue(&self.topic, &encoded)
    }

    fn encode(&self, record: Record<K, V>) -> Result<OutgoingRecord, SerdeError> {
        Ok(OutgoingRecord {
            topic: Arc::clone(&self.topic),
            key: encode(self.key.as_ref(), &self.topic, &record.key)?,
            placement: Placement::Any,
            value: encode(self.value.as_ref(), &self.topic, &record.value)?,
            timestamp: record.timestamp,
            headers: record.headers,
        })
    }
}

impl<K: Data, V: Data> TestOutputTopic<K, V> {
    pub(super) fn new(
        driven: Rc<RefCell<DriverState>>,
        topic: &str,
        key: Arc<dyn Serde<K>>,
        value: Arc<dyn Serde<V>>,
    ) -> Self {
        Self { driven, topic: topic.to_owned(), key, value }
    }

    /// Takes the records that were written since the last call, in order.
    ///
    /// # Errors
    /// [`TestDriverError::Serde`] if a record cannot be deserialized.
    pub fn read_records(&self) -> Result<Vec<Record<K, V>>, TestDriverError> {
        let written = self.driven.borrow_mut().take_written(&self.topic);
        let decode = |record: OutgoingRecord| {
            let key = self.key.deserialize(record.key.as_deref())?;
            let value = self.value.deserialize(record.value.as_deref())?;
            Ok(Record::new(key, value, record.timestamp).with_headers(record.headers))
        };
        let decoded: Result<_, SerdeError> = written.into_iter().map(decode).collect();
        decoded.map_err(|source| TestDriverError::Serde { topic: self.topic.clone(), source })
    }

    /// Takes the keys and values of the records that were written since the last call, in order.
    ///
    /// # Errors
    /// As [`read_records`](Self::read_records).
    pub fn read_key_values(&self) -> Result<Vec<(K, V)>, TestDriverError> {
        Ok(self.read_records()?.into_iter().map(|record| (record.key, record.value)).collect())
    }

    /// Takes the values of the records that were written since the last call, in order.
    ///
    /// # Errors
    /// As [`read_records`](Self::read_records).
    pub fn read_values(&self) -> Result<Vec<V>, TestDriverError> {
        Ok(self.read_records()?.into_iter().map(|record| record.value).collect())
    }
}

fn encode<T: 'static>(serde: &dyn Serde<T>, topic: &str, value: &T) -> Result<Option<Bytes>, SerdeError> {
    let mut bytes = Vec::new();
    let presence = crate::serde::serialize_for(topic, serde, value, &mut bytes)?;
    Ok((presence == Presence::Present).then(|| bytes.into()))
}
