//! Executes statements against an in-memory catalog and builds the topologies of their queries. Needs no
//! cluster.
//!
//! `definitions` creates, alters, rebuilds and drops streams and tables. `inference` and `subjects` connect them to a
//! Schema Registry. `views` creates materialized views, `replacements` replaces them and refreshes tables, and
//! `dependents` finds the queries that a change affects. `dialects` checks those that read exact types as ksqlDB's.
//! `plain_views` creates and drops the views without a stored result. `started_query` is the state of one query.

mod definitions;
mod dependents;
pub(crate) mod dialects;
#[cfg(test)]
mod golden_plans;
mod indexes;
mod inference;
mod plain_views;
mod replacements;
mod started_query;
mod subjects;
mod views;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};

use tidemill_registry_client::RegistryClient;
use tidemill_streams::Topology;

use self::definitions::Definition;
pub(crate) use self::inference::{declaration, property, property_text};
pub(crate) use self::replacements::{CommandDetails, Replacement, Stage, Transition};
pub(crate) use self::started_query::{
    INSERT_ID_PREFIX, LOST_RECORDS_ACTION, QueryOrigin, StartedQuery, application_id,
};
pub(crate) use self::subjects::{Registration, registry_of};
pub(crate) use self::views::PartitionCounts;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_ksql::analyzer::{Defaults, SinkTarget};
use tidemill_sql_ksql::ast::{
    CreateSource, CreateSourceAs, CreateView, Pause, SourceKind, Statement, name_suggestion,
};
use tidemill_sql_ksql::catalog::{Catalog, Source, WindowType};
use tidemill_sql_ksql::engine::{InsertedRecord, Insertion, SqlError, ValueCodec, insert, is_key, topology};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::{ParsedStatement, parse, substitute};
use tidemill_sql_standard::UserFunctions;

/// A stream or table, as ksqlDB describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceDescription {
    /// The name of the stream or table.
    pub name: String,
    /// Whether it is a table.
    pub is_table: bool,
    /// The schema in ksqlDB's notation, such as `` `ID` STRING KEY, `V` INTEGER ``.
    pub schema: String,
    /// The columns, key columns first.
    pub columns: Vec<ColumnDescription>,
    /// The backing topic.
    pub topic: String,
    /// The key format.
    pub key_format: String,
    /// The window type of windowed keys, and the window size in milliseconds. Session windows have no size.
    pub window: Option<(&'static str, Option<u64>)>,
    /// The value format.
    pub value_format: String,
    /// Whether it was declared with `CREATE SOURCE`, which forbids inserts.
    pub is_read_only: bool,
}

/// A column of a stream or table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnDescription {
    /// The column name.
    pub name: String,
    /// The SQL type, such as `ARRAY<STRING>`.
    pub kind: String,
    /// Whether it is a key column.
    pub is_key: bool,
}

/// A persistent query.
pub struct Query {
    /// The query ID, such as `CSAS_NAME_1`.
    pub id: String,
    /// The source topics.
    pub inputs: Vec<String>,
    /// The sink topic.
    pub output: String,
    /// The topology that executes the query.
    pub topology: Topology,
}

/// The result of a statement.
pub enum ExecutedStatement {
    /// The statement was applied to the session.
    Done,
    /// An `INSERT INTO .. VALUES` built this record, which the caller must produce.
    Inserted(InsertedRecord),
}

