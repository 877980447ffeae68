//! Compiles and evaluates an operand only once when it is compared several times, as in `x BETWEEN a AND b`
//! and `CASE x WHEN a .. WHEN b ..`.

use tidemill_sql_core::value::Value;

use super::compile::compile_part;
use super::scope::{AnalysisError, Compiled, Frame, Scope};
use crate::ast::Expression;

/// Returns a reference to the operand for one comparison.
pub(super) type Operand<'a> = &'a dyn Fn() -> Result<Compiled, AnalysisError>;

/// Compiles the comparisons that `compare` builds from the operand. `compare` must use the scope passed to
/// it.
pub(super) fn compared(
    operand: &Expression,
    scope: &Scope<'_>,
    compare: impl FnOnce(Operand<'_>, &Scope<'_>) -> Result<Compiled, AnalysisError>,
) -> Result<Compiled, AnalysisError> {
    let compiled = compile_part(operand, scope)?;
    if operand.parts().is_empty() || compiled.path.is_some() {
        // Columns, fields and literals are no more expensive than a parameter lookup.
        return compare(&|| compile_part(operand, scope), scope);
    }
    let kind = compiled.kind.clone();
    let position = scope.parameters.len();
    // Bind the value to a synthetic lambda parameter. Its empty name cannot collide with a real one.
    let mut inner = scope.clone();
    inner.parameters.push(("".into(), kind.clone()));
    let value = || {
        Ok(Compiled::new(kind.clone(), move |frame: &Frame<'_>| {
            Ok(frame.parameters.get(position).cloned().unwrap_or(Value::Null))
        }))
    };
    let Compiled { kind: result, evaluate, .. } = compare(&value, &inner)?;
    Ok(Compiled::new(result, move |frame: &Frame<'_>| {
        let parameters = [frame.parameters, &[(compiled.evaluate)(frame)?]].concat();
        evaluate(&Frame { parameters: &parameters, ..*frame })
    }))
}
