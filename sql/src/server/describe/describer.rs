//! `DESCRIBE` and all other statements that change nothing: what there is, in the shapes of ksqlDB.
//!
//! `listings` has what `SHOW` lists, `query_descriptions` what `EXPLAIN` says.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use super::functions;
use crate::server::instance::Instance;
use super::offsets;
use crate::server::request::RequestError;
use crate::server::persistent::running_query::application_id;
use crate::server::statements::topics::{self, partitions, replicas};
use crate::ast::{SourceKind, Statement};
use crate::catalog::Source;
use crate::engine::{Session, SqlError, StartedQuery, describe};
use crate::expressions::{AnalysisError, unknown_function};
use crate::parser::ParsedStatement;
use crate::schema::{Column, Namespace, SqlType};

/// Describes a type.
pub(crate) fn kind_json(kind: &SqlType) -> Json {
    let plain = |name: &str| json!({ "type": name, "fields": null, "memberSchema": null });
    match kind {
        SqlType::Array(element) => {
            json!({ "type": "ARRAY", "fields": null, "memberSchema": kind_json(element) })
        }
        SqlType::Map(_, value) => json!({ "type": "MAP", "fields": null, "memberSchema": kind_json(value) }),
        SqlType::Struct(fields) => {
            let fields: Vec<Json> = fields
                .iter()
                .map(|field| json!({ "name": field.name, "schema": kind_json(&field.kind) }))
                .collect();
            json!({ "type": "STRUCT", "fields": fields, "memberSchema": null })
        }
        SqlType::Decimal { precision, scale } => {
            let mut described = plain("DECIMAL");
            described["parameters"] = json!({ "precision": precision, "scale": scale });
            described
        }
        other => plain(other.base_name()),
    }
}

pub(super) fn field(column: &Column) -> Json {
    let mut field = json!({ "name": column.name, "schema": kind_json(&column.kind) });
    match &column.namespace {
        Namespace::Key => field["type"] = "KEY".into(),
        Namespace::Value => {}
        Namespace::Headers(header) => {
            field["type"] = "HEADER".into();
            field["headerKey"] = header.as_deref().into();
        }
    }
    field
}

/// Makes the warnings of an entity, which are messages.
pub(crate) fn warnings(messages: impl IntoIterator<Item = String>) -> Json {
    messages.into_iter().map(|message| json!({ "message": message })).collect()
}

/// Makes an entity of a type, with what all have.
pub(crate) fn entity(kind: &str, text: &str, fields: Json) -> Json {
    let mut entity = json!({ "@type": kind, "statementText": text, "warnings": [] });
    if let (Some(entity), Json::Object(fields)) = (entity.as_object_mut(), fields) {
        entity.extend(fields);
    }
    entity
}

type NamedQuery<'a> = (&'a Arc<str>, &'a StartedQuery);

/// Returns the queries that write something and for which `is_meant` holds.
fn queries(session: &Session, is_meant: impl Fn(&StartedQuery) -> bool) -> Vec<NamedQuery<'_>> {
    session.started().iter().filter(|(_, started)| !started.only_keeps && is_meant(started)).collect()
}

