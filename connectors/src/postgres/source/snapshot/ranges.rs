//! Splits tables into ranges of heap blocks, in physical order. A range is the unit of parallel reading and
//! of resumption.
//!
//! ```text
//! interrupted here:      | done | done | next | …
//! resumes with:          rows written to the done blocks since | next | …
//! ```
//!
//! The change stream covers all writes in between, but omits unchanged TOAST values. Rows that moved into
//! finished blocks are therefore read again.

use std::collections::{BTreeMap, VecDeque};

use crate::postgres::connection::quoted;
use crate::postgres::source::catalog::PublishedTable;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::position::{NextRows, SnapshotPosition};

/// Number of 8 KiB blocks per range.
const BLOCKS: u64 = 512;

/// A table and its heap files, including those of its partitions and inheritance children.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredTable {
    pub(crate) published: PublishedTable,
    pub(crate) files: Vec<TableFile>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TableFile {
    /// The name and OID of the relation that owns the file.
    pub(crate) name: TableName,
    pub(crate) relation: u32,
    /// The filenode (`pg_relation_filenode`).
    pub(crate) id: i64,
    pub(crate) blocks: u64,
    /// Whether the relation has a TOAST table.
    pub(crate) has_toast: bool,
}

/// Rows that are read by one query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SnapshotRange {
    /// The index of its table.
    pub(crate) table: usize,
    /// The query text after `FROM`.
    pub(crate) rows: String,
    /// The OID of the table or partition; `None` if one query reads the whole table.
    pub(crate) relation: Option<u32>,
    pub(crate) blocks: u64,
    /// The resume position after this range; `None` after the last.
    pub(crate) next: Option<NextRows>,
    pub(super) is_last_of_table: bool,
}

/// The ranges that remain, in order.
pub(super) struct RemainingRanges {
    tables: Vec<StoredTable>,
    whole_reads: BTreeMap<String, String>,
    moved: VecDeque<SnapshotRange>,
    table: usize,
    file: usize,
    block: u64,
}

impl RemainingRanges {
    /// Starts at the position `from`. `whole_reads` has the `FROM` item of each table that one query reads, by name.
    pub(crate) fn new(
        tables: Vec<StoredTable>,
        whole_reads: BTreeMap<String, String>,
        from: &SnapshotPosition,
    ) -> Self {
        // If the filenode has changed, the table was rewritten and is read from its beginning.
        let place = from.next.as_ref().and_then(|next| {
            let table = tables.first().filter(|table| table.published.name == next.table)?;
            Some((table.files.iter().position(|file| file.id == next.file)?, next))
        });
        let moved = match (place, from.since) {
            (Some((file, next)), Some(since)) => moved_rows(&tables[0], file, next, since),
            _ => VecDeque::new(),
        };
        let (file, block) = place.map_or((0, 0), |(file, next)| (file, next.block));
        Self { tables, whole_reads, moved, table: 0, file, block }
    }

    /// Returns the tables that [`SnapshotRange::table`] indexes.
    pub(crate) fn tables(&self) -> &[StoredTable] {
        &self.tables
    }

    /// Returns how many blocks there are to read.
    pub(crate) fn blocks(&self) -> u64 {
        let files = self.tables.iter().flat_map(|table| &table.files);
        files.map(|file| file.blocks).sum::<u64>().saturating_sub(self.block)
    }

    fn next_table(&self) -> Option<NextRows> {
        let next = self.tables.get(self.table + 1)?;
        Some(NextRows { table: next.published.name.clone(), block: 0, file: 0 })
    }
}

impl Iterator for RemainingRanges {
    type Item = SnapshotRange;

    fn next(&mut self) -> Option<SnapshotRange> {
        if let Some(moved) = self.moved.pop_front() {
            return Some(moved);
        }
        let StoredTable { published, files } = self.tables.get(self.table)?;
        let whole = self.whole_reads.get(&published.name.to_string());
        let file = &files[self.file];
        let end = self.block + BLOCKS;
        let is_whole_file = end >= file.blocks;
        let next_file = files.get(self.file + 1).filter(|_| whole.is_none());
        let at =
            |block, file: &TableFile| Some(NextRows { table: published.name.clone(), block, file: file.id });
        let range = SnapshotRange {
            table: self.table,
            rows: match whole {
                Some(whole) => whole.clone(),
                None => rows(file, self.block, (!is_whole_file).then_some(end)),
            },
            relation: whole.is_none().then_some(file.relation),
            blocks: match whole {
                Some(_) => files.iter().map(|file| file.blocks).sum(),
                None => BLOCKS.min(file.blocks.saturating_sub(self.block)),
            },
            next: match next_file {
                _ if whole.is_none() && !is_whole_file => at(end, file),
                Some(next) => at(0, next),
                None => self.next_table(),
            },
            is_last_of_table: whole.is_some() || is_whole_file && next_file.is_none(),
        };
        (self.table, self.file, self.block) = match (range.is_last_of_table, is_whole_file) {
            (true, _) => (self.table + 1, 0, 0),
            (false, true) => (self.table, self.file + 1, 0),
            (false, false) => (self.table, self.file, end),
        };
        Some(range)
    }
}

