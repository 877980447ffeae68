//! Lowers stream-stream, stream-table, table-table and foreign-key joins.
//!
//! An output row has the left columns followed by the right columns. An outer join pads the missing side with
//! nulls. A right join is a left join with its inputs swapped. A stream record with a null key or value is
//! dropped before the join, even on an outer side.

use std::time::Duration;

use tidemill_sql_core::row_encoding::RowSerde;
use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::{JoinWindows, Joined, KStream, Materialized, StreamJoined};

use super::LoweringError;
use super::key::{Key, KeySerde};
use super::lowering::{Flow, Lowering, Table};
use super::problems::Problems;
use super::source::Stream;
use crate::ast::{JoinKind, JoinWithin};
use crate::plan::{Join, JoinMethod, Node};

/// The grace period of a stream-stream join without `GRACE PERIOD`.
const DEFAULT_GRACE: Duration = Duration::from_secs(24 * 60 * 60);

/// Concatenates a left and a right row. The columns of a missing side are null.
#[derive(Clone, Copy)]
struct Joiner {
    left: usize,
    right: usize,
}

impl Joiner {
    fn of(step: &Join) -> Self {
        Self { left: step.left.schema.value().count(), right: step.right.schema.value().count() }
    }

    fn join(self, left: Option<&Row>, right: Option<&Row>) -> Row {
        let side = |row: Option<&Row>, count: usize| -> Vec<Value> {
            row.map_or_else(|| vec![Value::Null; count], |row| row.to_vec())
        };
        let mut values = side(left, self.left);
        values.extend(side(right, self.right));
        values.into()
    }
}

/// Adds a join to the topology.
pub(super) fn join(lowering: &Lowering, node: &Node, step: &Join) -> Result<Flow, LoweringError> {
    let joiner = Joiner::of(step);
    let serde = KeySerde::new(&step.left.schema, &step.left.key_format)?;
    let rows = |stream: &Stream, outer: JoinKind| {
        keyed_rows(stream, [outer, JoinKind::Full].contains(&step.kind).then(|| lowering.problems.at(node)))
    };
    let joined = match (&step.method, lowering.lower(&step.left)?, lowering.lower(&step.right)?) {
        (JoinMethod::Streams(within), Flow::Stream(left), Flow::Stream(right)) => Flow::Stream(streams(
            &rows(&left, JoinKind::Left),
            &rows(&right, JoinKind::Right),
            step,
            *within,
            serde,
        )),
        (JoinMethod::StreamTable, Flow::Stream(left), Flow::Table(right)) => {
            let left = rows(&left, JoinKind::Left);
            let options = Joined::with(serde, RowSerde);
            Flow::Stream(some(if step.kind == JoinKind::Inner {
                left.join_table(
                    &right,
                    move |left: &Row, right: &Row| joiner.join(Some(left), Some(right)),
                    options,
                )
            } else {
                left.left_join_table(&right, move |left: &Row, right| joiner.join(Some(left), right), options)
            }))
        }
        (JoinMethod::Tables, Flow::Table(left), Flow::Table(right)) => {
            Flow::Table(tables(&left, &right, step.kind, joiner))
        }
        (JoinMethod::ForeignKey(expression), Flow::Table(left), Flow::Table(right)) => {
            let columns: Vec<Column> = step.left.schema.value().cloned().collect();
            let key = lowering.compiled(std::slice::from_ref(expression), &columns)?;
            let problems = lowering.problems.at(node);
            let extract = move |_: &Key, row: &Row| {
                let value = problems.value("a foreign key is treated as missing", row, &key[0]);
                (!value.is_null()).then(|| Key::new([value]))
            };
            let stored = Materialized::with(RowSerde);
            Flow::Table(if step.kind == JoinKind::Inner {
                let both = move |left: &Row, right: &Row| joiner.join(Some(left), Some(right));
                left.join_by_foreign_key(&right, extract, both, stored)
            } else {
                let one = move |left: &Row, right: Option<&Row>| joiner.join(Some(left), right);
                left.left_join_by_foreign_key(&right, extract, one, stored)
            })
        }
        _ => return Err(LoweringError::InvalidPlan("the inputs of a join do not match its method")),
    };
    Ok(if step.appends_key { with_key(joined) } else { joined }
        .keyed(KeySerde::new(&node.schema, &node.key_format)?))
}

/// Drops records with a null key or value. Rows with a null key are reported to `problems`, which callers
/// pass if the query would otherwise keep such rows.
pub(super) fn keyed_rows(stream: &Stream, problems: Option<Problems>) -> KStream<Key, Row> {
    let is_kept = move |key: &Key, row: &Option<Row>| {
        if let (true, Some(row), Some(problems)) = (key.is_null(), row, &problems) {
            problems.add("a row was skipped", row, &"its join or grouping key is null");
        }
        !key.is_null() && row.is_some()
    };
    stream.filter(is_kept).flat_map_values(|row| row)
}

fn some(stream: KStream<Key, Row>) -> Stream {
    stream.map_values(Some)
}

fn streams(
    left: &KStream<Key, Row>,
    right: &KStream<Key, Row>,
    step: &Join,
    within: JoinWithin,
    serde: KeySerde,
) -> Stream {
    let joiner = Joiner::of(step);
    let windows = JoinWindows::of_time_difference(within.before).before(within.before).after(within.after);
    let windows = match within.grace {
        Some(grace) => windows.grace(grace),
        None => windows.grace(DEFAULT_GRACE).eager(),
    };
    let options = StreamJoined::with(serde, RowSerde, RowSerde);
    some(match step.kind {
        JoinKind::Inner => left.join(
            right,
            move |left: &Row, right: &Row| joiner.join(Some(left), Some(right)),
            windows,
            options,
        ),
        JoinKind::Left => {
            left.left_join(right, move |left: &Row, right| joiner.join(Some(left), right), windows, options)
        }
        JoinKind::Right => {
            // A left join with the sides swapped, which also swaps the window bounds.
            let windows = windows.before(within.after).after(within.before);
            right.left_join(left, move |right: &Row, left| joiner.join(left, Some(right)), windows, options)
        }
        JoinKind::Full => {
            left.outer_join(right, move |left, right| joiner.join(left, right), windows, options)
        }
    })
}

fn tables(left: &Table, right: &Table, kind: JoinKind, joiner: Joiner) -> Table {
    match kind {
        JoinKind::Inner => {
            left.join(right, move |left: &Row, right: &Row| joiner.join(Some(left), Some(right)))
        }
        JoinKind::Left => left.left_join(right, move |left: &Row, right| joiner.join(Some(left), right)),
        JoinKind::Right => right.left_join(left, move |right: &Row, left| joiner.join(left, Some(right))),
        JoinKind::Full => left.outer_join(right, move |left, right| joiner.join(left, right)),
    }
}

/// Appends the join key to the value. Used if the key is not a column of either side.
fn with_key(joined: Flow) -> Flow {
    let appended = |key: &Key, row: &Row| -> Row {
        row.iter().cloned().chain(key.columns.iter().flat_map(|columns| columns.iter().cloned())).collect()
    };
    match joined {
        Flow::Stream(stream) => Flow::Stream(
            stream.map_values_with_key(move |key, row: Option<Row>| row.map(|row| appended(key, &row))),
        ),
        Flow::Table(table) => {
            Flow::Table(table.map_values_with_key(move |key: &Key, row: Row| appended(key, &row)))
        }
        Flow::Windowed(table) => Flow::Windowed(table),
    }
}
