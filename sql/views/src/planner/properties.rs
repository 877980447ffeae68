//! The facts about a node's output that later nodes rely on: its partitioning, its keys and its time bounds.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::arrow::datatypes::DataType;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_standard::{WINDOW_START, WINDOW_STARTS, interval_ms};

use crate::plan::{Deadline, Field};
use crate::scalar::{Function, Scalar};

/// The limit on the tracked keys of a node. Joins multiply them.
const MAX_KEYS: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Distribution {
    /// In the tasks of a source topic with this many partitions.
    Source(i32),
    /// In the tasks of the repartition topics.
    Any,
    /// By the hash of these columns. Without columns, in partition 0.
    Hash(Vec<usize>),
}

#[derive(Debug, Clone)]
pub(super) struct Properties {
    pub(super) distribution: Distribution,
    /// Sets of columns in which no two rows agree, once all changes have arrived. Nulls count as equal.
    pub(super) keys: BTreeSet<BTreeSet<usize>>,
    pub(super) is_append_only: bool,
    /// For a time column: every later change has at least the watermark plus this many milliseconds in it.
    pub(super) times: BTreeMap<usize, i64>,
    /// Whether the rows are those of the table of a temporal join, and the watermark is its read progress.
    pub(super) has_read_progress: bool,
}

impl Properties {
    pub(super) fn new(distribution: Distribution, is_append_only: bool) -> Self {
        Self {
            distribution,
            keys: BTreeSet::new(),
            is_append_only,
            times: BTreeMap::new(),
            has_read_progress: false,
        }
    }

    pub(super) fn with_keys(self, keys: impl IntoIterator<Item = BTreeSet<usize>>) -> Self {
        let mut keys: Vec<_> = keys.into_iter().collect();
        keys.sort_by_key(BTreeSet::len);
        Self { keys: keys.into_iter().take(MAX_KEYS).collect(), ..self }
    }

    pub(super) fn is_unique_in(&self, columns: &[usize]) -> bool {
        self.keys.iter().any(|key| key.iter().all(|column| columns.contains(column)))
    }

    /// Returns the deadline of the groups of some columns, if one of them is a time.
    pub(super) fn deadline(&self, columns: &[usize]) -> Option<Deadline> {
        columns
            .iter()
            .find_map(|column| Some(Deadline { column: *column, offset_ms: *self.times.get(column)? }))
    }

    /// Returns the properties of a projection.
    pub(super) fn projected(&self, values: &[Scalar], fields: &[Field]) -> Self {
        let copy_of = |column: &usize| values.iter().position(|value| *value == Scalar::Column(*column));
        let distribution = match &self.distribution {
            Distribution::Hash(columns) => columns
                .iter()
                .map(copy_of)
                .collect::<Option<_>>()
                .map_or(Distribution::Any, Distribution::Hash),
            other => other.clone(),
        };
        // A join key is a later copy of its column, often widened.
        let last_copy_of = |column: &usize| {
            values.iter().rposition(|value| preserved_column(value, fields) == Some(*column))
        };
        let keys = self.keys.iter().flat_map(|key| {
            [key.iter().map(copy_of).collect::<Option<_>>(), key.iter().map(last_copy_of).collect()]
        });
        let time = |(position, value): (usize, &Scalar)| {
            let shift = TimeShift::of(value, fields)?;
            Some((position, self.times.get(&shift.column)?.checked_add(shift.min_ms)?))
        };
        Self {
            times: values.iter().enumerate().filter_map(time).collect(),
            has_read_progress: self.has_read_progress,
            ..Self::new(distribution, self.is_append_only)
        }
        .with_keys(keys.flatten())
    }
}

/// Returns the column that an expression maps one to one.
fn preserved_column(value: &Scalar, fields: &[Field]) -> Option<usize> {
    match value {
        Scalar::Call(Function::Cast(target), operand)
            if matches!(target.parse(), Ok(DataType::Int64 | DataType::UInt64)) =>
        {
            operand[0]
                .as_column()
                .filter(|column| matches!(fields[*column].kind, SqlType::Integer | SqlType::Bigint))
        }
        other => other.as_column(),
    }
}

/// An expression that is a time column plus a bounded amount.
#[derive(Debug, Clone, Copy)]
pub(super) struct TimeShift {
    pub(super) column: usize,
    pub(super) min_ms: i64,
    pub(super) max_ms: i64,
}

impl TimeShift {
    pub(super) fn of(value: &Scalar, fields: &[Field]) -> Option<Self> {
        let interval = |value: &Scalar| interval_ms(&value.as_constant()?);
        let plus = |time: &Scalar, min_ms: i64, max_ms: i64| {
            let shift = Self::of(time, fields)?;
            Some(Self {
                min_ms: shift.min_ms.checked_add(min_ms)?,
                max_ms: shift.max_ms.checked_add(max_ms)?,
                ..shift
            })
        };
        let Scalar::Call(function, arguments) = value else {
            return value.as_column().map(|column| Self { column, min_ms: 0, max_ms: 0 });
        };
        match (function, &arguments[..]) {
            (Function::Binary(symbol), [time, amount]) if symbol == "+" => {
                plus(time, interval(amount)?, interval(amount)?)
            }
            (Function::Binary(symbol), [time, amount]) if symbol == "-" => {
                plus(time, -interval(amount)?, -interval(amount)?)
            }
            (Function::Named(name), [time, .., size])
                if [WINDOW_START, WINDOW_STARTS].contains(&name.as_str()) =>
            {
                plus(time, 1 - interval(size)?, 0)
            }
            (Function::Cast(target), [time])
                if target.starts_with("Timestamp") && !target.starts_with("Timestamp(s") =>
            {
                Self::of(time, fields).filter(|shift| {
                    time.as_column().is_none() || fields[shift.column].kind == SqlType::Timestamp
                })
            }
            _ => None,
        }
    }
}
