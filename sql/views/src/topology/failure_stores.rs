//! Chooses the store in which an operator keeps the counts of its failed expressions.
//!
//! A *stage* is a set of nodes that are connected without an exchange, and so run in the same tasks. An operator uses the
//! first store of its stage that has room for foreign keys. A store of another stage would merge the two stages.

use std::sync::Arc;

use super::{result_state_store, store_name};
use crate::plan::{NodeId, Operator, ViewPlan};

/// Returns whether an operator evaluates expressions or aggregates, or restores the unchanged columns of a table.
pub(super) fn can_fail(plan: &ViewPlan, operator: &Operator) -> bool {
    match operator {
        Operator::Latest { .. } => plan.has_one_changelog(),
        Operator::Aggregate { .. }
        | Operator::FinalAggregate { .. }
        | Operator::Sessions(_)
        | Operator::Over { .. } => true,
        _ => operator.expressions().iter().any(|scalar| scalar.as_column().is_none()),
    }
}

/// Returns whether a node has a store, and reads only the keys of it that start with a small number.
fn has_shareable_store(operator: &Operator) -> bool {
    matches!(
        operator,
        Operator::Latest { .. }
            | Operator::Watermark { .. }
            | Operator::Values { .. }
            | Operator::Aggregate { .. }
            | Operator::Sessions(_)
            | Operator::Join(_)
            | Operator::TemporalJoin(_)
            | Operator::TopN { .. }
            | Operator::Over { .. }
            | Operator::Exchange { senders: Some(_), .. }
    )
}

/// Returns the lowest node of the stage of each node. An exchange belongs to the stage that reads it.
fn stages(plan: &ViewPlan) -> Vec<NodeId> {
    let mut stages: Vec<NodeId> = Vec::with_capacity(plan.nodes.len());
    for (id, node) in plan.nodes.iter().enumerate() {
        let inputs = node.inputs.iter().filter(|_| !matches!(node.operator, Operator::Exchange { .. }));
        let joined: Vec<NodeId> = inputs.map(|input| stages[*input]).collect();
        let lowest = joined.iter().copied().min().unwrap_or(id);
        for stage in stages.iter_mut().filter(|stage| joined.contains(stage)) {
            *stage = lowest;
        }
        stages.push(lowest);
    }
    stages
}

/// Returns the store for each node, if its stage has one.
pub(super) fn failure_stores(plan: &ViewPlan) -> Vec<Option<Arc<str>>> {
    let stages = stages(plan);
    let of_result = result_state_store(plan);
    let store = |stage: &NodeId| {
        let owner = (0..stages.len())
            .find(|id| stages[*id] == *stage && has_shareable_store(&plan.nodes[*id].operator));
        owner.map(store_name).or_else(|| (stages.last() == Some(stage)).then(|| of_result.into()))
    };
    stages.iter().map(store).collect()
}
