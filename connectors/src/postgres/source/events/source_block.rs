//! Builds the `source` block of change events.
//!
//! The block is larger than many rows and most of its strings rarely change, so records share them.

use std::fmt::Write as _;
use std::sync::Arc;

use tidemill_connect_api::Value;

use crate::postgres::source::config::options::SourceOptions;

/// The origin of a change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ChangeOrigin {
    /// The commit time, in epoch microseconds.
    pub(crate) timestamp_us: i64,
    /// Debezium's snapshot marker, such as `first` or `incremental`; `false` for a streamed change.
    pub(crate) snapshot: &'static str,
    /// The LSN of the change.
    pub(crate) lsn: u64,
    /// The end LSN of the previous transaction.
    pub(crate) last_commit_lsn: Option<u64>,
    pub(crate) transaction: Option<u32>,
    /// The replication origin's name and LSN, if the transaction was replicated from another server.
    pub(crate) server: Option<(String, u64)>,
}

/// Builds values of the schema `envelope::SOURCE`.
pub(super) struct SourceBlocks {
    version: Arc<str>,
    connector: Arc<str>,
    prefix: Arc<str>,
    database: Arc<str>,
    snapshot: LastText<&'static str>,
    sequence: LastText<(Option<u64>, u64)>,
}

impl SourceBlocks {
    pub(crate) fn new(options: &SourceOptions) -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION").into(),
            connector: "postgresql".into(),
            prefix: options.prefix.as_str().into(),
            database: options.server.database.as_str().into(),
            snapshot: LastText::default(),
            sequence: LastText::default(),
        }
    }

    /// Builds the block for a change of `table` in `schema`.
    pub(crate) fn block(&mut self, [schema, table]: &[Arc<str>; 2], origin: &ChangeOrigin) -> Value {
        let text = |text: &Arc<str>| Value::String(Arc::clone(text));
        let lsn = |lsn: u64| Value::Int64(lsn.cast_signed());
        let (server, server_lsn) = match &origin.server {
            Some((name, place)) => (Value::from(name.as_str()), lsn(*place)),
            None => (Value::Null, Value::Null),
        };
        Value::Struct(vec![
            text(&self.version),
            text(&self.connector),
            text(&self.prefix),
            Value::Int64(origin.timestamp_us.div_euclid(1000)),
            self.snapshot.get(origin.snapshot, |snapshot| (*snapshot).into()),
            text(&self.database),
            self.sequence
                .get((origin.last_commit_lsn, origin.lsn), |_| sequence(origin.last_commit_lsn, origin.lsn)),
            Value::Int64(origin.timestamp_us),
            Value::Int64(origin.timestamp_us.saturating_mul(1000)),
            text(schema),
            text(table),
            origin.transaction.map_or(Value::Null, |id| Value::Int64(id.into())),
            lsn(origin.lsn),
            Value::Null,
            server,
            server_lsn,
        ])
    }
}

fn sequence(last_commit: Option<u64>, lsn: u64) -> Arc<str> {
    // Each change has its own text, and `format!` would grow its buffer twice.
    let mut text = String::with_capacity(48);
    let written = match last_commit {
        Some(last_commit) => write!(text, "[\"{last_commit}\",\"{lsn}\"]"),
        None => write!(text, "[null,\"{lsn}\"]"),
    };
    written.expect("a string accepts any text");
    text.into()
}

/// Caches the string for the most recent key, so that consecutive records share it.
#[derive(Default)]
pub(super) struct LastText<T>(Option<(T, Arc<str>)>);

impl<T: PartialEq> LastText<T> {
    /// Returns the string for `wanted`, calling `write` only if the key has changed.
    pub(crate) fn get(&mut self, wanted: T, write: impl FnOnce(&T) -> Arc<str>) -> Value {
        Value::String(match &self.0 {
            Some((last, text)) if *last == wanted => Arc::clone(text),
            _ => {
                let text = write(&wanted);
                self.0 = Some((wanted, Arc::clone(&text)));
                text
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::fixtures::settings;

    #[test]
    fn consecutive_records_share_unchanged_strings() {
        let mut blocks = SourceBlocks::new(&SourceOptions::read(&settings(&[])).unwrap());
        let table: [Arc<str>; 2] = ["public", "people"].map(Arc::from);
        let sequence = |(last_commit_lsn, lsn)| {
            let origin = ChangeOrigin { last_commit_lsn, lsn, ..ChangeOrigin::default() };
            let Value::Struct(fields) = blocks.block(&table, &origin) else { panic!("expected a struct") };
            match &fields[6] {
                Value::String(text) => Arc::clone(text),
                other => panic!("{other:?}"),
            }
        };
        let [first, same, next] = [(None, 7), (None, 7), (Some(7), 7)].map(sequence);
        assert!(Arc::ptr_eq(&first, &same));
        assert_eq!([&*first, &*next], [r#"[null,"7"]"#, r#"["7","7"]"#]);
    }
}
