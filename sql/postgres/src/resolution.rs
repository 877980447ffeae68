//! Chooses the overload of a function or operator, by the steps of sections 10.2 and 10.3 of the Postgres manual. An
//! argument without a type is a string literal or NULL.

use tidemill_sql_core::schema::SqlType;

use crate::coercion::{
    CastContext, Category, Digits, cast_context, category, common_type, is_preferred, widened,
};
use crate::signature::{self, Signature, TypePattern};

/// The chosen overload.
#[derive(Debug, Clone)]
pub struct Resolution {
    pub signature: &'static str,
    /// The types to which the arguments must be converted.
    pub arguments: Vec<SqlType>,
    /// The type of one row, if the function returns a set.
    pub result: SqlType,
    pub returns_set: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResolutionError {
    NoMatch,
    Ambiguous,
}

/// An overload that accepts the arguments.
struct Candidate {
    signature: &'static Signature,
    patterns: Vec<&'static TypePattern>,
    /// The type that `anyelement` stands for, unless only literals have that pattern.
    element: Option<SqlType>,
}

pub fn is_defined(name: &str) -> bool {
    !signature::overloads(name).is_empty()
}

/// Returns the names of all functions, without the operators.
pub fn names() -> impl Iterator<Item = &'static str> {
    signature::names().filter(|name| !is_operator(name))
}

fn is_operator(name: &str) -> bool {
    !name.starts_with(|first: char| first.is_ascii_lowercase())
}

impl Candidate {
    fn new(signature: &'static Signature, arguments: &[Option<SqlType>]) -> Option<Self> {
        let patterns = signature.patterns(arguments.len())?;
        let mut element: Option<SqlType> = None;
        for (pattern, argument) in patterns.iter().zip(arguments) {
            let Some(argument) = argument else { continue };
            let part = match (pattern, argument) {
                (TypePattern::Type(kind), _) if cast_context(argument, kind)? == CastContext::Implicit => {
                    continue;
                }
                (TypePattern::AnyArray, SqlType::Array(part)) => part,
                (TypePattern::Type(_) | TypePattern::AnyArray, _)
                | (TypePattern::AnyNonArray, SqlType::Array(_)) => return None,
                (TypePattern::Any | TypePattern::AnyNonArray, _) => continue,
                (TypePattern::AnyElement, part) => part,
            };
            element = Some(element.map_or(Some(part.clone()), |known| common_type(&known, part))?);
        }
        Some(Self { signature, patterns, element })
    }

    fn parameter(&self, position: usize) -> Option<&SqlType> {
        if let TypePattern::Type(kind) = self.patterns[position] { Some(kind) } else { None }
    }

    /// Counts the typed arguments that match their parameter by a test.
    fn count(&self, arguments: &[Option<SqlType>], matches: fn(&SqlType, &SqlType) -> bool) -> usize {
        let pairs = arguments
            .iter()
            .enumerate()
            .filter_map(|(position, kind)| kind.as_ref().zip(self.parameter(position)));
        pairs.filter(|(argument, parameter)| matches(&widened(argument), parameter)).count()
    }

    /// An argument keeps its modifier, and an integer needs no cast to `numeric`, because the body can read both.
    fn into_resolution(self, arguments: &[Option<SqlType>]) -> Resolution {
        let element = self.element.unwrap_or(SqlType::String);
        let kind = |pattern: &TypePattern, argument: Option<&SqlType>| match (pattern, argument) {
            (TypePattern::Type(kind), Some(own)) if widened(own) == *kind => own.clone(),
            (TypePattern::Type(SqlType::NUMERIC), Some(own)) if Digits::of(own).is_some() => own.clone(),
            (TypePattern::Type(kind), _) => kind.clone(),
            (TypePattern::Any | TypePattern::AnyNonArray, own) => own.cloned().unwrap_or(SqlType::String),
            (TypePattern::AnyElement, _) => element.clone(),
            (TypePattern::AnyArray, _) => SqlType::Array(Box::new(element.clone())),
        };
        Resolution {
            signature: &self.signature.text,
            arguments: self
                .patterns
                .iter()
                .zip(arguments)
                .map(|(pattern, own)| kind(pattern, own.as_ref()))
                .collect(),
            result: kind(&self.signature.result, None),
            returns_set: self.signature.returns_set,
        }
    }
}

