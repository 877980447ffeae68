//! The values of the [exact types](crate::schema::ExactType), and Postgres's text form of all types.
//!
//! `numeric`, `interval` (with `interval_input`), `timestamp` (with `time_input` and `time_zone`) and `jsonb` implement
//! one type each. `text` (with `array_text` and `opaque`) selects their input and output functions by type, and `conversion`
//! converts values for ksqlDB's functions and for topics. `binary` and `type_oids` serve the wire protocol.
//! The rules are those of chapter 8 of the Postgres 15 manual.

mod array_text;
pub mod binary;
mod conversion;
mod error;
mod interval;
mod interval_input;
pub mod jsonb;
mod numeric;
pub mod opaque;
mod text;
mod time_input;
mod time_zone;
pub mod timestamp;
pub mod type_oids;

pub(crate) use conversion::shortest_double;
pub use conversion::{in_ksqldb, iso_text, map_exact, row_in_ksqldb};
pub use error::ValueError;
pub use interval::Interval;
pub use interval_input::IntervalUnit;
pub use numeric::Numeric;
pub use text::{float_text, limited, padded, parse_assigned, parse_text, to_text, type_name};
pub use time_zone::TimeZone;
