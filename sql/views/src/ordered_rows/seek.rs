//! Turns the conditions of a query into ranges of the key of a view or of one of its indexes.
//!
//! The leading columns that equal constants form prefixes. The next column narrows each prefix to its ranges, and gives the
//! order of the rows if there is only one prefix.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_sql_core::value::Value;
use tidemill_sql_standard::{FirstRows, RowSeek, ValueRange};

use super::{AFTER_ALL, after};
use crate::encoding::encoded;
use crate::plan::Field;

/// With more combinations of constants, a column is not part of the prefixes.
const MAX_PREFIXES: usize = 10_000;

pub(super) type ByteRange = Range<Vec<u8>>;

/// The form of a [`RowSeek`] that is passed to the server of the view.
#[derive(Serialize, Deserialize)]
struct EncodedSeek {
    /// The sorted, disjoint ranges of the encoded values of each column.
    ranges: BTreeMap<Arc<str>, Vec<ByteRange>>,
    first: Option<FirstRows>,
    max_examined_rows: Option<usize>,
    #[serde(default)]
    must_not_wait: bool,
}

fn encoded_value(value: &Value) -> Vec<u8> {
    encoded(std::slice::from_ref(value))
}

fn null_range() -> ByteRange {
    let null = encoded_value(&Value::Null);
    null.clone()..after(&null)
}

/// NULL has the lowest encoding.
fn not_null_range() -> ByteRange {
    null_range().end..vec![AFTER_ALL]
}

fn byte_range(range: &ValueRange) -> ByteRange {
    let start = match &range.min {
        Bound::Included(value) => encoded_value(value),
        Bound::Excluded(value) => after(&encoded_value(value)),
        Bound::Unbounded => not_null_range().start,
    };
    let end = match &range.max {
        Bound::Included(value) => after(&encoded_value(value)),
        Bound::Excluded(value) => encoded_value(value),
        Bound::Unbounded => not_null_range().end,
    };
    start..end
}

/// Sorts ranges, and merges those that overlap.
fn disjoint(mut ranges: Vec<ByteRange>) -> Vec<ByteRange> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by(|one, other| one.start.cmp(&other.start));
    ranges.dedup_by(|later, earlier| {
        let overlaps = later.start <= earlier.end;
        if overlaps && later.end > earlier.end {
            earlier.end.clone_from(&later.end);
        }
        overlaps
    });
    ranges
}

/// Intersects two lists of sorted, disjoint ranges.
fn intersection(left: &[ByteRange], right: &[ByteRange]) -> Vec<ByteRange> {
    let mut common = Vec::new();
    for one in left {
        let rest = &right[right.partition_point(|other| other.end <= one.start)..];
        let overlapping = rest.iter().take_while(|other| other.start < one.end);
        common.extend(
            overlapping
                .map(|other| (&one.start).max(&other.start).clone()..(&one.end).min(&other.end).clone()),
        );
    }
    common
}

/// Returns the text by which a pull query passes a seek to the store of a view.
pub fn seek_text(seek: &RowSeek) -> String {
    let mut ranges: BTreeMap<Arc<str>, Vec<ByteRange>> = BTreeMap::new();
    for condition in &seek.conditions {
        let known = ranges.entry(Arc::clone(&condition.column)).or_insert_with(|| vec![not_null_range()]);
        *known = intersection(known, &disjoint(condition.ranges.iter().map(byte_range).collect()));
    }
    serde_json::to_string(&EncodedSeek {
        ranges,
        first: seek.first.clone(),
        max_examined_rows: seek.max_examined_rows,
        must_not_wait: seek.must_not_wait,
    })
    .expect("numbers and strings can be serialized")
}

/// A seek in one view.
pub(super) struct Seek {
    /// By the position of the column.
    ranges: BTreeMap<usize, Vec<ByteRange>>,
    /// With the position of its column.
    pub(super) first: Option<(usize, FirstRows)>,
    pub(super) max_examined_rows: Option<usize>,
    pub(super) must_not_wait: bool,
}

/// How a seek reads the key or one index.
pub(super) struct AccessPath {
    /// The ranges of the encoded columns, in the order in which they are read.
    pub(super) ranges: Vec<ByteRange>,
    pub(super) quality: PathQuality,
}

/// A greater one reads fewer rows. The fields are in the order of their importance.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PathQuality {
    equal_columns: usize,
    has_range: bool,
    /// Whether the rows arrive in the order of [`Seek::first`].
    pub(super) is_ordered: bool,
}

impl Seek {
    /// Returns `None` for a text that is not that of a seek in these columns.
    pub(super) fn read(text: &str, fields: &[Field]) -> Option<Self> {
        let EncodedSeek { ranges, first, max_examined_rows, must_not_wait } =
            serde_json::from_str(text).ok()?;
        let position = |name: &str| fields.iter().position(|field| *field.name == *name);
        let ranges = ranges
            .into_iter()
            .map(|(name, ranges)| Some((position(&name)?, ranges)))
            .collect::<Option<_>>()?;
        Some(Self {
            ranges,
            first: first.and_then(|first| Some((position(&first.column)?, first))),
            max_examined_rows,
            must_not_wait,
        })
    }

