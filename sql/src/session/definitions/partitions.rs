//! Checks co-partitioning: both sides of a join need the same partition count, so that equal keys reach the
//! same task.
//!
//! Repartitioned inputs and foreign-key joins are exempt.

use std::sync::Arc;

use tidemill_sql_ksql::ast::Properties;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::plan::{JoinMethod, Node, Step};

/// Returns the partition count of a source's topic, if it is known.
pub(super) type Count<'a> = &'a dyn Fn(&Source) -> Option<i32>;

/// Returns the `PARTITIONS` property of a statement.
pub(super) fn declared(properties: &Properties) -> Option<i32> {
    let (_, value) = properties.iter().find(|(name, _)| &**name == "PARTITIONS")?;
    value.to_string().trim_matches('\'').parse().ok()
}

/// Checks that all joins of a plan are co-partitioned.
///
/// # Errors
/// [`AnalysisError`] naming the first two sources whose counts differ.
pub(super) fn check(plan: &Node, count: Count<'_>) -> Result<(), AnalysisError> {
    match &plan.step {
        Step::Join(_) => partitioned(plan, count).map(drop),
        // Partition counts are only looked up below a join.
        _ => plan.inputs().into_iter().try_for_each(|input| check(input, count)),
    }
}

/// Returns the source that determines the partitioning of a step, and its partition count. Returns `None` if
/// the count is unknown or the rows are repartitioned.
fn partitioned<'a>(node: &'a Node, count: Count<'_>) -> Result<Option<(&'a Arc<str>, i32)>, AnalysisError> {
    match &node.step {
        Step::View(_) => Ok(None),
        Step::Source(source) => Ok(count(source).map(|partitions| (&source.name, partitions))),
        Step::Filter { input, .. } | Step::Select { input, .. } | Step::FlatMap { input, .. } => {
            partitioned(input, count)
        }
        Step::SelectKey { input, .. } => partitioned(input, count).map(|_| None),
        Step::Aggregate(step) => Ok(partitioned(&step.input, count)?.filter(|_| step.is_keyed)),
        Step::Join(join) => {
            let left = partitioned(&join.left, count)?;
            let right = partitioned(&join.right, count)?;
            match (left, right) {
                (Some((left, ours)), Some((right, theirs)))
                    if ours != theirs && !matches!(join.method, JoinMethod::ForeignKey(_)) =>
                {
                    Err(AnalysisError::new(format!(
                        "Can't join `{left}` with `{right}` since the number of partitions don't match. `{left}` partitions = {ours}; \
                         `{right}` partitions = {theirs}. Please repartition either one so that the number of partitions match."
                    )))
                }
                _ => Ok(left.or(right)),
            }
        }
    }
}
