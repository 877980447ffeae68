//! Tests that need Elasticsearch or OpenSearch, a JVM or conda. `make test` skips this module.
//!
//! * `search_server`: the fixture for a real Elasticsearch or OpenSearch server;
//! * `search_sink`, `search_source`: the Elasticsearch sink and source;
//! * `search_changes`: CDC pipelines from Postgres to Elasticsearch;
//! * `search_preset`: `tidemill.ElasticsearchSink` and its verification;
//! * `search_versions`: document versions in a replaced index;
//! * `search_edits`: documents that another client has changed;
//! * `search_manual`: the Elasticsearch examples in `docs/connectors`;
//! * `search_worker_kills`: workers killed while they read Elasticsearch;
//! * `pgvector`: vector columns, on Postgres 18 from conda-forge;
//! * `java_workers`: internal topics shared with Apache Kafka Connect.

mod java_workers;
mod pgvector;
mod search_changes;
mod search_edits;
mod search_manual;
mod search_preset;
mod search_server;
mod search_sink;
mod search_source;
mod search_versions;
mod search_worker_kills;
