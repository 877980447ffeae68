//! Runs each example and compares its output with independently computed results.

mod flights;
mod invoices;
mod streams;
