//! Executes `CREATE VIEW`, `ALTER VIEW` and `DROP VIEW`.
//!
//! Invariant: no view reads itself. Everything that a plain view reads exists, unless it is a view that was renamed.

use std::sync::Arc;

use tidemill_sql_ksql::ast::CreateView;
use tidemill_sql_ksql::catalog::PlainView;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_views::{PlanningScope, View, plain_view};

use super::{Session, StartedQuery};

impl StartedQuery {
    /// Returns whether the plan has inlined a plain view.
    pub(super) fn reads_plain_view(&self, name: &str) -> bool {
        View::of(&self.query.plan).is_some_and(|view| view.plan.plain_views.contains_key(name))
    }
}

/// As in Postgres, a new definition may only append columns, so that the readers of a view stay valid.
fn check_replacement(old: &PlainView, new: &PlainView) -> Result<(), AnalysisError> {
    if old.dialect != new.dialect {
        let own = old.dialect.name();
        return Err(AnalysisError::new(format!(
            "Cannot replace view {}, which has the {own} dialect; SET 'tidemill.dialect' = '{own}', or drop the view first.",
            old.name
        )));
    }
    let changed =
        old.columns.iter().enumerate().find(|(position, column)| new.columns.get(*position) != Some(column));
    let Some((_, column)) = changed else { return Ok(()) };
    Err(AnalysisError::new(format!(
        "Cannot replace view {}: its column {} {} must keep its position, name and type. Append columns, or drop the view first.",
        old.name, column.name, column.kind
    )))
}

impl Session {
    pub(super) fn create_plain_view(
        &mut self,
        create: &CreateView,
        text: &Arc<str>,
    ) -> Result<(), AnalysisError> {
        let name = &create.name;
        let existing = self.catalog.plain_view(name).cloned();
        if self.catalog.source(name).is_some() || (existing.is_some() && !create.or_replace) {
            let message = format!(
                "Cannot add view '{name}': a stream, table or view with the same name already exists"
            );
            return if create.if_not_exists { Ok(()) } else { Err(AnalysisError::at(create.span, message)) };
        }
        let view = match self.details.plain_view.take() {
            Some(stored) => stored,
            None => {
                let catalog = &self.future_catalog();
                let scope =
                    PlanningScope { catalog, functions: &self.functions, settings: self.query_settings() };
                Arc::new(plain_view(create, text, scope)?)
            }
        };
        // Another server may have changed the catalog between the planning and the command.
        let is_missing =
            |read: &&Arc<str>| self.catalog.source(read).is_none() && self.catalog.plain_view(read).is_none();
        if let Some(read) = view.reads.iter().find(is_missing) {
            return Err(AnalysisError::new(format!("{read} does not exist.")));
        }
        self.check_no_cycle_through(&view)?;
        if let Some(existing) = existing {
            check_replacement(&existing, &view)?;
        }
        self.catalog.put_plain_view(view);
        Ok(())
    }

    /// The readers of the view keep the old name, so that another view can take its place.
    pub(super) fn rename_plain_view(
        &mut self,
        name: &Arc<str>,
        new_name: &Arc<str>,
    ) -> Result<(), AnalysisError> {
        let Some(view) = self.catalog.plain_view(name) else {
            return Err(AnalysisError::new(match self.catalog.source(name) {
                Some(_) => format!("Renaming {name} is not supported; only a plain view can be renamed."),
                None => format!("View {name} does not exist.{}", self.catalog.suggestion(name)),
            }));
        };
        if self.catalog.source(new_name).is_some() || self.catalog.plain_view(new_name).is_some() {
            return Err(AnalysisError::new(format!(
                "Cannot rename view {name} to {new_name}: a stream, table or view with the same name already exists"
            )));
        }
        let renamed = view.renamed(new_name);
        self.check_no_cycle_through(&renamed)?;
        self.catalog.remove_plain_view(name);
        self.catalog.put_plain_view(Arc::new(renamed));
        Ok(())
    }

