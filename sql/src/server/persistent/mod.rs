//! Persistent queries, which run as Streams applications until they are terminated.
//!
//! `registry` starts and stops them, `running_query` is one application, `query_config` has its settings, and
//! `query_errors` keeps its recent failures. `query_advice` says how to repair it.
//! `query_topics` stops a query whose topics have lost records, or whose `partition_fit` is wrong. `rebuilds` cuts over to the query that
//! `CREATE OR REPLACE` started; for a view, `publisher` then writes the `difference` to its topic, and `takeover` keeps it from
//! going back in time. `following` refreshes the tables and views whose sources have changed.
//! `topic_offsets`, `unread` and `freshness` measure the progress of a query.
//! `query_history` tells a new query from one that has lost its offsets or state. `withheld_rows` shares unreadable rows between servers.
//! `first_keys` finds the schema that the keys of a table had before a restart.

mod difference;
mod first_keys;
pub(super) mod following;
pub(super) mod freshness;
pub(crate) mod metrics;
pub(super) mod partition_fit;
mod publisher;
mod query_advice;
pub(super) mod query_config;
pub(crate) mod query_errors;
mod query_history;
pub(super) mod query_topics;
pub(super) mod rebuilds;
pub(super) mod registry;
pub(super) mod running_query;
mod takeover;
pub(super) mod topic_offsets;
pub(super) mod unread;
mod withheld_rows;
