//! Compiles `CASE`. Only the first branch whose condition is true is evaluated.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::call::converted;
use super::decimal_type::common_decimal;
use super::scope::{AnalysisError, Compiled, Frame};
use crate::ast::WhenClause;

/// A compiled `WHEN` branch, with its source for error messages.
pub(super) struct Branch<'a> {
    pub(super) condition: Compiled,
    pub(super) result: Compiled,
    pub(super) source: &'a WhenClause,
}

/// Compiles the `WHEN` branches and the `ELSE` default.
pub(super) fn case(branches: Vec<Branch<'_>>, default: Option<Compiled>) -> Result<Compiled, AnalysisError> {
    let (branches, default) = with_common_decimal(branches, default)?;
    let mut then: Option<SqlType> = None;
    for Branch { condition, result, source } in &branches {
        if condition.kind != Some(SqlType::Boolean) {
            return Err(AnalysisError::new(format!(
                "WHEN operand type should be boolean.\nType for '{}' is {}",
                source.condition,
                condition.kind_text()
            )));
        }
        match (&then, &result.kind) {
            (Some(then), Some(kind)) if then != kind => {
                return Err(AnalysisError::new(format!(
                    "Invalid Case expression. Type for all 'THEN' clauses should be the same.\nTHEN expression 'WHEN {} THEN {}' has \
                     type: {kind}.\nPrevious THEN expression(s) type: {then}.",
                    source.condition, source.result
                )));
            }
            (None, Some(kind)) => then = Some(kind.clone()),
            _ => {}
        }
    }
    let default_type = default.as_ref().and_then(|default| default.kind.clone());
    if let (Some(then), Some(default)) = (&then, &default_type)
        && then != default
    {
        return Err(AnalysisError::new(format!(
            "Invalid Case expression. Type for the default clause should be the same as for 'THEN' clauses.\nTHEN type: {then}.\n\
             DEFAULT type: {default}."
        )));
    }
    let kind = then.or(default_type);
    let kind =
        kind.ok_or_else(|| AnalysisError::new("Invalid Case expression. All case branches have NULL type"))?;
    let branches: Vec<_> = branches.into_iter().map(|branch| (branch.condition, branch.result)).collect();
    Ok(Compiled::new(kind, move |frame: &Frame<'_>| {
        for (condition, result) in &branches {
            if let Value::Boolean(true) = (condition.evaluate)(frame)? {
                return (result.evaluate)(frame);
            }
        }
        default.as_ref().map_or(Ok(Value::Null), |default| (default.evaluate)(frame))
    }))
}

/// Widens the results to one decimal type if they are decimals of different types, or decimals and integers.
fn with_common_decimal(
    branches: Vec<Branch<'_>>,
    default: Option<Compiled>,
) -> Result<(Vec<Branch<'_>>, Option<Compiled>), AnalysisError> {
    let Some(common) = common_decimal(branches.iter().map(|branch| &branch.result).chain(&default)) else {
        return Ok((branches, default));
    };
    let widened = branches
        .into_iter()
        .map(|branch| Ok(Branch { result: converted(branch.result, &common)?, ..branch }));
    let branches = widened.collect::<Result<_, AnalysisError>>()?;
    Ok((branches, default.map(|default| converted(default, &common)).transpose()?))
}
