//! Decodes records with the schemas that they name.

use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_connect_api::{Schema, Value as ConnectValue};
use tidemill_converters::Decoder;
use tidemill_registry_client::{
    ParsedSchema, RecordError, RegistryClient, RegistryError, SchemaCache, SchemaType, wire,
};

use super::json_rows::JsonRows;
use super::versions::imported_versions;
use super::{SUBJECT, reading, schema_type, with_registry};
use crate::formats::connect::{Coercion, FieldTarget, Fields, Regrouping, Renaming, Rules, resolve_root};
use crate::formats::debezium::{self, ChangeReader};
use crate::formats::warnings::{FormatWarnings, WarningKind};
use crate::formats::{Format, FormatError, FormatOptions, row_type};
use crate::schema::{Column, Needed, SqlType};
use crate::value::Value;

/// The number of schemas for which one reader keeps its plans.
const MAX_PLANS: usize = 100;

pub(super) struct RegisteredReader {
    registry: Option<RegistryClient>,
    /// Selects the context of a schema id.
    subject: Option<String>,
    schema_type: Option<SchemaType>,
    columns: Vec<Column>,
    row_type: SqlType,
    is_unwrapped: bool,
    has_change_events: bool,
    reads_envelope: bool,
    pub(super) needed: Needed,
    plans: Mutex<DecodePlanCache>,
    pub(super) warnings: FormatWarnings,
}

struct DecodePlanCache {
    /// The plan of the last record. Consecutive records nearly always share it.
    last: Option<Arc<DecodePlan>>,
    /// By [`DecodePlan::header`].
    recent: SchemaCache<Vec<u8>, Arc<DecodePlan>>,
}

/// Decodes the records of one schema, or of one Protobuf message.
struct DecodePlan {
    /// The bytes before the value: the schema id and any message indexes.
    header: Vec<u8>,
    reading: PayloadDecoder,
}

enum PayloadDecoder {
    Json(JsonRows),
    Binary { decoder: Decoder, shape: RowMapping },
}

enum RowMapping {
    Unwrapped(Coercion),
    Fields(Fields),
    Regrouped(Regrouping, Fields),
    /// Converts a record to a `STRUCT` of the columns, because its schema or the columns are a union.
    Union(Coercion),
    ChangeEvent(ChangeReader),
}

impl RowMapping {
    /// See [`Coercion::find`].
    fn find<'a, T>(&'a self, pick: &impl Fn(&'a Coercion) -> Option<T>) -> Option<T> {
        match self {
            Self::Unwrapped(coercion) | Self::Union(coercion) => coercion.find(pick),
            Self::Fields(fields) | Self::Regrouped(_, fields) => {
                fields.iter().flatten().find_map(|target| target.find(pick))
            }
            Self::ChangeEvent(_) => None,
        }
    }

    fn undeclared_branch(&self) -> Option<&str> {
        match self {
            Self::Regrouped(Regrouping { undeclared_member: Some(member), .. }, _) => Some(member),
            _ => self.find(&Coercion::undeclared_branch),
        }
    }

    fn encodes_string(&self) -> bool {
        self.find(&|coercion| coercion.encodes_string().then_some(())).is_some()
    }
}

impl RegisteredReader {
    pub(super) fn new(format: &Format, columns: &[Column], options: &FormatOptions) -> Self {
        Self {
            registry: options.registry.clone(),
            subject: options.properties.get(SUBJECT).cloned(),
            schema_type: schema_type(format.name),
            columns: columns.to_vec(),
            row_type: row_type(columns, options),
            is_unwrapped: options.is_unwrapped,
            has_change_events: format.name == debezium::AVRO_NAME,
            reads_envelope: options.properties.contains_key(debezium::ENVELOPE),
            needed: Needed::Whole,
            warnings: FormatWarnings::default(),
            plans: Mutex::new(DecodePlanCache { last: None, recent: SchemaCache::new(MAX_PLANS) }),
        }
    }

