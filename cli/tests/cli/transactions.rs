//! Tests transactions under faults that a well-behaved client cannot cause: delayed requests, zombie
//! producers, and a coordinator killed in each transaction state.
//!
//! `ROUNDS` scales them; `make faults` runs 200 delayed `EndTxn` requests, 200 zombies and 20 kills in each
//! state.

mod coordinator_kill;
mod delayed_end;
mod zombies;
