//! Persistent queries, which run as Streams applications until they are terminated.
//!
//! `registry` starts and stops them, `running_query` is one application, and `query_errors` keeps its recent failures.
//! `query_topics` stops a query whose topics have lost records. `rebuilds` cuts over to the query that
//! `CREATE OR REPLACE` started. `topic_offsets` and `unread` measure the progress of a query.

pub(crate) mod metrics;
pub(crate) mod query_errors;
pub(super) mod query_topics;
pub(super) mod rebuilds;
pub(super) mod registry;
pub(super) mod running_query;
pub(super) mod topic_offsets;
pub(super) mod unread;
