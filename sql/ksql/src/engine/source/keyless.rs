//! Reads a captured table without a key, whose updates and deletes carry the whole old row (`REPLICA IDENTITY FULL`).
//!
//! Each copy of a row gets the key `digest-number`. The store has the number of copies of each digest.

use bytes::Bytes;
use sha2::{Digest, Sha256};
use tidemill_sql_core::formats::debezium::ENVELOPE;
use tidemill_sql_core::row_encoding::write_all;
use tidemill_sql_core::schema::{Column, Needed, Schema, SqlType, StructField};
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::serde::{bytes, nullable};
use tidemill_streams::{Consumed, ProcessError, Processor, Record, StreamsBuilder};

use super::withheld::{Context, TableStore};
use super::{RowExtender, Stream, columns, places, record_position};
use crate::catalog::Source;
use crate::engine::LoweringError;
use crate::engine::key::{Key, KeySerde};
use crate::engine::problems::Problems;
use crate::engine::shared_rows::SourceSerde;
use crate::engine::value_serde::Read;

const DIGEST_BYTES: usize = 16;

pub(crate) fn read(
    builder: &StreamsBuilder,
    source: &Source,
    problems: &Problems,
) -> Result<Stream, LoweringError> {
    let fields =
        columns(source).into_iter().map(|column| StructField { name: column.name, kind: column.kind });
    let row = SqlType::Struct(fields.collect());
    let mut envelope = source.clone();
    envelope.schema = Schema::new(vec![
        Column::value("before", row.clone()),
        Column::value("after", row),
        Column::value("op", SqlType::String),
    ]);
    envelope.topic.value.info.properties.insert(ENVELOPE.to_owned(), String::new());
    let value = SourceSerde::new(&envelope, &Needed::Whole, None)?.guarded(source, problems);
    let consumed = Consumed::with(nullable(bytes()), value);
    let extension = RowExtender::new(source, problems);
    let store = TableStore::add(builder, &extension.source, problems);
    let name = store.name.clone();
    let copies = KeylessRows { extension, store };
    let rows = builder.stream(&source.topic.name, consumed).process(move || copies.clone(), &[&name]);
    Ok(rows.key_serde(KeySerde::new(&source.schema, &source.internal_key_format())?))
}

#[derive(Clone)]
struct KeylessRows {
    extension: RowExtender,
    store: TableStore,
}

fn digest(row: &[Value]) -> Bytes {
    let mut bytes = Vec::new();
    write_all(row, &mut bytes);
    Bytes::copy_from_slice(&Sha256::digest(bytes)[..DIGEST_BYTES])
}

fn key(digest: &[u8], number: i64) -> Key {
    Key::new([Value::text(format!("{}-{number}", hex::encode(digest)))])
}

fn count_of(entry: &Row) -> i64 {
    entry.first().and_then(Value::as_bigint).unwrap_or_default()
}

impl KeylessRows {
    /// Changes the number of copies of a row, and returns the key of the added or removed copy; `None` if there is no
    /// copy to remove.
    fn count(
        &self,
        row: &[Value],
        change: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<Option<Key>, ProcessError> {
        let digest = digest(row);
        let now_ms = context.current_system_time_ms();
        let store = context.key_value_store::<Bytes, Row>(&self.store.name)?;
        let before = store.get(&digest)?.as_ref().map_or(0, count_of);
        match before + change {
            ..0 => return Ok(None),
            0 => drop(store.delete(&digest, now_ms)?),
            after => store.put(&digest, [Value::Bigint(after)].into(), now_ms)?,
        }
        Ok(Some(key(&digest, before.min(before + change))))
    }

    /// Applies the `before`, `after` and `op` of an event. Returns why that is impossible, if it is.
    fn apply(
        &mut self,
        event: &[Value],
        time: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<Option<&'static str>, ProcessError> {
        let [before, after, Value::String(operation), ..] = event else {
            return Ok(Some("it is not a change event with an envelope"));
        };
        if &**operation == "t" {
            let cleared = self.store.clear(context, |digest, entry, context| {
                (0..count_of(entry))
                    .for_each(|number| context.forward(Record::new(key(digest, number), None, time)));
                Ok(())
            });
            return cleared.map(|()| None);
        }
        if matches!(&**operation, "u" | "d") {
            let Value::Struct(old) = before else {
                return Ok(Some("it lacks the old row; set REPLICA IDENTITY FULL on the table"));
            };
            let Some(key) = self.count(old, -1, context)? else {
                return Ok(Some("its old row is not in the table"));
            };
            context.forward(Record::new(key, None, time));
        }
        if let Value::Struct(new) = after
            && let Some(key) = self.count(new, 1, context)?
        {
            let padded = new.iter().cloned().chain(std::iter::repeat(Value::Null));
            let record = Record::new(key, Ok(None), time);
            let position = record_position(context);
            let row = self.extension.completed(
                padded.take(places(&self.extension.source)).collect(),
                &record,
                time,
                position,
            );
            context.forward(record.with_value(Some(row)));
        }
        Ok(None)
    }
}

impl Processor<Option<Bytes>, Read, Key, Option<Row>> for KeylessRows {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        self.store.open(context)
    }

    fn process(
        &mut self,
        record: Record<Option<Bytes>, Read>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let (partition, offset) = context.record_position().unwrap_or_default();
        let problem = match &record.value {
            Ok(None) => None,
            // The table had a key at that time.
            _ if record.key.is_some() && self.extension.source.origin.is_preset => None,
            _ if record.key.is_some() => Some("it has a key, but the table has no PRIMARY KEY".to_owned()),
            _ if partition > 0 => {
                Some("the changes of a table without a key must all be in partition 0".to_owned())
            }
            Err(error) => Some(error.to_string()),
            Ok(Some(event)) => self.apply(event, record.timestamp, context)?.map(str::to_owned),
        };
        let Some(problem) = problem else { return Ok(()) };
        let reason = format!(
            "cannot apply record {offset} of {}-{partition}: {problem}",
            self.extension.source.topic.name
        );
        self.store.withhold(&[], reason, context)
    }

    fn flush(&mut self, _: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        self.extension.check_not_failed()
    }

    fn close(&mut self) {
        self.store.close();
    }
}
