//! The key and row schemas of a captured table, and the conversion of its column values to record fields.

use std::borrow::Cow;
use std::sync::Arc;

use tidemill_connect_api::{Field, Placeholder, Schema, SchemaKind, Value};

use super::envelope;
use crate::postgres::source::column_types::conversion::Conversion;
use crate::postgres::source::column_types::mapping::{ColumnType, ColumnTypes};
use crate::postgres::source::column_types::placeholders;
use crate::postgres::source::column_types::source_type;
use crate::postgres::source::config::mask::{Mask, MaskRule};
use crate::postgres::source::config::options::Options;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::replication::pgoutput::{Cell, DecodeError};

/// A table's definition from the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TableDefinition {
    pub(crate) name: TableName,
    pub(crate) columns: Vec<ColumnDefinition>,
    /// The columns of the primary key, or else of a unique index.
    pub(crate) key: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ColumnDefinition {
    pub(crate) name: String,
    pub(crate) type_id: u32,
    pub(crate) type_modifier: i32,
    pub(crate) is_nullable: bool,
    /// The default expression.
    pub(crate) default: Option<String>,
}

/// A captured table: its topic, schemas and column converters.
#[derive(Debug)]
pub(crate) struct Table {
    pub(crate) name: TableName,
    /// Schema and table name, shared by the `source` blocks.
    pub(super) name_texts: [Arc<str>; 2],
    pub(crate) topic: Arc<str>,
    /// `None` if the table has no key.
    pub(super) key_schema: Option<Arc<Schema>>,
    pub(crate) envelope: Arc<Schema>,
    columns: Vec<Column>,
    /// Whether a value that cannot be converted becomes null.
    has_null_for_unreadable: bool,
}

#[derive(Debug)]
struct Column {
    name: String,
    /// `None` if the column is omitted from records.
    conversion: Option<Conversion>,
    kind: SchemaKind,
    key_index: Option<usize>,
    /// Whether the column is in the row value, and not only in the key.
    is_field: bool,
    mask: Option<Mask>,
    /// The value emitted for a NULL cell.
    null: Value,
    /// The placeholder for an unchanged TOAST value.
    unchanged: Value,
}

/// The values of a row.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Row {
    pub(crate) key: Vec<Value>,
    pub(crate) fields: Vec<Value>,
    /// Whether a field is the placeholder for an unchanged TOASTed value.
    pub(crate) has_placeholder: bool,
}

/// Why a row cannot be converted to a record.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RowError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("a row of {table} has a different number of columns than the table")]
    OtherColumns { table: TableName },
    #[error(
        "a change of {table} does not carry the key column {column}, which is not part of the table's replica identity: run ALTER \
         TABLE {table} REPLICA IDENTITY FULL, then skip this change with event.processing.failure.handling.mode=warn or take a new snapshot"
    )]
    KeyNotSent { table: TableName, column: String },
    #[error("column {column} of {table} has a value that the record's schema cannot represent: {remedy}")]
    Unreadable { table: TableName, column: String, remedy: &'static str },
}

