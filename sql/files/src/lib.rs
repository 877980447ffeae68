//! Rows in files. This crate is internal to the SQL server and the command line.
//!
//! * `copy` reads and writes the formats of Postgres's `COPY`.
//! * `load` infers the layout and the types of a file that another program has written.
//! * `fuzzing` has the entry points of `make fuzz`.

#![expect(missing_docs, reason = "the crate is internal, and a comment must add to the name")]

pub mod copy;
pub mod fuzzing;
pub mod load;