impl Instance {
    /// Answers a statement of a text that changes nothing here; `session` is as of the statements before it.
    ///
    /// # Errors
    /// [`RequestError`] if there is no answer.
    pub(crate) fn describe(
        &self,
        (parsed, all): (&ParsedStatement, &str),
        session: &Session,
    ) -> Result<Json, RequestError> {
        let text = &*parsed.text;
        let refused = |error: AnalysisError| {
            RequestError::statement(SqlError::in_text(&error.or_at(parsed.subject), all, text), text)
        };
        let failed = |message: String| refused(AnalysisError::new(message));
        match &parsed.statement {
            Statement::Show { what, is_extended } => self.show(*what, *is_extended, session, text),
            Statement::Describe { source, is_extended } => {
                let found = session.catalog().source(source);
                let found = found.ok_or_else(|| {
                    let meant = session.catalog().suggestion(source);
                    failed(format!("Could not find STREAM/TABLE '{source}' in the Metastore.{meant}"))
                })?;
                let described = self.source_description(found, session, *is_extended)?;
                let progress = warnings(self.rebuild_progress(session, Some(source)));
                let described = json!({ "sourceDescription": described, "warnings": progress });
                Ok(entity("sourceDescription", text, described))
            }
            Statement::DescribeAll { kind, is_extended } => self
                .sources(*kind, *is_extended, session)
                .map(|found| entity("source_descriptions", text, json!({ "sourceDescriptions": found }))),
            Statement::DescribeFunction(name) => {
                let described = functions::describe(name).ok_or_else(|| failed(unknown_function(name)))?;
                Ok(entity("describe_function", text, described))
            }
            Statement::ExplainQuery(id) => {
                if let Some(explained) = self.explain_open(id, session, text)? {
                    return Ok(explained);
                }
                let started = session.started().get(id);
                let started = started.ok_or_else(|| {
                    failed(format!(
                        "Query with id:{id} does not exist, use SHOW QUERIES to view the full set of queries."
                    ))
                })?;
                let described = self.query_description(id, started).map_err(failed)?;
                // What cannot be found out, because a topic is gone for example, is a reason as well.
                let reasons = self.silence_of_writer(id, started);
                let reasons = warnings(reasons.unwrap_or_else(|error| vec![error.to_string()]));
                let explained = json!({ "queryDescription": described, "warnings": reasons });
                Ok(entity("queryDescription", text, explained))
            }
            Statement::Explain(statement) => self.explain(statement, session, parsed).map_err(refused),
            Statement::AssertTopic(assert) => self.assert_topic(assert, text),
            Statement::AssertSchema(_) => Err(RequestError::NoRegistry { text: text.to_owned() }),
            Statement::CreateConnector { .. }
            | Statement::DropConnector { .. }
            | Statement::DescribeConnector(_) => self.connector_statement(&parsed.statement, session, text),
            _ => Err(failed("This statement is not supported".to_owned())),
        }
    }

    pub(crate) fn sources(
        &self,
        kind: SourceKind,
        is_extended: bool,
        session: &Session,
    ) -> Result<Vec<Json>, RequestError> {
        let found = session.catalog().sources().filter(|source| source.kind == kind);
        found.map(|source| self.source_description(source, session, is_extended)).collect()
    }

    /// Describes a stream or table; extended, with the figures of its queries on this server and how far those have come that
    /// write it.
    pub(crate) fn source_description(
        &self,
        source: &Source,
        session: &Session,
        is_extended: bool,
    ) -> Result<Json, RequestError> {
        let described = describe(source);
        let readers = queries(session, |started| started.query.sources.contains(&source.name));
        let writers = queries(session, |started| started.query.sink.name == source.name);
        let made_of_it = readers
            .iter()
            .map(|(_, started)| &started.query.sink.name)
            .filter(|sink| session.definition(sink).is_some_and(|definition| definition.is_of_query));
        let topic = topics::find(&self.admin, &source.topic.name)?;
        let (mut statistics, mut errors, mut summaries) = (String::new(), String::new(), Vec::new());
        if is_extended {
            let running = self.running();
            let counts =
                readers.iter().chain(&writers).filter_map(|(id, _)| Some(running.get(*id)?.counts()));
            let [processed, dropped, failed] =
                counts.fold([0_u64; 3], |all, more| std::array::from_fn(|index| all[index] + more[index]));
            statistics = format!("total-messages: {processed} dropped-messages: {dropped}");
            errors = format!("failed-messages: {failed}");
            for (id, _) in &writers {
                summaries.push(offsets::summary(&self.admin, &application_id(&self.config, id))?);
            }
        }
        let summary = |(id, started): &NamedQuery<'_>| self.query_summary(id, started);
        Ok(json!({
            "name": source.name,
            "windowType": described.window.map(|(kind, _)| kind),
            "readQueries": readers.iter().map(summary).collect::<Vec<_>>(),
            "writeQueries": writers.iter().map(summary).collect::<Vec<_>>(),
            "fields": source.schema.columns.iter().map(field).collect::<Vec<_>>(),
            "type": if described.is_table { "TABLE" } else { "STREAM" },
            "timestamp": source.timestamp.as_ref().map_or("", |timestamp| &*timestamp.name),
            "statistics": statistics, "errorStats": errors, "clusterStatistics": [], "clusterErrorStats": [],
            "extended": is_extended,
            "keyFormat": described.key_format,
            "valueFormat": described.value_format,
            "topic": described.topic,
            "partitions": topic.as_ref().map_or(0, partitions),
            "replication": topic.as_ref().map_or(0, replicas),
            "statement": session.definition(&source.name).map_or("", |definition| &*definition.text),
            "queryOffsetSummaries": summaries, "sourceConstraints": made_of_it.collect::<Vec<_>>(),
        }))
    }
}
