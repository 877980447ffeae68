//! Lowers projections. On a stream, the preceding `WHERE` is fused with the projection, so that calls they
//! share are evaluated once.

use std::sync::Arc;

use tidemill_sql_core::schema::Column;
use tidemill_sql_core::value::{Row, Value};

use super::LoweringError;
use super::key::KeySerde;
use super::lowering::{Flow, Lowering};
use super::problems::Problems;
use crate::ast::{Expression, SourceKind};
use crate::expressions::{Compiled, RepeatedCalls, Scope, compile, empty_call_cache};
use crate::plan::{Node, Step};

/// A compiled projection with an optional filter.
struct Selection {
    /// The filter and its error reporter.
    condition: Option<(Compiled, Problems)>,
    values: Vec<Compiled>,
    problems: Problems,
    /// The number of distinct calls that occur more than once in the filter and the projection.
    repeated: usize,
}

impl Selection {
    /// Compiles the filter and the projected expressions.
    fn new(
        condition: Option<(&Expression, Problems)>,
        values: &[Expression],
        columns: &[Column],
        problems: Problems,
    ) -> Result<Self, LoweringError> {
        let repeated = RepeatedCalls::of(condition.iter().map(|(condition, _)| *condition).chain(values));
        let scope = Scope::new(columns).with_repeated(&repeated);
        let compiled = |expression: &Expression| compile(expression, &scope).map_err(LoweringError::from);
        let condition = match condition {
            Some((condition, problems)) => Some((compiled(condition)?, problems)),
            None => None,
        };
        let values = values.iter().map(compiled).collect::<Result<_, _>>()?;
        Ok(Self { condition, values, problems, repeated: repeated.count() })
    }

    /// Projects a row. Returns `None` if the filter rejects it.
    fn of(&self, row: &Row) -> Option<Row> {
        let known = empty_call_cache(self.repeated);
        if let Some((condition, problems)) = &self.condition
            && problems.value_knowing("a row was skipped", row, &known, condition) != Value::Boolean(true)
        {
            return None;
        }
        Some(self.problems.columns(row, &known, &self.values))
    }
}

/// Adds a projection, and the filter before it, to the topology.
pub(super) fn select(
    lowering: &Lowering,
    node: &Node,
    input: &Node,
    values: &[Expression],
) -> Result<Flow, LoweringError> {
    // A table filter stays a separate step, because it needs the previous value of each row.
    let (filter, source) = match &input.step {
        Step::Filter { input: source, condition } if input.kind == SourceKind::Stream => {
            (Some((condition, lowering.problems.at(input))), &**source)
        }
        _ => (None, input),
    };
    let is_filtered = filter.is_some();
    let columns: Vec<Column> = input.schema.value().cloned().collect();
    let selection = Arc::new(Selection::new(filter, values, &columns, lowering.problems.at(node))?);
    let serde = KeySerde::new(&node.schema, &node.key_format)?;
    let source = lowering.lower(source)?;
    let kept_selection = Arc::clone(&selection);
    lowering.then(move |row| kept_selection.of(&row));
    Ok(match source {
        Flow::Stream(stream) => {
            let selected = stream.map_values(move |row| selection.of(&row?));
            Flow::Stream(if is_filtered {
                selected.filter(|_, row| row.is_some()).counted_as(input.clause())
            } else {
                selected
            })
        }
        // Without a filter, the projection always returns a row.
        Flow::Table(table) => Flow::Table(table.map_values(move |row| selection.of(&row).unwrap_or(row))),
        Flow::Windowed(table) => {
            Flow::Windowed(table.map_values(move |row| selection.of(&row).unwrap_or(row)))
        }
    }
    .keyed(serde))
}
