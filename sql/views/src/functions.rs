//! Resolves the functions of a stored plan, and converts its expressions to DataFusion's.

use std::sync::Arc;

use datafusion::arrow::datatypes::{DataType, Field as ArrowField, Schema};
use datafusion::common::{Column, DFSchema, Result, internal_datafusion_err, plan_datafusion_err};
use datafusion::execution::SessionState;
use datafusion::execution::memory_pool::GreedyMemoryPool;
use datafusion::logical_expr::expr::{Case, Like};
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::{
    AggregateUDF, Expr, ExprSchemable, Operator, WindowUDF, binary_expr, cast, lit, try_cast,
};
use datafusion::physical_expr::{PhysicalExpr, create_physical_expr};
use tidemill_sql_ksql::engine::Tally;
use tidemill_sql_standard::{PostgresFunction, QueryResources, UserFunctions, arrow_type, session_context};

use super::earlier_plans;
use super::plan::Field;
use super::scalar::{Function, Scalar};

/// The limit on the values that the expressions of one view compute at a time.
const COMPUTED_BYTES: usize = 64 << 20;

/// The operators that a plan may have.
const OPERATORS: [Operator; 31] = {
    use Operator::*;
    [
        Eq,
        NotEq,
        Lt,
        LtEq,
        Gt,
        GtEq,
        Plus,
        Minus,
        Multiply,
        Divide,
        Modulo,
        And,
        Or,
        IsDistinctFrom,
        IsNotDistinctFrom,
        RegexMatch,
        RegexIMatch,
        RegexNotMatch,
        RegexNotIMatch,
        LikeMatch,
        ILikeMatch,
        NotLikeMatch,
        NotILikeMatch,
        BitwiseAnd,
        BitwiseOr,
        BitwiseXor,
        BitwiseShiftRight,
        BitwiseShiftLeft,
        StringConcat,
        AtArrow,
        ArrowAt,
    ]
};

/// The functions of batch queries, for one view.
pub struct Functions {
    pub(super) state: SessionState,
    pub(super) resources: QueryResources,
    /// Whether the plan needs the results of `earlier_plans`.
    pub(super) has_earlier_results: bool,
}

impl Functions {
    /// Returns the functions for a plan of `plan_version`. Failed calls are counted in `tally`.
    pub fn new(user: &UserFunctions, plan_version: u32, tally: Arc<Tally>) -> Result<Self> {
        let has_earlier_results = plan_version <= earlier_plans::LAST_VERSION;
        let resources = QueryResources {
            pool: Arc::new(GreedyMemoryPool::new(COMPUTED_BYTES)),
            tally,
            wrap_warning: has_earlier_results.then(|| earlier_plans::warning("integers wrap around").into()),
        };
        let context = session_context(Arc::default(), &resources, user, None)?;
        if has_earlier_results {
            earlier_plans::register(&context, &resources.tally)?;
        }
        Ok(Self { state: context.state(), resources, has_earlier_results })
    }

    pub(super) fn tally(&self) -> &Arc<Tally> {
        &self.resources.tally
    }

    pub(super) fn aggregate(&self, name: &str) -> Result<Arc<AggregateUDF>> {
        self.state.aggregate_functions().get(name).cloned().ok_or_else(|| unknown(name))
    }

    pub(super) fn window(&self, name: &str) -> Result<Arc<WindowUDF>> {
        self.state.window_functions().get(name).cloned().ok_or_else(|| unknown(name))
    }

    pub(super) fn type_of(&self, scalar: &Scalar, fields: &[Field]) -> Result<DataType> {
        self.expression(scalar)?.get_type(&schema(fields, scalar.used_columns())?)
    }

    pub(super) fn physical(&self, expression: &Expr, schema: &DFSchema) -> Result<Arc<dyn PhysicalExpr>> {
        let properties = self.state.execution_props();
        create_physical_expr(expression, schema, properties, &PhysicalPlanningContext::default())
    }

    /// Returns the expression, for a [`schema`].
    pub(super) fn expression(&self, scalar: &Scalar) -> Result<Expr> {
        let (function, arguments) = match scalar {
            Scalar::Column(position) => {
                return Ok(Expr::Column(Column::new_unqualified(position.to_string())));
            }
            Scalar::Outer(_) => return Err(internal_datafusion_err!("a correlated column was not planned")),
            Scalar::Literal(literal) => return literal.value().map(lit),
            Scalar::Call(function, arguments) => (function, arguments),
        };
        let arguments: Vec<Expr> =
            arguments.iter().map(|argument| self.expression(argument)).collect::<Result<_>>()?;
        let mut rest = arguments.into_iter();
        let mut next =
            || rest.next().ok_or_else(|| internal_datafusion_err!("a stored call lacks an argument"));
        Ok(match function {
            Function::Binary(symbol) => {
                let operator = OPERATORS.into_iter().find(|operator| operator.to_string() == *symbol);
                binary_expr(next()?, operator.ok_or_else(|| unknown(symbol))?, next()?)
            }
            Function::Not => !next()?,
            Function::Negative => -next()?,
            Function::IsNull => next()?.is_null(),
            Function::IsTrue => next()?.is_true(),
            Function::IsFalse => next()?.is_false(),
            &Function::Like { is_similar, ignores_case, escape } => {
                let like = Like::new(false, Box::new(next()?), Box::new(next()?), escape, ignores_case);
                if is_similar { Expr::SimilarTo(like) } else { Expr::Like(like) }
            }
            Function::Case => {
                let all: Vec<Box<Expr>> = rest.map(Box::new).collect();
                let (pairs, default) = all.as_chunks::<2>();
                Expr::Case(Case::new(
                    None,
                    pairs.iter().cloned().map(Into::into).collect(),
                    default.first().cloned(),
                ))
            }
            Function::Cast(kind) => cast(next()?, kind.parse()?),
            Function::TryCast(kind) => try_cast(next()?, kind.parse()?),
            Function::In => next()?.in_list(rest.collect(), false),
            Function::Named(name) => {
                self.state.scalar_functions().get(name).ok_or_else(|| unknown(name))?.call(rest.collect())
            }
            Function::Postgres(call) => {
                PostgresFunction::call(call.clone(), rest.collect(), &self.resources)?
            }
            Function::Template(template) => template.call(rest.collect(), &self.resources)?,
        })
    }
}

fn unknown(name: &str) -> datafusion::error::DataFusionError {
    plan_datafusion_err!("the function {} is not available; register it on every server", name.to_uppercase())
}

/// Returns the schema of some columns, which are named by their positions.
pub(super) fn schema(fields: &[Field], positions: impl IntoIterator<Item = usize>) -> Result<DFSchema> {
    let field =
        |position: usize| ArrowField::new(position.to_string(), arrow_type(&fields[position].kind), true);
    DFSchema::try_from(Schema::new(positions.into_iter().map(field).collect::<Vec<_>>()))
}
