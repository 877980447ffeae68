//! Cluster metadata: topics, partitions, configuration overrides, producer id blocks, ACLs, users and quotas.
//!
//! Reading order: `change` defines the record format; `image` and `security` are the state built by replaying the
//! records; `metadata_log` stores them in `__cluster_metadata-0`; `topics` validates topic requests and turns them
//! into changes; `producer_ids` allocates producer ids; `metadata` appends, syncs and publishes an update.
//!
//! There is no other durable metadata. Each update is one record, so that its offset can serve as a Raft
//! index later.

pub(crate) mod change;
pub(crate) mod image;
pub(crate) mod metadata;
pub(crate) mod metadata_log;
pub(crate) mod producer_ids;
pub(crate) mod security;
pub(crate) mod topics;
