//! Scheduled flights, departures and departure delay per origin airport and scheduled hour.
//!
//! `topology` builds the topology, `flight` parses its input and `hour_summary` is its output. The data for
//! January 2013 and its provenance are in the same directory.

mod flight;
mod hour_summary;
mod topology;

pub use flight::Flight;
pub use hour_summary::HourSummary;
pub use topology::{INPUT_TOPIC, OUTPUT_TOPIC, STORE, WINDOW_SIZE, topology};

/// The flights of January 2013 as gzip-compressed CSV: the default input of `tidemill demo`.
pub const JANUARY_CSV_GZ: &[u8] = include_bytes!("flights-2013-01.csv.gz");
