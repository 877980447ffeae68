//! Finds the columns of a target that keep fewer digits than the source's, so that Postgres rounds their values, and
//! those that hold another kind of value.

use super::table::TargetColumn;

const UNLIMITED: i32 = i32::MAX;

/// The digits that a numeric or date/time type keeps. `digits` counts the significant ones, and `scale` those after the
/// point.
#[derive(Clone, Copy)]
enum Precision {
    Exact { digits: i32, scale: i32 },
    Float { digits: i32 },
    Timestamp { scale: i32, has_zone: bool },
    Time { scale: i32 },
}

impl Precision {
    /// `base` is the name of a type in `pg_type` or in SQL, and `full` has its modifier.
    fn of(base: &str, full: &str) -> Option<Self> {
        let modifier = full.split(['(', ')']).nth(1).unwrap_or_default();
        let numbers: Vec<i32> = modifier.split(',').filter_map(|number| number.parse().ok()).collect();
        let scale = numbers.last().copied();
        let timestamp = |has_zone| Self::Timestamp { scale: scale.unwrap_or(6), has_zone };
        Some(match base.trim_end_matches("[]") {
            "int2" | "smallint" => Self::Exact { digits: 5, scale: 0 },
            "int4" | "integer" => Self::Exact { digits: 10, scale: 0 },
            "int8" | "bigint" => Self::Exact { digits: 19, scale: 0 },
            "numeric" => Self::Exact {
                digits: numbers.first().copied().unwrap_or(UNLIMITED),
                scale: scale.unwrap_or(UNLIMITED),
            },
            "float4" | "real" => Self::Float { digits: 6 },
            "float8" | "double precision" => Self::Float { digits: 15 },
            "date" => Self::Timestamp { scale: -1, has_zone: false },
            "timestamp" | "timestamp without time zone" => timestamp(false),
            "timestamptz" | "timestamp with time zone" => timestamp(true),
            "time" | "time without time zone" => Self::Time { scale: scale.unwrap_or(6) },
            _ => return None,
        })
    }

    fn of_source(exact_type: &str) -> Option<Self> {
        Self::of(exact_type.split('(').next()?, exact_type)
    }

    /// If `target` rounds the values of this type, returns a type that keeps the values of both.
    fn unrounded_in(self, target: Self) -> Option<&'static str> {
        match (self, target) {
            (Self::Exact { scale, .. }, Self::Exact { scale: kept, .. }) if kept < scale => Some("numeric"),
            (Self::Exact { digits, .. }, Self::Float { digits: kept }) if kept < digits => Some("numeric"),
            (Self::Float { .. }, Self::Exact { scale: kept, .. }) if kept < UNLIMITED => Some("numeric"),
            (Self::Float { digits }, Self::Float { digits: kept }) if kept < digits => Some("float8"),
            (Self::Timestamp { scale, has_zone }, Self::Timestamp { scale: kept, has_zone: keeps_zone })
                if kept < scale =>
            {
                Some(if has_zone || keeps_zone { "timestamptz" } else { "timestamp" })
            }
            (Self::Time { scale }, Self::Time { scale: kept }) if kept < scale => Some("time"),
            _ => None,
        }
    }
}

/// Returns whether a number or date/time column would read the values of a source's exact type as something else.
pub(super) fn is_misread(exact_type: &str, column: &TargetColumn) -> bool {
    use Precision::{Exact, Float, Time, Timestamp};
    let Some(target) = Precision::of(&column.type_name, &column.full_type) else { return false };
    !matches!(
        (Precision::of_source(exact_type), target),
        (Some(Exact { .. } | Float { .. }), Exact { .. } | Float { .. })
            | (Some(Timestamp { .. }), Timestamp { .. })
            | (Some(Time { .. }), Time { .. })
    )
}

/// If a column rounds the values of a source's exact type, returns a type that keeps the values of both.
pub(super) fn unrounded_type(exact_type: &str, column: &TargetColumn) -> Option<String> {
    let is_array = exact_type.ends_with("[]");
    if is_array != column.type_name.ends_with("[]") {
        return None;
    }
    let source = Precision::of_source(exact_type)?;
    let wide = source.unrounded_in(Precision::of(&column.type_name, &column.full_type)?)?;
    Some(if is_array { format!("{wide}[]") } else { wide.to_owned() })
}
