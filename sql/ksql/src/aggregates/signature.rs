//! The interface of aggregate functions: their overloads, and the `Aggregate` and `Undo` traits.

use std::collections::BTreeMap;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::functions::{
    Argument, EvaluationError, Outcome, Parameter, ParameterKind, ResolveError, Signature, choose,
};

/// An aggregate function: its upper-case name, its description for users, and its overloads.
pub struct AggregateFunction {
    pub name: &'static str,
    pub description: &'static str,
    pub overloads: &'static [AggregateOverload],
}

/// One signature of an aggregate function.
#[derive(Clone, Copy)]
pub struct AggregateOverload {
    /// The columns, then the constants that follow them, such as the `k` of `TOPK`.
    pub parameters: &'static [Parameter],
    /// How many of the last parameters are constants.
    pub constants: usize,
    /// Whether the last column may be repeated or omitted.
    pub is_variadic: bool,
    pub make: MakeAggregate,
}

/// Creates the aggregate from its column types, its constant arguments and the properties of the query.
pub(crate) type MakeAggregate =
    fn(&[SqlType], &[Value], &BTreeMap<String, String>) -> Result<Box<dyn Aggregate>, EvaluationError>;

impl AggregateFunction {
    /// Finds the overload that matches the arguments, without implicit casts.
    ///
    /// # Errors
    /// [`ResolveError`] if no overload matches.
    pub fn resolve(
        &'static self,
        arguments: &[Argument<'_>],
    ) -> Result<&'static AggregateOverload, ResolveError> {
        let signatures: Vec<Signature> = self.overloads.iter().map(AggregateOverload::signature).collect();
        choose(self.name, &signatures, arguments, false).map(|index| &self.overloads[index])
    }
}

impl AggregateOverload {
    /// Returns the signature used for overload resolution.
    pub fn signature(&self) -> Signature {
        let Self { parameters, constants, is_variadic, .. } = self;
        Signature { parameters, variadic: is_variadic.then(|| parameters.len() - constants - 1) }
    }
}

/// Creates an overload.
pub(super) const fn overload(
    parameters: &'static [Parameter],
    constants: usize,
    make: MakeAggregate,
) -> AggregateOverload {
    AggregateOverload { parameters, constants, is_variadic: false, make }
}

/// Creates overloads that differ only in their parameter types.
pub(super) const fn each<const N: usize>(
    parameters: [&'static [Parameter]; N],
    constants: usize,
    make: MakeAggregate,
) -> [AggregateOverload; N] {
    let mut overloads = [overload(&[], constants, make); N];
    let mut index = 0;
    while index < N {
        overloads[index].parameters = parameters[index];
        index += 1;
    }
    overloads
}

const fn column(kind: ParameterKind) -> Parameter {
    Parameter { name: "val1", kind }
}

pub(super) const ANY: Parameter = column(ParameterKind::Generic('T'));
pub(super) const INTEGER: Parameter = column(ParameterKind::Integer);
pub(super) const BIGINT: Parameter = column(ParameterKind::Bigint);
pub(super) const DOUBLE: Parameter = column(ParameterKind::Double);
pub(super) const DECIMAL: Parameter = column(ParameterKind::Decimal);
pub(super) const STRING: Parameter = column(ParameterKind::String);
pub(super) const DATE: Parameter = column(ParameterKind::Date);
pub(super) const TIME: Parameter = column(ParameterKind::Time);
pub(super) const TIMESTAMP: Parameter = column(ParameterKind::Timestamp);
pub(super) const BYTES: Parameter = column(ParameterKind::Bytes);

/// The result of updating a state with a row.
pub(crate) type UpdateResult = Result<(), EvaluationError>;

/// An aggregate function bound to its argument types and constants.
pub trait Aggregate: Send + Sync {
    /// Returns the type of the state.
    fn state_type(&self) -> SqlType;

    /// Returns the type of the result.
    fn result_type(&self) -> SqlType;

    /// Returns the state of an empty group.
    fn initial(&self) -> Value;

    /// Adds the column values of a row to the state, in place unless the state is shared.
    ///
    /// # Errors
    /// [`EvaluationError`], which goes to the processing log. The state is unchanged.
    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult;

    /// Returns the retraction operation, or `None` if the function has none and so cannot aggregate tables.
    fn undo(&self) -> Option<&dyn Undo>;

    /// Merges two states, of two sessions or of two partial aggregates.
    ///
    /// # Errors
    /// [`EvaluationError`], which goes to the processing log.
    fn merge(&self, left: Value, right: Value) -> Outcome;

    /// Returns whether the function can be pre-aggregated: merging partial states gives exactly the result of
    /// adding the rows one by one, and a partial state fits in a record.
    fn merges_exactly(&self) -> bool {
        false
    }

    /// Computes the result from a state.
    ///
    /// # Errors
    /// [`EvaluationError`], in which case the output column is null.
    fn result(&self, state: &Value) -> Outcome;
}

/// An aggregate that supports retraction.
pub trait Undo {
    /// Retracts a row that was added earlier.
    ///
    /// # Errors
    /// [`EvaluationError`] as for [`Aggregate::add`].
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult;
}