impl Table {
    /// Builds the schemas and converters of a table. `placeholder` replaces unchanged TOAST values.
    pub(crate) fn new(
        definition: TableDefinition,
        types: &ColumnTypes,
        options: &Options,
        placeholder: &Placeholder,
    ) -> Self {
        let TableDefinition { name, columns, key } = definition;
        let topic = options.topic(&name);
        let key = options.custom_key(&name).map_or(key, <[String]>::to_vec);
        let (mut key_fields, mut row_fields) = (vec![None; key.len()], Vec::new());
        let mut plans = Vec::with_capacity(columns.len());
        for definition in columns {
            let key_index = key.iter().position(|column| *column == definition.name);
            let is_field = options.selection.has_column(&name, &definition.name);
            let column_type = types.resolve(definition.type_id, definition.type_modifier);
            let Some(column_type) = column_type.filter(|_| is_field || key_index.is_some()) else {
                plans.push(Column::left_out(definition.name));
                continue;
            };
            let schema = column_schema(&definition, &column_type);
            let field = avro_name(&definition.name, options.has_avro_fields, "_");
            if let Some(place) = key_index {
                key_fields[place] = Some(Field::new(&field, schema.clone()));
            }
            let (length, _) = source_type::size(&column_type.name, column_type.modifier);
            let mask = MaskRule::mask_of(&options.masks, &format!("{name}.{}", definition.name));
            let mask = mask.map(|mask| mask.clone().within(length));
            if is_field {
                let schema = match &mask {
                    Some(mask) => mask.mark(schema.clone()),
                    None => {
                        options.described.describe(schema.clone(), &name, &definition, (types, &column_type))
                    }
                };
                row_fields.push(Field::new(&field, schema));
            }
            plans.push(Column {
                null: null(&schema, &column_type.conversion),
                unchanged: placeholders::unchanged(&column_type.conversion, &schema, placeholder),
                name: definition.name,
                conversion: Some(column_type.conversion),
                kind: schema.kind,
                key_index,
                is_field,
                mask,
            });
        }
        let prefix = avro_name(&topic, options.has_avro_schemas, "_.");
        let named = |fields, part| Schema::new(SchemaKind::Struct(fields)).named(&format!("{prefix}.{part}"));
        // If a key column does not exist, the table has no key.
        let key_fields: Option<Vec<Field>> = key_fields.into_iter().collect();
        let key_schema = key_fields.filter(|fields| !fields.is_empty()).map(|fields| named(fields, "Key"));
        if key_schema.is_none() {
            plans.iter_mut().for_each(|column| column.key_index = None);
        }
        let row_schema = named(row_fields, "Value").optional();
        Self {
            name_texts: [name.schema.as_str(), name.table.as_str()].map(Arc::from),
            name,
            key_schema: key_schema.map(Arc::new),
            envelope: envelope::schema(&prefix, row_schema),
            topic: topic.into(),
            columns: plans,
            has_null_for_unreadable: options.has_null_for_unreadable,
        }
    }