    /// Decodes a record into the leading `places`. Returns false if it stands for a null or a deleted row.
    pub(super) fn read(&self, bytes: &[u8], places: &mut [Value]) -> Result<bool, FormatError> {
        let last = self.plans.lock().last.as_ref().filter(|plan| bytes.starts_with(&plan.header)).cloned();
        let plan = last.map_or_else(|| self.plan(bytes), Ok)?;
        let payload = &bytes[plan.header.len()..];
        let (decoder, shape) = match &plan.reading {
            PayloadDecoder::Json(rows) => return rows.read(payload, places, &self.warnings),
            PayloadDecoder::Binary { decoder, shape } => (decoder, shape),
        };
        let mut store = |target: &FieldTarget, value| -> Result<(), FormatError> {
            places[target.position] = target.apply(value)?;
            Ok(())
        };
        match shape {
            RowMapping::Unwrapped(coercion) => {
                places[0] = coercion.apply(decoder.decode(payload)?)?;
                Ok(true)
            }
            RowMapping::Fields(fields) => decoder.decode_fields(payload, fields, store),
            RowMapping::Regrouped(regrouping, fields) => {
                let ConnectValue::Struct(values) = decoder.decode(payload)? else { return Ok(false) };
                for (target, value) in fields.iter().zip(regrouping.apply(values)) {
                    target.as_ref().map_or(Ok(()), |target| store(target, value))?;
                }
                Ok(true)
            }
            RowMapping::Union(coercion) => {
                let Value::Struct(row) = coercion.apply(decoder.decode(payload)?)? else {
                    return Ok(false);
                };
                places[..row.len()].clone_from_slice(&row);
                Ok(true)
            }
            RowMapping::ChangeEvent(reader) => reader.read(decoder, payload, places),
        }
    }

    fn plan(&self, bytes: &[u8]) -> Result<Arc<DecodePlan>, FormatError> {
        // Only Protobuf needs the schema to find the end of the header.
        let (_, payload) = wire::split_identifier(bytes)?;
        let of_id = self.plans.lock().recent.get(&bytes[..bytes.len() - payload.len()]);
        let plan = match of_id {
            Some(plan) => plan,
            None => with_registry(self.registry.as_ref(), |registry| self.fetched_plan(registry, bytes))?,
        };
        self.plans.lock().last = Some(Arc::clone(&plan));
        Ok(plan)
    }

    fn fetched_plan(&self, registry: &RegistryClient, bytes: &[u8]) -> Result<Arc<DecodePlan>, FormatError> {
        let (writer, mut payload) = registry.writer_in(self.subject.as_deref(), bytes, self.schema_type)?;
        let mut message = None;
        if let ParsedSchema::Protobuf(schema) = &writer.schema {
            let (found, rest) = schema.split(payload)?;
            message = Some(found.full_name().to_owned());
            payload = rest;
        }
        let header = &bytes[..bytes.len() - payload.len()];
        if let Some(plan) = self.plans.lock().recent.get(header) {
            return Ok(plan);
        }
        let reading = match &writer.schema {
            ParsedSchema::Json(schema) => {
                PayloadDecoder::Json(JsonRows::new(schema, &self.columns, &self.needed, self.is_unwrapped))
            }
            schema => {
                let decoder = Decoder::new(schema, message.as_deref(), reading())
                    .map_err(|error| RecordError::unreadable_schema(writer.id, error))?;
                let renamed = self.with_column_names(registry, decoder.schema(), message.as_deref())?;
                let shape = self.shape(&renamed)?;
                if let Some(branch) = shape.undeclared_branch() {
                    self.warnings.add(WarningKind::UndeclaredBranch, || format!(
                        "schema {} has a union or oneof with the branch {branch}, whose values are NULL because its STRUCT has no \
                         field for it; to read them, drop the stream or table and create it again",
                        writer.id
                    ));
                }
                if shape.encodes_string() {
                    self.warnings.add(WarningKind::StringAsBytes, || format!(
                        "schema {} has a string for a BYTES column, which gets its UTF-8 bytes, whereas release 0.2 decoded it \
                         as Base64; to decode it, create a new stream or table with a STRING column, and use \
                         TO_BYTES(column, 'base64')",
                        writer.id
                    ));
                }
                PayloadDecoder::Binary { decoder, shape }
            }
        };
        let plan = Arc::new(DecodePlan { header: header.to_vec(), reading });
        self.plans.lock().recent.insert(header.to_vec(), Arc::clone(&plan), writer.text_bytes);
        Ok(plan)
    }

