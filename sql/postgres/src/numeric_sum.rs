//! The state of `sum(numeric)`, from which a value can be retracted.
//!
//! The sum has the greatest scale among its values, so the values of each scale are counted, as are the special ones.

use std::collections::BTreeMap;

use bigdecimal::{BigDecimal, RoundingMode};
use tidemill_sql_core::exact::{Numeric, ValueError};
use tidemill_sql_core::value::Value;

use crate::call::text_of;

/// The keys of the counts of special values. Scales are not negative.
const NAN: i64 = -1;
const INFINITY: i64 = -2;
const NEGATIVE_INFINITY: i64 = -3;

#[derive(Debug, Clone, Default)]
pub struct NumericSum {
    total: BigDecimal,
    /// No count is zero.
    counts: BTreeMap<i64, i64>,
}

impl NumericSum {
    /// Reads the stored form: the total, then each scale and its count, separated by spaces. NULL is the empty sum.
    pub fn of(state: &Value) -> Self {
        let mut words = text_of(state).split(' ');
        let total = words.next().and_then(|total| total.parse().ok()).unwrap_or_default();
        let numbers: Vec<i64> = words.filter_map(|number| number.parse().ok()).collect();
        Self { total, counts: numbers.as_chunks().0.iter().map(|&[scale, count]| (scale, count)).collect() }
    }

    pub fn to_state(&self) -> Value {
        let counts: String = self.counts.iter().map(|(scale, count)| format!(" {scale} {count}")).collect();
        Value::text(self.total.normalized().to_plain_string() + &counts)
    }

    fn count(&mut self, key: i64, weight: i64) {
        *self.counts.entry(key).or_default() += weight;
        self.counts.retain(|_, count| *count != 0);
    }

    /// Adds a value `weight` times, unless it is NULL.
    pub fn add(&mut self, value: &Value, weight: i64) {
        match Numeric::of(value) {
            Ok(Numeric::Finite(number)) => {
                self.count(number.fractional_digit_count(), weight);
                self.total += number * BigDecimal::from(weight);
            }
            Ok(Numeric::NaN) => self.count(NAN, weight),
            Ok(Numeric::Infinity) => self.count(INFINITY, weight),
            Ok(Numeric::NegativeInfinity) => self.count(NEGATIVE_INFINITY, weight),
            Err(_) => {}
        }
    }

    pub fn merge(&mut self, other: Self) {
        self.total += other.total;
        other.counts.into_iter().for_each(|(key, count)| self.count(key, count));
    }

    /// Returns NULL if there are no values.
    pub fn result(&self) -> Result<Value, ValueError> {
        let Some((scale, _)) = self.counts.last_key_value() else { return Ok(Value::Null) };
        let sum = match [NAN, INFINITY, NEGATIVE_INFINITY].map(|key| self.counts.contains_key(&key)) {
            [true, _, _] | [_, true, true] => Numeric::NaN,
            [_, true, _] => Numeric::Infinity,
            [_, _, true] => Numeric::NegativeInfinity,
            _ => Numeric::new(self.total.with_scale_round(*scale, RoundingMode::Down))?,
        };
        Ok(sum.to_value())
    }
}