/// A catalog and its persistent queries, which statements modify. Clones are cheap, because they share
/// unchanged data.
#[derive(Default, Clone)]
pub struct Session {
    catalog: Catalog,
    functions: UserFunctions,
    defaults: Defaults,
    properties: Arc<BTreeMap<String, String>>,
    /// The definitions of streams and tables, by name.
    definitions: Arc<BTreeMap<Arc<str>, Definition>>,
    queries: Arc<BTreeMap<Arc<str>, StartedQuery>>,
    /// Properties set by `ALTER SYSTEM`.
    system: BTreeMap<String, String>,
    executed: usize,
    variables: HashMap<String, String>,
    partition_counts: Option<views::PartitionCounts>,
    stored_plan: Option<Arc<tidemill_sql_views::plan::ViewPlan>>,
    /// The origin of the queries that the next statement starts.
    origin: Arc<QueryOrigin>,
    /// What was stored beside the next statement.
    details: CommandDetails,
    /// `ksql.service.id`, if a server runs the queries.
    service: Option<Arc<str>>,
    /// The warning of the last `INSERT INTO .. VALUES`, until it is reported.
    pub(crate) insert_warning: Option<String>,
    /// The client for which views are planned. It has no strong reference once the client has left.
    client: Option<Weak<()>>,
}

impl Session {
    /// Creates a session with ksqlDB properties, such as `ksql.persistence.default.format.key` and
    /// `ksql.schema.registry.url`.
    #[must_use]
    pub fn new(properties: &BTreeMap<String, String>) -> Self {
        let registry = registry_of(properties).inspect_err(|error| tidemill_config::warn(error));
        Self::default().with_properties(properties).with_registry(registry.unwrap_or_default())
    }

    /// Adds a function for materialized views.
    #[must_use]
    pub fn with_function(mut self, function: crate::UserFunction) -> Self {
        self.functions.add(function);
        self
    }

    /// Sets the Schema Registry.
    pub(crate) fn with_registry(mut self, registry: Option<RegistryClient>) -> Self {
        self.defaults.registry = registry;
        self
    }

    /// Replaces the properties for subsequent statements.
    pub(crate) fn with_properties(self, properties: &BTreeMap<String, String>) -> Self {
        let defaults = Defaults { registry: self.defaults.registry.clone(), ..Defaults::of(properties) };
        Self { defaults, properties: Arc::new(properties.clone()), ..self }
    }

    /// Adds variables, overriding existing ones of the same name.
    pub(crate) fn with_variables(mut self, variables: &BTreeMap<String, String>) -> Self {
        self.variables.extend(variables.iter().map(|(name, value)| (name.clone(), value.clone())));
        self
    }

    /// Executes the statements in `text` in order, and returns the result of each.
    ///
    /// # Errors
    /// [`SqlError`] for the first statement that fails. Earlier statements stay applied.
    pub fn execute(&mut self, text: &str) -> Result<Vec<ExecutedStatement>, SqlError> {
        let (text, statements) = self.parsed(text)?;
        let (text, statements) =
            self.with_inferred_columns(text, statements, &|_| self.properties(), &|_| Ok::<_, SqlError>(()))?;
        statements.iter().map(|parsed| self.execute_checked(parsed, &text)).collect()
    }

    /// Executes one statement, unless the declared partition counts show that its joins are not
    /// co-partitioned, or the registry rejects its schemas.
    fn execute_checked(
        &mut self,
        parsed: &ParsedStatement,
        text: &str,
    ) -> Result<ExecutedStatement, SqlError> {
        if !matches!(
            parsed.statement,
            Statement::CreateSource(_)
                | Statement::CreateSourceAs(_)
                | Statement::CreateView(_)
                | Statement::InsertInto { .. }
        ) {
            let done = self.execute_parsed(parsed, text)?;
            if let Some(warning) = self.insert_warning.take() {
                tracing::warn!("{warning}");
            }
            return Ok(done);
        }
        let mut changed = self.clone();
        let done = changed.execute_parsed(parsed, text)?;
        changed.check_partitions(parsed, text, &|_| None)?;
        let registered =
            changed.registrations(parsed).and_then(|all| all.iter().try_for_each(Registration::register));
        registered.map_err(|error| SqlError::in_text(&error, text, &parsed.text))?;
        *self = changed;
        Ok(done)
    }