fn keep_best(candidates: &mut Vec<Candidate>, score: impl Fn(&Candidate) -> usize) {
    let best = candidates.iter().map(&score).max();
    candidates.retain(|candidate| Some(score(candidate)) == best);
}

/// Keeps the candidates that take a literal as text if any does, and otherwise as the preferred type of their category.
/// Keeps all if they disagree on the category.
fn prefer_for_literals(candidates: &mut Vec<Candidate>, arguments: &[Option<SqlType>]) {
    for position in (0..arguments.len()).filter(|position| arguments[*position].is_none()) {
        let of = |candidate: &Candidate| candidate.parameter(position).map(category);
        let takes_string = |candidate: &Candidate| of(candidate) == Some(Category::String);
        let agree = candidates
            .iter()
            .all(|other| of(other) == of(&candidates[0]) && of(other) != Some(Category::Other));
        if agree || candidates.iter().any(takes_string) {
            keep_best(candidates, |candidate| takes_string(candidate).into());
            keep_best(candidates, |candidate| candidate.parameter(position).is_some_and(is_preferred).into());
        }
    }
}

pub fn resolve(name: &str, arguments: &[Option<SqlType>]) -> Result<Resolution, ResolutionError> {
    let overloads = signature::overloads(name).iter();
    let mut candidates: Vec<Candidate> =
        overloads.filter_map(|signature| Candidate::new(signature, arguments)).collect();
    let mut known = arguments.iter().flatten().map(widened);
    let only_type = known.next().filter(|first| known.all(|other| other == *first));
    let assumed = vec![only_type; arguments.len()];
    let is_exact = |argument: &SqlType, parameter: &SqlType| argument == parameter;
    if is_operator(name) {
        // A literal is first assumed to have the type of the other operand.
        keep_best(&mut candidates, |candidate| {
            (candidate.count(&assumed, is_exact) == arguments.len()).into()
        });
    }
    keep_best(&mut candidates, |candidate| candidate.count(arguments, is_exact));
    keep_best(&mut candidates, |candidate| {
        candidate.count(arguments, |own, wanted| {
            own == wanted || (is_preferred(wanted) && category(own) == category(wanted))
        })
    });
    prefer_for_literals(&mut candidates, arguments);
    if assumed.iter().all(Option::is_some) {
        keep_best(&mut candidates, |candidate| {
            Candidate::new(candidate.signature, &assumed).is_some().into()
        });
    }
    match (candidates.pop(), candidates.is_empty()) {
        (None, _) => Err(ResolutionError::NoMatch),
        (Some(only), true) => Ok(only.into_resolution(arguments)),
        (Some(_), false) => Err(ResolutionError::Ambiguous),
    }
}

impl Resolution {
    /// Gives the result a modifier if every value has it. `places` is the second argument if it is a constant.
    ///
    /// The scale of a sum or product follows from those of its operands, so it can stay a `DECIMAL`, which is faster and
    /// has a precision in schemas.
    pub fn narrowed_result(&self, places: Option<i64>) -> SqlType {
        let name = self.signature.split('(').next().unwrap_or_default();
        if name == "date_trunc" && self.arguments[1] == SqlType::Timestamp {
            return SqlType::Timestamp;
        }
        let digits = self.arguments.iter().map(Digits::of).collect::<Option<Vec<_>>>();
        let Some(digits) = digits.filter(|_| self.result == SqlType::NUMERIC) else {
            return self.result.clone();
        };
        let with_carry = |digits: Digits| Digits { whole: digits.whole.saturating_add(1), ..digits };
        let narrowed = match (name, &digits[..], places.and_then(|places| u32::try_from(places.max(0)).ok()))
        {
            ("+" | "-" | "abs" | "@", [only], _) => *only,
            ("+" | "-", [one, other], _) => with_carry(one.max(*other)),
            ("%" | "mod", [one, other], _) => one.max(*other),
            ("*", [one, other], _) => Digits {
                whole: one.whole.saturating_add(other.whole),
                scale: one.scale.saturating_add(other.scale),
            },
            ("round" | "trunc" | "ceil" | "ceiling" | "floor", [only], _) => {
                with_carry(Digits { scale: 0, ..*only })
            }
            ("round" | "trunc", [number, _], Some(scale)) => with_carry(Digits { scale, ..*number }),
            _ => return SqlType::NUMERIC,
        };
        narrowed.to_type()
    }
}
