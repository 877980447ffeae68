//! Executes statements one by one against a catalog of its own, and makes topologies of the queries: without a cluster.
//!
//! `definitions` has what makes, changes, rebuilds and removes streams and tables.

mod definitions;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tidemill_streams::Topology;

use self::definitions::{Definition, Rebuild};
use super::codec::ValueCodec;
use super::insert::{InsertedRecord, insert, is_key};
use super::lowering::topology;
use crate::analyzer::{Defaults, PersistentQuery, Target};
use crate::ast::{Pause, SourceKind, Span, Statement, name_suggestion};
use crate::catalog::{Catalog, Source, WindowType};
use crate::expressions::AnalysisError;
use crate::parser::{ParsedStatement, line_and_column, parse, substitute};
use crate::schema::{Column, SqlType};

/// Why a statement is not executed. Its text is that of ksqlDB, with the place before it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SqlError(pub(crate) String);

impl SqlError {
    /// Says where in a text a statement is wrong.
    pub(crate) fn in_text(error: &AnalysisError, text: &str, statement: &str) -> Self {
        match error.span {
            Some(Span { start, .. }) => {
                let (line, column) = line_and_column(text, start);
                Self(format!("Line: {line}, Col: {column}: {}\nStatement: {statement}", error.message))
            }
            None => Self(format!("{}\nStatement: {statement}", error.message)),
        }
    }
}

/// A stream or table, as ksqlDB describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceDescription {
    /// Its name.
    pub name: String,
    /// Whether it is a table.
    pub is_table: bool,
    /// `` `ID` STRING KEY, `V` INTEGER ``
    pub schema: String,
    /// Its columns, those of the key first.
    pub columns: Vec<ColumnDescription>,
    /// The topic.
    pub topic: String,
    /// The format of keys.
    pub key_format: String,
    /// The windows of keys: their type, and their size in milliseconds, which sessions have not.
    pub window: Option<(&'static str, Option<u64>)>,
    /// The format of values.
    pub value_format: String,
    /// Whether nobody writes it here.
    pub is_read_only: bool,
}

/// A column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnDescription {
    /// Its name.
    pub name: String,
    /// Its type, such as `ARRAY<STRING>`.
    pub kind: String,
    /// Whether it is in the key.
    pub is_key: bool,
}

/// A query that runs until somebody ends it.
pub struct Query {
    /// `CSAS_NAME_1` and the like.
    pub id: String,
    /// The topics that it reads.
    pub inputs: Vec<String>,
    /// The topic that it writes.
    pub output: String,
    /// What it does.
    pub topology: Topology,
}

/// What a statement did.
pub enum ExecutedStatement {
    /// It changed what there is.
    Done,
    /// It wrote a record.
    Inserted(InsertedRecord),
}

/// A query that was started and not ended since.
#[derive(Clone)]
pub(crate) struct StartedQuery {
    /// Its place among all that were started.
    pub(crate) order: usize,
    pub(crate) query: Arc<PersistentQuery>,
    /// As it was written.
    pub(crate) text: Arc<str>,
    /// ksqlDB's properties and those of Kafka Streams, as they were when it was started.
    pub(crate) properties: Arc<BTreeMap<String, String>>,
    pub(crate) is_paused: bool,
    /// Whether it writes nothing: `CREATE SOURCE TABLE` keeps a table for those who ask.
    pub(crate) only_keeps: bool,
    /// What it takes the place of once it has caught up; nothing from then on.
    pub(crate) rebuild: Option<Rebuild>,
}

/// See the module. Copies share what they have in common.
#[derive(Default, Clone)]
pub struct Session {
    catalog: Catalog,
    defaults: Defaults,
    properties: Arc<BTreeMap<String, String>>,
    /// How streams and tables were defined, by name.
    definitions: Arc<BTreeMap<Arc<str>, Definition>>,
    queries: Arc<BTreeMap<Arc<str>, StartedQuery>>,
    /// What `ALTER SYSTEM` has set.
    system: BTreeMap<String, String>,
    executed: usize,
    variables: HashMap<String, String>,
}

impl Session {
    /// Makes a session with ksqlDB's properties, such as `ksql.persistence.default.format.key`.
    #[must_use]
    pub fn new(properties: &BTreeMap<String, String>) -> Self {
        Self::default().with_properties(properties)
    }

    /// Returns this session with other properties from now on.
    pub(crate) fn with_properties(self, properties: &BTreeMap<String, String>) -> Self {
        Self { defaults: Defaults::of(properties), properties: Arc::new(properties.clone()), ..self }
    }

    /// Returns this session with variables above those that it has.
    pub(crate) fn with_variables(mut self, variables: &BTreeMap<String, String>) -> Self {
        self.variables.extend(variables.iter().map(|(name, value)| (name.clone(), value.clone())));
        self
    }

    /// Executes the statements of a text; returns what each did.
    ///
    /// # Errors
    /// [`SqlError`] for the first that cannot be executed; those before it are.
    pub fn execute(&mut self, text: &str) -> Result<Vec<ExecutedStatement>, SqlError> {
        let (text, statements) = self.parsed(text)?;
        statements.iter().map(|parsed| self.execute_checked(parsed, &text)).collect()
    }

    /// Executes one statement of a text, if the topics of its joins fit together as far as statements say it.
    fn execute_checked(
        &mut self,
        parsed: &ParsedStatement,
        text: &str,
    ) -> Result<ExecutedStatement, SqlError> {
        if !matches!(parsed.statement, Statement::CreateSourceAs(_) | Statement::InsertInto { .. }) {
            return self.execute_parsed(parsed, text);
        }
        let mut changed = self.clone();
        let done = changed.execute_parsed(parsed, text)?;
        changed.check_partitions(parsed, text, &|_| None)?;
        *self = changed;
        Ok(done)
    }

