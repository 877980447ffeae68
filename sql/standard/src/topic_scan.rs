//! Computes the offset ranges to read for a stream: up to the end offsets at the start of the query, narrowed
//! by conditions on `ROWPARTITION`, `ROWOFFSET` and `ROWTIME`.
//!
//! ```text
//! ROWTIME >= t   starts at the first record with such a timestamp; timestamps may be out of order, so none bounds the end
//! ```

use tidemill_client::OffsetSpec;
use tidemill_sql_core::schema::{ROWOFFSET, ROWPARTITION, ROWTIME};
use tidemill_sql_ksql::catalog::Source;

use super::pushdown::{self, ColumnPredicate};
use super::reader::{Offsets, Ranges};

/// Returns the offset lookup that finds the start of the scan in each partition.
pub(super) fn start(bounds: &[ColumnPredicate], source: &Source) -> OffsetSpec {
    let since = pushdown::range(bounds, ROWTIME).start;
    // With a `TIMESTAMP` column, `ROWTIME` differs from the record timestamps that the broker indexes.
    if since > 0 && source.timestamp.is_none() { OffsetSpec::AtOrAfter(since) } else { OffsetSpec::Earliest }
}

/// Returns the offset range of each partition that can hold matching records.
pub(super) fn ranges(bounds: &[ColumnPredicate], starts: &Offsets, ends: &Offsets) -> Ranges {
    let partitions = pushdown::range(bounds, ROWPARTITION);
    let offsets = pushdown::range(bounds, ROWOFFSET);
    let mut ranges = Ranges::new();
    for (partition, start) in starts {
        let range =
            offsets.start.max(*start)..offsets.end.min(ends.get(partition).copied().unwrap_or_default());
        if partitions.contains(&i64::from(partition.partition)) && !range.is_empty() {
            ranges.insert(partition.clone(), range);
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use datafusion::logical_expr::Expr;
    use datafusion::prelude::lit;
    use tidemill_client::TopicPartition;

    use super::*;

    #[test]
    fn conditions_narrow_the_offset_ranges() {
        let column = |name: &str| Expr::Column(datafusion::common::Column::new_unqualified(name));
        let offsets = |list: &[i64]| -> Offsets {
            let partition = |(number, offset): (i32, &i64)| (TopicPartition::new("t", number), *offset);
            (0..).zip(list).map(partition).collect()
        };
        let starts = offsets(&[5, 0, 0, 7]);
        let ends = offsets(&[100, 100, 8, 7]);
        let read = |conditions: &[Expr]| {
            let bounds: Vec<ColumnPredicate> = conditions.iter().filter_map(ColumnPredicate::of).collect();
            let found = ranges(&bounds, &starts, &ends).into_iter();
            found.map(|(partition, range)| (partition.partition, range)).collect::<Vec<_>>()
        };
        assert_eq!(read(&[]), [(0, 5..100), (1, 0..100), (2, 0..8)]);
        let from = column(ROWOFFSET).gt_eq(lit(10_i64));
        let to = column(ROWOFFSET).lt(lit(20_i64));
        assert_eq!(read(&[from, to]), [(0, 10..20), (1, 10..20)]);
        assert_eq!(read(&[column(ROWPARTITION).eq(lit(2))]), [(2, 0..8)]);
    }
}
