//! The topics of an application.
//!
//! `sources` resolves the source topics and patterns. `internal` creates the changelog and repartition topics,
//! `validation` checks existing ones, and `purge` deletes their processed and expired records.
//! `offset_backup` keeps the committed offsets in a topic, and `lost_offsets` warns about state that does not fit them.
//! `reading` reads such a topic to its end, and `deletions` notices that one is gone.

pub(super) mod deletions;
pub(super) mod guard;
pub(super) mod internal;
pub(super) mod lost_offsets;
pub(super) mod offset_backup;
pub(super) mod purge;
pub(super) mod reading;
pub(super) mod sources;
pub(super) mod validation;
