//! Writes each statement to a table that SQL owns as one Kafka transaction.
//!
//! Invariant: the statements of a table are serial. On one server they wait for each other. All servers have the same
//! transactional id for the table, so a server that starts to write fences the previous one, whose next commit fails. A
//! commit that succeeds has therefore seen all earlier ones.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{
    BlockingConsumer, BlockingProducer, BorrowedRecord, Consumer, Delivery, IsolationLevel, Producer,
    ProducerConfig, Properties, SendError, TopicPartition, TransactionError,
};
use tidemill_sql_ksql::ast::TableRules;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_standard::BatchEngine;
use tokio::time::Instant;

use super::key_set::KeySet;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::request::{Request, RequestError};

/// A writer has connections and the keys of its table, so it is closed after this time, or if there are too many.
const MAX_IDLE: Duration = Duration::from_secs(60);
const MAX_IDLE_WRITERS: usize = 16;
/// The limit on one `COPY`. It is the most that a broker allows by default.
const TRANSACTION_TIMEOUT: Duration = Duration::from_mins(15);
const READ_TIMEOUT: Duration = Duration::from_secs(30);
const LOCK_INTERVAL: Duration = Duration::from_millis(50);
/// The pauses between the repetitions of a statement add up to about 30 s.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const MAX_REPETITIONS: u32 = 11;
const BATCH_BYTES: u32 = 512 << 10;

type WriterSlot = Arc<Mutex<Option<TopicWriter>>>;

pub(crate) struct TopicWriters {
    context: Arc<ServerContext>,
    commands: Arc<CommandRunner>,
    engine: Arc<BatchEngine>,
    /// By topic.
    slots: Mutex<HashMap<Arc<str>, WriterSlot>>,
}

pub(super) struct TopicWriter {
    /// Tells the table from an earlier one of its name.
    rules: Arc<TableRules>,
    partition: TopicPartition,
    producer: BlockingProducer,
    consumer: BlockingConsumer,
    pub(super) keys: KeySet,
    /// The number of records in the open transaction, and the last of them.
    sent_count: i64,
    last_delivery: Option<Delivery>,
    last_use: Instant,
}

fn failed(error: impl std::fmt::Display) -> RequestError {
    RequestError::Failed(format!("cannot write the table, which is unchanged: {error}"))
}

/// Returns the configuration of a producer for many rows.
pub(super) fn bulk_producer(context: &ServerContext) -> Result<ProducerConfig, RequestError> {
    let config = context.config.producer().map_err(failed)?;
    Ok(ProducerConfig { linger: Duration::from_millis(20), batch_size: BATCH_BYTES, ..config })
}

impl TopicWriters {
    pub(crate) fn new(
        context: Arc<ServerContext>,
        commands: Arc<CommandRunner>,
        engine: Arc<BatchEngine>,
    ) -> Self {
        Self { context, commands, engine, slots: Mutex::default() }
    }

    /// Closes the writers that have not been used for long, and all idle ones if there are many.
    pub(crate) fn close_idle(&self) {
        let mut slots = self.slots.lock();
        let max_idle = if slots.len() > MAX_IDLE_WRITERS { Duration::ZERO } else { MAX_IDLE };
        let is_idle = |slot: &mut WriterSlot| {
            Arc::get_mut(slot).is_some_and(|slot| {
                slot.get_mut().as_ref().is_none_or(|writer| writer.last_use.elapsed() >= max_idle)
            })
        };
        let closed: Vec<_> = slots.extract_if(|_, slot| is_idle(slot)).collect();
        drop(slots);
        drop(closed);
    }

    /// Runs `write` in a transaction, and returns once its records can be read. It first fences the other servers, so that
    /// only a later statement of theirs can make it fail.
    ///
    /// # Errors
    /// [`RequestError::Concurrent`] if another server has written the table. After any error but
    /// [`RequestError::UnknownOutcome`], the table is unchanged.
    pub(super) fn transact_once<T>(
        &self,
        table: &Source,
        request: &Request,
        write: impl FnOnce(&mut TopicWriter) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        self.with_slot(table, request, |slot| {
            if let Some(writer) = slot {
                writer.producer = self.fencing_producer(table)?;
            }
            self.transact(slot, table, request, write)
        })
    }

    /// Like [`transact_once`](Self::transact_once), but runs `write` again while other servers write the table. The pause
    /// doubles, and holds up this server's other statements, so that the other server can finish one.
    pub(super) fn transact_repeatedly<T>(
        &self,
        table: &Source,
        request: &Request,
        mut write: impl FnMut(&mut TopicWriter) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        self.with_slot(table, request, |slot| {
            for attempt in 0..MAX_REPETITIONS {
                match self.transact(slot, table, request, &mut write) {
                    // The first failure is usually that of an idle writer, whose rival has long finished.
                    Err(RequestError::Concurrent) if attempt == 0 => {}
                    Err(RequestError::Concurrent) => {
                        std::thread::sleep(FIRST_PAUSE.mul_f64(rand::random_range(0.5..1.0)) * (1 << attempt))
                    }
                    outcome => return outcome,
                }
            }
            self.transact(slot, table, request, write)
        })
    }

    /// Waits for this server's earlier statements on the table.
    fn with_slot<T>(
        &self,
        table: &Source,
        request: &Request,
        run: impl FnOnce(&mut Option<TopicWriter>) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        let slot = Arc::clone(self.slots.lock().entry(Arc::clone(&table.topic.name)).or_default());
        self.close_idle();
        let mut guard = loop {
            match slot.try_lock_for(LOCK_INTERVAL) {
                Some(guard) => break guard,
                None if request.is_abandoned() => return Err(RequestError::Canceled),
                None => {}
            }
        };
        guard.take_if(|writer| table.rules.as_ref().is_none_or(|rules| !Arc::ptr_eq(rules, &writer.rules)));
        run(&mut guard)
    }

