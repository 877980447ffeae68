//! The session of a case, with its registry if it needs one. It converts records of binary formats from and to
//! JSON.

use std::collections::BTreeMap;

use bytes::Bytes;
use regex::Regex;
use tidemill_registry_client::Side;
use tidemill_sql::{Session, SourceDescription};

use crate::bytes::{PROTOBUF, split_window};
use crate::case::Case;
use crate::run::TopicRecord;
use crate::schemas::{FORMATS, Schemas, URL};

pub(crate) struct Setup<'a> {
    case: &'a Case,
    pub(crate) session: Session,
    schemas: Option<Schemas>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    FromJson,
    ToJson,
}

impl<'a> Setup<'a> {
    pub(crate) fn new(case: &'a Case) -> Result<Self, String> {
        let schemas = case.needs_sr.then(|| Schemas::start(case));
        let schemas = schemas.transpose().map_err(|error| format!("(registry) {error}"))?;
        let mut properties: BTreeMap<String, String> =
            case.properties.iter().map(|(name, value)| (name.clone(), value.plain())).collect();
        properties.extend(schemas.iter().map(|schemas| (URL.to_owned(), schemas.url().to_owned())));
        Ok(Self { case, session: Session::new(&properties), schemas })
    }

    /// Returns the server setting that names the registry, if the case has one.
    pub(crate) fn setting(&self) -> Option<(&str, &str)> {
        self.schemas.as_ref().map(|schemas| (URL, schemas.url()))
    }

    /// Converts the parts of a record that are in a binary format.
    pub(crate) fn translate(
        &self,
        topic: &str,
        record: &mut TopicRecord,
        direction: Direction,
    ) -> Result<(), String> {
        let sources = self.session.sources();
        let Some(source) = sources.iter().find(|source| source.topic == topic) else { return Ok(()) };
        let has_key = source.columns.iter().any(|column| column.is_key);
        if let Some(key) = record.key.as_ref().filter(|_| has_key && FORMATS.contains(&&*source.key_format)) {
            let inner = source.window.and_then(|(kind, size_ms)| split_window(key, kind, size_ms));
            let (inner, window) = key.split_at(inner.map_or(key.len(), |(inner, _)| inner.len()));
            record.key =
                Some([&self.registered(source, Side::Key, inner, direction)?, window].concat().into());
        }
        let Some(value) = &record.value else { return Ok(()) };
        if FORMATS.contains(&&*source.value_format) {
            record.value = Some(self.registered(source, Side::Value, value, direction)?.into());
        } else if source.value_format == PROTOBUF {
            let value = self.session.value_codec(&source.name).and_then(|codec| match direction {
                Direction::FromJson => codec.encode(value),
                Direction::ToJson => codec.decode(value),
            });
            record.value = value.map_err(|error| error.to_string())?.map(Bytes::from);
        }
        Ok(())
    }

    fn registered(
        &self,
        source: &SourceDescription,
        side: Side,
        bytes: &[u8],
        direction: Direction,
    ) -> Result<Vec<u8>, String> {
        let schemas = self.schemas.as_ref().ok_or("the case has no registry")?;
        let converted = match direction {
            Direction::FromJson => {
                schemas.encode(&side.subject(&source.topic), self.message(side).as_deref(), bytes)
            }
            Direction::ToJson => schemas.decode(bytes),
        };
        converted.map_err(|error| format!("(a {side} of {}) {error}", source.topic))
    }

    /// Returns the schema name that the first statement gives for a side.
    fn message(&self, side: Side) -> Option<String> {
        let pattern = Regex::new(&format!(r"(?i){side}_schema_full_name\s*=\s*'([^']+)'")).ok()?;
        Some(pattern.captures(self.case.statements.first()?)?[1].to_owned())
    }

    /// Compares the registered schemas of the topics of streams and tables. Internal topics have none.
    pub(crate) fn check_schemas(&self) -> Result<(), String> {
        let (Some(schemas), sources) = (&self.schemas, self.session.sources()) else { return Ok(()) };
        let topics = self.case.post.iter().flat_map(|post| &post.topics).flat_map(|topics| &topics.topics);
        topics
            .filter(|topic| sources.iter().any(|source| source.topic == topic.name))
            .try_for_each(|topic| schemas.check(topic))
            .map_err(|error| error.to_string())
    }
}
