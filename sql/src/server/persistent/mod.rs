//! Persistent queries, which run as Streams applications until they are terminated.
//!
//! `registry` starts and stops them, `running_query` is one application, and `query_errors` keeps its recent failures.
//! `rebuilds` cuts over to the query that `CREATE OR REPLACE` started.

pub(crate) mod metrics;
pub(crate) mod query_errors;
pub(super) mod rebuilds;
pub(super) mod registry;
pub(super) mod running_query;
pub(super) mod unread;
