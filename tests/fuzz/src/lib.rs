//! The checks and seed generators of `make fuzz`, one module per input format. `targets` lists the targets.
//!
//! A check takes arbitrary bytes and panics if the parser mishandles them. The checks of private parsers are in the
//! `fuzzing` modules of `tidemill-connectors` and `tidemill-sql`.

pub mod batch;
pub mod expansions;
pub mod jaas;
pub mod json_rows;
pub mod messages;
pub mod pgoutput;
pub mod properties;
pub mod row_files;
pub mod sasl;
pub mod schemas;
pub mod sql;
mod targets;

pub use targets::{TARGETS, Target};

// Shared with the tests of other packages. `cases` imports `round_trip`, and `grammar` imports `mutation`.
#[path = "../../../broker/protocol/tests/wire/cases.rs"]
mod cases;
#[path = "../../../sql/tests/sql/robustness/grammar.rs"]
mod grammar;
#[expect(dead_code, reason = "the SQL tests use the rest")]
#[path = "../../../sql/tests/sql/robustness/mutation.rs"]
mod mutation;
#[expect(dead_code, reason = "the protocol tests use the rest")]
#[path = "../../../broker/protocol/tests/wire/round_trip.rs"]
mod round_trip;
