//! Resolves overloads as ksqlDB does: first by exact types, then with implicit casts (numeric widening, and
//! strings to dates, times or bytes). Among several matches, the most specific signature wins.

use std::cmp::Reverse;
use std::fmt;

use tidemill_sql_core::schema::SqlType;
use tidemill_text::nearest;

use super::parameter_kind::Bindings;
use super::signature::{CallTypes, Function, Overload, Parameter, ParameterKind, Returned};
use crate::expressions::AnalysisError;

/// An argument's type before overload resolution.
pub enum Argument<'a> {
    /// The literal `NULL`, which has no type.
    Null,
    Type(SqlType),
    IntervalUnit,
    Lambda {
        parameters: usize,
        /// Infers the body's type from the parameter types.
        result: &'a dyn Fn(&[SqlType]) -> Result<SqlType, AnalysisError>,
    },
}

/// Why a call does not resolve. The messages reproduce ksqlDB's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResolveError {
    #[error("Can't find any functions with the name '{name}'{hint}")]
    Unknown { name: String, hint: String },
    #[error(
        "Function '{}' does not accept parameters ({}).\nValid alternatives are:\n{}\n{DESCRIBE}",
        .0.function, .0.arguments, .0.alternatives
    )]
    NotAccepted(Call),
    #[error(
        "Function '{}' cannot be resolved due to ambiguous method parameters ({}).\n{CAST}\nValid function calls are:\n{}\n{DESCRIBE}",
        .0.function, .0.arguments, .0.alternatives
    )]
    Ambiguous(Call),
    /// An overload matches, but type inference failed.
    #[error(transparent)]
    Types(AnalysisError),
}

const CAST: &str = "Use CAST() to explicitly cast your parameters to one of the supported function calls.";
const DESCRIBE: &str = "For detailed information on a function run: DESCRIBE FUNCTION <Function-Name>;";

/// A rejected call, formatted for error messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    function: String,
    arguments: String,
    alternatives: String,
}

impl ResolveError {
    /// Creates the error for an unknown function, suggesting the closest known name.
    pub(crate) fn unknown(name: &str, known: impl IntoIterator<Item = &'static str>) -> Self {
        let hint = nearest(name, known, |known| known).map(|meant| format!(". Did you mean {meant}?"));
        Self::Unknown { name: name.to_owned(), hint: hint.unwrap_or_default() }
    }
}

/// The parameter list that a call's arguments are matched against.
#[derive(Clone, Copy)]
pub struct Signature {
    pub parameters: &'static [Parameter],
    /// Index of the parameter that may occur zero or more times.
    pub(crate) variadic: Option<usize>,
}

