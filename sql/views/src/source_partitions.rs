//! The partition counts that a plan assumes for its sources.

use super::plan::{Operator, ViewPlan};

impl ViewPlan {
    /// Returns the partition count that the topic of a source must have, if the plan depends on it.
    ///
    /// Each partition has a task, which runs the operators up to the next exchanges. A plan for one partition has no
    /// exchange before the operators that combine rows, so a second task would compute a second result. An exchange
    /// that passes watermarks waits for a fixed number of tasks.
    pub fn required_partitions_of(&self, source: &str) -> Option<i32> {
        if !self.execution.is_partitioned() {
            return None;
        }
        let mut is_in_source_task: Vec<bool> = Vec::with_capacity(self.nodes.len());
        for node in &self.nodes {
            let reads_source_task = node.inputs.iter().any(|input| is_in_source_task[*input]);
            is_in_source_task.push(match &node.operator {
                Operator::Scan(scan) => *scan.source == *source,
                _ if !reads_source_task => false,
                Operator::Exchange { senders: Some(count), .. } => return Some(*count),
                Operator::Exchange { .. } => false,
                operator if combines_rows(operator) => return Some(1),
                _ => true,
            });
        }
        None
    }
}

/// Returns whether an operator needs rows from several partitions of a source in one task.
fn combines_rows(operator: &Operator) -> bool {
    match operator {
        Operator::Scan(_)
        | Operator::Watermark { .. }
        | Operator::Expire { .. }
        | Operator::TimeFilter(_)
        | Operator::ReadProgress
        | Operator::Values { .. }
        | Operator::Filter { .. }
        | Operator::Project { .. }
        | Operator::Unnest { .. }
        | Operator::Exchange { .. }
        | Operator::Finalize { .. } => false,
        Operator::Latest { .. }
        | Operator::Union
        | Operator::Aggregate { .. }
        | Operator::FinalAggregate { .. }
        | Operator::Join(_)
        | Operator::TemporalJoin(_)
        | Operator::TopN { .. }
        | Operator::SmallTopN { .. }
        | Operator::Sessions(_)
        | Operator::Over { .. } => true,
    }
}
