//! Unit tests of the group shard, and seeded simulations of groups and transactions.

mod administration;
mod commits;
mod durability;
mod expiry;
mod harness;
mod joining;
mod leaving;
mod simulation;
mod static_members;
mod syncing;
mod transactions;
mod transactions_simulation;
