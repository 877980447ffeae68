//! Rejects a new plan that can never work. A stored plan is only compiled.

use std::sync::Arc;

use datafusion::common::Result;

use super::evaluator::ExpressionCompiler;
use super::{Reporter, compile};
use crate::Functions;
use crate::plan::{NodeId, Operator, ViewPlan};
use crate::scalar::{Function, Scalar};

/// Checks that a node compiles, and that none of its expressions fails whatever the data.
pub(crate) fn check(plan: &ViewPlan, id: NodeId, functions: &Functions) -> Result<()> {
    let reporter: Reporter = Arc::new(|_, _| {});
    let operator = &plan.nodes[id].operator;
    if matches!(operator, Operator::Scan(_) | Operator::Exchange { .. }) {
        return Ok(());
    }
    compile(plan, id, functions, &reporter, None)?;
    // The allow list of the other dialect has no such expressions.
    if !plan.settings.dialect.is_ksqldb() {
        return Ok(());
    }
    // A branch that fails does no harm if no row takes it.
    let unconditional = operator.expressions().into_iter().filter(|scalar| !scalar.calls(&Function::Case));
    let unconditional: Vec<Scalar> = unconditional.cloned().collect();
    let compiler = ExpressionCompiler { functions, fields: &plan.input_fields(id) };
    compiler.evaluator(&unconditional)?.check_evaluation()
}
