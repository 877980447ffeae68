//! How far the source has come: what is stored with the records. A place lies always between two transactions.
//!
//! ```text
//! partition {"server":"PREFIX"}
//! offset    {"lsn":26523304,"lsn_commit":26523304,"lsn_proc":26523304}                                     changes
//!           {"lsn":…, "snapshot":"INITIAL","snapshot_completed":false,
//!            "snapshot_schema":"public","snapshot_table":"orders","snapshot_block":4096,"snapshot_file":16391,
//!            "snapshot_xmin":742}                                                                       rows
//!           {"lsn":…, "incremental_snapshot_collections":"[…]","incremental_snapshot_last_key":["17"],
//!            "incremental_snapshot_end_key":["99"]}                                                 rows between changes
//! ```
//!
//! These are Debezium's names: ours goes on where Debezium stopped, and the other way round. Only a snapshot that was
//! interrupted begins anew there, and an incremental one begins its table anew.

use std::collections::VecDeque;

use serde_json::{Value as Json, json};
use tidemill_connect_api::OffsetMap;

use super::config::selection::TableName;

/// See the module.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Position {
    /// Every transaction that was committed before this place in the write-ahead log is done.
    pub(super) lsn: u64,
    /// Nothing if no snapshot is under way.
    pub(super) snapshot: Option<SnapshotPosition>,
    pub(super) incremental: IncrementalPosition,
}

/// How far a snapshot has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SnapshotPosition {
    /// The tables, as patterns, if somebody asked for some; otherwise all.
    pub(super) tables: Option<Vec<String>>,
    /// The tables that are read before it are done. Nothing if none is.
    pub(super) next: Option<NextRows>,
    /// The first transaction that the snapshot may not have seen when it began; nothing before.
    pub(super) since: Option<u64>,
}

/// A place in a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NextRows {
    pub(super) table: TableName,
    /// The blocks before it are done.
    pub(super) block: u64,
    /// The file that has these blocks (`pg_relation_filenode`): rows lie elsewhere once the table has another.
    pub(super) file: i64,
}

/// How far an incremental snapshot has come: one whose rows are read between changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct IncrementalPosition {
    /// The tables that remain, the current one first.
    pub(super) tables: VecDeque<AskedTable>,
    /// What remains of the current table; nothing before it has begun.
    pub(super) keys: Option<KeyRange>,
    pub(super) is_paused: bool,
}

/// A table whose rows somebody has asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct AskedTable {
    /// With its schema.
    pub(super) name: String,
    /// SQL that holds for the rows.
    pub(super) condition: Option<String>,
}

/// Rows by their primary keys, which have a text for each column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct KeyRange {
    /// The rows up to this one are done. Nothing if none is.
    pub(super) last: Option<Vec<String>>,
    /// The last row that there was when the table began: later ones are among the changes.
    pub(super) end: Vec<String>,
}

impl Position {
    /// Reads what is stored; nothing if no place is in it.
    pub(super) fn read(offset: &OffsetMap) -> Option<Self> {
        let number = |key: &str| offset.get(key)?.as_u64();
        let lsn = number("lsn_commit").or_else(|| number("lsn_proc")).or_else(|| number("lsn"))?;
        let is_set = |key: &str| offset.get(key).and_then(Json::as_bool).unwrap_or_default();
        let is_done = is_set("snapshot_completed") || is_set("last_snapshot_record");
        let snapshot = (offset.contains_key("snapshot") && !is_done).then(|| SnapshotPosition::read(offset));
        Some(Self { lsn, snapshot, incremental: IncrementalPosition::read(offset) })
    }

    /// Returns what is to be stored.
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

/// What Debezium calls the tables of an incremental snapshot, and the parts of each: all of them is a text of JSON.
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
            Some(AskedTable { name: text(ID)?, condition: text(CONDITION).filter(|text| !text.is_empty()) })
        };
        let key = |name: &str| serde_json::from_value::<Vec<String>>(offset.get(name)?.clone()).ok();
        Self {
            tables: tables.iter().filter_map(table).collect(),
            keys: key(END_KEY).map(|end| KeyRange { last: key(LAST_KEY), end }),
            is_paused: offset.contains_key(IS_PAUSED),
        }
    }

    fn write(&self, offset: &mut OffsetMap) {
        let table = |table: &AskedTable| json!({ ID: table.name, CONDITION: table.condition });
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
    fn positions_are_found_again() {
        let table = TableName { schema: "public".to_owned(), table: "a.b".to_owned() };
        let next = Some(NextRows { table, block: 7, file: 9 });
        let snapshots = [
            None,
            Some(SnapshotPosition::default()),
            Some(SnapshotPosition { tables: Some(vec!["public.*".to_owned()]), next, since: Some(742) }),
        ];
        for snapshot in snapshots {
            let position = Position { lsn: 5, snapshot, ..Position::default() };
            assert_eq!(Position::read(&position.offset()), Some(position));
        }
        let table = |name: &str, condition: Option<&str>| AskedTable {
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
        let position = Position { lsn: 5, snapshot: None, incremental };
        assert_eq!(Position::read(&position.offset()), Some(position));
    }

    #[test]
    fn the_offsets_of_debezium_are_understood() {
        let read = |offset: serde_json::Value| Position::read(offset.as_object().unwrap());
        let streaming =
            json!({ "lsn_proc": 30, "messageType": "INSERT", "lsn_commit": 20, "lsn": 30, "txId": 5 });
        assert_eq!(read(streaming), Some(Position { lsn: 20, ..Position::default() }));
        let last = json!({ "lsn": 30, "snapshot": "INITIAL", "snapshot_completed": true });
        assert_eq!(read(last), Some(Position { lsn: 30, ..Position::default() }));
        let interrupted = json!({ "lsn": 30, "snapshot": "INITIAL", "snapshot_completed": false });
        assert_eq!(
            read(interrupted),
            Some(Position { lsn: 30, snapshot: Some(SnapshotPosition::default()), ..Position::default() })
        );
        let incremental = json!({
            "lsn": 30, "incremental_snapshot_primary_key": "aced0005",
            "incremental_snapshot_collections":
                "[{\"incremental_snapshot_collections_id\":\"public.a\",\
                  \"incremental_snapshot_collections_additional_condition\":\"\"}]",
        });
        let tables = VecDeque::from([AskedTable { name: "public.a".to_owned(), condition: None }]);
        assert_eq!(
            read(incremental).unwrap().incremental,
            IncrementalPosition { tables, ..Default::default() }
        );
        assert_eq!(read(json!({})), None);
    }
}
