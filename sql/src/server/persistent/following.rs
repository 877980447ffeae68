//! Makes tables and views follow their sources, and warns where they cannot.
//!
//! ```text
//! the key or a column type of a captured table changes   a table with inferred columns is refreshed; otherwise a warning
//! a column is dropped or renamed                         a warning for the table, and for the views that read the column
//! a captured table is dropped or renamed                 a warning for the table and its views
//! a table or view is refreshed with other types          the views that read it are refreshed
//! the partitions of a topic do not fit a view            the view is refreshed
//! a topic has lost records, and has all rows again       its stopped readers, and those that missed deletes, are refreshed
//! ```
//!
//! A view is not refreshed if it reads a stream whose old records are gone, or has a temporal join.
//!
//! Every server does this. A refresh names the query that it replaces, so a duplicate has no effect.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use tidemill_access::Identity;
use tidemill_client::retention::TopicLog;
use tidemill_registry_client::SchemaGuard;
use tidemill_sql_core::formats::debezium::{self, RecordShape};
use tidemill_sql_core::schema::{Namespace, quoted};
use tidemill_sql_ksql::ast::{ColumnDefinition, CreateSource, SourceKind, TableOrigin};
use tidemill_sql_ksql::catalog::Source;

use super::query_advice::QueryAdvice;
use super::registry::PersistentQueries;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::range_reader::{Outcome, RangeReader};
use crate::server::shapes::{is_denial, newest_records, redeclared};
use crate::server::statements::step::command_of;
use crate::server::statements::table_logs::{QueryLogs, REJOINED};
use crate::server::statements::topics::partition_counts;
use crate::session::{CommandDetails, Session, Stage, StartedQuery, property};

/// A warning about a table, with the column that it concerns; `None` for all.
struct TableWarning {
    column: Option<Arc<str>>,
    message: String,
}

/// Tables share a sample if they have the same topic, and the same schemas may be read for them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SampleKey {
    topic: Arc<str>,
    submitter: Option<Identity>,
}

impl SampleKey {
    fn of(session: &Session, table: &Source) -> Self {
        Self { topic: Arc::clone(&table.topic.name), submitter: session.submitter_of(&table.name) }
    }
}

/// What has been read from the topic of a captured table.
struct TopicSample {
    log: TopicLog,
    shape: Option<RecordShape>,
    /// When the source last emptied the topic because its table was gone, in epoch milliseconds.
    dropped_ms: Option<i64>,
}

impl TopicSample {
    /// Returns whether the table was dropped or renamed, and no row has followed.
    fn is_dropped(&self) -> bool {
        let row_ms = self.shape.as_ref().filter(|shape| shape.is_current).map(|shape| shape.timestamp);
        self.dropped_ms > row_ms
    }
}

/// Why the last check has not updated a sample: its submitter may not read the schema of the newest records.
struct SchemaDenial {
    message: String,
    /// The next check uses it again, because a guard logs each denial only once.
    guard: Option<Arc<SchemaGuard>>,
}

pub(crate) struct Follower<'a> {
    context: &'a Arc<ServerContext>,
    commands: &'a CommandRunner,
    persistent: &'a PersistentQueries,
    reader: Option<RangeReader<'a>>,
    samples: BTreeMap<SampleKey, TopicSample>,
    denials: BTreeMap<SampleKey, SchemaDenial>,
}

impl<'a> Follower<'a> {
    pub(crate) fn new(
        context: &'a Arc<ServerContext>,
        commands: &'a CommandRunner,
        persistent: &'a PersistentQueries,
    ) -> Self {
        Self {
            context,
            commands,
            persistent,
            reader: None,
            samples: BTreeMap::new(),
            denials: BTreeMap::new(),
        }
    }

