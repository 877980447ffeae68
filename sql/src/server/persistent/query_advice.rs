//! Adds to the cause of a query's problem the statements that repair it.

use std::sync::Arc;

use tidemill_sql_core::schema::quoted;
use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::Source;

use crate::session::{INSERT_ID_PREFIX, LOST_RECORDS_ACTION, StartedQuery};

/// The query that the advice is about.
pub(super) struct QueryAdvice<'a> {
    pub(super) id: &'a str,
    pub(super) started: &'a StartedQuery,
    pub(super) is_headless: bool,
}

impl QueryAdvice<'_> {
    pub(super) fn stop_message(&self, cause: &str) -> String {
        let setting = format!("SET '{LOST_RECORDS_ACTION}'='skip';");
        let action = if self.is_headless {
            format!("put this before its statement: {setting}")
        } else {
            format!("run: {setting} RESUME {};", quoted(self.id))
        };
        format!("{} To continue with a wrong result instead, {action}", self.with_repair(cause))
    }

    /// Adds the repair for changed partitions.
    pub(super) fn with_partition_repair(&self, cause: &str) -> String {
        let PersistentQuery { plan, sink, .. } = &*self.started.query;
        let may_move = |source: &Arc<Source>| source.may_move_keys();
        if sink.is_view() || sink.kind == SourceKind::Stream || !plan.sources().into_iter().any(may_move) {
            return self.with_repair(cause);
        }
        let replacement = if self.started.only_materializes {
            ", declare it without SOURCE, and query a materialized view of it"
        } else {
            " with DELETE TOPIC and create it as a materialized view"
        };
        format!(
            "{cause}. Only a view merges keys that have moved to other partitions. Drop {}{replacement}.",
            sink.name
        )
    }

    pub(super) fn with_repair(&self, cause: &str) -> String {
        let sink = &self.started.query.sink;
        let repair = match sink.name.as_ref() {
            name if self.is_headless => format!("Give {name} another name and topic in the queries file."),
            name if sink.is_view() => format!(
                "Once its sources have all their rows, run: REFRESH MATERIALIZED VIEW {};",
                quoted(name)
            ),
            name if self.started.only_materializes && sink.has_change_events() => {
                format!("Once the topic has all rows, run: ALTER TABLE {} REFRESH;", quoted(name))
            }
            _ if self.id.starts_with(INSERT_ID_PREFIX) => format!(
                "Terminate {} and run it again. Topic {} keeps the records that it has written.",
                self.id, sink.topic.name
            ),
            name if self.started.only_materializes => format!("Drop {name} and create it again."),
            // The old topic would keep its records, and by default a new query skips those of a stream.
            name => format!(
                "If its sources still have the records that it needs, drop {name} with DELETE TOPIC, and create it again \
                 after SET 'auto.offset.reset'='earliest';"
            ),
        };
        format!("{cause}. {repair}")
    }
}