    /// Replays a previously accepted statement without checking its topics, and returns the parsed statement.
    ///
    /// # Errors
    /// As [`execute`](Self::execute).
    pub(crate) fn execute_again(&mut self, text: &str) -> Result<Statement, SqlError> {
        let (text, mut statements) = self.parsed(text)?;
        let mut parsed = statements.pop().ok_or_else(|| SqlError("There is no statement".to_owned()))?;
        if let Statement::CreateSource(create) = &mut parsed.statement {
            create.origin = self.details.origin;
        }
        self.execute_parsed(&parsed, &text)?;
        Ok(parsed.statement)
    }

    /// Substitutes variables and parses `text`. Returns the substituted text and its statements.
    ///
    /// # Errors
    /// [`SqlError`] if substitution or parsing fails.
    pub(crate) fn parsed(&self, text: &str) -> Result<(String, Vec<ParsedStatement>), SqlError> {
        let text = substitute(text, &self.variables).map_err(|error| SqlError(error.to_string()))?;
        let statements = parse(&text, &|name| self.catalog.kind(name).cloned());
        let statements = statements.map_err(|error| SqlError(error.to_string()))?;
        Ok((text, statements))
    }

    /// Executes one statement of `text`.
    ///
    /// # Errors
    /// [`SqlError`] if the statement fails, in which case the session is unchanged.
    pub(crate) fn execute_parsed(
        &mut self,
        parsed: &ParsedStatement,
        text: &str,
    ) -> Result<ExecutedStatement, SqlError> {
        let done = self.statement(parsed).map_err(|error| {
            // An error without a position points at the name that the statement refers to.
            SqlError::in_text(&error.or_at(parsed.subject), text, &parsed.text)
        })?;
        self.executed += 1;
        Ok(done)
    }

    /// Sets the sequence number of the next statement, which is part of query IDs.
    pub(crate) fn set_number(&mut self, number: usize) {
        self.executed = number;
    }

    pub(crate) fn set_origin(&mut self, origin: QueryOrigin) {
        self.origin = Arc::new(origin);
    }

    /// Executes one statement, and leaves it to the caller to format the position of an error.
    ///
    /// # Errors
    /// [`AnalysisError`] if the statement fails.
    pub(crate) fn statement(&mut self, parsed: &ParsedStatement) -> Result<ExecutedStatement, AnalysisError> {
        if let Statement::CreateSource(CreateSource { name, .. })
        | Statement::CreateSourceAs(CreateSourceAs { name, .. })
        | Statement::CreateView(CreateView { name, .. }) = &parsed.statement
        {
            self.check_no_plain_view(name)?;
        }
        match &parsed.statement {
            Statement::CreatePlainView(create) => self.create_plain_view(create, &parsed.text)?,
            Statement::CreateIndex(create) => self.create_index(create)?,
            Statement::DropIndex { name, if_exists } => self.drop_index(name, *if_exists)?,
            Statement::RenamePlainView { name, new_name } => self.rename_plain_view(name, new_name)?,
            Statement::CreateSource(create) => self.create(create, &parsed.text)?,
            Statement::CreateSourceAs(create) => self.create_as(create, &parsed.text)?,
            Statement::CreateView(create) => self.create_view(create, &parsed.text)?,
            Statement::InsertInto { target, target_span, properties, query } => {
                let target = SinkTarget { name: target, span: *target_span, created: None, properties };
                let query = self.planned(query, target)?;
                self.start(&format!("{INSERT_ID_PREFIX}{}", self.executed), query, &parsed.text)?;
            }
            Statement::InsertValues(values) => {
                let Insertion { record, warning } = insert(&self.catalog, values)?;
                self.insert_warning = warning;
                return Ok(ExecutedStatement::Inserted(record));
            }
            Statement::DropSource { .. } | Statement::DropPlainView { .. } => {
                self.drop_with_dependents(parsed)?
            }
            Statement::RefreshView(name) => self.for_submitter_of(name, Self::refresh_view)?,
            Statement::RefreshTable(name) => self.for_submitter_of(name, Self::refresh_table)?,
            Statement::AlterSource { kind, name, span, columns } => {
                let existing = self.alterable_source(*kind, name, *span)?;
                self.add_columns(&existing, columns, &parsed.text)?;
            }
            Statement::AlterSystem { name, value } => {
                self.system.insert(name.to_string(), value.to_string());
            }
            Statement::Terminate(id) => self.terminate(id.as_ref())?,
            Statement::Pause(pause) => self.pause(pause)?,
            Statement::CreateType { name, if_not_exists, kind } => {
                self.create_type(name, *if_not_exists, kind)?
            }
            Statement::DropType { name, if_exists } => {
                if self.catalog.remove_type(name).is_none() && !if_exists {
                    let meant = name_suggestion(name, self.catalog.types().map(|(known, _)| &**known));
                    return Err(AnalysisError::new(format!("Type {name} does not exist.{meant}")));
                }
            }
            Statement::DefineVariable { name, value } => {
                self.variables.insert(name.to_string(), value.to_string());
            }
            Statement::UndefineVariable(name) => drop(self.variables.remove(&**name)),
            _ => return Err(AnalysisError::new("This statement needs a server")),
        }
        Ok(ExecutedStatement::Done)
    }

