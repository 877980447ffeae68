//! A sample data source, with the class name and keys of Confluent's `DatagenConnector`.
//!
//! * `random`: a seeded pseudorandom number generator;
//! * `kind`: the quickstarts `orders`, `users` and `pageviews`;
//! * `custom` and `pattern`: values of an Avro schema with `arg.properties`;
//! * `source`: the connector and its task.

mod custom;
mod kind;
mod pattern;
mod random;
mod source;

pub use source::Datagen;
