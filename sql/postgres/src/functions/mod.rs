//! The functions and operators, one file for each family. This list is their only registration.

mod arrays;
mod binary;
pub(crate) mod calendar;
pub mod internal;
mod json;
mod jsonb_edits;
mod matching;
mod math;
pub(crate) mod text;
mod time_arithmetic;

use crate::signature::Family;

pub const FAMILIES: [Family; 6] = [
    Family { title: "Mathematics", tables: &[math::INTEGERS, math::FLOATS, math::NUMERICS] },
    Family { title: "Strings", tables: &[text::FUNCTIONS, binary::FUNCTIONS] },
    Family { title: "Pattern matching", tables: &[matching::FUNCTIONS] },
    Family { title: "Dates and times", tables: &[time_arithmetic::FUNCTIONS, calendar::FUNCTIONS] },
    Family { title: "JSON", tables: &[json::FUNCTIONS, jsonb_edits::FUNCTIONS] },
    Family { title: "Arrays", tables: &[arrays::FUNCTIONS] },
];
