//! Broker and topic configuration with Kafka's key names: parsing, validation and the config APIs.
//!
//! Reading order:
//! * [`properties`]: parses a `.properties` file;
//! * [`environment`]: translates `KAFKA_*` variables, as the apache/kafka image does;
//! * [`kind`]: value types, bounds and validation;
//! * [`registry`]: every broker and topic key of Kafka 4.3, from `broker_keys.txt` and `topic_keys.txt`;
//! * [`layers`]: precedence among the sources of a broker key;
//! * [`listeners`]: `listeners`, `advertised.listeners` and the security protocol map;
//! * [`broker_config`], [`topic_config`], `background_config` and `flush_policy`: typed values;
//! * [`describe`]: DescribeConfigs results;
//! * [`alter`]: changes by CreateTopics, AlterConfigs and IncrementalAlterConfigs;
//! * [`error`]: errors and their Kafka error codes.
//!
//! Only config providers read files or the environment, and nothing here reads a clock.

pub mod alter;
pub(crate) mod background_config;
pub mod broker_config;
pub(crate) mod cluster_config;
pub mod describe;
pub mod environment;
pub mod error;
pub(crate) mod flush_policy;
pub mod kind;
pub mod layers;
pub mod listeners;
pub mod properties;
pub mod registry;
pub mod topic_config;

pub(crate) mod consumer_groups;
#[cfg(test)]
mod tests;
