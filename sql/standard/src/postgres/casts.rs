//! Binds written casts, the names of types, and interval literals.

use datafusion::sql::sqlparser::ast::{self, CastKind, DataType};
use tidemill_sql_core::exact::opaque::CITEXT;
use tidemill_sql_core::exact::{Interval, IntervalUnit, type_name};
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::parser::parse_column_type;
use tidemill_sql_postgres::{cast_context, internal, widened};

use super::binder::{Binder, Bound, error, unsupported};
use super::expressions::unnested;
use super::typed::{Typed, array_of};

/// A type with the modifier that its `SqlType` cannot express.
struct CastTarget {
    kind: SqlType,
    modifier: Option<Modifier>,
}

enum Modifier {
    /// Of `varchar`.
    Length(i32),
    /// The digits of a second.
    Fraction(i32),
    /// Of a `numeric` with more than 38 digits, or with a scale that is negative or exceeds the precision.
    Numeric { precision: i32, scale: i32 },
}

/// Returns the enum within a type.
fn enum_in(kind: &SqlType) -> Option<&SqlType> {
    match kind {
        SqlType::Exact(ExactType::Enum(_)) => Some(kind),
        SqlType::Array(element) => enum_in(element),
        _ => None,
    }
}

impl<'a> Binder<'a> {
    /// Finds a custom type, or an enum that a source of the query has.
    fn custom_type(&self, name: &str) -> Option<SqlType> {
        let catalog = self.environment.catalog;
        let sources = self.environment.query.sources.iter().filter_map(|name| catalog.source(name));
        let mut enums =
            sources.flat_map(|source| &source.schema.columns).filter_map(|column| enum_in(&column.kind));
        catalog.kind(name).or_else(|| enums.find(|kind| type_name(kind).eq_ignore_ascii_case(name))).cloned()
    }

    fn target(&self, written: &str) -> Bound<CastTarget> {
        let plain = |kind| Ok(CastTarget { kind, modifier: None });
        if let Some(element) =
            written.strip_suffix(" ARRAY").or_else(|| Some(written.strip_suffix(']')?.rsplit_once('[')?.0))
        {
            return match self.target(element)? {
                CastTarget { modifier: None | Some(Modifier::Length(i32::MAX)), kind } => {
                    plain(super::expressions::one_dimensional(kind)?)
                }
                target => Ok(CastTarget { kind: array_of(target.kind), ..target }),
            };
        }
        let (before, rest) = written.split_once('(').unwrap_or((written, ")"));
        let (numbers, after) = rest.split_once(')').unwrap_or_default();
        let name = [before, after].concat().replace(['"', '`'], "");
        let name = name.trim_start_matches("PG_CATALOG.").trim_start_matches("PUBLIC.");
        let numbers: Vec<i32> = numbers.split(',').filter_map(|number| number.trim().parse().ok()).collect();
        let kind = match name {
            // Its values have one character, as a `varchar(1)` has.
            _ if before.ends_with("`CHAR`") => {
                return Ok(CastTarget { kind: SqlType::String, modifier: Some(Modifier::Length(1)) });
            }
            "TIMESTAMP" => SqlType::EXACT_TIMESTAMP,
            "TIME" => SqlType::EXACT_TIME,
            "DEC" => SqlType::NUMERIC,
            "VARCHAR" | "CHAR VARYING" => SqlType::VARCHAR,
            "CITEXT" => SqlType::Exact(ExactType::Opaque(CITEXT.into())),
            _ => match parse_column_type(name)
                .ok()
                .filter(|_| !name.starts_with("OPAQUE"))
                .or_else(|| self.custom_type(name))
                .or_else(|| super::system_types::system_type(name))
            {
                Some(kind) => kind,
                None => {
                    return error(format!(
                        "type \"{}\" does not exist or is not supported",
                        name.to_lowercase()
                    ));
                }
            },
        };
        let modifier = match (&kind, &numbers[..]) {
            (_, []) => return plain(kind),
            (SqlType::Double, [bits @ 1..=53]) => {
                return plain(if *bits <= 24 { SqlType::REAL } else { kind });
            }
            (SqlType::Exact(ExactType::Char(_)), [length @ 1..=10_485_760]) => {
                return plain(SqlType::Exact(ExactType::Char(Some(length.unsigned_abs()))));
            }
            (&SqlType::NUMERIC, [precision @ 1..=1_000, scale @ ..]) => {
                match scale.first().copied().unwrap_or(0) {
                    scale if *precision <= 38 && (0..=*precision).contains(&scale) => {
                        return plain(SqlType::Decimal {
                            precision: precision.unsigned_abs(),
                            scale: scale.unsigned_abs(),
                        });
                    }
                    scale => Modifier::Numeric { precision: *precision, scale },
                }
            }
            (SqlType::String | &SqlType::VARCHAR, [length @ (1..)]) => Modifier::Length(*length),
            (
                &SqlType::EXACT_TIME | &SqlType::EXACT_TIMESTAMP | &SqlType::TIMESTAMPTZ | &SqlType::INTERVAL,
                [digits @ (0..)],
            ) => Modifier::Fraction(*digits),
            _ => return error(format!("invalid modifier in the type {written}")),
        };
        Ok(CastTarget { kind, modifier: Some(modifier) })
    }

