//! Checks that the topics of a new query's tables have all their rows, and will keep them.

use std::collections::BTreeMap;

use tidemill_client::AdminError;
use tidemill_client::retention::{BlockingLogInspector, TopicLog};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::Tally;
use tidemill_sql_views::View;

use crate::server::RequestError;
use crate::server::persistent::query_config::skipped_topics;
use crate::server::persistent::query_topics::{LOST_BEGINNING, expiry_warning, used_sources};
use crate::session::{LOST_RECORDS_ACTION, StartedQuery};

/// The effect of replacing a view with a temporal join.
pub(in crate::server) const REJOINED: &str =
    "the temporal join pairs all earlier records of the stream with the current rows of the table";

fn lost_rows_message(table: &Source) -> String {
    format!("topic {} lacks rows of {}, because {LOST_BEGINNING}", table.topic.name, table.name)
}

/// Warns a client whose query reads an incomplete table from its topic.
pub(crate) fn note_lost_rows(
    inspector: &BlockingLogInspector,
    source: &Source,
    tally: &Tally,
) -> Result<(), AdminError> {
    if source.needs_whole_log()
        && let Some(log) = inspector.describe_one(&source.topic.name)?
        && inspector.has_lost_rows(&log)?
    {
        tally.note(&lost_rows_message(source));
    }
    Ok(())
}

/// The existing topics of a new query.
pub(in crate::server) struct QueryLogs<'a> {
    inspector: &'a BlockingLogInspector,
    query: &'a StartedQuery,
    logs: BTreeMap<String, TopicLog>,
}

impl<'a> QueryLogs<'a> {
    pub(in crate::server) fn describe(
        inspector: &'a BlockingLogInspector,
        query: &'a StartedQuery,
    ) -> Result<Self, AdminError> {
        let topics: Vec<&str> = used_sources(query).into_iter().map(|source| &*source.topic.name).collect();
        Ok(Self { inspector, query, logs: inspector.describe(&topics)? })
    }

    /// Ignores the topics that an earlier statement of the request deletes.
    pub(in crate::server) fn without(mut self, is_deleted: impl Fn(&str) -> bool) -> Self {
        self.logs.retain(|topic, _| !is_deleted(topic));
        self
    }

    pub(in crate::server) fn topic_ids(&self) -> BTreeMap<String, String> {
        self.logs.values().filter_map(|log| Some((log.name.clone(), log.id.clone()?))).collect()
    }

    /// Returns a source whose topic does not exist.
    pub(in crate::server) fn missing_source(&self) -> Option<&'a Source> {
        let mut sources = self.query.query.plan.sources().into_iter().map(|source| &**source);
        sources.find(|source| !self.logs.contains_key(&*source.topic.name))
    }

    /// Returns a warning for each table that lacks rows or will lose some.
    pub(in crate::server) fn warnings(&self) -> Result<Vec<String>, AdminError> {
        let mut warnings: Vec<String> =
            self.incomplete_tables()?.into_iter().map(lost_rows_message).collect();
        let expiring = |source: &Source| expiry_warning(source, self.logs.get(&*source.topic.name)?);
        warnings.extend(used_sources(self.query).into_iter().filter_map(expiring));
        if self.query.replacement.is_some() {
            if View::of(&self.query.query.plan).is_some_and(|view| view.plan.has_temporal_join()) {
                warnings.push(REJOINED.to_owned());
            }
            warnings.extend(self.partial_streams().into_iter().map(|stream| {
                format!(
                    "the new result lacks any records of {} that topic {} no longer has",
                    stream.name, stream.topic.name
                )
            }));
        }
        warnings.dedup();
        Ok(warnings)
    }

    /// Returns the streams and windowed tables whose topics may no longer have every record that a running query has read.
    pub(in crate::server) fn partial_streams(&self) -> Vec<&'a Source> {
        let is_partial = |source: &&Source| {
            let Some(log) = self.logs.get(&*source.topic.name) else { return false };
            let has_expired = log.offsets.values().any(|range| range.start > 0);
            !source.needs_whole_log()
                && (has_expired || (log.is_compacted() && source.kind == SourceKind::Stream))
        };
        self.query.query.plan.sources().into_iter().map(|source| &**source).filter(is_partial).collect()
    }

    /// Rejects a query whose result would be wrong from the start.
    pub(in crate::server) fn check_complete(&self) -> Result<(), RequestError> {
        let incomplete = self.incomplete_tables()?;
        let Some(table) = incomplete.first().filter(|_| !self.query.skips_lost_records()) else {
            return Ok(());
        };
        let message = format!(
            "The result would be wrong: {}. Write all rows to the topic again, or run \
             SET '{LOST_RECORDS_ACTION}'='skip'; to read only the remaining records.",
            lost_rows_message(table)
        );
        Err(RequestError::Statement { message, text: self.query.text.to_string() })
    }

    /// Returns the tables that the query reads from their beginning, and that have lost rows.
    fn incomplete_tables(&self) -> Result<Vec<&'a Source>, AdminError> {
        let plan = &self.query.query.plan;
        let skipped = if self.query.only_materializes {
            Vec::new()
        } else {
            skipped_topics(plan, &self.query.properties)
        };
        let mut tables = Vec::new();
        for source in plan.sources() {
            if let Some(log) = self.logs.get(&*source.topic.name)
                && source.needs_whole_log()
                && !skipped.contains(&log.name.as_str())
                && self.inspector.has_lost_rows(log)?
            {
                tables.push(&**source);
            }
        }
        Ok(tables)
    }
}
