//! The catalog as one statement of one caller sees it.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::catalog::PlainView;
use tidemill_sql_ksql::parser::token_texts;
use tidemill_sql_standard::Parameter;
use tidemill_sql_views::ViewIndex;

use super::super::session::{ClientToken, Login, Session};
use super::super::settings::Settings;
use super::definitions::{SYSTEM_TABLES, SystemTable};
use super::relations::{Relation, RelationKind, Schema};
use super::{functions, information_schema, pg_catalog};
use crate::server::{Caller, MemoryTable, QueryScope, Request};

/// The only role is that of the caller, who owns every object.
pub(super) const ROLE_OID: u32 = 10;
/// The only database has the name that the client has connected to.
pub(super) const DATABASE_OID: u32 = 5;

pub(in crate::postgres) struct SystemCatalog {
    state: Arc<crate::session::Session>,
    pub(super) caller: Caller,
    pub(super) login: Arc<Login>,
    pub(super) settings: Arc<Mutex<Settings>>,
    pub(super) client_token: ClientToken,
    /// That of the connection, which decides the types of the columns.
    pub(super) dialect: Dialect,
    relations: OnceLock<Vec<Relation>>,
}

impl SystemCatalog {
    pub(in crate::postgres) fn new(session: &Session, request: &Request) -> Self {
        Self {
            state: session.server.instance.commands.current(),
            caller: request.caller.clone(),
            login: Arc::clone(&session.login),
            settings: Arc::clone(&session.settings),
            client_token: request.client_token.clone(),
            dialect: session.dialect(),
            relations: OnceLock::new(),
        }
    }

    /// No row is computed unless the query reads its table.
    pub(in crate::postgres) fn into_scope(self, parameters: Vec<Parameter>, has_schema: bool) -> QueryScope {
        let catalog = Arc::new(self);
        QueryScope {
            parameters,
            needs_schemas: !has_schema && !catalog.searches(Schema::Public),
            functions: functions::all(&catalog).into(),
            tables: Some(Arc::new(move |name| catalog.table(name).map(Arc::new))),
        }
    }

    fn table(&self, name: &str) -> Option<MemoryTable> {
        let table = SystemTable::named(name)?;
        let rows = match table.schema {
            Schema::Information => information_schema::rows(self, &table.name),
            _ => pg_catalog::rows(self, &table.name),
        };
        Some(table.with_rows(&rows))
    }

    /// Returns whether the objects of a schema can be named without it.
    pub(super) fn searches(&self, schema: Schema) -> bool {
        match schema {
            Schema::PgCatalog => true,
            Schema::Public => self.settings.lock().searches_public(),
            Schema::Information => false,
        }
    }

    /// Returns the topics from which the rows of a stream, table or view come.
    pub(super) fn topics_of(&self, name: &str) -> Vec<&str> {
        let catalog = self.state.catalog();
        let views = catalog.plain_views_behind([name]);
        let names = views.iter().flat_map(|view| &view.reads).map(|read| &**read).chain([name]);
        names.filter_map(|name| catalog.source(name)).map(|source| &*source.topic.name).collect()
    }

    /// Returns the system tables, and the relations whose topics the caller may describe. Indexes are within their tables.
    pub(super) fn relations(&self) -> &[Relation] {
        self.relations.get_or_init(|| {
            let catalog = self.state.catalog();
            let is_visible =
                |name: &str| self.topics_of(name).into_iter().all(|topic| self.caller.may_describe(topic));
            let sources = catalog.sources().filter(|source| is_visible(&source.name));
            let views = catalog.plain_views().filter(|view| is_visible(&view.name));
            let mut all: Vec<Relation> = SYSTEM_TABLES.iter().map(Relation::of_system_table).collect();
            all.extend(sources.map(|source| Relation::of_source(source, self.dialect)));
            all.extend(views.map(|view| Relation::of_view(view, self.dialect)));
            all
        })
    }

    /// Returns the rows of `pg_class`.
    pub(super) fn classes(&self) -> impl Iterator<Item = &Relation> {
        self.relations().iter().flat_map(|relation| [Some(relation), relation.key.as_deref()]).flatten()
    }

    pub(super) fn class(&self, oid: u32) -> Option<&Relation> {
        self.classes().find(|relation| relation.oid == oid)
    }

    pub(super) fn of_kind(&self, kind: RelationKind) -> impl Iterator<Item = &Relation> {
        self.relations().iter().filter(move |relation| relation.kind == kind)
    }

    /// Returns each table that has a primary key, with the index of that key.
    pub(super) fn keys(&self) -> impl Iterator<Item = (&Relation, &Relation)> {
        self.relations().iter().filter_map(|table| Some((table, table.key.as_deref()?)))
    }

    /// Returns the indexes that `CREATE INDEX` has added to a materialized view.
    pub(super) fn indexes_of(&self, view: &Relation) -> &[ViewIndex] {
        self.state.indexes_of(&view.catalog_name)
    }

    /// Returns the query of a view, as its author has written it.
    pub(super) fn view_query(&self, relation: &Relation) -> Option<String> {
        let name = &relation.catalog_name;
        let statement = match relation.kind {
            RelationKind::View => self
                .state
                .catalog()
                .plain_view(name)
                .map(|view: &Arc<PlainView>| view.statement.to_string())?,
            RelationKind::MaterializedView => self.state.definition(name)?.statement(),
            RelationKind::Table | RelationKind::Index => return None,
        };
        let (start, _) =
            token_texts(&statement).into_iter().find(|(_, token)| token.eq_ignore_ascii_case("AS"))?;
        Some(format!(" {};", statement[start + "AS".len()..].trim().trim_end_matches(';')))
    }
}
