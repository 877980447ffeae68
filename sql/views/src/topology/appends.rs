//! Emits the rows of a view that only appends. Each gets the id `partition-number`, and only the next number is stored.

use std::fmt::Write as _;

use bytes::Bytes;
use tidemill_sql_core::value::Row;
use tidemill_sql_ksql::engine::Key;
use tidemill_streams::{ProcessError, Processor, ProcessorContext, Record};

use super::result::generated_key;
use crate::operators::{Change, Message, StateEntry, corrupt};

/// The store of the next number.
pub(super) const NUMBERS: &str = "row-numbers";
/// The name of that store if the other stores are embedded in it.
pub(super) const ALL_STATE: &str = "state";

pub(super) struct AppendProcessor {
    pub(super) store: &'static str,
}

impl Processor<(), Message, Key, Option<Row>> for AppendProcessor {
    fn process(
        &mut self,
        record: Record<(), Message>,
        context: &mut ProcessorContext<'_, '_, Key, Option<Row>>,
    ) -> Result<(), ProcessError> {
        let Message::Changes(changes) = record.value else { return Ok(()) };
        let key = Bytes::from_static(&[1]);
        let now_ms = context.current_system_time_ms();
        let mut next =
            context.key_value_store::<Bytes, StateEntry>(self.store)?.get(&key)?.unwrap_or_default();
        let partition = context.task_id().partition;
        let mut id = format!("{partition}-");
        let prefix_length = id.len();
        for Change { row, weight } in changes.iter() {
            for _ in 0..u64::try_from(*weight).map_err(|_| corrupt())? {
                id.truncate(prefix_length);
                write!(id, "{}", next.count).expect("a string accepts any text");
                context.forward(Record::new(generated_key(&id), Some(row.clone()), now_ms));
                next.count += 1;
            }
        }
        Ok(context.key_value_store::<Bytes, StateEntry>(self.store)?.put(&key, next, now_ms)?)
    }
}
