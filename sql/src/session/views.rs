//! Executes `CREATE MATERIALIZED VIEW`, and suggests a view for a query that ksqlDB's rules reject.

use std::sync::{Arc, Weak};

use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::ast::{CreateView, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::{continuous_queries, parse};
use tidemill_sql_standard::{PlanningBudget, QuerySettings, StandardQuery};
use tidemill_sql_views::PlanningScope;
use tidemill_sql_views::View;
use tidemill_sql_views::plan::{Execution, ViewPlan};
use tidemill_sql_views::{view_plan, view_query};

use super::definitions::Definition;
use super::{Session, StartedQuery};

/// Returns the partition count of a topic that exists.
pub(crate) type PartitionCounts = Arc<dyn Fn(&str) -> Option<i32> + Send + Sync>;

const HINT: &str =
    "A materialized view may run this query: CREATE MATERIALIZED VIEW name AS SELECT ..., without EMIT.";

pub(super) fn definition_of(text: &Arc<str>, plan: &ViewPlan) -> Definition {
    Definition {
        text: Arc::clone(text),
        is_of_query: true,
        partitions: Some(plan.partitions),
        requested_topic: None,
        declaration: None,
        submitter: None,
    }
}

impl Session {
    /// Makes views use the actual partition counts instead of the declared ones.
    pub(crate) fn with_partition_counts(self, counts: PartitionCounts) -> Self {
        Self { partition_counts: Some(counts), ..self }
    }

    /// Makes the planning of a view fail once `client` has no strong reference.
    pub(crate) fn with_client(self, client: Option<Weak<()>>) -> Self {
        Self { client, ..self }
    }

    /// Sets the plan that was stored with the next statement.
    pub(crate) fn set_stored_plan(&mut self, plan: Option<Arc<ViewPlan>>) {
        self.stored_plan = plan;
    }

    /// Returns the newest query of a view.
    pub(crate) fn newest_query(&self, name: &str) -> Option<(&Arc<str>, &StartedQuery)> {
        self.queries
            .iter()
            .filter(|(_, started)| *started.query.sink.name == *name)
            .max_by_key(|(_, started)| started.order)
    }

    /// Returns the newest plan of a view.
    pub(crate) fn plan_of(&self, name: &str) -> Option<&Arc<ViewPlan>> {
        View::of(&self.newest_query(name)?.1.query.plan).map(|view| &view.plan)
    }

    /// Plans a view against the columns that its sources will have once their replacements are complete.
    pub(super) fn plan(&self, create: &CreateView) -> Result<ViewPlan, AnalysisError> {
        self.plan_with(create, self.query_settings(), Execution::Epochs)
    }

    /// Plans the refresh of a view, which keeps its settings and its execution.
    pub(super) fn plan_again(&self, create: &CreateView) -> Result<ViewPlan, AnalysisError> {
        let execution = self.plan_of(&create.name).map_or(Execution::Epochs, |plan| plan.execution);
        self.plan_with(create, self.settings_of(&create.name), execution)
    }

    fn plan_with(
        &self,
        create: &CreateView,
        settings: QuerySettings,
        execution: Execution,
    ) -> Result<ViewPlan, AnalysisError> {
        let partitions = |source: &Source| {
            let actual = self.partition_counts.as_ref().and_then(|count| count(&source.topic.name));
            actual.or_else(|| self.definitions.get(&source.name)?.partitions).unwrap_or(1)
        };
        let budget = PlanningBudget::start(self.client.clone());
        let scope = PlanningScope { catalog: &self.future_catalog(), functions: &self.functions, settings };
        view_plan(create, scope, execution, &partitions, &budget)
    }

    pub(crate) fn query_settings(&self) -> QuerySettings {
        QuerySettings::of(self.properties())
    }

    /// Returns the settings of the statements that have the `postgres` dialect in any session.
    pub(crate) fn query_settings_for_postgres(&self) -> QuerySettings {
        QuerySettings {
            dialect: Dialect::Postgres,
            time_zone: self.properties().get(Dialect::TIME_ZONE).cloned(),
        }
    }

    /// Returns the settings that a view was created with. A refresh keeps them.
    pub(super) fn settings_of(&self, name: &str) -> QuerySettings {
        self.plan_of(name).map(|plan| plan.settings.clone()).unwrap_or_default()
    }

    pub(super) fn create_view(&mut self, create: &CreateView, text: &Arc<str>) -> Result<(), AnalysisError> {
        let name = &create.name;
        let stored = self.stored_plan.take();
        match self.catalog.source(name) {
            Some(existing) if create.or_replace && existing.is_view() => {
                return self.replace_view(create, text, stored, false);
            }
            Some(_) if create.if_not_exists => return Ok(()),
            Some(_) => {
                let message = format!(
                    "Cannot add materialized view '{name}': a stream, table or view with the same name already exists"
                );
                return Err(AnalysisError::at(create.span, message));
            }
            None => {}
        }
        let is_new = stored.is_none();
        let plan = stored.map_or_else(|| self.plan(create).map(Arc::new), Ok)?;
        let definition = definition_of(text, &plan);
        let query = self.view_query(create, plan)?;
        let sink = query.sink.clone();
        self.start_view(query, text, is_new)?;
        self.put(sink, definition);
        Ok(())
    }

    pub(super) fn view_query(
        &self,
        create: &CreateView,
        plan: Arc<ViewPlan>,
    ) -> Result<PersistentQuery, AnalysisError> {
        let query = view_query(create, plan, &self.future_catalog(), &self.functions, &self.defaults)?;
        self.check_exact_types(&query)?;
        self.check_not_rebuilding(&query).map(|()| query)
    }

    /// Returns the id for the query of a view that the current statement starts.
    pub(super) fn view_id(&self, name: &str) -> String {
        format!("VIEW_{name}_{}", self.executed)
    }

    pub(super) fn start_view(
        &mut self,
        query: PersistentQuery,
        text: &Arc<str>,
        is_new: bool,
    ) -> Result<(), AnalysisError> {
        let id = self.view_id(&query.sink.name);
        if is_new {
            return self.start(&id, query, text);
        }
        // A stored view that cannot run, for lack of a user's function for example, must keep its name and its state.
        self.register(&id, query, text);
        Ok(())
    }

    /// Returns a hint if a script has a continuous query that fails as ksqlDB's, but is valid for a view.
    pub(crate) fn view_hint(&self, text: &str) -> Option<&'static str> {
        let types = |name: &str| self.catalog.kind(name).cloned();
        let statements = continuous_queries(text);
        let unparsed = statements.iter().find(|(statement, _)| parse(statement, &types).is_err());
        let (_, query) = unparsed.or(statements.first().filter(|_| statements.len() == 1))?;
        let sources = StandardQuery::read(&format!("{query};"), self.query_settings()).ok()?.sources;
        // The script may create the sources first.
        if unparsed.is_some()
            && statements.len() == 1
            && text.matches(';').count() > 1
            && sources.iter().any(|name| self.catalog.source(name).is_none())
        {
            return Some(HINT);
        }
        let Statement::CreateView(create) =
            parse(&format!("CREATE MATERIALIZED VIEW V AS {query};"), &types).ok()?.pop()?.statement
        else {
            return None;
        };
        self.plan(&create).ok().map(|_| HINT)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tidemill_sql_ksql::engine::Tally;
    use tidemill_sql_views::LAST_EARLIER_VERSION;

    use super::*;

    #[test]
    fn only_an_earlier_view_of_a_table_with_a_time_in_its_value_warns_of_skipped_tombstones() {
        for (column, version, warns) in [
            ("v", LAST_EARLIER_VERSION, true),
            ("k", LAST_EARLIER_VERSION, false),
            ("v", LAST_EARLIER_VERSION + 1, false),
        ] {
            let mut session = Session::new(&BTreeMap::new());
            let table = format!(
                "CREATE TABLE t (k BIGINT PRIMARY KEY, v BIGINT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', TIMESTAMP='{column}');"
            );
            session.execute(&format!("{table} CREATE MATERIALIZED VIEW w AS SELECT k FROM t;")).unwrap();
            let mut view = View::of(&session.started().values().next().unwrap().query.plan).unwrap().clone();
            Arc::make_mut(&mut view.plan).version = version;
            let tally = Tally::default();
            view.warn_of_skipped_tombstones(&tally);
            assert_eq!(tally.notes().concat().contains("were never deleted"), warns, "{column} {version}");
        }
    }

    #[test]
    fn a_stored_view_over_two_sources_of_one_topic_warns_if_it_may_be_wrong() {
        let mut session = Session::new(&BTreeMap::new());
        session
            .execute(
                "CREATE TABLE t (k INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON');
                 CREATE STREAM s (k INT KEY, v INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON');
                 CREATE STREAM other (k INT KEY, w INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON');
                 CREATE MATERIALIZED VIEW w AS SELECT t.v FROM s JOIN t ON s.k = t.k;",
            )
            .unwrap();
        let warnings = |view: &View| {
            let tally = Tally::default();
            view.warn_of_shared_topics(&tally);
            tally.notes().concat()
        };
        let mut view = View::of(&session.started().values().next().unwrap().query.plan).unwrap().clone();
        assert_eq!(warnings(&view), "");
        Arc::make_mut(&mut view.plan).version = LAST_EARLIER_VERSION;
        assert!(warnings(&view).contains("REFRESH MATERIALIZED VIEW"));
        view.sources.insert("S".into(), Arc::clone(session.catalog().source("OTHER").unwrap()));
        assert!(warnings(&view).contains("with different columns"));
    }
}
