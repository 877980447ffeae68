//! Cluster metadata: brokers, topics, partitions, configuration overrides, producer id blocks, ACLs, users and quotas.
//!
//! Reading order: `change` defines the record format; `image`, `cluster`, `deleted_topics` and `security` are the state
//! built by replaying the records; `topics` and `partition_change` turn requests into changes;
//! `producer_ids` allocates producer ids; `metadata` publishes the current image; `recovery` continues from an old one.
//!
//! A standalone broker stores the records in `metadata_log`, and a cluster in its `quorum`.

pub(crate) mod change;
pub(crate) mod cluster;
pub(crate) mod deleted_topics;
pub(crate) mod image;
pub(crate) mod metadata;
pub(crate) mod metadata_log;
pub(crate) mod partition_change;
pub(crate) mod producer_ids;
pub(crate) mod recovery;
pub(crate) mod security;
pub(crate) mod topics;
