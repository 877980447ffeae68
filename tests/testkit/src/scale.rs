//! The scale of fault tests: small by default, and larger if `make faults` sets environment variables.

use std::ops::{Div, Mul};
use std::str::FromStr;

/// The value of `ROUNDS` at which the tests run at full scale.
const FULL_SCALE_ROUNDS: u8 = 200;

/// Returns the value of an environment variable, or `default` if the variable is unset or empty.
pub fn setting<T: FromStr>(variable: &str, default: T) -> T {
    match std::env::var(variable) {
        Ok(text) if !text.is_empty() => {
            text.parse().unwrap_or_else(|_| panic!("invalid {variable}: {text:?}"))
        }
        _ => default,
    }
}

/// Returns a count that is proportional to `ROUNDS`: `full` at `ROUNDS=200`, and never below `default`.
pub fn rounds<T>(default: T, full: T) -> T
where
    T: FromStr + From<u8> + Ord + Mul<Output = T> + Div<Output = T>,
{
    let scaled = full * setting("ROUNDS", T::from(0)) / T::from(FULL_SCALE_ROUNDS);
    scaled.max(default)
}

/// Returns `TIDEMILL_SEED`, or `default` if it is unset.
pub fn seed(default: u64) -> u64 {
    setting("TIDEMILL_SEED", default)
}
