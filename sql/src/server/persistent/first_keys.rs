//! Reads the oldest keys of the tables of a query, so that a restart does not hide a change of their schema.

use std::error::Error;
use std::ops::ControlFlow;
use std::time::Duration;

use tidemill_client::{Consumer, IsolationLevel, OffsetSpec, Properties, RecordRef};
use tidemill_registry_client::{Side, wire};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{PartitionedTopics, is_compared_key};
use tidemill_sql_ksql::plan::Node;
use tidemill_sql_views::View;

use super::running_query::QueryHost;

/// The read fails after this time without records.
const MAX_IDLE: Duration = Duration::from_secs(5);
/// A fetch that waits at the end of one partition delays the next.
const FETCH_WAIT: Duration = Duration::from_millis(10);
/// One record of each partition is enough.
const FETCH_BYTES: u32 = 1 << 12;
/// A partition that starts with this many null or unreadable keys is taken to have no others.
const MAX_SKIPPED_RECORDS: u32 = 100;

/// Adds the first keys to those of `topics` that need them.
pub(super) fn add_first_keys(host: &QueryHost<'_>, plan: &Node, topics: &mut PartitionedTopics) {
    if View::of(plan).is_some_and(|view| view.merges_partitions()) {
        return;
    }
    for table in plan.sources().into_iter().filter(|source| source.may_change_key_schema()) {
        let name = &*table.topic.name;
        let Some(topic) = topics.get_mut(name).filter(|topic| topic.partitions > 1) else { continue };
        match read_first_keys(host, table) {
            Ok(keys) => topic.first_keys = keys,
            Err(error) => {
                tracing::warn!(topic = name, %error, "cannot check whether the schema of a table's keys has changed");
            }
        }
    }
}

fn read_first_keys(host: &QueryHost<'_>, table: &Source) -> Result<Vec<Vec<u8>>, Box<dyn Error>> {
    let topic = &*table.topic.name;
    let starts = host.admin.topic_offsets(&[topic], OffsetSpec::Earliest)?;
    let ends = host.admin.topic_offsets(&[topic], OffsetSpec::Latest)?;
    let mut config = host.config.consumer(&Properties::new())?;
    // An open transaction must not delay the start of the query.
    config.isolation_level = IsolationLevel::ReadUncommitted;
    config.fetch_max_wait = FETCH_WAIT;
    config.fetch_max_bytes = FETCH_BYTES;
    let consumer = Consumer::connect(config)?.blocking();
    let mut keys = Vec::new();
    for (partition, start) in starts {
        let end = ends.get(&partition).copied().unwrap_or(start);
        let mut skipped_records = 0;
        let visit = |record: RecordRef<'_>| {
            let header =
                wire::schema_header(&record, Side::Key).filter(|_| table.topic.key.info.is_registered());
            let key = record.key.and_then(|key| wire::prefixed(header, key).ok());
            if let Some(key) = key.filter(|key| is_compared_key(table, key)) {
                keys.push(key.into_owned());
                return Ok(ControlFlow::Break(()));
            }
            skipped_records += 1;
            Ok(if skipped_records < MAX_SKIPPED_RECORDS {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            })
        };
        consumer.read_range(&partition, start..end, |idle| idle >= MAX_IDLE, visit)?;
    }
    Ok(keys)
}
