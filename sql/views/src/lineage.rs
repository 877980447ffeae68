//! Traces a column of a view to the source column that it copies.

use std::sync::Arc;

use super::plan::{NodeId, Operator, Sessions, ViewPlan};

impl ViewPlan {
    /// Returns the names of the source and of the column that a result column copies, if it is not computed.
    pub fn origin(&self, column: usize) -> Option<[&Arc<str>; 2]> {
        self.origin_in(self.nodes.len().checked_sub(1)?, column)
    }

    fn origin_in(&self, id: NodeId, column: usize) -> Option<[&Arc<str>; 2]> {
        let node = &self.nodes[id];
        let column = match &node.operator {
            Operator::Scan(scan) => return Some([&scan.source, &scan.columns.get(column)?.name]),
            // The inputs of a union may disagree.
            Operator::Values { .. } | Operator::Union => return None,
            Operator::Unnest { columns, .. } if columns.contains(&column) => return None,
            Operator::Project { values } => values[column].as_column()?,
            Operator::Aggregate { keys, .. }
            | Operator::FinalAggregate { keys, .. }
            | Operator::Sessions(Sessions { keys, .. }) => *keys.get(column)?,
            _ => column,
        };
        match (column.checked_sub(self.nodes[node.inputs[0]].fields.len()), &node.operator) {
            (None, _) => self.origin_in(node.inputs[0], column),
            (Some(column), Operator::Join(join) | Operator::TemporalJoin(join))
                if join.kind.emits_pairs() =>
            {
                self.origin_in(node.inputs[1], column)
            }
            _ => None,
        }
    }
}
