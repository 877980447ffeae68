//! Tests the checker: histories of a correct log are clean, and every injected anomaly is found.
//!
//! * `model`: generates valid histories from a seed, with transactions, aborts, indeterminate results and
//!   rebalances;
//! * `mutations`: injects one anomaly into a valid history;
//! * `verdicts`: checks valid, mutated and fixed example histories;
//! * `format`: tests the file format.

mod format;
mod model;
mod mutations;
mod verdicts;