    /// Gives renamed fields the names of their columns. The other versions are fetched only if they could tell more.
    fn with_column_names(
        &self,
        registry: &RegistryClient,
        schema: &Schema,
        message: Option<&str>,
    ) -> Result<Schema, FormatError> {
        if self.has_change_events {
            return Ok(schema.clone());
        }
        let mut renaming = Renaming::default();
        let renamed = renaming.apply(schema, &self.row_type, &[]);
        let Some((subject, schema_type)) =
            self.subject.as_ref().zip(self.schema_type).filter(|_| renaming.is_incomplete)
        else {
            return Ok(renamed);
        };
        let versions = match imported_versions(registry, subject, schema_type, message) {
            // The server needs no rights on the topic's subject if the producer uses another one.
            Err(error @ RegistryError::Rejected { status: 403, .. }) => {
                self.warnings.add(WarningKind::UnreadableSubject, || {
                    format!("a renamed field is NULL, because subject {subject} cannot be read: {error}")
                });
                Vec::new()
            }
            versions => versions?,
        };
        let versions: Vec<&Schema> = versions.iter().map(|version| &**version).collect();
        Ok(renaming.apply(schema, &self.row_type, &versions))
    }

    fn shape(&self, schema: &Schema) -> Result<RowMapping, FormatError> {
        let is_struct = matches!(schema.kind, tidemill_connect_api::SchemaKind::Struct(_));
        let rules = match self.schema_type {
            Some(SchemaType::Protobuf) => Rules::Protobuf,
            Some(SchemaType::Avro) if !self.has_change_events => Rules::Avro,
            _ => Rules::Plain,
        };
        match &self.columns[..] {
            _ if self.has_change_events && !self.reads_envelope => {
                ChangeReader::new(schema, &self.columns).map(RowMapping::ChangeEvent)
            }
            // A Protobuf wrapper message is decoded as its value.
            [only] if self.is_unwrapped || !is_struct => {
                Ok(RowMapping::Unwrapped(Coercion::new(schema, &only.kind, rules)))
            }
            _ if !is_struct => Err(FormatError::Data(format!(
                "the record is a single {}, not a record with fields",
                schema.kind.name()
            ))),
            columns => {
                if rules == Rules::Avro
                    && let Some(coercion) = resolve_root(schema, columns)
                {
                    return Ok(RowMapping::Union(coercion));
                }
                let columns: Vec<_> = columns.iter().map(|column| (&column.name, &column.kind)).collect();
                let rules = if self.has_change_events { Rules::ChangeEvents } else { rules };
                let needed_targets = |fields: &[tidemill_connect_api::Field]| {
                    let targets = Coercion::of_fields(fields, &columns, rules).into_iter();
                    targets
                        .map(|target| target.filter(|target| self.needed.of(&target.name).is_some()))
                        .collect()
                };
                Ok(match rules.regrouping(schema.fields(), &columns) {
                    Some(regrouping) => {
                        let targets = needed_targets(&regrouping.fields);
                        RowMapping::Regrouped(regrouping, targets)
                    }
                    None => RowMapping::Fields(needed_targets(schema.fields())),
                })
            }
        }
    }
}