    /// Checks all tables and queries once.
    pub(crate) fn check(&mut self) {
        let session = self.commands.current();
        let is_captured = |source: &&Arc<Source>| {
            source.kind == SourceKind::Table
                && source.has_change_events()
                && source.topic.key.info.name == source.topic.value.info.name
                && session.definition(&source.name).is_some_and(|definition| !definition.is_of_query)
        };
        let tables: Vec<&Arc<Source>> = session.catalog().sources().filter(is_captured).collect();
        if let Err(error) = self.sample(&session, &tables) {
            tracing::debug!(%error, "cannot read the newest records of the captured tables");
        }
        let mut notices: BTreeMap<Arc<str>, Vec<String>> = BTreeMap::new();
        for table in tables {
            for TableWarning { column, message } in self.check_table(&session, table) {
                let is_affected = |started: &&StartedQuery| {
                    !started.only_materializes
                        && started.query.sources.contains(&table.name)
                        && column.as_ref().is_none_or(|column| started.reads_column(&table.name, column))
                };
                let readers =
                    session.started().values().filter(is_affected).map(|started| &started.query.sink.name);
                readers
                    .chain([&table.name])
                    .for_each(|name| notices.entry(Arc::clone(name)).or_default().push(message.clone()));
            }
        }
        let session = self.commands.current();
        for (id, started) in session.started().iter().filter(|(_, started)| !started.only_materializes) {
            if let Some(notice) = self.check_query(&session, id, started) {
                notices.entry(Arc::clone(&started.query.sink.name)).or_default().push(notice);
            }
        }
        self.persistent.set_notices(notices);
    }

    /// Reads the newest record of each table whose topic has grown.
    fn sample(&mut self, session: &Session, tables: &[&Arc<Source>]) -> Outcome<()> {
        let topics: Vec<&str> = tables.iter().map(|table| &*table.topic.name).collect();
        let logs = self.context.inspector.describe(&topics)?;
        self.samples.retain(|key, known| {
            logs.get(&*key.topic).is_some_and(|log| !log.is_recreated(known.log.id.as_deref()))
        });
        let mut earlier_denials = std::mem::take(&mut self.denials);
        for table in tables {
            let Some(log) = logs.get(&*table.topic.name) else { continue };
            let key = SampleKey::of(session, table);
            let known = self.samples.get(&key);
            if known.is_some_and(|known| known.log.offsets == log.offsets) || self.denials.contains_key(&key)
            {
                continue;
            }
            let mut ranges = log.offsets.clone();
            for (partition, range) in &mut ranges {
                // An open transaction may have hidden the last records.
                range.start = range.start.max(known.map_or(0, |known| known.log.range(*partition).end - 1));
            }
            let reader = match &mut self.reader {
                Some(reader) => reader,
                none => none.insert(RangeReader::new(self.context)?),
            };
            let format = &table.topic.value.info.name;
            let earlier_denial = earlier_denials.remove(&key);
            let guard = match &earlier_denial {
                Some(denial) => denial.guard.clone(),
                None => self.context.schema_guard(key.submitter.clone()),
            };
            let found = match newest_records(reader, format, &log.name, &ranges, guard.as_slice()) {
                Ok(found) => found,
                Err(error) if is_denial(&*error) => {
                    self.denials.insert(key, SchemaDenial { message: error.to_string(), guard });
                    continue;
                }
                Err(error) => {
                    tracing::debug!(topic = log.name, %error, "cannot read the newest record of a table");
                    if let Some(denial) = earlier_denial {
                        self.denials.insert(key, denial);
                    }
                    continue;
                }
            };
            // An idle partition still ends with a record of an earlier shape.
            let shapes = known
                .and_then(|known| known.shape.clone())
                .into_iter()
                .chain(found.shape.and_then(Result::ok));
            let shape = shapes.max_by_key(|shape| (shape.is_current, shape.timestamp));
            let dropped_ms = found.dropped_ms.max(known.and_then(|known| known.dropped_ms));
            self.samples.insert(key, TopicSample { log: log.clone(), shape, dropped_ms });
        }
        Ok(())
    }

    fn shape(&self, session: &Session, table: &Source) -> Option<&RecordShape> {
        self.samples.get(&SampleKey::of(session, table))?.shape.as_ref()
    }

