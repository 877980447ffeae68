//! Follows an output column back to the source column that it copies, so that a sink keeps its logical type.

use tidemill_connect_api::LogicalType;

use super::{Node, Step};
use crate::ast::{Expression, ExpressionKind};

/// Functions that return their first argument, or one of its values.
const SELECTING: [&str; 7] =
    ["AS_VALUE", "COALESCE", "IFNULL", "EARLIEST_BY_OFFSET", "LATEST_BY_OFFSET", "MIN", "MAX"];

impl Node {
    /// Returns whether any source has logical types. If not, callers skip tracing, which takes linear time
    /// per column.
    pub(crate) fn has_logical_types(&self) -> bool {
        match &self.step {
            Step::Source(source) => !source.logical_types.is_empty(),
            _ => self.inputs().into_iter().any(Self::has_logical_types),
        }
    }

    /// Returns the logical type of the source column that the column at this position copies.
    pub(crate) fn logical_type(&self, position: usize) -> Option<LogicalType> {
        let name = &self.schema.columns.get(position)?.name;
        let value = position.checked_sub(self.schema.key().count());
        match (&self.step, value) {
            (Step::Source(source), _) => source.logical_types.get(name).copied(),
            (Step::Select { input, values }, Some(value)) => input.type_of_copy(values.get(value)?),
            (Step::Select { input, .. }, None) => input.logical_type(position),
            (Step::SelectKey { input, keys, .. }, None) => input.type_of_copy(keys.get(position)?),
            (Step::Aggregate(step), None) => step.input.type_of_copy(step.group_by.get(position)?),
            (Step::Aggregate(step), Some(value)) if value >= step.columns.len() => {
                step.input.type_of_copy(step.functions.get(value - step.columns.len())?)
            }
            (Step::Join(join), None) => join.left.logical_type(position),
            _ => self.inputs().into_iter().find_map(|input| input.type_of_column(name)),
        }
    }

    fn type_of_column(&self, name: &str) -> Option<LogicalType> {
        self.logical_type(self.schema.columns.iter().rposition(|column| *column.name == *name)?)
    }

    fn type_of_copy(&self, expression: &Expression) -> Option<LogicalType> {
        match &expression.kind {
            ExpressionKind::Column { name, .. } => self.type_of_column(name),
            ExpressionKind::Call { function, arguments } if SELECTING.contains(&&**function) => {
                let kind = self.type_of_copy(arguments.first()?)?;
                // A fallback value from another column may not be valid JSON or a valid UUID.
                let is_alike = |other: &Expression| self.type_of_copy(other) == Some(kind);
                let is_conditional = ["COALESCE", "IFNULL"].contains(&&**function);
                (!is_conditional || arguments[1..].iter().all(is_alike)).then_some(kind)
            }
            _ => None,
        }
    }
}
