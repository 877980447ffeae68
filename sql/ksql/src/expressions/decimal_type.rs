//! Precision and scale of decimal results, by the SQL Server rules that ksqlDB follows.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Value};

use super::scope::Compiled;
use crate::ast::ArithmeticOperator;

/// The precision and scale of a decimal type.
#[derive(Clone, Copy, Default)]
pub(super) struct DecimalDigits {
    precision: u32,
    scale: u32,
}

impl DecimalDigits {
    /// Returns the number of digits before the decimal point.
    fn integer_digits(self) -> u32 {
        self.precision - self.scale
    }
}

/// Returns the precision and scale of a numeric type in decimal arithmetic.
pub(super) fn digits(kind: &SqlType) -> Option<DecimalDigits> {
    match kind {
        SqlType::Decimal { precision, scale } => Some(DecimalDigits { precision: *precision, scale: *scale }),
        SqlType::Integer => Some(DecimalDigits { precision: 10, scale: 0 }),
        SqlType::Bigint => Some(DecimalDigits { precision: 19, scale: 0 }),
        _ => None,
    }
}

/// Returns the type of a decimal literal.
pub(crate) fn decimal_of(value: Decimal) -> SqlType {
    let is_fraction = value.precision() <= value.scale();
    let precision = if is_fraction { value.scale() + 1 } else { value.precision() };
    SqlType::Decimal { precision, scale: value.scale() }
}

/// Returns the smallest decimal type that holds both types.
pub(super) fn widened(left: DecimalDigits, right: DecimalDigits) -> SqlType {
    let scale = left.scale.max(right.scale);
    SqlType::Decimal { precision: left.integer_digits().max(right.integer_digits()) + scale, scale }
}

/// Returns the type that holds all of these values, if they are decimals or a mix of decimals and integers.
pub(super) fn common_decimal<'a>(values: impl Iterator<Item = &'a Compiled>) -> Option<SqlType> {
    let mut common = None;
    let mut has_decimal = false;
    for value in values {
        let Some(kind) = &value.kind else { continue };
        has_decimal |= matches!(kind, SqlType::Decimal { .. });
        // An integer constant needs only its own digits: COALESCE(price, 0) keeps the type of the price.
        let constant = value.constant.as_ref().and_then(Value::as_bigint);
        let own = match constant {
            Some(number) => DecimalDigits { precision: Decimal::new(number.into(), 0).precision(), scale: 0 },
            None => digits(kind)?,
        };
        common = digits(&widened(common.unwrap_or(own), own));
    }
    common
        .filter(|_| has_decimal)
        .map(|DecimalDigits { precision, scale }| SqlType::Decimal { precision, scale })
}

/// Returns the result type of a decimal operation.
pub(super) fn result(operator: ArithmeticOperator, left: DecimalDigits, right: DecimalDigits) -> SqlType {
    let (precision, scale) = match operator {
        ArithmeticOperator::Add | ArithmeticOperator::Subtract => {
            let scale = left.scale.max(right.scale);
            (scale + left.integer_digits().max(right.integer_digits()) + 1, scale)
        }
        ArithmeticOperator::Multiply => (left.precision + right.precision + 1, left.scale + right.scale),
        ArithmeticOperator::Divide => {
            let scale = (left.scale + right.precision + 1).max(6);
            (left.integer_digits() + right.scale + scale, scale)
        }
        ArithmeticOperator::Modulus => {
            let scale = left.scale.max(right.scale);
            (left.integer_digits().min(right.integer_digits()) + scale, scale)
        }
    };
    SqlType::Decimal { precision, scale }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_types_hold_all_digits() {
        let left = DecimalDigits { precision: 4, scale: 2 };
        let right = DecimalDigits { precision: 3, scale: 1 };
        let kind = |operator| result(operator, left, right).to_string();
        assert_eq!(kind(ArithmeticOperator::Add), "DECIMAL(5, 2)");
        assert_eq!(kind(ArithmeticOperator::Multiply), "DECIMAL(8, 3)");
        assert_eq!(kind(ArithmeticOperator::Divide), "DECIMAL(9, 6)");
        assert_eq!(kind(ArithmeticOperator::Modulus), "DECIMAL(4, 2)");
        assert_eq!(decimal_of("0.05".parse().unwrap()).to_string(), "DECIMAL(3, 2)");
        assert_eq!(decimal_of("12.50".parse().unwrap()).to_string(), "DECIMAL(4, 2)");
    }
}