    /// Refreshes a table if that is needed and possible, and returns what remains wrong.
    fn check_table(&self, session: &Session, table: &Source) -> Vec<TableWarning> {
        let key = SampleKey::of(session, table);
        if let Some(denial) = self.denials.get(&key) {
            return vec![cannot_follow_warning(table, &denial.message)];
        }
        if self.samples.get(&key).is_some_and(TopicSample::is_dropped) {
            return vec![dropped_warning(table)];
        }
        let declaration =
            session.definition(&table.name).and_then(|definition| definition.declaration.as_deref());
        let Some((declaration, shape)) = declaration.zip(self.shape(session, table)) else {
            return Vec::new();
        };
        let shape = &shape.in_dialect(table.origin.dialect);
        let origin = TableOrigin { is_preset: shape.is_preset, ..table.origin };
        let retyped = (shape.is_current && origin.is_inferred).then(|| retyped(declaration, shape)).flatten();
        let is_stopped = || {
            session
                .serving_query(&table.name)
                .is_some_and(|(id, started)| self.can_start_again(session, id, started))
        };
        if retyped.is_some() || is_stopped() {
            let definition = Some(retyped.as_ref().unwrap_or(declaration).to_string());
            let statement = format!("ALTER TABLE {} REFRESH;", quoted(&table.name));
            match self.refresh(
                session,
                &table.name,
                &statement,
                CommandDetails { origin, definition, ..CommandDetails::default() },
            ) {
                Ok(()) => return Vec::new(),
                Err(error) => return vec![cannot_follow_warning(table, &error)],
            }
        }
        if shape.is_current { warnings(table, shape) } else { Vec::new() }
    }

    /// Refreshes a view whose sources have changed, and returns why a query stays outdated.
    fn check_query(&self, session: &Session, id: &str, started: &StartedQuery) -> Option<String> {
        let name = &started.query.sink.name;
        let cause = session.outdated_source(started);
        if !started.query.sink.is_view() {
            let advice = QueryAdvice { id, started, is_headless: self.context.is_headless() };
            return cause
                .map(|cause| advice.with_repair(&format!("query {id} is outdated, because {cause}")));
        }
        let is_publishing =
            session.replacement_of(name).is_some_and(|(_, pending)| pending.stage != Stage::Building);
        if is_publishing || session.revision(name) != id {
            return None;
        }
        let cause = cause.or_else(|| self.persistent.get(id)?.topics.partition_mismatch()).or_else(|| {
            self.can_start_again(session, id, started).then(|| "a topic has lost records".to_owned())
        })?;
        let statement = format!("REFRESH MATERIALIZED VIEW {};", quoted(name));
        let error = self.refresh(session, name, &statement, CommandDetails::default()).err()?;
        Some(format!(
            "the view is outdated, because {cause}. Change it with CREATE OR REPLACE MATERIALIZED VIEW. {error}"
        ))
    }

    /// Returns whether lost records have affected a query, and the writers of those topics have sent all rows again.
    fn can_start_again(&self, session: &Session, id: &str, started: &StartedQuery) -> bool {
        let lost = self.persistent.get(id).map(|running| running.topics.lost_topics()).unwrap_or_default();
        let is_rewritten = |topic: &String| {
            let source =
                started.query.plan.sources().into_iter().find(|source| *source.topic.name == **topic);
            source.is_some_and(|source| {
                match session.serving_query(&source.name).filter(|_| source.is_view()) {
                    Some((writer, view)) => {
                        view.replacement.is_none() && self.writes_current_topic(writer, view)
                    }
                    None => self.shape(session, source).is_some_and(|shape| shape.is_preset),
                }
            })
        };
        !lost.is_empty() && lost.iter().all(is_rewritten)
    }

    fn writes_current_topic(&self, id: &str, view: &StartedQuery) -> bool {
        let topic = &*view.query.sink.topic.name;
        let log = self.context.inspector.describe_one(topic).ok().flatten();
        let is_own =
            log.is_some_and(|log| log.id.is_some() && log.id.as_ref() == view.origin.topic_ids.get(topic));
        is_own && self.persistent.query_state(id) == "RUNNING"
    }

