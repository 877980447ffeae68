//! The key and row schemas of a captured table, and the conversion of its column values to record fields.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_connect_api::AS_TEXT_PARAMETER;
use tidemill_connect_api::COLUMN_NUMBER_PARAMETER;
use tidemill_connect_api::GENERATED_PARAMETER;
use tidemill_connect_api::TYPE_PARAMETER;
use tidemill_connect_api::UNIQUE_PARAMETER;
use tidemill_connect_api::{COMPOSITE_PARAMETER, ENUM_LABELS_PARAMETER, ENUM_PARAMETER};
use tidemill_connect_api::{Field, Placeholder, Schema, SchemaKind, Value};

use super::envelope;
use super::losses::Losses;
use super::row::RowValues;
use crate::postgres::source::column_types::conversion::ColumnConversion;
use crate::postgres::source::column_types::mapping::{ColumnType, ColumnTypes};
use crate::postgres::source::column_types::placeholders;
use crate::postgres::source::column_types::source_type;
use crate::postgres::source::config::mask::{Mask, MaskRule};
use crate::postgres::source::config::options::SourceOptions;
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
    /// The value of [`GENERATED_PARAMETER`], if the column is generated.
    pub(crate) generation: Option<String>,
    /// `attnum`; `None` if the column has been renamed or dropped since the change.
    pub(crate) number: Option<i16>,
    /// The value of [`UNIQUE_PARAMETER`].
    pub(crate) unique_indexes: Option<String>,
}

/// A captured table: its topic, schemas and column converters.
#[derive(Debug)]
pub(crate) struct TableSchema {
    pub(crate) name: TableName,
    /// Schema and table name, shared by the `source` blocks.
    pub(super) name_texts: [Arc<str>; 2],
    pub(crate) topic: Arc<str>,
    /// `None` if the table has no key.
    pub(super) key_schema: Option<Arc<Schema>>,
    /// The number of key fields. Snapshot readers avoid `key_schema`, whose reference count another thread changes for
    /// each record.
    pub(super) key_length: usize,
    pub(crate) envelope: Arc<Schema>,
    pub(super) columns: Vec<SourceColumn>,
    /// Whether a value that cannot be converted becomes null.
    pub(super) has_null_for_unreadable: bool,
    pub(super) is_exact: bool,
    pub(crate) losses: Losses,
    /// Whether [`with_text`](Self::with_text) has made this table.
    pub(super) is_variant: bool,
    variants: Mutex<HashMap<usize, Arc<TableSchema>>>,
}

#[derive(Debug, Clone)]
pub(super) struct SourceColumn {
    pub(super) name: String,
    /// `None` if the column is omitted from records.
    pub(super) conversion: Option<ColumnConversion>,
    pub(super) kind: SchemaKind,
    pub(super) key_index: Option<usize>,
    /// Whether the column is in the row value, and not only in the key.
    pub(super) is_field: bool,
    pub(super) mask: Option<Mask>,
    /// The value emitted for a NULL cell.
    pub(super) null: Value,
    /// The placeholder for an unchanged TOAST value.
    pub(super) unchanged: Value,
}

