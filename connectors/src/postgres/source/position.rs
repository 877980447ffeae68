//! The source offset of the Postgres source. Its LSN is always on a transaction boundary.
//!
//! ```text
//! partition {"server":"PREFIX"}
//! offset    {"lsn":26523304,"lsn_commit":26523304,"lsn_proc":26523304}                   streaming
//!           {"lsn":…, "snapshot":"INITIAL","snapshot_completed":false,
//!            "snapshot_schema":"public","snapshot_table":"orders","snapshot_block":4096,"snapshot_file":16391,
//!            "snapshot_xmin":742}                                                        snapshot
//!           {"lsn":…, "incremental_snapshot_collections":"[…]","incremental_snapshot_last_key":["17"],
//!            "incremental_snapshot_end_key":["99"]}                                      incremental snapshot
//! ```
//!
//! The field names are compatible with Debezium's, so either connector can resume from the other's offset.
//! After such a switch, an interrupted snapshot restarts from the beginning, and an incremental snapshot
//! restarts its current table.

use std::collections::VecDeque;

use serde_json::{Value as Json, json};
use tidemill_connect_api::OffsetMap;

use super::config::selection::TableName;

const GENERATION: &str = "tidemill_repairs";
const IS_REPAIR: &str = "tidemill_repair";

/// A parsed source offset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SourcePosition {
    /// Every transaction committed before this LSN has been emitted.
    pub(super) lsn: u64,
    /// `None` if no snapshot is in progress.
    pub(super) snapshot: Option<SnapshotPosition>,
    pub(super) incremental: IncrementalPosition,
    /// Counts the changes to the state of repairs, which is in checkpoints.
    pub(super) generation: u64,
}

/// The progress of an initial or blocking snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SnapshotPosition {
    /// The table patterns of a blocking snapshot; `None` for all tables.
    pub(super) tables: Option<Vec<String>>,
    /// Where to resume; earlier tables are complete. `None` at the start.
    pub(super) next: Option<NextRows>,
    /// The `xmin` of the first attempt: the oldest transaction that it may not have seen. `None` until it has
    /// started.
    pub(super) since: Option<u64>,
}

/// A position in a table's heap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NextRows {
    pub(super) table: TableName,
    /// The first block that has not been read.
    pub(super) block: u64,
    /// The filenode of these blocks (`pg_relation_filenode`). If the table is rewritten, the block number is
    /// no longer valid.
    pub(super) file: i64,
}

/// The progress of an incremental snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct IncrementalPosition {
    /// The tables that remain, the current one first.
    pub(super) tables: VecDeque<RequestedTable>,
    /// The remaining key range of the current table; `None` before its first chunk.
    pub(super) keys: Option<KeyRange>,
    pub(super) is_paused: bool,
}

/// A table requested by an `execute-snapshot` signal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RequestedTable {
    /// The schema-qualified name.
    pub(super) name: String,
    /// A SQL condition that filters the rows.
    pub(super) condition: Option<String>,
    /// Whether a repair has requested it, and not a signal.
    pub(super) is_repair: bool,
}

/// A range of primary keys, each with one string per column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct KeyRange {
    /// The last key that was read; `None` at the start.
    pub(super) last: Option<Vec<String>>,
    /// The greatest key when the table was started. Rows beyond it arrive as streamed changes.
    pub(super) end: Vec<String>,
}

impl SourcePosition {
    /// Returns the source partition of a connector.
    pub(super) fn partition(prefix: &str) -> OffsetMap {
        OffsetMap::from_iter([("server".to_owned(), prefix.into())])
    }

    /// Parses a source offset. Returns `None` if it has no LSN.
    pub(super) fn read(offset: &OffsetMap) -> Option<Self> {
        let number = |key: &str| offset.get(key)?.as_u64();
        let lsn = number("lsn_commit").or_else(|| number("lsn_proc")).or_else(|| number("lsn"))?;
        let is_set = |key: &str| offset.get(key).and_then(Json::as_bool).unwrap_or_default();
        let is_done = is_set("snapshot_completed") || is_set("last_snapshot_record");
        let snapshot = (offset.contains_key("snapshot") && !is_done).then(|| SnapshotPosition::read(offset));
        Some(Self {
            lsn,
            snapshot,
            incremental: IncrementalPosition::read(offset),
            generation: number(GENERATION).unwrap_or_default(),
        })
    }

    /// Serializes the position as a source offset.
    pub(super) fn offset(&self) -> OffsetMap {
        let mut offset = OffsetMap::new();
        for key in ["lsn", "lsn_commit", "lsn_proc"] {
            offset.insert(key.to_owned(), self.lsn.into());
        }
        if let Some(snapshot) = &self.snapshot {
            snapshot.write(&mut offset);
        }
        if !self.incremental.tables.is_empty() {
            self.incremental.write(&mut offset);
        }
        if self.generation > 0 {
            offset.insert(GENERATION.to_owned(), self.generation.into());
        }
        offset
    }
}

impl SnapshotPosition {
    fn read(offset: &OffsetMap) -> Self {
        let tables =
            offset.get("snapshot_tables").and_then(|tables| serde_json::from_value(tables.clone()).ok());
        let next = || {
            let text = |key: &str| offset.get(key)?.as_str().map(str::to_owned);
            Some(NextRows {
                table: TableName { schema: text("snapshot_schema")?, table: text("snapshot_table")? },
                block: offset.get("snapshot_block")?.as_u64()?,
                file: offset.get("snapshot_file")?.as_i64()?,
            })
        };
        let since = offset.get("snapshot_xmin").and_then(Json::as_u64);
        Self { tables, next: next(), since }
    }