    /// Submits a refresh with the properties of the query that it replaces.
    fn refresh(
        &self,
        session: &Session,
        name: &str,
        statement: &str,
        details: CommandDetails,
    ) -> Outcome<()> {
        if self.context.is_headless() {
            return Err("a headless server cannot refresh it".into());
        }
        let properties =
            session.newest_query(name).map_or(session.properties(), |(_, started)| &started.properties);
        let mut changed =
            session.clone().with_properties(properties).with_partition_counts(partition_counts(self.context));
        changed.set_details(details);
        let (_, mut statements) = changed.parsed(statement)?;
        let parsed = statements.pop().ok_or("there is no statement")?;
        changed.statement(&parsed).map_err(|error| error.message)?;
        let mut command = command_of(&parsed, &changed, properties);
        command.details.replaces = Some(session.revision(name));
        if let Some((_, started)) = changed.newest_query(name) {
            if session.plan_of(name).is_some_and(|plan| plan.has_temporal_join()) {
                let message = format!(
                    "It is not refreshed automatically, because {REJOINED}. To accept that, run: {statement}"
                );
                return Err(message.into());
            }
            let logs = QueryLogs::describe(&self.context.inspector, started)?;
            logs.check_complete()?;
            // The new query could record neither the id of that topic nor its partition count.
            if let Some(source) = logs.missing_source() {
                return Err(format!(
                    "The refresh waits for topic {}, which does not exist.",
                    source.topic.name
                )
                .into());
            }
            if let Some(stream) = logs.partial_streams().first() {
                let message = format!(
                    "It is not refreshed automatically, because it would lose the records of {} that topic {} no \
                     longer has. To accept that, run: {statement}",
                    stream.name, stream.topic.name
                );
                return Err(message.into());
            }
            command.topic_ids = logs.topic_ids();
        }
        tracing::info!(statement, "following a change of a source");
        self.commands.submit(&format!("table/{name}/refresh"), &command)?;
        Ok(())
    }
}

/// Returns the declaration with the current key and types, if one of them differs. A column that the records lack stays.
fn retyped(declaration: &CreateSource, shape: &RecordShape) -> Option<CreateSource> {
    let mut current =
        redeclared(declaration, shape, |name| declaration.columns.iter().any(|column| *column.name == *name));
    let types = |create: &CreateSource| {
        debezium::read_column_types(&property(create, "COLUMN_TYPES").unwrap_or_default()).unwrap_or_default()
    };
    let old_types = types(declaration);
    let new_types = types(&current);
    let is_declared = |column: &ColumnDefinition| {
        let is_same = |old: &ColumnDefinition| {
            old.name == column.name && old.kind == column.kind && old.constraint == column.constraint
        };
        declaration.columns.iter().any(is_same) && old_types.get(&column.name) == new_types.get(&column.name)
    };
    let missing =
        declaration.columns.iter().filter(|old| current.columns.iter().all(|new| new.name != old.name));
    let missing: Vec<_> = missing.cloned().collect();
    if current.columns.iter().all(is_declared) && missing.iter().all(|column| column.constraint.is_none()) {
        return None;
    }
    current.columns.extend(missing.into_iter().map(|column| ColumnDefinition { constraint: None, ..column }));
    Some(current)
}

fn cannot_follow_warning(table: &Source, reason: &dyn Display) -> TableWarning {
    TableWarning { column: None, message: format!("{} cannot follow its topic: {reason}", table.name) }
}

fn dropped_warning(table: &Source) -> TableWarning {
    let message = format!(
        "{} is empty, because the table of topic {} was dropped or renamed, and no row has followed. A renamed table has a \
         new topic: create a table for that topic, and change the views with CREATE OR REPLACE MATERIALIZED VIEW.",
        table.name, table.topic.name
    );
    TableWarning { column: None, message }
}

/// Returns the differences between a table and its records that no record reveals by being unreadable.
fn warnings(table: &Source, shape: &RecordShape) -> Vec<TableWarning> {
    let name = &table.name;
    let topic = &table.topic.name;
    let repair = format!("Run: ALTER TABLE {} REFRESH;", quoted(name));
    if table.is_keyless() == shape.has_key() {
        let message = format!("the key of {name} is not that of the records in topic {topic}. {repair}");
        return vec![TableWarning { column: None, message }];
    }
    let mut warnings = Vec::new();
    for column in table.schema.value().filter(|column| column.namespace == Namespace::Value) {
        let problem = match shape.find(&column.name) {
            None => format!("is NULL, because the records in topic {topic} do not have it"),
            Some(found) if shape.is_rounded(column) => {
                format!("is rounded, because topic {topic} has {}", found.kind)
            }
            Some(_) => continue,
        };
        let message = format!("column {} of {name} {problem}. {repair}", column.name);
        warnings.push(TableWarning { column: Some(Arc::clone(&column.name)), message });
    }
    warnings
}
