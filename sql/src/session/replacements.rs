//! Replaces the query of a view or of a source table, while the topic stays the same.
//!
//! ```text
//! stage        old query         new query                    the view's topic gets
//! Building     serves, writes    writes a staging topic       the old query's changes
//! Publishing   terminated        serves, writes that topic    the difference, then a copy of the new changes
//! Handover                       closed                       the last changes of the staging topic
//! (none)                         serves, writes               the new query's changes
//! ```
//!
//! A command moves a replacement to its next stage, so all servers agree. A source table has no output: its new query
//! is `Loading` until it has caught up.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_access::Identity;
use tidemill_sql_ksql::analyzer::{PersistentQuery, define, materialized_source};
use tidemill_sql_ksql::ast::{CreateView, Properties, Statement, TableOrigin};
use tidemill_sql_ksql::catalog::{Catalog, PlainView, Source};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::parse;
use tidemill_sql_views::View;
use tidemill_sql_views::plan::ViewPlan;

use super::definitions::Definition;
use super::views::definition_of;
use super::{Session, StartedQuery, application_id};

/// The inputs of a statement that a server has computed, and that every replay must use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CommandDetails {
    pub(crate) origin: TableOrigin,
    /// The new `CREATE` statement of a refreshed table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) definition: Option<String>,
    /// An automatic refresh applies only if this is the newest query, or else the definition, of its view or table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) replaces: Option<String>,
    /// The command is no statement, but this step of the replacement by the query that it names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) transition: Option<Transition>,
    /// The caller, if ACLs limit it. Its query decodes only the schemas that it may read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) submitter: Option<Identity>,
    /// The result of `CREATE VIEW`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) plain_view: Option<Arc<PlainView>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    Building,
    Publishing,
    Handover,
    Loading,
}

/// A step of a replacement. The numbers are the offset of a claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Transition {
    CaughtUp,
    /// A server starts to publish, which voids the steps of earlier publishers.
    Claim,
    HandOver(usize),
    Complete(usize),
}

/// A replacement that is not complete.
#[derive(Debug, Clone)]
pub(crate) struct Replacement {
    pub(crate) stage: Stage,
    /// The id of the old query.
    pub(crate) replaced: Arc<str>,
    /// The new view, on its own topic.
    pub(crate) view: Source,
    pub(crate) has_new_key: bool,
    pub(crate) properties: Properties,
    definition: Definition,
    claim: Option<usize>,
}

impl Session {
    /// Returns the submitter of the statement that has defined a view or table, if ACLs limit that caller.
    pub(crate) fn submitter_of(&self, name: &str) -> Option<Identity> {
        match self.newest_query(name) {
            Some((_, started)) => started.submitter.clone(),
            None => self.definition(name)?.submitter.clone(),
        }
    }

    /// Runs a refresh with the permissions of the view's or table's submitter, and not with those of the caller.
    pub(super) fn for_submitter_of(
        &mut self,
        name: &Arc<str>,
        refresh: fn(&mut Self, &Arc<str>) -> Result<(), AnalysisError>,
    ) -> Result<(), AnalysisError> {
        self.details.submitter = self.submitter_of(name);
        refresh(self, name)
    }

    pub(crate) fn with_service(self, service: &str) -> Self {
        Self { service: Some(service.into()), ..self }
    }

    pub(crate) fn set_details(&mut self, details: CommandDetails) {
        self.details = details;
    }

    /// Returns the unfinished replacements and their queries.
    pub(crate) fn replacements(&self) -> impl Iterator<Item = (&Arc<str>, &StartedQuery, &Replacement)> {
        self.queries.iter().filter_map(|(id, started)| Some((id, started, started.replacement.as_ref()?)))
    }

    /// Returns the unfinished replacement of a view, with the id of its query.
    pub(crate) fn replacement_of(&self, name: &str) -> Option<(&Arc<str>, &Replacement)> {
        let mut all = self.replacements().map(|(id, _, replacement)| (id, replacement));
        all.find(|(_, replacement)| *replacement.view.name == *name && replacement.stage != Stage::Loading)
    }