    /// Returns the warning for the views that name a view which is about to be renamed.
    pub(super) fn rename_consequence(&self, name: &Arc<str>) -> Option<String> {
        let readers = self.views_reading(name);
        (!readers.is_empty()).then(|| {
            format!(
                "These views still read the name {name}, and do not follow the renamed view: {}. They fail or are outdated until \
                 a view has that name again.",
                readers.join(", ")
            )
        })
    }

    fn views_reading(&self, name: &Arc<str>) -> Vec<&str> {
        let plain =
            self.catalog.plain_views().filter(|view| view.reads.contains(name)).map(|view| &*view.name);
        let materialized = self.queries.values().filter(|started| started.reads_plain_view(name));
        plain.chain(materialized.map(|started| &*started.query.sink.name)).collect()
    }

    fn check_no_cycle_through(&self, new: &PlainView) -> Result<(), AnalysisError> {
        let name = &new.name;
        let behind = self.catalog.plain_views_behind(new.reads.iter().map(|read| &**read));
        let sources = behind.iter().flat_map(|view| &view.reads).chain(&new.reads);
        let upstream = self.upstream_of(sources.collect());
        let is_reader = |source: &Arc<str>| {
            self.newest_query(source).is_some_and(|(_, started)| started.reads_plain_view(name))
        };
        if upstream.iter().any(|source| *source == name || is_reader(source)) {
            return Err(AnalysisError::new(format!(
                "{name} cannot read itself, directly or through another view"
            )));
        }
        Ok(())
    }

    pub(super) fn drop_plain_view(&mut self, name: &Arc<str>, if_exists: bool) -> Result<(), AnalysisError> {
        if self.catalog.plain_view(name).is_some() {
            self.check_no_view_reads(name)?;
            self.catalog.remove_plain_view(name);
            return Ok(());
        }
        match self.catalog.source(name) {
            Some(source) if source.is_view() => {
                Err(AnalysisError::new(format!("{name} is a materialized view; use DROP MATERIALIZED VIEW")))
            }
            Some(_) => {
                Err(AnalysisError::new(format!("{name} is not a view; use DROP STREAM or DROP TABLE")))
            }
            None if if_exists => Ok(()),
            None => Err(AnalysisError::new(format!(
                "View {name} does not exist.{}",
                self.catalog.suggestion(name)
            ))),
        }
    }

    /// Rejects the removal of something that a plain view reads, or that a materialized view has inlined.
    pub(super) fn check_no_view_reads(&self, name: &Arc<str>) -> Result<(), AnalysisError> {
        let readers = self.views_reading(name);
        if readers.is_empty() {
            return Ok(());
        }
        Err(AnalysisError::new(format!(
            "Cannot drop {name}, because these views read it: {}. To drop them too, add CASCADE.",
            readers.join(", ")
        )))
    }

    /// Rejects a new stream, table or materialized view with the name of a plain view.
    pub(super) fn check_no_plain_view(&self, name: &str) -> Result<(), AnalysisError> {
        match self.catalog.plain_view(name) {
            Some(_) => Err(AnalysisError::new(format!(
                "{name} already exists as a plain view; remove it with DROP VIEW"
            ))),
            None => Ok(()),
        }
    }

    /// Returns a plain view whose definition differs from the one that a query has inlined.
    pub(super) fn changed_plain_view<'a>(&self, started: &'a StartedQuery) -> Option<&'a Arc<str>> {
        let is_current = |name: &str, text: &str| {
            self.catalog.plain_view(name).is_some_and(|view| *view.common_table == *text)
        };
        let mut inlined = View::of(&started.query.plan)?.plan.plain_views.iter();
        inlined.find(|(name, text)| !is_current(name, text)).map(|(name, _)| name)
    }

    /// Returns the note about the materialized views that must follow a new definition of a plain view.
    pub(super) fn plain_view_consequence(&self, name: &str) -> Option<String> {
        let readers = self.queries.values().filter(|started| started.reads_plain_view(name));
        let readers: Vec<&str> = readers.map(|started| &*started.query.sink.name).collect();
        (!readers.is_empty()).then(|| {
            format!(
                "These materialized views read {name}, and are refreshed if its query has changed: {}. SHOW MATERIALIZED VIEWS \
                 shows the progress, or why one stays outdated.",
                readers.join(", ")
            )
        })
    }
}
