//! A sample data source, with the class name and keys of Confluent's `DatagenConnector`.
//!
//! * `random`: a seeded pseudorandom number generator;
//! * `kind`: the quickstarts `orders`, `users` and `pageviews`;
//! * `source`: the connector and its task.

mod kind;
mod random;
mod source;

pub use source::Datagen;