    pub(super) fn cast(&self, value: Typed, written: &dyn std::fmt::Display) -> Bound<Typed> {
        let CastTarget { kind, modifier } = self.target(&written.to_string())?;
        if let Some(converted) = self.system_cast(&value, &kind)? {
            return Ok(converted);
        }
        if value.kind.as_ref().is_some_and(|from| cast_context(from, &kind).is_none()) {
            return error(format!("cannot cast type {} to {}", value.type_name(), type_name(&kind)));
        }
        // A cast to the type without its modifier changes no value.
        let keeps_modifier =
            modifier.is_none() && value.kind.as_ref().is_some_and(|from| widened(from) == kind);
        let value = if keeps_modifier { value } else { self.convert(value, &kind)? };
        match modifier {
            None => Ok(value),
            Some(Modifier::Length(length)) if matches!(kind, SqlType::Array(_)) => {
                self.call(internal::CUT_ELEMENTS, vec![value, Typed::integer(length)], kind)
            }
            Some(_) if matches!(kind, SqlType::Array(_)) => {
                unsupported(format_args!("the modifier in the array type {written}"))
            }
            Some(Modifier::Length(length)) => {
                self.convert(self.resolved("left", vec![value, Typed::integer(length)])?, &kind)
            }
            Some(Modifier::Fraction(digits)) => {
                self.call(internal::ROUND_SECONDS, vec![value, Typed::integer(digits)], kind)
            }
            Some(Modifier::Numeric { precision, scale }) => self.call(
                internal::FIT_NUMERIC,
                vec![value, Typed::integer(precision), Typed::integer(scale)],
                kind,
            ),
        }
    }

    /// As [`Self::cast`], but a text that is too long for its type is an error, as in a column.
    pub(super) fn assigned(&self, mut value: Typed, written: &DataType) -> Bound<Typed> {
        let length = match self.target(&written.to_string())? {
            CastTarget { kind: SqlType::Exact(ExactType::Char(length)), .. } => length.map(u32::cast_signed),
            CastTarget { kind: SqlType::VARCHAR, modifier: Some(Modifier::Length(length)) } => Some(length),
            _ => None,
        };
        if let Some(length) = length {
            value =
                self.call(internal::CHECK_LENGTH, vec![value, Typed::integer(length)], SqlType::String)?;
        }
        self.cast(value, written)
    }

    /// A cast of an array constructor applies to its elements.
    pub(super) fn written_cast(
        &mut self,
        operand: &'a ast::Expr,
        written: &DataType,
        syntax: &CastKind,
    ) -> Bound<Typed> {
        if matches!(syntax, CastKind::TryCast | CastKind::SafeCast) {
            let value = self.expression(operand)?;
            return self.try_cast(value, &self.target(&written.to_string())?.kind);
        }
        if let ast::Expr::Array(array) = unnested(operand)
            && let CastTarget { kind: SqlType::Array(element), modifier: None } =
                self.target(&written.to_string())?
        {
            let elements = self.expressions(&array.elem)?.into_iter().map(|value| match &value.kind {
                Some(from) if matches!(from, SqlType::Array(_)) || cast_context(from, &element).is_none() => {
                    error(format!("cannot cast type {} to {}", value.type_name(), type_name(&element)))
                }
                _ => self.convert(value, &element),
            });
            return self.call(
                internal::ARRAY,
                elements.collect::<Bound<_>>()?,
                SqlType::Array(element.clone()),
            );
        }
        let value = self.expression(operand)?;
        self.cast(value, written)
    }

    /// Binds `INTERVAL 'text' [field [TO field]]`. The last field is the unit of a bare number, and smaller ones are dropped.
    pub(super) fn interval(&mut self, literal: &'a ast::Interval) -> Bound<Typed> {
        let written = self.expression(&literal.value)?;
        let text = match written.constant() {
            Some(Value::String(text)) => text.to_string(),
            Some(Value::Integer(number)) => number.to_string(),
            _ => return error("INTERVAL takes a string literal; multiply it, as in n * INTERVAL '1 day'"),
        };
        let field = literal.last_field.as_ref().or(literal.leading_field.as_ref());
        let unit = field.map_or(Some(IntervalUnit::Second), |field| IntervalUnit::named(&field.to_string()));
        let is_ambiguous =
            literal.last_field.is_some() && literal.leading_field == Some(ast::DateTimeField::Minute);
        let has_precision = literal.leading_precision.or(literal.fractional_seconds_precision).is_some();
        let Some(unit) = unit.filter(|_| !is_ambiguous && !has_precision) else {
            return unsupported(literal);
        };
        let interval = Interval::parse(&text, unit)?;
        let interval = if unit > IntervalUnit::Second { interval.truncated(unit) } else { interval };
        Typed::literal(&interval.to_value(), SqlType::INTERVAL)
    }
}