    /// Returns a source of a query that is being replaced.
    pub(crate) fn replaced_source<'a>(&self, started: &'a StartedQuery) -> Option<&'a Arc<str>> {
        started.query.sources.iter().find(|name| self.replacement_of(name).is_some())
    }

    /// Returns the query that answers pull queries on a view or a source table.
    pub(crate) fn serving_query(&self, name: &str) -> Option<(&Arc<str>, &StartedQuery)> {
        self.queries.iter().find(|(_, started)| {
            *started.query.sink.name == *name && started.stage() != Some(Stage::Building)
        })
    }

    /// Returns the catalog as it will be once all replacements are complete.
    pub(crate) fn future_catalog(&self) -> Catalog {
        let mut catalog = self.catalog.clone();
        self.replacements().for_each(|(_, _, replacement)| catalog.put(replacement.view.clone()));
        catalog
    }

    /// A ksqlDB query cannot follow a change of columns, so it must start with the final ones.
    pub(super) fn check_not_replaced(&self, planned: &PersistentQuery) -> Result<(), AnalysisError> {
        match planned.sources.iter().find(|name| self.replacement_of(name).is_some()) {
            Some(name) => Err(still_replaced(name)),
            None => Ok(()),
        }
    }

    /// Returns the newest `CREATE` statement of a view, with its text.
    pub(super) fn view_statement(&self, name: &str) -> Result<(CreateView, Arc<str>), AnalysisError> {
        let pending = self.replacement_of(name).map(|(_, replacement)| &replacement.definition);
        let text = pending.or(self.definitions.get(name)).map(|definition| Arc::clone(&definition.text));
        let text = text.ok_or_else(|| {
            AnalysisError::new(format!("{name} does not exist.{}", self.catalog.suggestion(name)))
        })?;
        match self.parse_stored(&text)? {
            Statement::CreateView(create) => Ok((create, text)),
            _ => Err(AnalysisError::new(format!(
                "{name} is not a materialized view; a table is refreshed with ALTER TABLE .. REFRESH"
            ))),
        }
    }

    fn parse_stored(&self, text: &str) -> Result<Statement, AnalysisError> {
        let parsed = parse(text, &|name| self.catalog.kind(name).cloned());
        let parsed = parsed.map_err(|error| AnalysisError::new(error.to_string()))?.pop();
        parsed.map(|parsed| parsed.statement).ok_or_else(|| AnalysisError::new("There is no statement"))
    }

    /// Returns what identifies the current state of a view or table, for [`CommandDetails::replaces`].
    pub(crate) fn revision(&self, name: &str) -> String {
        let query = self.newest_query(name).map(|(id, _)| id.to_string());
        query.or_else(|| Some(self.definitions.get(name)?.text.to_string())).unwrap_or_default()
    }

    /// Several servers may have started the same automatic refresh.
    fn is_repeated(&self, name: &str) -> bool {
        self.details.replaces.as_ref().is_some_and(|revision| *revision != self.revision(name))
    }

    pub(super) fn refresh_view(&mut self, name: &Arc<str>) -> Result<(), AnalysisError> {
        let stored = self.stored_plan.take();
        if self.is_repeated(name) {
            return Ok(());
        }
        let (create, text) = self.view_statement(name)?;
        // Positions refer to the text of the definition.
        self.replace_view(&create, &text, stored, true).map_err(|error| AnalysisError::new(error.message))
    }

    /// Starts the replacement of a view, which cancels an earlier one that is still building. Unless it `is_forced`, an
    /// unchanged view keeps its query.
    pub(super) fn replace_view(
        &mut self,
        create: &CreateView,
        text: &Arc<str>,
        stored: Option<Arc<ViewPlan>>,
        is_forced: bool,
    ) -> Result<(), AnalysisError> {
        let name = &create.name;
        let is_new = stored.is_none();
        let plan_anew = || if is_forced { self.plan_again(create) } else { self.plan(create) };
        let plan = stored.map_or_else(|| plan_anew().map(Arc::new), Ok)?;
        let query = self.view_query(create, Arc::new(plan.with_stored_rows()))?;
        let query = View::with_indexes(query, self.indexes_of(name));
        let definition = definition_of(text, &plan);
        let is_same = |started: &StartedQuery| {
            let view =
                started.replacement.as_ref().map_or(&started.query.sink, |replacement| &replacement.view);
            let has_same_plan = View::of(&started.query.plan)
                .is_some_and(|view| view.plan.with_stored_rows() == plan.with_stored_rows());
            has_same_plan && *view == query.sink && !is_forced
        };
        let pending = self.replacement_of(name).map(|(id, replacement)| (Arc::clone(id), replacement.stage));
        match &pending {
            Some((id, _)) if is_same(&self.queries[id]) => return Ok(()),
            Some((_, Stage::Publishing | Stage::Handover)) => return Err(still_replaced(name)),
            _ => {}
        }
        let (replaced, old) = self.serving_query(name).ok_or_else(|| still_replaced(name))?;
        check_replaceable(&old.query.sink, &query.sink)?;
        self.check_no_cycle(&query)?;
        let is_paused = old.is_paused;
        let replacement = Replacement {
            stage: Stage::Building,
            replaced: Arc::clone(replaced),
            has_new_key: !old.query.sink.has_key_of(&query.sink),
            view: query.sink.clone(),
            properties: create.properties.clone(),
            definition,
            claim: None,
        };
        if is_same(old) {
            self.put(replacement.view, replacement.definition);
        } else {
            self.start_replacement(query, replacement, is_paused, is_new)?;
        }
        if let Some((id, _)) = pending {
            Arc::make_mut(&mut self.queries).remove(&id);
        }
        Ok(())
    }

    fn start_replacement(
        &mut self,
        mut query: PersistentQuery,
        replacement: Replacement,
        is_paused: bool,
        is_new: bool,
    ) -> Result<(), AnalysisError> {
        let id = self.view_id(&query.sink.name);
        let text = Arc::clone(&replacement.definition.text);
        let Some(service) = &self.service else {
            // Without a server, nothing runs beside the new query.
            self.start_view(query, &text, is_new)?;
            Arc::make_mut(&mut self.queries).remove(&replacement.replaced);
            self.put(replacement.view, replacement.definition);
            return Ok(());
        };
        query.sink.topic.name = format!("{}-staging-topic", application_id(service, &id)).into();
        self.start_view(query, &text, is_new)?;
        if let Some(started) = Arc::make_mut(&mut self.queries).get_mut(&*id) {
            started.is_paused = is_paused;
            started.is_successor = true;
            started.replacement = Some(replacement);
        }
        Ok(())
    }

    /// Gives a table of change events the definition in the command's details, and loads it again.
    pub(super) fn refresh_table(&mut self, name: &Arc<str>) -> Result<(), AnalysisError> {
        if self.is_repeated(name) {
            return Ok(());
        }
        self.catalog.source(name).ok_or_else(|| {
            AnalysisError::new(format!("{name} does not exist.{}", self.catalog.suggestion(name)))
        })?;
        let needs_server = || AnalysisError::new("This statement needs a server");
        let text: Arc<str> = self.details.definition.as_deref().ok_or_else(needs_server)?.into();
        let Statement::CreateSource(mut create) = self.parse_stored(&text)? else {
            return Err(needs_server());
        };
        create.origin = self.details.origin;
        let mut others = self.catalog.clone();
        others.remove(name);
        let table =
            define(&create, &others, &self.defaults).map_err(|error| AnalysisError::new(error.message))?;
        let definition = Definition::declared(&create, &text, self.details.submitter.clone());
        let old = self.serving_query(name).filter(|(_, old)| old.only_materializes);
        if let Some((replaced, is_paused)) = old.map(|(id, old)| (Arc::clone(id), old.is_paused)) {
            let id = format!("CST_{name}_{}", self.executed);
            self.start(&id, materialized_source(&table, &self.defaults)?, &text)?;
            let queries = Arc::make_mut(&mut self.queries);
            queries.remove(&replaced);
            if let Some(started) = queries.get_mut(&*id) {
                started.is_paused = is_paused;
                started.is_successor = true;
                started.replacement = Some(Replacement {
                    stage: Stage::Loading,
                    replaced,
                    view: table.clone(),
                    has_new_key: false,
                    properties: Properties::new(),
                    definition: definition.clone(),
                    claim: None,
                });
            }
        }
        self.put(table, definition);
        Ok(())
    }

    /// Applies a step to the replacement by the query `id`. A repeated or outdated step has no effect.
    pub(crate) fn advance(&mut self, id: &str, transition: Transition) {
        let queries = Arc::make_mut(&mut self.queries);
        let Some(started) = queries.get_mut(id) else { return };
        let Some(replacement) = &mut started.replacement else { return };
        match (replacement.stage, transition) {
            (Stage::Loading, Transition::CaughtUp) => started.replacement = None,
            (Stage::Building, Transition::CaughtUp) if !started.is_paused => {
                replacement.stage = Stage::Publishing;
                let Replacement { replaced, view, definition, .. } = replacement.clone();
                queries.remove(&replaced);
                self.put(view, definition);
            }
            (Stage::Publishing | Stage::Handover, Transition::Claim) => {
                replacement.claim = Some(self.executed)
            }
            (Stage::Publishing, Transition::HandOver(claim)) if replacement.claim == Some(claim) => {
                replacement.stage = Stage::Handover;
            }
            (Stage::Handover, Transition::Complete(claim)) if replacement.claim == Some(claim) => {
                started.query = Arc::new(PersistentQuery {
                    sink: replacement.view.clone(),
                    ..PersistentQuery::clone(&started.query)
                });
                Arc::make_mut(&mut started.origin).topic_ids.extend(self.origin.topic_ids.clone());
                started.replacement = None;
            }
            _ => {}
        }
    }
}

impl Replacement {
    pub(crate) fn is_claimed_by(&self, claim: usize) -> bool {
        self.claim == Some(claim)
    }
}

pub(super) fn still_replaced(name: &str) -> AnalysisError {
    AnalysisError::new(format!(
        "{name} is being replaced; repeat the statement when SHOW MATERIALIZED VIEWS no longer shows REPLACING"
    ))
}

/// The readers of a view's topic must be able to continue.
fn check_replaceable(old: &Source, new: &Source) -> Result<(), AnalysisError> {
    let storage = |view: &Source| {
        let topic = &view.topic;
        format!(
            "KAFKA_TOPIC='{}', KEY_FORMAT='{}', VALUE_FORMAT='{}'",
            topic.name, topic.key.info.name, topic.value.info.name
        )
    };
    if storage(old) == storage(new) {
        return Ok(());
    }
    Err(AnalysisError::new(format!(
        "The topic and the formats of {} cannot be replaced. Write WITH ({}), or drop the view and create it again.",
        old.name,
        storage(old)
    )))
}