    /// Converts cells to a row. Unchanged TOAST values are copied from `old`, the complete previous row, if
    /// it is available.
    pub(crate) fn row<'a>(
        &self,
        cells: impl Iterator<Item = Result<Cell<'a>, DecodeError>>,
        old: Option<&Row>,
    ) -> Result<Row, RowError> {
        let other_columns = || RowError::OtherColumns { table: self.name.clone() };
        let key_length = self.key_schema.as_ref().map_or(0, |schema| schema.fields().len());
        let mut row = Row {
            key: vec![Value::Null; key_length],
            fields: Vec::with_capacity(self.columns.len()),
            has_placeholder: false,
        };
        let mut columns = self.columns.iter();
        for cell in cells {
            let column = columns.next().ok_or_else(other_columns)?;
            let Some(conversion) = &column.conversion else { continue };
            let value = match (cell?, old) {
                (Cell::Null, _) => column.null.clone(),
                (Cell::Unchanged, Some(old)) => {
                    column.copy(old, &mut row);
                    continue;
                }
                (Cell::Unchanged, None) => {
                    // An unchanged key column is restored from the old key.
                    row.has_placeholder |= column.is_field && column.key_index.is_none();
                    column.unchanged.clone()
                }
                (Cell::Text(text), _) => match conversion.read(&text) {
                    Some(value) => value,
                    None => self.unreadable(column, conversion)?,
                },
            };
            if let Some(place) = column.key_index {
                row.key[place] = value.clone();
            }
            if column.is_field {
                row.fields.push(match &column.mask {
                    Some(mask) => mask.apply(value, &column.kind),
                    None => value,
                });
            }
        }
        if columns.next().is_some() { Err(other_columns()) } else { Ok(row) }
    }

    /// Rejects a partial old row that lacks a key column which would be replaced by a zero or a default: its
    /// record would identify another row. A nullable column of `message.key.columns` becomes null, as in
    /// Debezium.
    pub(crate) fn check_old_key<'a>(
        &self,
        cells: impl Iterator<Item = Result<Cell<'a>, DecodeError>>,
    ) -> Result<(), RowError> {
        let key_fields = self.key_schema.as_deref().map_or(&[][..], Schema::fields);
        for (column, cell) in self.columns.iter().zip(cells) {
            let (Some(place), Ok(Cell::Null)) = (column.key_index, cell) else { continue };
            if !column.null.is_null() || key_fields[place].schema.default.is_some() {
                return Err(RowError::KeyNotSent { table: self.name.clone(), column: column.name.clone() });
            }
            tracing::warn!(table = %self.name, column = column.name, "an old key has NULL for a column outside the replica identity; use REPLICA IDENTITY FULL");
        }
        Ok(())
    }

    /// Copies an unchanged TOASTed key column from the old row, which always carries it.
    pub(crate) fn restore_key(&self, old: &Row, new: &mut Row) {
        let mut field = 0;
        for column in &self.columns {
            let may_be_toasted =
                !matches!(column.unchanged, Value::Boolean(_) | Value::Float32(_) | Value::Float64(_))
                    && column.unchanged.as_integer().is_none();
            if let Some(place) =
                column.key_index.filter(|place| may_be_toasted && new.key[*place] == column.unchanged)
            {
                new.key[place] = old.key[place].clone();
                if column.is_field {
                    new.fields[field] = old.fields[field].clone();
                }
            }
            field += usize::from(column.is_field);
        }
    }

    /// Returns whether the column at `position` is in the row value.
    pub(crate) fn is_field(&self, position: usize) -> bool {
        self.columns.get(position).is_some_and(|column| column.is_field)
    }

    /// Returns the number of cells in a row.
    pub(crate) fn width(&self) -> usize {
        self.columns.len()
    }

    /// Returns whether any column is an enum.
    pub(crate) fn has_enums(&self) -> bool {
        self.columns.iter().any(|column| matches!(column.conversion, Some(Conversion::Enum(_))))
    }

    /// Returns an enum label in the row that was unknown when the table was loaded.
    pub(crate) fn new_label<'a>(
        &self,
        cells: impl Iterator<Item = Result<Cell<'a>, DecodeError>>,
    ) -> Option<String> {
        self.columns.iter().zip(cells).find_map(|(column, cell)| match (&column.conversion, cell) {
            (Some(Conversion::Enum(labels)), Ok(Cell::Text(text))) => {
                let is_known = labels.iter().any(|label| *label == text);
                (!is_known).then(|| text.into_owned())
            }
            _ => None,
        })
    }

    /// Returns null for a value that cannot be converted, if the configuration and the schema allow it.
    fn unreadable(&self, column: &Column, conversion: &Conversion) -> Result<Value, RowError> {
        let error = RowError::Unreadable {
            table: self.name.clone(),
            column: column.name.clone(),
            remedy: remedy(conversion),
        };
        if !self.has_null_for_unreadable || !column.null.is_null() {
            return Err(error);
        }
        tracing::warn!("replacing a value with NULL: {error}");
        Ok(Value::Null)
    }
}

impl Column {
    fn left_out(name: String) -> Self {
        Self {
            name,
            conversion: None,
            kind: SchemaKind::Boolean,
            key_index: None,
            is_field: false,
            mask: None,
            null: Value::Null,
            unchanged: Value::Null,
        }
    }

    fn copy(&self, old: &Row, new: &mut Row) {
        if let Some(place) = self.key_index {
            new.key[place] = old.key[place].clone();
        }
        if self.is_field {
            new.fields.push(old.fields[new.fields.len()].clone());
        }
    }
}

