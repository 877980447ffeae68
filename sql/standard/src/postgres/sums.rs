//! Binds `sum`, and the aggregates that are computed from sums.

use super::aggregates::Clauses;
use super::binder::{Binder, Bound, unsupported};
use super::numeric_sum::NUMERIC_SUM;
use super::typed::Typed;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::internal;

/// The widest `DECIMAL` whose sum cannot exceed 128 bits with fewer than a trillion rows.
const MAX_SUMMED_DIGITS: u32 = 26;

impl Binder<'_> {
    pub(super) fn sum(&mut self, value: Typed, clauses: &Clauses) -> Bound<Typed> {
        let mut of_type = |kind: SqlType, result: SqlType| {
            let summed = self.convert(value.clone(), &kind)?;
            Ok(self.native("sum", summed.expr, result, clauses))
        };
        match value.settled_kind() {
            SqlType::SMALLINT | SqlType::Integer => of_type(SqlType::Bigint, SqlType::Bigint),
            SqlType::Bigint => of_type(
                SqlType::Decimal { precision: 19, scale: 0 },
                SqlType::Decimal { precision: 29, scale: 0 },
            ),
            kind @ SqlType::Decimal { precision: precision @ ..=MAX_SUMMED_DIGITS, scale } => {
                of_type(kind, SqlType::Decimal { precision: precision + 10, scale })
            }
            kind @ (SqlType::Double | SqlType::REAL) if clauses.is_sliding() => {
                let value = self.convert(value, &SqlType::Double)?;
                let sum = self.finished("float_sum", value, SqlType::Double, clauses)?;
                self.convert(sum, &kind)
            }
            kind @ (SqlType::Double | SqlType::REAL) => {
                of_type(SqlType::Double, SqlType::Double).and_then(|sum| self.convert(sum, &kind))
            }
            SqlType::INTERVAL if clauses.is_distinct => {
                unsupported("DISTINCT in a sum or average of intervals")
            }
            SqlType::INTERVAL => {
                let mut parts = Vec::new();
                for index in 0..3 {
                    let copy = self.copy(&value)?;
                    let part = self.call(
                        internal::INTERVAL_PART,
                        vec![copy, Typed::integer(index)],
                        SqlType::Bigint,
                    )?;
                    let sum = self.sum(part, clauses)?;
                    parts.push(self.convert(sum, &SqlType::Bigint)?);
                }
                self.call(internal::INTERVAL_OF_PARTS, parts, SqlType::INTERVAL)
            }
            _ => {
                let value = self.convert(value, &SqlType::NUMERIC)?;
                if clauses.is_distinct {
                    self.finished("sum", value, SqlType::NUMERIC, clauses)
                } else {
                    Ok(self.native(NUMERIC_SUM, value.expr, SqlType::NUMERIC, clauses))
                }
            }
        }
    }

    pub(super) fn average(&mut self, value: Typed, clauses: &Clauses) -> Bound<Typed> {
        let value =
            if value.kind == Some(SqlType::REAL) { self.convert(value, &SqlType::Double)? } else { value };
        let copy = self.copy(&value)?;
        let sum = self.sum(copy, clauses)?;
        let sum = if sum.kind == Some(SqlType::Bigint) {
            self.convert(sum, &SqlType::Decimal { precision: 19, scale: 0 })?
        } else {
            sum
        };
        // The sum of no values is NULL, so the division cannot fail.
        let count = self.count(value, clauses)?;
        self.resolved("/", vec![sum, count])
    }

    pub(super) fn spread(&mut self, name: &str, value: Typed, clauses: &Clauses) -> Bound<Typed> {
        let value = if matches!(value.kind, Some(SqlType::Decimal { .. })) {
            value
        } else {
            self.convert(value, &SqlType::NUMERIC)?
        };
        let factors = vec![self.copy(&value)?, self.copy(&value)?];
        let square = self.resolved("*", factors)?;
        let count = self.count(value.clone(), clauses)?;
        let sums = [self.sum(value, clauses)?, self.sum(square, clauses)?];
        let options = [Typed::flag(!name.ends_with("_pop")), Typed::flag(name.starts_with("stddev"))];
        self.call(
            internal::VARIANCE,
            [count].into_iter().chain(sums).chain(options).collect(),
            SqlType::NUMERIC,
        )
    }
}
