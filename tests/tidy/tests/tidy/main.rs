//! Checks the repository's style and layering rules. Each failure message explains the fix.
//!
//! * `sources`: file headers, file and function length, and forbidden names and markers;
//! * `features`: each dependency is compiled once;
//! * `packages`: allowed dependencies, and versions declared only in the workspace manifest;
//! * `architecture`: every path and test that ARCHITECTURE.md cites exists;
//! * `registries`: every handler and operator file is registered, and every Kafka API is handled or
//!   documented;
//! * `tree`: lists and reads the repository's files.

mod architecture;
mod features;
mod packages;
mod packing;
mod registries;
mod sources;
mod tree;