/// Makes a name valid for Avro: only letters, digits and `others`, and no leading digit.
fn avro_name<'a>(name: &'a str, is_avro: bool, others: &str) -> Cow<'a, str> {
    if !is_avro {
        return name.into();
    }
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || others.contains(letter);
    let begin = if name.starts_with(|letter: char| letter.is_ascii_digit()) { "_" } else { "" };
    format!("{begin}{}", name.replace(|letter| !is_allowed(letter), "_")).into()
}

fn column_schema(definition: &ColumnDefinition, column_type: &ColumnType) -> Schema {
    let default = definition.default.as_deref();
    let default = default.and_then(|expression| placeholders::default_value(column_type, expression));
    let is_optional = definition.is_nullable || column_type.schema.is_optional;
    Schema { is_optional, default, ..column_type.schema.clone() }
}

/// Returns the value for a NULL cell. An old row has NULL for columns outside the replica identity, even `NOT
/// NULL` ones, which get their default or zero value.
fn null(schema: &Schema, conversion: &Conversion) -> Value {
    if schema.is_optional {
        return Value::Null;
    }
    let zero = || match conversion {
        // This zero value has no fractional seconds, regardless of the column's precision.
        Conversion::ZonedTimestamp { .. } => Value::from("1970-01-01T00:00:00Z"),
        _ => conversion.read(conversion.zero()).unwrap_or(Value::Null),
    };
    schema.default.clone().unwrap_or_else(zero)
}

fn remedy(conversion: &Conversion) -> &'static str {
    match conversion {
        Conversion::Decimal { .. } | Conversion::VariableDecimal => {
            "NaN and Infinity need decimal.handling.mode double or string"
        }
        Conversion::Timestamp(_) | Conversion::Date(_) => {
            "set time.precision.mode to microseconds or isostring"
        }
        Conversion::Array { .. } => "multidimensional arrays are not supported; use column.exclude.list",
        _ => "exclude the column with column.exclude.list",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::fixtures::{self, settings, table};

    #[test]
    fn unconvertible_values_become_null_or_fail() {
        let read = |mode| {
            let options = Options::read(&settings(&[("event.converting.failure.handling.mode", mode)]));
            let table = table(&[("id", 23), ("price", 1700)], true, &options.unwrap());
            let cells = ["1", "NaN"].map(|text| Ok(Cell::Text(text.into())));
            table.row(cells.into_iter(), None)
        };
        assert_eq!(read("warn").unwrap().fields, [Value::Int32(1), Value::Null]);
        assert!(matches!(read("fail"), Err(RowError::Unreadable { .. })));
    }

    #[test]
    fn avro_names_have_no_leading_digit_and_only_schema_names_keep_dots() {
        let names = |others| ["1st.a-b", "_a"].map(|name| avro_name(name, true, others).into_owned());
        assert_eq!(names("_"), ["_1st_a_b", "_a"]);
        assert_eq!(names("_."), ["_1st.a_b", "_a"]);
        assert_eq!(avro_name("1st", false, "_"), "1st");
    }

    #[test]
    fn new_enum_labels_are_detected() {
        let options = Options::read(&settings(&[])).unwrap();
        let table = table(&[("id", 23), ("mood", fixtures::MOOD)], true, &options);
        let new_label = |label: &'static str| {
            table.new_label(["1", label].map(|text| Ok(Cell::Text(text.into()))).into_iter())
        };
        assert_eq!((new_label("happy"), new_label("glad")), (None, Some("glad".to_owned())));
        assert!(table.has_enums());
    }

    #[test]
    fn the_zero_timestamp_of_a_required_column_has_no_fraction() {
        let schema = Schema::new(SchemaKind::String);
        let moment = null(&schema, &Conversion::ZonedTimestamp { digits: 6 });
        assert_eq!(moment, Value::from("1970-01-01T00:00:00Z"));
    }
}
