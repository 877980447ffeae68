//! One folder a story, each run and checked by the tests.
//!
//! With Tidemill Streams, from short to long:
//! * `words`: counting words;
//! * `word-count`: the same as a complete program, with configuration, logging and shutdown;
//! * `page_views`: a stream enriched by a table;
//! * `fraud`: sessions that are reported once, when they are over;
//! * `payments`: two streams joined in time, late records included;
//! * `late_departures`: a stream joined with a table that is everywhere and one that is spread;
//! * `flights`: departures and delays per airport and hour, the topology of `tidemill demo`.
//!
//! `invoices`: an invoice for each order, exactly once, with the client alone.

pub mod flights;
pub mod fraud;
pub mod invoices;
pub mod late_departures;
pub mod page_views;
pub mod payments;
pub mod words;

/// Compiles the Rust example in the README as a doc test.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
