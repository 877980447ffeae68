//! Finds the current columns of a captured table in its topic, and declares a table with them.

use std::collections::BTreeMap;
use std::error::Error;
use std::ops::Range;
use std::sync::Arc;

use tidemill_client::{RecordRef, TopicPartition};
use tidemill_connect_api::DROPPED_TABLE_HEADER;
use tidemill_registry_client::{RegistryClient, SchemaGuard, Side, wire};
use tidemill_sql_core::formats::FormatError;
use tidemill_sql_core::formats::debezium::{self, RecordShape};
use tidemill_sql_core::formats::registered::with_registry;
use tidemill_sql_core::schema::{Column, Namespace, SqlType};
use tidemill_sql_ksql::ast::{
    ColumnConstraint, ColumnDefinition, CreateSource, Expression, ExpressionKind, Span,
};

use super::range_reader::{Outcome, RangeReader};
use crate::session::property;

/// The numbers of offsets before the end of a partition that are searched for a row, in turn.
const WINDOWS: [i64; 3] = [4, 200, 5_000];

/// The schema and the drop time of a captured table, from the newest records of its topic.
#[derive(Default)]
pub(crate) struct NewestRecords {
    /// The shape of the newest record, preferring one with a row; `None` if there are only tombstones.
    pub(crate) shape: Option<Result<RecordShape, FormatError>>,
    /// The timestamp of the newest record that says that the table was dropped or renamed.
    pub(crate) dropped_ms: Option<i64>,
}

/// Reads the newest records in some ranges, for users whom ACLs limit.
///
/// # Errors
/// [`FormatError::ForbiddenSchema`] if one of the `guards` denies the schema of a record, or the failure to read the records.
pub(crate) fn newest_records(
    reader: &RangeReader<'_>,
    format: &str,
    topic: &str,
    ranges: &BTreeMap<i32, Range<i64>>,
    guards: &[Arc<SchemaGuard>],
) -> Outcome<NewestRecords> {
    let registry = reader.context.config.registry.as_ref();
    let mut newest = NewestRecords::default();
    let mut best = (false, i64::MIN);
    for (partition, range) in ranges.iter().filter(|(_, range)| !range.is_empty()) {
        let partition = TopicPartition::new(topic, *partition);
        let end = range.end.min(reader.stable_end(&partition)?);
        let mut has_row = false;
        for window in WINDOWS {
            reader.read(&partition, range.start.max(end - window)..end, |record| {
                if record.headers.clone().any(|header| header.key == DROPPED_TABLE_HEADER.as_bytes()) {
                    newest.dropped_ms = newest.dropped_ms.max(Some(record.timestamp));
                }
                let Some(value) = record.value else { return Ok(()) };
                let shape = match format {
                    debezium::NAME => RecordShape::of_json(record.key, value),
                    _ => guards
                        .iter()
                        .try_for_each(|guard| check_schemas(guard, registry, topic, &record))
                        .and_then(|()| RecordShape::of_avro(registry, topic, &record)),
                };
                let shape = match shape {
                    Err(error) if error.is_retriable() => return Err(error.into()),
                    shape => shape,
                };
                let rank = (shape.as_ref().is_ok_and(|shape| shape.is_current), record.timestamp);
                has_row |= rank.0 || shape.is_err();
                if rank >= best {
                    best = rank;
                    newest.shape =
                        Some(shape.map(|shape| RecordShape { timestamp: record.timestamp, ..shape }));
                }
                Ok(())
            })?;
            if has_row || end - window <= range.start {
                break;
            }
        }
    }
    Ok(newest)
}

/// Returns whether an error of [`newest_records`] is the denial of a schema.
pub(crate) fn is_denial(error: &(dyn Error + 'static)) -> bool {
    matches!(error.downcast_ref(), Some(FormatError::ForbiddenSchema(_)))
}

fn check_schemas(
    guard: &SchemaGuard,
    registry: Option<&RegistryClient>,
    topic: &str,
    record: &RecordRef<'_>,
) -> Result<(), FormatError> {
    for side in [Side::Key, Side::Value] {
        if let Some(bytes) = wire::of_record(record, side)? {
            with_registry(registry, |registry| guard.check(registry, topic, side, &bytes))?;
        }
    }
    Ok(())
}

/// Returns a declaration with the key of `shape`, and with those of its other columns that are `wanted`.
pub(crate) fn redeclared(
    declaration: &CreateSource,
    shape: &RecordShape,
    wanted: impl Fn(&str) -> bool,
) -> CreateSource {
    let definition = |column: &Column| {
        let is_key = column.namespace == Namespace::Key;
        let is_text =
            |declared: &ColumnDefinition| declared.name == column.name && declared.kind == SqlType::String;
        // An earlier key has had more digits than this type keeps.
        let stays_text = is_key
            && matches!(column.kind, SqlType::Timestamp | SqlType::Time | SqlType::Decimal { .. })
            && declaration.columns.iter().any(is_text);
        ColumnDefinition {
            name: column.name.clone(),
            kind: if stays_text { SqlType::String } else { column.kind.clone() },
            constraint: is_key.then_some(ColumnConstraint::PrimaryKey),
            span: Span::default(),
        }
    };
    let is_header = |column: &&ColumnDefinition| {
        matches!(column.constraint, Some(ColumnConstraint::Headers | ColumnConstraint::Header(_)))
    };
    let kept =
        shape.columns.iter().filter(|column| column.namespace == Namespace::Key || wanted(&column.name));
    let columns: Vec<_> =
        kept.map(definition).chain(declaration.columns.iter().filter(is_header).cloned()).collect();
    // The user may have named a type that the records do not have.
    let mut types = debezium::read_column_types(&property(declaration, "COLUMN_TYPES").unwrap_or_default())
        .unwrap_or_default();
    types.retain(|_, _| !shape.is_preset);
    types.extend(shape.types.clone());
    types.retain(|name, logical| {
        columns.iter().any(|column| column.name == *name && debezium::fits(*logical, &column.kind))
    });
    let mut properties = declaration.properties.clone();
    properties.retain(|(name, _)| &**name != "COLUMN_TYPES");
    if !types.is_empty() {
        let kind = ExpressionKind::String(debezium::write_column_types(&types).into());
        properties.push(("COLUMN_TYPES".into(), Expression { kind, span: Span::default() }));
    }
    CreateSource { columns, properties, ..declaration.clone() }
}
