//! Compares a source with its topics, or a sink with its targets, while both keep running.
//!
//! `job` starts a verification and `report` holds its progress and results. `source` and `sink` feed the two sides
//! into a `comparison`, and request repairs. `digest` hashes the rows of a source.

mod comparison;
mod digest;
mod job;
mod report;
mod sink;
mod source;

pub(super) use job::Verifications;
pub(super) use sink::{ExtraRows, find_extra_rows};