impl TableSchema {
    /// Builds the schemas and converters of a table. `placeholder` replaces unchanged TOAST values.
    pub(crate) fn new(
        definition: TableDefinition,
        types: &ColumnTypes,
        options: &SourceOptions,
        placeholder: &Placeholder,
    ) -> Self {
        let TableDefinition { name, columns, key } = definition;
        let key = options.custom_key(&name).map_or(key, <[String]>::to_vec);
        let mut key_fields = vec![None; key.len()];
        let mut row_fields = Vec::new();
        let mut plans = Vec::with_capacity(columns.len());
        for definition in columns {
            let key_index = key.iter().position(|column| *column == definition.name);
            // Without a key, the value of a generated column cannot be looked up.
            let is_unknown = options.is_exact && definition.generation.is_some() && key.is_empty();
            let is_field = options.selection.has_column(&name, &definition.name) && !is_unknown;
            let column_type = types.resolve(definition.type_id, definition.type_modifier);
            let Some(column_type) = column_type.filter(|_| is_field || key_index.is_some()) else {
                plans.push(SourceColumn::left_out(definition.name));
                continue;
            };
            let schema = column_schema(&definition, &column_type, options.is_exact);
            let field = avro_name(&definition.name, options.has_avro_fields, "_");
            if let Some(place) = key_index {
                key_fields[place] = Some(Field::new(&field, key_schema(&schema, options.is_exact)));
            }
            let (length, _) = source_type::size(&column_type.name, column_type.modifier);
            let mask = MaskRule::mask_of(&options.masks, &format!("{name}.{}", definition.name));
            let mask = mask.map(|mask| mask.clone().within(length));
            if is_field {
                let schema = match &mask {
                    Some(mask) => mask.mark(schema.clone()),
                    None => match options.described.selected_type_name(&name, &definition, types) {
                        Some(type_name) => {
                            source_type::annotate(schema.clone(), &definition.name, type_name, &column_type)
                        }
                        None => schema.clone(),
                    },
                };
                let is_typed = options.is_exact && mask.is_none();
                row_fields.push(Field::new(
                    &field,
                    if is_typed { exactly_typed(schema, &definition, types) } else { schema },
                ));
            }
            plans.push(SourceColumn {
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
        Self::of_fields(name, plans, key_fields, row_fields, options)
    }

    /// Creates a table from its columns, and the fields of its key and its rows.
    fn of_fields(
        name: TableName,
        mut plans: Vec<SourceColumn>,
        key_fields: Vec<Option<Field>>,
        row_fields: Vec<Field>,
        options: &SourceOptions,
    ) -> Self {
        let topic = options.topics.of(&name);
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
            key_length: key_schema.as_ref().map_or(0, |schema| schema.fields().len()),
            key_schema: key_schema.map(Arc::new),
            envelope: envelope::schema(&prefix, row_schema),
            topic: topic.into(),
            columns: plans,
            has_null_for_unreadable: options.has_null_for_unreadable,
            is_exact: options.is_exact,
            losses: options.losses.clone(),
            is_variant: false,
            variants: Mutex::default(),
        }
    }

    /// Returns the same table with the column at `position` as text.
    pub(super) fn with_text(&self, position: usize) -> Arc<Self> {
        let variant = || {
            let mut columns = self.columns.clone();
            columns[position].conversion = Some(ColumnConversion::Text);
            columns[position].kind = SchemaKind::String;
            let mut row = (*self.envelope.fields()[0].schema).clone();
            if let SchemaKind::Struct(fields) = &mut row.kind {
                let field = &mut fields[columns[..position].iter().filter(|column| column.is_field).count()];
                let mut text = Schema::new(SchemaKind::String).optional();
                text.parameters = field.schema.parameters.clone();
                text.parameters.retain(|name, _| {
                    [TYPE_PARAMETER, COLUMN_NUMBER_PARAMETER, UNIQUE_PARAMETER, GENERATED_PARAMETER]
                        .contains(&name.as_str())
                });
                field.schema = Arc::new(text.parameter(AS_TEXT_PARAMETER, "true".to_owned()));
            }
            let prefix = self.envelope.name.as_deref().and_then(|name| name.strip_suffix(".Envelope"));
            Arc::new(Self {
                name: self.name.clone(),
                name_texts: self.name_texts.clone(),
                topic: Arc::clone(&self.topic),
                key_schema: self.key_schema.clone(),
                envelope: envelope::schema(prefix.unwrap_or_default(), row),
                columns,
                losses: self.losses.clone(),
                is_variant: true,
                variants: Mutex::default(),
                ..*self
            })
        };
        Arc::clone(self.variants.lock().entry(position).or_insert_with(variant))
    }

    pub(crate) fn has_key(&self) -> bool {
        self.key_schema.is_some()
    }

    /// Returns a row that has only a key, made of zeros; `None` if a key column has no zero.
    pub(crate) fn zero_row(&self) -> Option<RowValues> {
        let key = self.key_schema.as_ref()?.fields();
        let types = self.envelope.fields()[0].schema.fields();
        let zero = |column: &SourceColumn| {
            let Some(place) = column.key_index else { return Some(Cell::Null) };
            let field = types.iter().find(|field| field.name == key[place].name)?;
            let type_name = field.schema.parameters.get(TYPE_PARAMETER)?.split('(').next()?;
            Some(Cell::Text(match (column.conversion.as_ref()?, type_name) {
                (ColumnConversion::Enum(labels), _) => labels.first()?.clone().into(),
                (ColumnConversion::Text, "uuid") => "00000000-0000-0000-0000-000000000000".into(),
                (ColumnConversion::Text, "text" | "varchar" | "bpchar" | "citext") => "0".into(),
                (ColumnConversion::Text, _) => return None,
                (conversion, _) => conversion.zero().into(),
            }))
        };
        let cells: Vec<Cell<'_>> = self.columns.iter().map(zero).collect::<Option<_>>()?;
        self.row(cells.into_iter().map(Ok), None).ok()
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
        self.columns.iter().any(|column| matches!(column.conversion, Some(ColumnConversion::Enum(_))))
    }

    /// Returns an enum label in the row that was unknown when the table was loaded.
    pub(crate) fn new_label<'a>(
        &self,
        cells: impl Iterator<Item = Result<Cell<'a>, DecodeError>>,
    ) -> Option<String> {
        self.columns.iter().zip(cells).find_map(|(column, cell)| match (&column.conversion, cell) {
            (Some(ColumnConversion::Enum(labels)), Ok(Cell::Text(text))) => {
                let is_known = labels.iter().any(|label| *label == text);
                (!is_known).then(|| text.into_owned())
            }
            _ => None,
        })
    }
}

impl SourceColumn {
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

/// In the exact representation, a field has no default and may be null, whatever its column's constraints are now.
fn column_schema(definition: &ColumnDefinition, column_type: &ColumnType, is_exact: bool) -> Schema {
    if is_exact {
        return column_type.schema.clone().optional();
    }
    let default = definition.default.as_deref();
    let default = default.and_then(|expression| placeholders::default_value(column_type, expression));
    let is_optional = definition.is_nullable || column_type.schema.is_optional;
    Schema { is_optional, default, ..column_type.schema.clone() }
}

/// A key's bytes can include its schema, so an exact key has none of the parts that change without its values.
fn key_schema(column: &Schema, is_exact: bool) -> Schema {
    let mut schema = column.clone();
    if is_exact {
        schema.parameters.retain(|name, _| name == "scale");
    }
    schema
}

/// Adds the parameters with which a sink can follow the column.
fn exactly_typed(schema: Schema, column: &ColumnDefinition, types: &ColumnTypes) -> Schema {
    let mut schema = schema.parameter(TYPE_PARAMETER, types.exact_name(column.type_id, column.type_modifier));
    if let Some((name, labels)) = types.enum_of(column.type_id) {
        schema = schema.parameter(ENUM_PARAMETER, name);
        if labels.iter().any(|label| label.contains(',')) {
            schema = schema.parameter(ENUM_LABELS_PARAMETER, serde_json::Value::from(labels).to_string());
        }
    }
    if let Some(name) = types.composite_of(column.type_id) {
        schema = schema.parameter(COMPOSITE_PARAMETER, name);
    }
    if let Some(number) = column.number {
        schema = schema.parameter(COLUMN_NUMBER_PARAMETER, number.to_string());
    }
    if let Some(generation) = &column.generation {
        schema = schema.parameter(GENERATED_PARAMETER, generation.clone());
    }
    if let Some(indexes) = &column.unique_indexes {
        schema = schema.parameter(UNIQUE_PARAMETER, indexes.clone());
    }
    schema
}

/// Returns the value for a NULL cell. An old row has NULL for columns outside the replica identity, even `NOT
/// NULL` ones, which get their default or zero value.
fn null(schema: &Schema, conversion: &ColumnConversion) -> Value {
    if schema.is_optional {
        return Value::Null;
    }
    let zero = || match conversion {
        // This zero value has no fractional seconds, regardless of the column's precision.
        ColumnConversion::ZonedTimestamp { .. } => Value::from("1970-01-01T00:00:00Z"),
        _ => conversion.read(conversion.zero()).unwrap_or(Value::Null),
    };
    schema.default.clone().unwrap_or_else(zero)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::events::row::RowError;
    use crate::postgres::source::fixtures::{self, settings, table};

    #[test]
    fn unconvertible_values_become_null_or_fail() {
        let read = |mode| {
            let options = SourceOptions::read(&settings(&[("event.converting.failure.handling.mode", mode)]));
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
        let options = SourceOptions::read(&settings(&[])).unwrap();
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
        let moment = null(&schema, &ColumnConversion::ZonedTimestamp { digits: 6 });
        assert_eq!(moment, Value::from("1970-01-01T00:00:00Z"));
    }
}
