//! The state of a persistent query that follows from the statements about it.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_access::Identity;
use tidemill_sql_ksql::analyzer::PersistentQuery;

use super::definitions::Rebuild;
use super::replacements::{Replacement, Stage};

/// The key that lets a query continue without the records that a table's topic has lost.
pub(crate) const LOST_RECORDS_ACTION: &str = "tidemill.lost.records.action";

/// The prefix of the id of an `INSERT INTO` query.
pub(crate) const INSERT_ID_PREFIX: &str = "INSERTQUERY_";

/// When a query was created, and on which logs.
#[derive(Debug, Clone, Default)]
pub(crate) struct QueryOrigin {
    /// Epoch milliseconds.
    pub(crate) time_ms: i64,
    /// By topic name. Earlier releases stored none.
    pub(crate) topic_ids: BTreeMap<String, String>,
}

/// A persistent query that has not been terminated.
#[derive(Clone)]
pub(crate) struct StartedQuery {
    /// The position of the query in start order.
    pub(crate) order: usize,
    pub(crate) query: Arc<PersistentQuery>,
    /// The statement text.
    pub(crate) text: Arc<str>,
    /// The ksqlDB and Kafka Streams properties in effect when the query was started.
    pub(crate) properties: Arc<BTreeMap<String, String>>,
    pub(crate) origin: Arc<QueryOrigin>,
    /// The caller who submitted the statement, if ACLs limit it.
    pub(crate) submitter: Option<Identity>,
    pub(crate) is_paused: bool,
    /// Whether the query has no sink and only materializes a `CREATE SOURCE TABLE` for pull queries.
    pub(crate) only_materializes: bool,
    /// The pending rebuild that this query performs. `None` after the cutover.
    pub(crate) rebuild: Option<Rebuild>,
    /// Set until the query has taken the place of another one, whose topic it keeps.
    pub(crate) replacement: Option<Replacement>,
    /// Whether it has taken, or is taking, such a place.
    pub(crate) is_successor: bool,
}

/// Returns a query's application id, which is its group id and the prefix of its internal topics.
pub(crate) fn application_id(service: &str, query: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    let query: String =
        query.chars().map(|character| if is_plain(character) { character } else { '_' }).collect();
    format!("_tidemill-sql-{service}-query-{query}")
}

impl StartedQuery {
    /// Returns whether it maintains a view in epochs.
    pub(crate) fn runs_in_epochs(&self) -> bool {
        tidemill_sql_views::View::of(&self.query.plan)
            .is_some_and(|view| !view.plan.execution.is_partitioned())
    }

    pub(crate) fn stage(&self) -> Option<Stage> {
        self.replacement.as_ref().map(|replacement| replacement.stage)
    }

    /// Returns whether the query continues when a table's topic has lost records.
    pub(crate) fn skips_lost_records(&self) -> bool {
        self.properties
            .get(LOST_RECORDS_ACTION)
            .is_some_and(|action| action.trim().eq_ignore_ascii_case("skip"))
    }

    /// Applies `RESUME`, which was issued with these properties.
    pub(super) fn resume(&mut self, properties: &BTreeMap<String, String>) {
        self.is_paused = false;
        let action = properties.get(LOST_RECORDS_ACTION);
        if let Some(action) = action.filter(|action| self.properties.get(LOST_RECORDS_ACTION) != Some(action))
        {
            Arc::make_mut(&mut self.properties).insert(LOST_RECORDS_ACTION.to_owned(), action.clone());
        }
    }
}
