//! Plans persistent queries: `CREATE .. AS SELECT` and `INSERT INTO .. SELECT`.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_sql_core::schema::Schema;

use super::aggregation::Grouping;
use super::clauses::{check_query, missing_groups, table_functions};
use super::input::QueryInput;
use super::projection::{check_names, missing_key, project};
use super::properties::With;
use super::sink::{existing, into_existing, new_sink, with_hint, with_implicit_casts};
use super::sources::Sources;
use crate::ast::{Emit, Properties, Query, SourceKind, Span};
use crate::catalog::{Catalog, Source};
use crate::expressions::AnalysisError;
use crate::plan::Node;

/// Lets `CREATE OR REPLACE` rebuild a query that it cannot replace in place. It is set per statement, like
/// `auto.offset.reset`.
pub const REBUILD: &str = "tidemill.replace.rebuild";

/// Errors for a clause that requires another one.
pub(super) const WINDOW_WITHOUT_GROUPS: &str = "WINDOW clause requires a GROUP BY clause.";
pub(super) const FINAL_WITHOUT_WINDOW: &str = "EMIT FINAL is only supported for windowed aggregations.";

/// The defaults for settings that a statement omits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Defaults {
    /// `ksql.persistence.default.format.key`
    pub key_format: String,
    /// `ksql.persistence.default.format.value`
    pub value_format: Option<String>,
    /// `ksql.persistence.wrap.single.values`
    pub wraps_single: Option<bool>,
    /// `ksql.output.topic.name.prefix`
    pub topic_prefix: String,
    /// `tidemill.replace.rebuild`
    pub rebuilds: bool,
    /// The properties that running queries read: function limits and the handling of bad records.
    pub for_queries: BTreeMap<String, String>,
    /// The server's Schema Registry, which statements cannot change.
    pub registry: Option<tidemill_registry_client::RegistryClient>,
}

impl Defaults {
    /// Reads the defaults from ksqlDB properties.
    pub fn of(properties: &BTreeMap<String, String>) -> Self {
        let text = |key: &str| properties.get(key).cloned().filter(|value| !value.is_empty());
        let usual = Self::default();
        let is_on = |key: &str| text(key).map(|value| value.trim().eq_ignore_ascii_case("true"));
        let is_for_queries = |key: &str| {
            key.starts_with("ksql.functions.")
                || key.starts_with("ksql.timestamp.")
                || key.contains(".deserialization.")
        };
        let for_queries = properties.iter().filter(|(key, _)| is_for_queries(key));
        Self {
            key_format: text("ksql.persistence.default.format.key").unwrap_or(usual.key_format),
            value_format: text("ksql.persistence.default.format.value"),
            wraps_single: is_on("ksql.persistence.wrap.single.values"),
            topic_prefix: text("ksql.output.topic.name.prefix").unwrap_or_default(),
            rebuilds: is_on(&format!("ksql.streams.{REBUILD}")).unwrap_or(false),
            for_queries: for_queries.map(|(key, value)| (key.clone(), value.clone())).collect(),
            registry: None,
        }
    }
}

impl Default for Defaults {
    fn default() -> Self {
        Self {
            key_format: "KAFKA".to_owned(),
            value_format: None,
            wraps_single: None,
            topic_prefix: String::new(),
            rebuilds: false,
            for_queries: BTreeMap::new(),
            registry: None,
        }
    }
}

/// The stream or table that a query writes to.
#[derive(Debug, Clone, Copy)]
pub struct SinkTarget<'a> {
    pub name: &'a Arc<str>,
    /// The span of the name.
    pub span: Span,
    /// The kind that `CREATE .. AS` declares. `None` for `INSERT INTO`, whose target exists.
    pub created: Option<SourceKind>,
    pub properties: &'a Properties,
}

/// A planned persistent query.
#[derive(Debug, Clone)]
pub struct PersistentQuery {
    pub plan: Node,
    /// The stream or table that it writes.
    pub sink: Source,
    /// The names of the streams and tables that it reads.
    pub sources: Vec<Arc<str>>,
    /// The ksqlDB properties that its steps depend on.
    pub properties: BTreeMap<String, String>,
}

/// Plans a persistent query.
///
/// # Errors
/// [`AnalysisError`] with ksqlDB's message.
pub fn persistent_query(
    query: &Query,
    target: SinkTarget<'_>,
    catalog: &Catalog,
    defaults: &Defaults,
) -> Result<PersistentQuery, AnalysisError> {
    let with = With::new(target.properties, false)?;
    let existing = existing(target, catalog)?;
    let sources = Sources::new(query, catalog)?;
    check_query(query, &sources)?;
    let QueryInput { node, keys, selection, selected, has_groups } = QueryInput::new(query, &sources)?;
    let (input, selected) = table_functions(node, selected)?;
    let selected = match &existing {
        Some(existing) => with_implicit_casts(selected, existing),
        None => selected,
    };
    check_names(&selection, &Schema::default())?;
    let at_selection = |error: AnalysisError| error.or_at(query.selection_span());
    let plan = if has_groups {
        let grouping = Grouping::new(query, &sources, selected.clone(), true)?;
        let missing = missing_groups(query, &sources, &selected)?;
        let plan = grouping.plan(input, query).map_err(at_selection)?;
        if !missing.is_empty() {
            return Err(at_selection(missing_key(target.name, "grouping expression", &missing, true)));
        }
        plan
    } else {
        if query.window.is_some() {
            return Err(AnalysisError::at(query.window_span, WINDOW_WITHOUT_GROUPS));
        }
        if query.emit == Some(Emit::Final) {
            return Err(AnalysisError::at(query.emit_span, FINAL_WITHOUT_WINDOW));
        }
        let plan = project(input, selected).map_err(at_selection)?;
        keys.check(target.name, &selection, &sources).map_err(at_selection)?;
        plan
    };
    if query.emit == Some(Emit::Final) && query.window.is_none() {
        return Err(AnalysisError::at(query.emit_span, FINAL_WITHOUT_WINDOW));
    }
    check_names(&selection, &plan.schema)?;
    let sink = match existing {
        Some(existing) => into_existing(&plan, &existing).map_err(at_selection)?,
        None => new_sink(&plan, target, &with, &sources, defaults)
            .map_err(|error| with_hint(error, has_groups))?,
    };
    let sources = sources.list.iter().map(|known| Arc::clone(&known.source.name)).collect();
    Ok(PersistentQuery { plan, sink, sources, properties: defaults.for_queries.clone() })
}