    /// Executes a statement that was accepted before, whatever has become of its topics since, and returns it.
    ///
    /// # Errors
    /// As [`execute`](Self::execute).
    pub(crate) fn execute_again(&mut self, text: &str) -> Result<Statement, SqlError> {
        let (text, mut statements) = self.parsed(text)?;
        let parsed = statements.pop().ok_or_else(|| SqlError("There is no statement".to_owned()))?;
        self.execute_parsed(&parsed, &text)?;
        Ok(parsed.statement)
    }

    /// Reads the statements of a text, and returns it with the values of its variables.
    ///
    /// # Errors
    /// [`SqlError`] if it has none.
    pub(crate) fn parsed(&self, text: &str) -> Result<(String, Vec<ParsedStatement>), SqlError> {
        let text = substitute(text, &self.variables).map_err(|error| SqlError(error.to_string()))?;
        let statements = parse(&text, &|name| self.catalog.kind(name).cloned());
        let statements = statements.map_err(|error| SqlError(error.to_string()))?;
        Ok((text, statements))
    }

    /// Executes one statement of a text.
    ///
    /// # Errors
    /// [`SqlError`] if it cannot be executed; it has changed nothing then.
    pub(crate) fn execute_parsed(
        &mut self,
        parsed: &ParsedStatement,
        text: &str,
    ) -> Result<ExecutedStatement, SqlError> {
        let done = self.statement(parsed).map_err(|error| {
            // What is wrong with a statement as a whole is shown under the name that it is about.
            SqlError::in_text(&error.or_at(parsed.subject), text, &parsed.text)
        })?;
        self.executed += 1;
        Ok(done)
    }

    /// Gives the next statement this number, which is in the names of queries.
    pub(crate) fn set_number(&mut self, number: usize) {
        self.executed = number;
    }

    /// Executes one statement for somebody who says in which text it stands.
    ///
    /// # Errors
    /// [`AnalysisError`] if it cannot be executed.
    pub(crate) fn statement(&mut self, parsed: &ParsedStatement) -> Result<ExecutedStatement, AnalysisError> {
        match &parsed.statement {
            Statement::CreateSource(create) => self.create(create, &parsed.text)?,
            Statement::CreateSourceAs(create) => self.create_as(create, &parsed.text)?,
            Statement::InsertInto { target, target_span, properties, query } => {
                let target = Target { name: target, span: *target_span, created: None, properties };
                let query = self.planned(query, target)?;
                self.start(&format!("INSERTQUERY_{}", self.executed), query, &parsed.text)?;
            }
            Statement::InsertValues(values) => {
                return Ok(ExecutedStatement::Inserted(insert(&self.catalog, values)?));
            }
            Statement::DropSource { kind, name, span, if_exists, .. } => {
                self.drop_source(*kind, (name, *span), *if_exists)?
            }
            Statement::AlterSource { kind, name, span, columns } => {
                self.alter(*kind, (name, *span), columns, &parsed.text)?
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
            Arc::make_mut(&mut self.queries).retain(|_, started| started.only_keeps);
            return Ok(());
        };
        let started = self.queries.get(id).ok_or_else(|| self.unknown_query(id))?;
        if started.only_keeps {
            let message = format!("Cannot terminate query '{id}' as it is linked to a source table.");
            return Err(AnalysisError::new(message));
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
        meant.for_each(|(_, started)| started.is_paused = !pause.resumes);
        Ok(())
    }

    fn unknown_query(&self, id: &str) -> AnalysisError {
        let meant = name_suggestion(id, self.queries.keys().map(|known| &**known));
        AnalysisError::new(format!("Unknown queryId: {id}.{meant}"))
    }

    /// Returns what statements may name.
    pub(crate) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Returns what holds where a statement says nothing.
    pub(crate) fn defaults(&self) -> &Defaults {
        &self.defaults
    }

    /// Returns ksqlDB's properties and those of Kafka Streams that hold now.
    pub(crate) fn properties(&self) -> &BTreeMap<String, String> {
        &self.properties
    }

    /// Returns what `ALTER SYSTEM` has set, by the names that it was given.
    pub(crate) fn system(&self) -> &BTreeMap<String, String> {
        &self.system
    }

    /// Returns the values of variables.
    pub(crate) fn variables(&self) -> &HashMap<String, String> {
        &self.variables
    }

    /// Returns the queries that were started, those included that only keep a table.
    pub(crate) fn started(&self) -> &BTreeMap<Arc<str>, StartedQuery> {
        &self.queries
    }

    /// Returns all streams and tables.
    #[must_use]
    pub fn sources(&self) -> Vec<SourceDescription> {
        self.catalog.sources().map(|source| describe(source)).collect()
    }

    /// Returns what translates the values of a stream or table between JSON and the format of its topic.
    ///
    /// # Errors
    /// [`SqlError`] if there is none of this name.
    pub fn value_codec(&self, source: &str) -> Result<ValueCodec, SqlError> {
        let source =
            self.catalog.source(source).ok_or_else(|| SqlError(format!("{source} does not exist.")))?;
        ValueCodec::new(source).map_err(|error| SqlError(error.to_string()))
    }

    /// Returns all queries that write in the order in which they were started.
    ///
    /// # Errors
    /// [`SqlError`] if a topology cannot be built.
    pub fn queries(&self) -> Result<Vec<Query>, SqlError> {
        let mut queries: Vec<_> = self.queries.iter().filter(|(_, started)| !started.only_keeps).collect();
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