    /// The slot keeps the writer only if it can be used again.
    fn transact<T>(
        &self,
        slot: &mut Option<TopicWriter>,
        table: &Source,
        request: &Request,
        write: impl FnOnce(&mut TopicWriter) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        let mut writer = slot.take().map_or_else(|| self.open(table), Ok)?;
        writer.producer.begin_transaction().map_err(transaction_error)?;
        let written =
            write(&mut writer).and_then(|result| self.check_before_commit(table, request).map(|()| result));
        let result = match written {
            Ok(result) => writer.commit().map(|()| result)?,
            Err(error) => {
                // A failed send of a fenced producer is no error of the statement.
                writer.producer.abort_transaction().map_err(transaction_error)?;
                *slot = Some(writer.into_idle());
                return Err(error);
            }
        };
        *slot = Some(writer.into_idle());
        Ok(result)
    }

    /// A statement that was planned before `ALTER TABLE` would write its rows without the new column.
    fn check_before_commit(&self, table: &Source, request: &Request) -> Result<(), RequestError> {
        let session = self.commands.latest()?;
        let is_same = |latest: &Source| {
            latest.schema == table.schema
                && latest.rules.as_ref().map(Arc::as_ptr) == table.rules.as_ref().map(Arc::as_ptr)
        };
        if !session.catalog().source(&table.name).is_some_and(|latest| is_same(latest)) {
            return Err(RequestError::Redefined);
        }
        if request.is_abandoned() { Err(RequestError::Canceled) } else { Ok(()) }
    }

    fn fencing_producer(&self, table: &Source) -> Result<BlockingProducer, RequestError> {
        if !self.context.has_transactions {
            return Err(failed("the Kafka cluster does not support transactions"));
        }
        let service = &self.context.config.service_id;
        let config = ProducerConfig {
            transactional_id: Some(format!("_tidemill-sql-{service}-table-{}", table.topic.name)),
            transaction_timeout: TRANSACTION_TIMEOUT,
            ..bulk_producer(&self.context)?
        };
        let producer = Producer::connect_without_topic_creation(config).map_err(failed)?.blocking();
        producer.init_transactions().map_err(transaction_error)?;
        Ok(producer)
    }

    fn open(&self, table: &Source) -> Result<TopicWriter, RequestError> {
        let mut config = self.context.config.consumer(&Properties::new()).map_err(failed)?;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.fetch_max_wait = Duration::from_millis(1);
        Ok(TopicWriter {
            rules: table.rules.clone().unwrap_or_default(),
            partition: TopicPartition::new(&*table.topic.name, 0),
            producer: self.fencing_producer(table)?,
            consumer: Consumer::connect(config).map_err(failed)?.blocking(),
            keys: KeySet::new(Box::new(self.engine.memory())),
            sent_count: 0,
            last_delivery: None,
            last_use: Instant::now(),
        })
    }
}

fn transaction_error(error: TransactionError) -> RequestError {
    match error {
        TransactionError::Fenced { .. } => RequestError::Concurrent,
        other => failed(other),
    }
}

impl TopicWriter {
    fn into_idle(mut self) -> Self {
        self.keys.forget_pending();
        Self { sent_count: 0, last_delivery: None, last_use: Instant::now(), ..self }
    }

    fn stable_end(&self) -> Result<i64, tidemill_client::OffsetError> {
        let ends = self.consumer.end_offsets(std::slice::from_ref(&self.partition))?;
        Ok(ends.get(&self.partition).copied().unwrap_or_default())
    }

    /// Reads the keys that others have committed, once in a transaction.
    pub(super) fn load_keys(&mut self) -> Result<(), RequestError> {
        if self.keys.is_current {
            return Ok(());
        }
        let end = self.stable_end().map_err(failed)?;
        let keys = &mut self.keys;
        let read = self.consumer.read_range(
            &self.partition,
            keys.end_offset..end,
            |idle| idle >= READ_TIMEOUT,
            |record| {
                keys.read(record.key.unwrap_or_default(), record.value.is_some())?;
                Ok(ControlFlow::Continue(()))
            },
        );
        read.map_err(failed)?;
        self.keys.end_offset = end;
        self.keys.is_current = true;
        Ok(())
    }

    /// All rows are in the first partition, even if the topic has gained others.
    pub(super) fn send(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<(), SendError> {
        let record = BorrowedRecord {
            topic: &self.partition.topic,
            partition: Some(0),
            key,
            value,
            headers: &[],
            timestamp: None,
        };
        self.last_delivery = Some(self.producer.send_borrowed(&record)?);
        self.sent_count += 1;
        Ok(())
    }

    fn commit(&mut self) -> Result<(), RequestError> {
        match self.producer.commit_transaction() {
            Ok(()) => {}
            Err(error @ TransactionError::Abortable { .. }) => {
                self.producer.abort_transaction().map_err(transaction_error)?;
                return Err(failed(error));
            }
            Err(TransactionError::Fenced { .. }) => return Err(RequestError::Concurrent),
            Err(error) => return Err(RequestError::UnknownOutcome(error.to_string())),
        }
        // The broker writes the marker of a commit after its response.
        let Some(Ok(last)) = self.last_delivery.take().map(|delivery| delivery.wait()) else { return Ok(()) };
        // Its marker follows its last record.
        self.keys.commit(last.offset + 1 - self.sent_count..last.offset + 2);
        let deadline = Instant::now() + READ_TIMEOUT;
        while !self.stable_end().is_ok_and(|end| end > last.offset) {
            if Instant::now() > deadline {
                return Err(RequestError::UnknownOutcome(
                    "its committed records cannot be read yet".to_owned(),
                ));
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }
}