    pub(super) fn matches(&self, row: &[Value]) -> bool {
        self.ranges.iter().all(|(column, ranges)| {
            let value = encoded_value(&row[*column]);
            ranges
                .get(ranges.partition_point(|range| range.end <= value))
                .is_some_and(|range| range.start <= value)
        })
    }

    /// Plans the read of entries that are sorted by these columns.
    pub(super) fn path(&self, columns: &[usize]) -> AccessPath {
        let mut quality = PathQuality::default();
        let mut prefixes = vec![Vec::new()];
        for ranges in columns.iter().map_while(|column| self.ranges.get(column)) {
            let are_constants = ranges.iter().all(|range| range.end == after(&range.start));
            if !are_constants || prefixes.len() * ranges.len() > MAX_PREFIXES {
                break;
            }
            prefixes = prefixes
                .iter()
                .flat_map(|prefix| ranges.iter().map(move |range| [&prefix[..], &range.start].concat()))
                .collect();
            quality.equal_columns += 1;
        }
        let next = columns.get(quality.equal_columns);
        let known = next.and_then(|column| self.ranges.get(column));
        let order = self
            .first
            .as_ref()
            .filter(|(column, _)| Some(column) == next && prefixes.len() == 1)
            .map(|(_, first)| first);
        quality.has_range = known.is_some();
        quality.is_ordered = order.is_some();
        let mut of_next = match (known, order) {
            (Some(ranges), _) if prefixes.len() * ranges.len() <= MAX_PREFIXES => ranges.clone(),
            (_, Some(first)) if first.nulls_first == first.is_descending => {
                vec![not_null_range(), null_range()]
            }
            _ => vec![Vec::new()..vec![AFTER_ALL]],
        };
        if order.is_some_and(|first| first.is_descending) {
            of_next.reverse();
        }
        let within =
            |prefix: &[u8], range: &ByteRange| [prefix, &range.start].concat()..[prefix, &range.end].concat();
        let ranges =
            prefixes.iter().flat_map(|prefix| of_next.iter().map(move |range| within(prefix, range)));
        AccessPath { ranges: ranges.collect(), quality }
    }
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::schema::SqlType;
    use tidemill_sql_standard::ColumnCondition;

    use super::*;

    /// Returns a seek in the columns `A` and `B`, whose conditions are lists of inclusive ranges.
    fn seek(conditions: &[(&str, &[[i32; 2]])], first: Option<&str>) -> Seek {
        let range = |bounds: &[i32; 2]| ValueRange {
            min: Bound::Included(Value::Integer(bounds[0])),
            max: Bound::Included(Value::Integer(bounds[1])),
        };
        let conditions = conditions.iter().map(|(column, ranges)| ColumnCondition {
            column: (*column).into(),
            ranges: ranges.iter().map(range).collect(),
        });
        let first = first.map(|column| FirstRows {
            column: column.into(),
            is_descending: false,
            nulls_first: false,
            count: 1,
        });
        let fields = ["A", "B"].map(|name| Field { name: name.into(), kind: SqlType::Integer });
        Seek::read(
            &seek_text(&RowSeek { conditions: conditions.collect(), first, ..RowSeek::default() }),
            &fields,
        )
        .unwrap()
    }

    fn covers(path: &AccessPath, values: [i32; 2]) -> bool {
        path.ranges.iter().any(|range| range.contains(&encoded(&values.map(Value::Integer))))
    }

    #[test]
    fn constants_and_one_range_narrow_a_path() {
        let seek = seek(&[("A", &[[1, 1], [300, 300]]), ("B", &[[-5, 9], [7, 20]]), ("B", &[[0, 99]])], None);
        let path = seek.path(&[0, 1]);
        assert_eq!(path.ranges.len(), 2);
        for (values, is_wanted) in
            [([1, 0], true), ([300, 20], true), ([1, -1], false), ([1, 21], false), ([2, 5], false)]
        {
            assert_eq!(covers(&path, values), is_wanted, "{values:?}");
            assert_eq!(seek.matches(&values.map(Value::Integer)), is_wanted, "{values:?}");
        }
        assert!(path.quality > seek.path(&[1, 0]).quality);
    }

    #[test]
    fn only_the_column_after_one_prefix_gives_the_order() {
        assert!(seek(&[], Some("A")).path(&[0, 1]).quality.is_ordered);
        assert!(seek(&[("A", &[[1, 1]])], Some("B")).path(&[0, 1]).quality.is_ordered);
        assert!(!seek(&[("A", &[[1, 1], [2, 2]])], Some("B")).path(&[0, 1]).quality.is_ordered);
        assert!(!seek(&[], Some("B")).path(&[0, 1]).quality.is_ordered);
    }
}