    fn write(&self, offset: &mut OffsetMap) {
        let kind = if self.tables.is_some() { "BLOCKING" } else { "INITIAL" };
        offset.insert("snapshot".to_owned(), kind.into());
        offset.insert("snapshot_completed".to_owned(), false.into());
        if let Some(tables) = &self.tables {
            offset.insert("snapshot_tables".to_owned(), tables.clone().into());
        }
        if let Some(NextRows { table, block, file }) = &self.next {
            offset.insert("snapshot_schema".to_owned(), table.schema.as_str().into());
            offset.insert("snapshot_table".to_owned(), table.table.as_str().into());
            offset.insert("snapshot_block".to_owned(), (*block).into());
            offset.insert("snapshot_file".to_owned(), (*file).into());
        }
        if let Some(since) = self.since {
            offset.insert("snapshot_xmin".to_owned(), since.into());
        }
    }
}

/// Debezium's offset fields for an incremental snapshot. The collections are stored as one JSON string.
const COLLECTIONS: &str = "incremental_snapshot_collections";
const ID: &str = "incremental_snapshot_collections_id";
const CONDITION: &str = "incremental_snapshot_collections_additional_condition";
const LAST_KEY: &str = "incremental_snapshot_last_key";
const END_KEY: &str = "incremental_snapshot_end_key";
const IS_PAUSED: &str = "incremental_snapshot_paused";

impl IncrementalPosition {
    fn read(offset: &OffsetMap) -> Self {
        let tables = offset.get(COLLECTIONS).and_then(|text| serde_json::from_str(text.as_str()?).ok());
        let tables: Vec<Json> = tables.unwrap_or_default();
        let table = |table: &Json| {
            let text = |key: &str| table[key].as_str().map(str::to_owned);
            Some(RequestedTable {
                name: text(ID)?,
                condition: text(CONDITION).filter(|text| !text.is_empty()),
                is_repair: table[IS_REPAIR] == true,
            })
        };
        let key = |name: &str| serde_json::from_value::<Vec<String>>(offset.get(name)?.clone()).ok();
        Self {
            tables: tables.iter().filter_map(table).collect(),
            keys: key(END_KEY).map(|end| KeyRange { last: key(LAST_KEY), end }),
            is_paused: offset.contains_key(IS_PAUSED),
        }
    }

    fn write(&self, offset: &mut OffsetMap) {
        let table = |table: &RequestedTable| match table.is_repair {
            true => json!({ ID: table.name, IS_REPAIR: true }),
            false => json!({ ID: table.name, CONDITION: table.condition }),
        };
        let tables = Json::Array(self.tables.iter().map(table).collect());
        offset.insert(COLLECTIONS.to_owned(), tables.to_string().into());
        if let Some(KeyRange { last, end }) = &self.keys {
            offset.insert(END_KEY.to_owned(), end.clone().into());
            offset.extend(last.clone().map(|last| (LAST_KEY.to_owned(), last.into())));
        }
        if self.is_paused {
            offset.insert(IS_PAUSED.to_owned(), true.into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_round_trip() {
        let table = TableName { schema: "public".to_owned(), table: "a.b".to_owned() };
        let next = Some(NextRows { table, block: 7, file: 9 });
        let snapshots = [
            None,
            Some(SnapshotPosition::default()),
            Some(SnapshotPosition { tables: Some(vec!["public.*".to_owned()]), next, since: Some(742) }),
        ];
        for snapshot in snapshots {
            let position = SourcePosition { lsn: 5, snapshot, ..SourcePosition::default() };
            assert_eq!(SourcePosition::read(&position.offset()), Some(position));
        }
        let table = |name: &str, condition: Option<&str>| RequestedTable {
            is_repair: condition.is_none(),
            name: name.to_owned(),
            condition: condition.map(str::to_owned),
        };
        let incremental = IncrementalPosition {
            tables: VecDeque::from([table("public.a", Some("id > 1")), table("public.b", None)]),
            keys: Some(KeyRange {
                last: Some(vec!["1".to_owned(), "x".to_owned()]),
                end: vec!["9".to_owned()],
            }),
            is_paused: true,
        };
        let position = SourcePosition { lsn: 5, snapshot: None, incremental, generation: 2 };
        assert_eq!(SourcePosition::read(&position.offset()), Some(position));
    }

    #[test]
    fn the_offsets_of_debezium_are_understood() {
        let read = |offset: serde_json::Value| SourcePosition::read(offset.as_object().unwrap());
        let streaming =
            json!({ "lsn_proc": 30, "messageType": "INSERT", "lsn_commit": 20, "lsn": 30, "txId": 5 });
        assert_eq!(read(streaming), Some(SourcePosition { lsn: 20, ..SourcePosition::default() }));
        let last = json!({ "lsn": 30, "snapshot": "INITIAL", "snapshot_completed": true });
        assert_eq!(read(last), Some(SourcePosition { lsn: 30, ..SourcePosition::default() }));
        let interrupted = json!({ "lsn": 30, "snapshot": "INITIAL", "snapshot_completed": false });
        assert_eq!(
            read(interrupted),
            Some(SourcePosition {
                lsn: 30,
                snapshot: Some(SnapshotPosition::default()),
                ..SourcePosition::default()
            })
        );
        let incremental = json!({
            "lsn": 30, "incremental_snapshot_primary_key": "aced0005",
            "incremental_snapshot_collections":
                "[{\"incremental_snapshot_collections_id\":\"public.a\",\
                  \"incremental_snapshot_collections_additional_condition\":\"\"}]",
        });
        let tables = VecDeque::from([RequestedTable {
            name: "public.a".to_owned(),
            condition: None,
            is_repair: false,
        }]);
        assert_eq!(
            read(incremental).unwrap().incremental,
            IncrementalPosition { tables, ..Default::default() }
        );
        assert_eq!(read(json!({})), None);
    }
}
