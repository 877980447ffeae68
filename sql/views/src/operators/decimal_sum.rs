//! An exact sum of integers or decimals, so that a retraction can undo an overflow.
//!
//! It is stored as a decimal with the low 128 bits. Only a sum that exceeds them is followed by a `BIGINT`: the multiple of 2^128
//! that the decimal lacks.

use datafusion::arrow::datatypes::i256;
use smallvec::SmallVec;
use tidemill_sql_core::value::{Decimal, Value};

#[derive(Debug, Clone, Copy)]
pub(super) struct DecimalSum {
    unscaled: i256,
    /// The sum of no values is a zero without a scale.
    scale: u32,
}

impl DecimalSum {
    pub(super) fn of(stored: &[Value]) -> Self {
        let low = stored.first().and_then(Value::as_decimal).unwrap_or(Decimal::new(0, 0));
        let carry = stored.get(1).and_then(Value::as_bigint).unwrap_or(0);
        let unscaled = i256::from_i128(low.unscaled()).wrapping_add(i256::from_parts(0, carry.into()));
        Self { unscaled, scale: low.scale() }
    }

    pub(super) fn add(&mut self, value: Decimal, weight: i64) {
        let product = i256::from_i128(value.unscaled()).wrapping_mul(weight.into());
        self.merge(Self { unscaled: product, scale: value.scale() });
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.unscaled = self.unscaled.wrapping_add(other.unscaled);
        self.scale = self.scale.max(other.scale);
    }

    /// Returns `None` if the sum exceeds 128 bits.
    pub(super) fn total(self) -> Option<Decimal> {
        Some(Decimal::new(self.unscaled.to_i128()?, self.scale))
    }

    /// Returns the state of an aggregate call: the number of values, followed by the stored form of the sum.
    pub(super) fn to_state(self, count: i64) -> SmallVec<Value, 3> {
        let low = self.unscaled.as_i128();
        let mut state = SmallVec::from([Value::Bigint(count), Value::Decimal(Decimal::new(low, self.scale))]);
        let (_, carry) = self.unscaled.wrapping_sub(i256::from_i128(low)).to_parts();
        if carry != 0 {
            state.push(Value::Bigint(i64::try_from(carry).unwrap_or(i64::MAX)));
        }
        state
    }
}