    fn create_type(
        &mut self,
        name: &Arc<str>,
        if_not_exists: bool,
        kind: &SqlType,
    ) -> Result<(), AnalysisError> {
        match self.catalog.kind(name) {
            Some(known) if !if_not_exists => Err(AnalysisError::new(format!(
                "Cannot register custom type '{name}' since it is already registered with type: {known}"
            ))),
            Some(_) => Ok(()),
            None => {
                self.catalog.put_type(Arc::clone(name), kind.clone());
                Ok(())
            }
        }
    }

    fn terminate(&mut self, id: Option<&Arc<str>>) -> Result<(), AnalysisError> {
        let Some(id) = id else {
            Arc::make_mut(&mut self.queries)
                .retain(|_, started| started.only_materializes || started.query.sink.is_view());
            return Ok(());
        };
        let started = self.queries.get(id).ok_or_else(|| self.unknown_query(id))?;
        if started.only_materializes {
            let message = format!("Cannot terminate query '{id}' as it is linked to a source table.");
            return Err(AnalysisError::new(message));
        }
        if started.query.sink.is_view() && started.stage() != Some(Stage::Building) {
            let name = &started.query.sink.name;
            return Err(AnalysisError::new(format!(
                "Cannot terminate query '{id}', which maintains a view; use PAUSE, or DROP MATERIALIZED VIEW {name}"
            )));
        }
        Arc::make_mut(&mut self.queries).remove(id);
        Ok(())
    }

    fn pause(&mut self, pause: &Pause) -> Result<(), AnalysisError> {
        if let Some(id) = pause.query.as_ref().filter(|id| !self.queries.contains_key(*id)) {
            return Err(self.unknown_query(id));
        }
        let queries = Arc::make_mut(&mut self.queries).iter_mut();
        let meant = queries.filter(|(id, _)| pause.query.as_ref().is_none_or(|meant| meant == *id));
        for (_, started) in meant {
            if pause.resumes { started.resume(&self.properties) } else { started.is_paused = true }
        }
        Ok(())
    }

    fn unknown_query(&self, id: &str) -> AnalysisError {
        let meant = name_suggestion(id, self.queries.keys().map(|known| &**known));
        AnalysisError::new(format!("Unknown queryId: {id}.{meant}"))
    }

    /// Returns the functions that the embedding program has registered.
    pub(crate) fn functions(&self) -> &UserFunctions {
        &self.functions
    }

    /// Returns the catalog of streams, tables and types.
    pub(crate) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Returns the defaults for settings that a statement omits.
    pub(crate) fn defaults(&self) -> &Defaults {
        &self.defaults
    }

    /// Returns the current ksqlDB and Kafka Streams properties.
    pub(crate) fn properties(&self) -> &BTreeMap<String, String> {
        &self.properties
    }