/// Selects the overload for `arguments`. The caller must cast the arguments to the returned types.
///
/// # Errors
/// Returns [`ResolveError`] if no overload matches or the call is ambiguous.
pub fn resolve(
    function: &'static Function,
    arguments: &[Argument<'_>],
) -> Result<(&'static Overload, CallTypes), ResolveError> {
    let signatures: Vec<Signature> = function.overloads.iter().map(Overload::signature).collect();
    // ksqlDB prints most names of functions in lower case, and all names of aggregates in upper case.
    let index = choose(&function.name.to_lowercase(), &signatures, arguments, true)?;
    let overload = &function.overloads[index];
    let types = call_types(overload, arguments).map_err(ResolveError::Types)?;
    Ok((overload, types))
}

/// Returns the index of the best matching signature.
///
/// # Errors
/// Returns [`ResolveError`] if no signature matches or the call is ambiguous.
pub fn choose(
    name: &str,
    signatures: &[Signature],
    arguments: &[Argument<'_>],
    allows_casts: bool,
) -> Result<usize, ResolveError> {
    let call = || Call {
        function: name.to_owned(),
        arguments: arguments.iter().map(Argument::to_string).collect::<Vec<_>>().join(", "),
        alternatives: signatures.iter().map(|signature| signature.text(name)).collect::<Vec<_>>().join("\n"),
    };
    for casts in [false, allows_casts] {
        let fitting =
            || signatures.iter().enumerate().filter(|(_, signature)| signature.accepts(arguments, casts));
        let Some(precision) = fitting().map(|(_, signature)| signature.precision()).max() else { continue };
        let mut best = fitting().filter(|(_, signature)| signature.precision() == precision);
        if let Some((index, first)) = best.next() {
            // Signatures that expand to the same parameter types are interchangeable; take the first.
            let kinds = first.kinds(arguments.len());
            let is_ambiguous = best.any(|(_, other)| other.kinds(arguments.len()) != kinds);
            return if is_ambiguous { Err(ResolveError::Ambiguous(call())) } else { Ok(index) };
        }
    }
    Err(ResolveError::NotAccepted(call()))
}

impl Overload {
    /// Returns the overload's signature.
    pub fn signature(&self) -> Signature {
        Signature {
            parameters: self.parameters,
            variadic: self.is_variadic.then(|| self.parameters.len() - 1),
        }
    }
}

impl Signature {
    /// Expands the parameter types for this number of arguments; `None` if the arity does not match.
    fn kinds(&self, arguments: usize) -> Option<Vec<ParameterKind>> {
        let single = self.parameters.len() - usize::from(self.variadic.is_some());
        let repeated = arguments.checked_sub(single)?;
        if self.variadic.is_none() && repeated > 0 {
            return None;
        }
        let times = |index: usize| if self.variadic == Some(index) { repeated } else { 1 };
        let kinds = self.parameters.iter().enumerate();
        Some(kinds.flat_map(|(index, parameter)| std::iter::repeat_n(parameter.kind, times(index))).collect())
    }

    fn accepts(&self, arguments: &[Argument<'_>], casts: bool) -> bool {
        let mut bindings = Bindings::new();
        self.kinds(arguments.len()).is_some_and(|kinds| {
            kinds.iter().zip(arguments).all(|(kind, argument)| accepts(*kind, argument, casts, &mut bindings))
        })
    }

    /// Ranks the signature by specificity, in ksqlDB's order of preference.
    fn precision(&self) -> impl Ord + use<> {
        let any_variadic =
            self.variadic.is_some_and(|index| self.parameters[index].kind == ParameterKind::Any);
        let generic = self.parameters.iter().filter(|parameter| parameter.kind.is_generic()).count();
        let vague = Reverse(generic + usize::from(any_variadic));
        (self.variadic.is_none(), self.parameters.len(), vague, !any_variadic, self.variadic)
    }

    /// Formats the signature, such as `round(DOUBLE value, INT decimalPlaces)`.
    pub fn text(&self, name: &str) -> String {
        let dots = |index: usize| if self.variadic == Some(index) { "..." } else { "" };
        let parameters = self.parameters.iter().enumerate();
        let parameters: Vec<String> = parameters
            .map(|(index, parameter)| format!("{}{} {}", parameter.kind, dots(index), parameter.name))
            .collect();
        format!("{name}({})", parameters.join(", "))
    }
}

fn accepts(kind: ParameterKind, argument: &Argument<'_>, casts: bool, bindings: &mut Bindings) -> bool {
    match (kind, argument) {
        (_, Argument::Null) | (ParameterKind::IntervalUnit, Argument::IntervalUnit) => true,
        (ParameterKind::Lambda(inputs, _), Argument::Lambda { parameters, .. }) => {
            inputs.len() == *parameters
        }
        (_, Argument::Type(argument)) => kind.matches(argument, casts && !kind.is_generic(), bindings),
        _ => false,
    }
}

fn call_types(overload: &Overload, arguments: &[Argument<'_>]) -> Result<CallTypes, AnalysisError> {
    let kinds = overload.signature().kinds(arguments.len()).unwrap_or_default();
    let mut bindings = Bindings::new();
    let mut types = Vec::with_capacity(arguments.len());
    for (kind, argument) in kinds.iter().zip(arguments) {
        types.push(match argument {
            Argument::Null => None,
            Argument::IntervalUnit => Some(SqlType::String),
            Argument::Type(argument) => {
                kind.matches(argument, true, &mut bindings);
                Some(kind.cast_of(argument))
            }
            Argument::Lambda { result, .. } => Some(lambda_type(*kind, *result, &mut bindings)?),
        });
    }
    // A NULL takes the parameter's type, or else that of any other argument.
    let known = types.iter().flatten().next().cloned().unwrap_or(SqlType::String);
    let null_type = |kind: &ParameterKind| kind.type_with(&bindings).unwrap_or_else(|| known.clone());
    let arguments: Vec<SqlType> =
        types.into_iter().zip(&kinds).map(|(known, kind)| known.unwrap_or_else(|| null_type(kind))).collect();
    let returned = match &overload.returned {
        Returned::Kind(kind) => kind
            .type_with(&bindings)
            .ok_or_else(|| AnalysisError::new(format!("Could not find mapping for generic type: {kind}")))?,
        Returned::Of(returned) => returned(&arguments)?,
    };
    Ok(CallTypes { arguments, returned })
}

/// Infers a lambda's result type, which may bind a type variable.
fn lambda_type(
    kind: ParameterKind,
    result: &dyn Fn(&[SqlType]) -> Result<SqlType, AnalysisError>,
    bindings: &mut Bindings,
) -> Result<SqlType, AnalysisError> {
    let ParameterKind::Lambda(inputs, returned) = kind else {
        return Err(AnalysisError::new(format!("Unexpected lambda for {kind}")));
    };
    let input = |input: &ParameterKind| {
        input
            .type_with(bindings)
            .ok_or_else(|| AnalysisError::new(format!("Could not resolve type for generic {input}.")))
    };
    let inputs = inputs.iter().map(input).collect::<Result<Vec<SqlType>, AnalysisError>>()?;
    let result = result(&inputs)?;
    if returned.matches(&result, false, bindings) {
        return Ok(result);
    }
    let inputs: Vec<String> = inputs.iter().map(SqlType::to_string).collect();
    Err(AnalysisError::new(format!(
        "Cannot infer generics for {kind} from LAMBDA ({}) => {result}",
        inputs.join(", ")
    )))
}

impl fmt::Display for Argument<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => formatter.write_str("null"),
            Self::Type(argument) => formatter.write_str(&argument.to_string().replace('`', "")),
            Self::IntervalUnit => formatter.write_str("INTERVAL UNIT"),
            Self::Lambda { .. } => formatter.write_str("LAMBDA"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::super::signature::{Body, Returned};
    use super::*;

    const T: ParameterKind = ParameterKind::Generic('T');
    const S: ParameterKind = ParameterKind::Generic('S');

    const fn overload(parameters: &'static [Parameter], returned: ParameterKind) -> Overload {
        Overload::new(
            parameters,
            Returned::Kind(returned),
            Body::Plain(|_| Ok(tidemill_sql_core::value::Value::Null)),
        )
    }

    const fn of(kind: ParameterKind) -> Parameter {
        Parameter { name: "x", kind }
    }

    /// Each overload has a distinct return type, which identifies it.
    static CHOICE: Function = Function {
        name: "CHOICE",
        description: "",
        overloads: &[
            overload(&[of(ParameterKind::Bigint)], ParameterKind::Bigint),
            overload(&[of(ParameterKind::Double), of(ParameterKind::String)], ParameterKind::Double),
            overload(&[of(ParameterKind::String), of(ParameterKind::String)], ParameterKind::String)
                .variadic(),
            overload(&[of(ParameterKind::String), of(T)], ParameterKind::Boolean),
            overload(&[of(ParameterKind::Date), of(ParameterKind::IntervalUnit)], ParameterKind::Date),
        ],
    };

    static REDUCE: Function = Function {
        name: "REDUCE",
        description: "",
        overloads: &[overload(
            &[of(ParameterKind::Array(&T)), of(S), of(ParameterKind::Lambda(&[S, T], &S))],
            S,
        )],
    };

    fn returned(arguments: &[Argument<'_>]) -> String {
        match resolve(&CHOICE, arguments) {
            Ok((_, types)) => types.returned.to_string(),
            Err(error) => error.to_string().lines().next().unwrap_or_default().to_owned(),
        }
    }

    #[test]
    fn exact_types_win_over_casts_and_fixed_parameters_over_repeated_ones() {
        use Argument::{IntervalUnit, Null, Type};
        let text = || Type(SqlType::String);
        assert_eq!(returned(&[Type(SqlType::Integer)]), "BIGINT");
        assert_eq!(returned(&[Type(SqlType::Integer), text()]), "DOUBLE");
        assert_eq!(returned(&[text()]), "STRING");
        assert_eq!(returned(&[text(), text()]), "BOOLEAN");
        assert_eq!(returned(&[text(), text(), text()]), "STRING");
        assert_eq!(returned(&[text(), IntervalUnit]), "DATE");
        let ambiguous =
            "Function 'choice' cannot be resolved due to ambiguous method parameters (null, null).";
        assert_eq!(returned(&[Null, Null]), ambiguous);
        assert_eq!(
            returned(&[Type(SqlType::Boolean)]),
            "Function 'choice' does not accept parameters (BOOLEAN)."
        );
    }

    #[test]
    fn lambdas_are_typed_by_the_arguments_before_them() {
        let seen = RefCell::new(Vec::new());
        let result = |types: &[SqlType]| {
            seen.borrow_mut().extend_from_slice(types);
            Ok(SqlType::Bigint)
        };
        let call = |state| {
            let array = Argument::Type(SqlType::Array(Box::new(SqlType::String)));
            let lambda = Argument::Lambda { parameters: 2, result: &result };
            resolve(&REDUCE, &[array, Argument::Type(state), lambda]).map(|(_, types)| types.returned)
        };
        assert_eq!(call(SqlType::Bigint), Ok(SqlType::Bigint));
        assert_eq!(*seen.borrow(), [SqlType::Bigint, SqlType::String]);
        let error = "Cannot infer generics for LAMBDA (S, T) => S from LAMBDA (INTEGER, STRING) => BIGINT";
        assert_eq!(call(SqlType::Integer), Err(ResolveError::Types(AnalysisError::new(error))));
    }

    #[test]
    fn errors_list_overloads_and_suggest_a_function_name() {
        let error = resolve(&REDUCE, &[Argument::Null]).map(|_| ()).unwrap_err().to_string();
        assert!(
            error.contains("\nValid alternatives are:\nreduce(ARRAY<T> x, S x, LAMBDA (S, T) => S x)\n"),
            "{error}"
        );
        let unknown = |name| ResolveError::unknown(name, ["ROUND", "SUBSTRING"]).to_string();
        assert_eq!(
            unknown("SUBSTRNG"),
            "Can't find any functions with the name 'SUBSTRNG'. Did you mean SUBSTRING?"
        );
        assert_eq!(unknown("PIVOT"), "Can't find any functions with the name 'PIVOT'");
    }
}
