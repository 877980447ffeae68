//! Unit tests of the transaction state machine, and a seeded simulation.

mod ending;
mod harness;
mod initializing;
mod simulation;
