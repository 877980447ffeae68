//! Scheduled flights, departures and departure delay per origin airport and scheduled hour.
//!
//! `topology` is the program, `flight` the line of the input file it reads, `hour_summary` what it writes. The data of January 2013 is
//! next to them, with its provenance.

mod flight;
mod hour_summary;
mod topology;

pub use flight::Flight;
pub use hour_summary::HourSummary;
pub use topology::{INPUT_TOPIC, OUTPUT_TOPIC, STORE, WINDOW_SIZE, topology};

/// The flights of January 2013 as gzip-compressed CSV: the default input of `tidemill demo`.
pub const JANUARY_CSV_GZ: &[u8] = include_bytes!("flights-2013-01.csv.gz");