/// Returns the SQL for the rows in a block range. Without `end`, the range is unbounded.
fn rows(file: &TableFile, start: u64, end: Option<u64>) -> String {
    let mut conditions = Vec::new();
    if start > 0 {
        conditions.push(format!("ctid >= '({start},0)'"));
    }
    conditions.extend(end.map(|end| format!("ctid < '({end},0)'")));
    rows_where(file, &conditions)
}

/// Uses `ONLY`, because each file is read separately.
fn rows_where(file: &TableFile, conditions: &[String]) -> String {
    let name = format!("ONLY {}.{}", quoted(&file.name.schema), quoted(&file.name.table));
    if conditions.is_empty() { name } else { format!("{name} WHERE {}", conditions.join(" AND ")) }
}

/// Returns ranges for the rows that were written to finished blocks since transaction `since`.
fn moved_rows(table: &StoredTable, file: usize, next: &NextRows, since: u64) -> VecDeque<SnapshotRange> {
    let done = table.files.iter().take(file + 1).enumerate();
    let done = done.filter(|(index, done)| done.has_toast && (*index < file || next.block > 0));
    let range = |(index, done): (usize, &TableFile)| {
        // `xmin` holds only the low 32 bits of the transaction ID. Comparing ages handles wraparound.
        let mut conditions = vec![format!("age(xmin) <= age('{}'::xid)", since & u64::from(u32::MAX))];
        if index == file {
            conditions.push(format!("ctid < '({},0)'", next.block));
        }
        SnapshotRange {
            table: 0,
            rows: rows_where(done, &conditions),
            relation: Some(done.relation),
            blocks: 0,
            next: Some(next.clone()),
            is_last_of_table: false,
        }
    };
    done.map(range).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(table: &str, id: i64, blocks: u64) -> TableFile {
        let name = TableName { schema: "public".to_owned(), table: table.to_owned() };
        TableFile { name, relation: 7, id, blocks, has_toast: true }
    }

    fn table(name: &str, files: Vec<TableFile>) -> StoredTable {
        let name = TableName { schema: "public".to_owned(), table: name.to_owned() };
        StoredTable { published: PublishedTable { name, id: 7, is_partitioned: files.len() > 1 }, files }
    }

    fn tables() -> Vec<StoredTable> {
        let parts = vec![file("low", 1, 600), file("high", 2, 0)];
        vec![table("parts", parts), table("small", vec![file("small", 3, 1)])]
    }

    fn shown(ranges: RemainingRanges) -> Vec<String> {
        let place = |next: NextRows| format!("{} {}/{}", next.table, next.file, next.block);
        let range = |range: SnapshotRange| {
            let next = range.next.map_or_else(|| "the end".to_owned(), place);
            format!("{} -> {next}", range.rows.replace("\"public\".", ""))
        };
        ranges.map(range).collect()
    }

    #[test]
    fn tables_and_partitions_are_split_into_resumable_ranges() {
        let ranges = RemainingRanges::new(tables(), BTreeMap::new(), &SnapshotPosition::default());
        assert_eq!(ranges.blocks(), 601);
        let expected = [
            "ONLY \"low\" WHERE ctid < '(512,0)' -> public.parts 1/512",
            "ONLY \"low\" WHERE ctid >= '(512,0)' -> public.parts 2/0",
            "ONLY \"high\" -> public.small 0/0",
            "ONLY \"small\" -> the end",
        ];
        assert_eq!(shown(ranges), expected);
    }

    #[test]
    fn an_interrupted_snapshot_begins_with_the_rows_that_have_moved() {
        let place = |file| {
            let table = TableName { schema: "public".to_owned(), table: "parts".to_owned() };
            let next = Some(NextRows { table, block: 512, file });
            SnapshotPosition { tables: None, next, since: Some((1 << 32) + 742) }
        };
        let ranges = shown(RemainingRanges::new(tables(), BTreeMap::new(), &place(1)));
        let moved =
            "ONLY \"low\" WHERE age(xmin) <= age('742'::xid) AND ctid < '(512,0)' -> public.parts 1/512";
        assert_eq!((ranges.len(), ranges[0].as_str()), (4, moved));
        let rewritten = shown(RemainingRanges::new(tables(), BTreeMap::new(), &place(9)));
        assert_eq!(rewritten[0], "ONLY \"low\" WHERE ctid < '(512,0)' -> public.parts 1/512");
    }

    #[test]
    fn a_select_override_is_a_single_range() {
        let whole_reads = BTreeMap::from([("public.parts".to_owned(), "(SELECT 1) AS rows".to_owned())]);
        let ranges = shown(RemainingRanges::new(tables(), whole_reads, &SnapshotPosition::default()));
        assert_eq!(ranges, ["(SELECT 1) AS rows -> public.small 0/0", "ONLY \"small\" -> the end"]);
    }
}