    /// Returns the properties set by `ALTER SYSTEM`, with their names as written.
    pub(crate) fn system(&self) -> &BTreeMap<String, String> {
        &self.system
    }

    /// Returns the values of variables.
    pub(crate) fn variables(&self) -> &HashMap<String, String> {
        &self.variables
    }

    /// Returns all persistent queries, including those that only materialize a source table.
    pub(crate) fn started(&self) -> &BTreeMap<Arc<str>, StartedQuery> {
        &self.queries
    }

    /// Returns all streams and tables.
    #[must_use]
    pub fn sources(&self) -> Vec<SourceDescription> {
        self.catalog.sources().map(|source| describe(source)).collect()
    }

    /// Returns a codec that converts the values of a stream or table between JSON and the format of its
    /// topic.
    ///
    /// # Errors
    /// [`SqlError`] if no stream or table has this name.
    pub fn value_codec(&self, source: &str) -> Result<ValueCodec, SqlError> {
        let source =
            self.catalog.source(source).ok_or_else(|| SqlError(format!("{source} does not exist.")))?;
        ValueCodec::new(source).map_err(|error| SqlError(error.to_string()))
    }

    /// Returns the persistent queries that have a sink topic, in start order.
    ///
    /// # Errors
    /// [`SqlError`] if a topology cannot be built.
    pub fn queries(&self) -> Result<Vec<Query>, SqlError> {
        let mut queries: Vec<_> =
            self.queries.iter().filter(|(_, started)| !started.only_materializes).collect();
        queries.sort_by_key(|(_, started)| started.order);
        let query = |(id, started): (&Arc<str>, &StartedQuery)| {
            let topic =
                |name: &Arc<str>| self.catalog.source(name).map(|source| source.topic.name.to_string());
            Ok(Query {
                id: id.to_string(),
                inputs: started.query.sources.iter().filter_map(topic).collect(),
                output: started.query.sink.topic.name.to_string(),
                topology: topology(id, &started.query).map_err(|error| SqlError(error.to_string()))?,
            })
        };
        queries.into_iter().map(query).collect()
    }
}

/// Describes a stream or table.
pub(crate) fn describe(source: &Source) -> SourceDescription {
    let window = source.topic.key.window.map(|window| {
        let name = match window.kind {
            WindowType::Tumbling => "TUMBLING",
            WindowType::Hopping => "HOPPING",
            WindowType::Session => "SESSION",
        };
        (name, window.size.map(|size| u64::try_from(size.as_millis()).unwrap_or(u64::MAX)))
    });
    let column = |column: &Column| ColumnDescription {
        name: column.name.to_string(),
        kind: column.kind.to_string(),
        is_key: is_key(column),
    };
    SourceDescription {
        name: source.name.to_string(),
        is_table: source.kind == SourceKind::Table,
        schema: source.schema.to_string(),
        columns: source.schema.columns.iter().map(column).collect(),
        topic: source.topic.name.to_string(),
        key_format: source.topic.key.info.name.to_string(),
        window,
        value_format: source.topic.value.info.name.to_string(),
        is_read_only: source.is_read_only,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_codec_round_trips_json() {
        let mut session = Session::new(&BTreeMap::new());
        let statement = "CREATE STREAM s (k STRING KEY, a INTEGER, b STRING) WITH (kafka_topic='t', value_format='DELIMITED');";
        session.execute(statement).unwrap();
        let codec = session.value_codec("S").unwrap();
        assert_eq!(codec.encode(br#"{"b": "x", "a": 1}"#).unwrap().unwrap(), b"1,x");
        assert_eq!(codec.decode(b"1,x").unwrap().unwrap(), br#"{"A":1,"B":"x"}"#);
        assert!(codec.encode(b"1").is_err() && codec.decode(b"x").is_err());
        assert!(session.value_codec("T").is_err());
    }
}
