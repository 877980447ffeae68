//! Declares functions by signatures in Postgres's type names.
//!
//! ```text
//! ceil or ceiling(T) T; T = float8 numeric        two names, for each of two types
//! concat_ws(text, any...) text                    the last parameter is repeated at least once
//! jsonb_each(jsonb) setof (key text, value jsonb) returns its rows as an array
//! ```
//!
//! The text of a signature identifies the function in stored plans, so it must not change.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tidemill_sql_core::exact::ValueError;
use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::Value;

use crate::call::Call;
use crate::functions::{FAMILIES, internal};

pub(crate) type Outcome<T = Value> = Result<T, ValueError>;
type Body = fn(&Call<'_>) -> Outcome;

/// One entry of a table of functions.
pub(crate) struct Definition {
    text: &'static str,
    body: Body,
    is_strict: bool,
}

/// Defines a function that is NULL if any argument is.
pub(crate) const fn strict(text: &'static str, body: Body) -> Definition {
    Definition { text, body, is_strict: true }
}

/// Defines a function that also receives NULL arguments.
pub(crate) const fn nullable(text: &'static str, body: Body) -> Definition {
    Definition { text, body, is_strict: false }
}

/// The functions of one section of the reference.
pub struct Family {
    pub title: &'static str,
    pub(crate) tables: &'static [&'static [Definition]],
}

/// The type of a parameter or result.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum TypePattern {
    Type(SqlType),
    /// Any type, independently of the other arguments.
    Any,
    AnyNonArray,
    /// The common type of all such arguments and of the elements of all [`Self::AnyArray`] ones.
    AnyElement,
    AnyArray,
}

pub(crate) struct Signature {
    pub(crate) text: String,
    pub(crate) parameters: Vec<TypePattern>,
    pub(crate) is_variadic: bool,
    pub(crate) result: TypePattern,
    pub(crate) returns_set: bool,
    pub(crate) is_strict: bool,
    pub(crate) body: Body,
}

static BY_NAME: LazyLock<BTreeMap<String, Vec<Signature>>> = LazyLock::new(|| {
    let mut by_name = BTreeMap::<String, Vec<Signature>>::new();
    let tables = FAMILIES.iter().flat_map(|family| family.tables).copied().chain([internal::FUNCTIONS]);
    for definition in tables.flatten() {
        for text in definition.expanded() {
            let name = name_of(&text).to_owned();
            by_name
                .entry(name)
                .or_default()
                .push(Signature::parse(text, definition).expect("the signatures are valid"));
        }
    }
    by_name
});

fn name_of(signature: &str) -> &str {
    signature.split_once('(').map_or(signature, |(name, _)| name)
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    BY_NAME.keys().map(String::as_str)
}

pub(crate) fn overloads(name: &str) -> &'static [Signature] {
    BY_NAME.get(name).map_or(&[], Vec::as_slice)
}

/// Finds a function by the text of its signature, or by its name if it has no overloads.
pub(crate) fn find(text: &str) -> Option<&'static Signature> {
    match overloads(name_of(text)) {
        [only] if name_of(text) == text => Some(only),
        overloads => overloads.iter().find(|signature| signature.text == text),
    }
}

impl Family {
    /// Returns the signatures, one for each name and type.
    pub fn signatures(&self) -> Vec<String> {
        self.tables.iter().copied().flatten().flat_map(Definition::expanded).collect()
    }
}

impl Definition {
    fn expanded(&self) -> Vec<String> {
        let (signature, types) = self.text.split_once("; T = ").unwrap_or((self.text, "T"));
        let names = name_of(signature);
        let of_name = |name: &'static str| {
            types.split(' ').map(move |kind| format!("{name}{}", signature[names.len()..].replace('T', kind)))
        };
        names.split(" or ").flat_map(of_name).collect()
    }
}

impl Signature {
    fn parse(text: String, definition: &Definition) -> Option<Self> {
        let (parameters, result) = text.split_once('(')?.1.split_once(") ")?;
        let patterns =
            parameters.trim_end_matches('.').split(", ").filter(|name| !name.is_empty()).map(pattern);
        Some(Self {
            parameters: patterns.collect::<Option<_>>()?,
            is_variadic: parameters.ends_with("..."),
            result: pattern(result.trim_start_matches("setof "))?,
            returns_set: result.starts_with("setof "),
            is_strict: definition.is_strict,
            body: definition.body,
            text,
        })
    }

    /// Returns the pattern of each of `count` arguments, if the function accepts that many.
    pub(crate) fn patterns(&self, count: usize) -> Option<Vec<&TypePattern>> {
        let repeated = self.parameters.last().filter(|_| self.is_variadic).into_iter().cycle();
        let patterns: Vec<_> = self.parameters.iter().chain(repeated).take(count).collect();
        (patterns.len() == count && count >= self.parameters.len()).then_some(patterns)
    }
}

fn pattern(name: &str) -> Option<TypePattern> {
    Some(match name {
        "any" => TypePattern::Any,
        "anynonarray" => TypePattern::AnyNonArray,
        "anyelement" => TypePattern::AnyElement,
        "anyarray" => TypePattern::AnyArray,
        _ => TypePattern::Type(named_type(name)?),
    })
}

fn named_type(name: &str) -> Option<SqlType> {
    if let Some(element) = name.strip_suffix("[]") {
        return Some(SqlType::Array(Box::new(named_type(element)?)));
    }
    if let Some(fields) = name.strip_prefix('(') {
        let field = |field: &str| {
            let (name, kind) = field.split_once(' ')?;
            Some(StructField { name: name.to_uppercase().into(), kind: named_type(kind)? })
        };
        return fields
            .trim_end_matches(')')
            .split(", ")
            .map(field)
            .collect::<Option<_>>()
            .map(SqlType::Struct);
    }
    Some(match name {
        "bool" => SqlType::Boolean,
        "int2" => SqlType::SMALLINT,
        "int4" => SqlType::Integer,
        "int8" => SqlType::Bigint,
        "float4" => SqlType::REAL,
        "float8" => SqlType::Double,
        "numeric" => SqlType::NUMERIC,
        "text" => SqlType::String,
        "bpchar" => SqlType::BPCHAR,
        "bytea" => SqlType::Bytes,
        "json" => SqlType::JSON,
        "jsonb" => SqlType::JSONB,
        "date" => SqlType::Date,
        "time" => SqlType::EXACT_TIME,
        "timestamp" => SqlType::EXACT_TIMESTAMP,
        "timestamptz" => SqlType::TIMESTAMPTZ,
        "interval" => SqlType::INTERVAL,
        _ => return None,
    })
}
