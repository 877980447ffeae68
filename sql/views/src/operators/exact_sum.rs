//! An exact sum of doubles, so that a retraction leaves no rounding error behind (Shewchuk, 1997).

use tidemill_sql_core::value::Value;

/// Values of at least this magnitude are summed separately and scaled down by it, so that no partial sum overflows.
const LARGE: f64 = 1.340_780_792_994_259_7e154; // 2^512

/// A sum as non-overlapping parts, and the number of values that are not finite.
#[derive(Debug, Default)]
pub(super) struct ExactSum {
    small: Vec<f64>,
    large: Vec<f64>,
    /// NaN, positive infinity and negative infinity.
    special: [i64; 3],
}

/// Returns the rounded sum and its error.
fn two_sum(one: f64, other: f64) -> (f64, f64) {
    let (larger, smaller) = if one.abs() < other.abs() { (other, one) } else { (one, other) };
    let sum = larger + smaller;
    (sum, smaller - (sum - larger))
}

fn grow(parts: &mut Vec<f64>, mut value: f64) {
    parts.retain_mut(|part| {
        (value, *part) = two_sum(value, *part);
        *part != 0.0
    });
    if value != 0.0 {
        parts.push(value);
    }
}

/// Rounds the sum of the parts to the nearest double.
fn rounded(parts: &[f64]) -> f64 {
    let mut sum = 0.0;
    let mut rest = parts;
    while let [lower @ .., part] = rest {
        let error;
        (sum, error) = two_sum(sum, *part);
        rest = lower;
        if error != 0.0 {
            // A tie is broken by the next part.
            let is_tie = (sum + error * 2.0) - sum == error * 2.0;
            return if is_tie && rest.last().is_some_and(|next| (*next < 0.0) == (error < 0.0)) {
                sum + error * 2.0
            } else {
                sum
            };
        }
    }
    sum
}

impl ExactSum {
    pub(super) fn add(&mut self, value: f64, weight: i64) {
        if !value.is_finite() {
            self.special[if value.is_nan() { 0 } else { 1 + usize::from(value < 0.0) }] += weight;
            return;
        }
        let (parts, value) =
            if value.abs() < LARGE { (&mut self.small, value) } else { (&mut self.large, value / LARGE) };
        let product = value * weight as f64;
        grow(parts, product);
        if weight.abs() != 1 {
            grow(parts, value.mul_add(weight as f64, -product));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        other.small.into_iter().for_each(|part| grow(&mut self.small, part));
        other.large.into_iter().for_each(|part| grow(&mut self.large, part));
        self.special.iter_mut().zip(other.special).for_each(|(count, added)| *count += added);
    }

    pub(super) fn total(&self) -> f64 {
        match self.special {
            [0, 0, 0] => rounded(&self.large) * LARGE + rounded(&self.small),
            [0, _, 0] => f64::INFINITY,
            [0, 0, _] => f64::NEG_INFINITY,
            _ => f64::NAN,
        }
    }

    /// Reads the stored form; null is the empty sum.
    pub(super) fn of(value: &Value) -> Self {
        let [small, large, counts @ ..] = value.elements() else { return Self::default() };
        let parts = |parts: &Value| parts.elements().iter().filter_map(Value::as_double).collect();
        let special = std::array::from_fn(|index| counts.get(index).and_then(Value::as_bigint).unwrap_or(0));
        Self { small: parts(small), large: parts(large), special }
    }

    pub(super) fn into_value(self) -> Value {
        let parts = [self.small, self.large]
            .map(|parts| Value::array(parts.into_iter().map(Value::Double).collect()));
        Value::structure(parts.into_iter().chain(self.special.map(Value::Bigint)).collect())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn retracted_values_leave_no_trace(kept in prop::collection::vec(-1000..1000i32, 0..5), gone in any::<Vec<(f64, u8)>>()) {
            let gone = [gone, vec![(f64::NAN, 1), (f64::INFINITY, 2), (f64::MAX, 3)]].concat();
            let mut sum = ExactSum::default();
            gone.iter().for_each(|(value, weight)| sum.add(*value, i64::from(*weight)));
            prop_assert!(sum.total().is_nan());
            kept.iter().for_each(|number| sum.add(f64::from(*number) / 8.0, 1));
            let mut sum = ExactSum::of(&sum.into_value());
            gone.iter().for_each(|(value, weight)| sum.add(*value, -i64::from(*weight)));
            prop_assert_eq!(sum.total(), f64::from(kept.iter().sum::<i32>()) / 8.0);
        }
    }
}
