//! Compiles the Rust examples of the connector author's guide as doc tests.

#[cfg(doctest)]
#[doc = include_str!("../../docs/connectors/writing-a-connector.md")]
struct WritingAConnector;
