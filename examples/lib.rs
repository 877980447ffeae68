//! Example programs, one per folder. The tests run each of them.
//!
//! Streams topologies, from shortest to longest:
//! * `words`: a word count;
//! * `word-count`: the same as a complete program, with configuration, logging and shutdown;
//! * `page_views`: a stream-table join;
//! * `fraud`: session windows that emit one final result;
//! * `payments`: a windowed stream-stream join, including late records;
//! * `late_departures`: a stream joined with a global table and a partitioned table;
//! * `flights`: departures and delays per airport and hour, the topology of `tidemill demo`.
//!
//! `invoices` uses only the client: an exactly-once consume-transform-produce loop.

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

/// Compiles the Rust examples in the client guide as doc tests.
#[cfg(doctest)]
#[doc = include_str!("../docs/client-guide.md")]
struct ClientGuide;
