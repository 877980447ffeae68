//! The metadata of a stream or table: its schema, topic, serialization formats and timestamp column.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::LogicalType;
use tidemill_registry_client::{RegistryClient, Side};
use tidemill_sql_core::formats::{FormatInfo, Wrapping, debezium, registered};
use tidemill_sql_core::schema::Schema;
use tidemill_sql_core::schema::{Column, ExactType, Namespace, ROW_KEY, SqlType, VIEW_KEY};

use crate::ast::SourceKind;
use crate::ast::{TableOrigin, TableRules};

/// A stream or table.
#[derive(Debug, Clone, PartialEq)]
pub struct Source {
    pub name: Arc<str>,
    pub kind: SourceKind,
    pub schema: Schema,
    pub topic: Topic,
    pub timestamp: Option<TimestampColumn>,
    /// Whether it was declared with `CREATE SOURCE`, which forbids inserts.
    pub is_read_only: bool,
    /// The Connect types of the columns whose SQL type does not imply one, such as JSON in a `STRING`.
    pub logical_types: BTreeMap<Arc<str>, LogicalType>,
    pub origin: TableOrigin,
    /// The declared order of the columns, if it does not start with the key as `schema` does. Otherwise empty.
    pub column_order: Vec<Arc<str>>,
    /// Present if SQL owns the table and its topic.
    pub rules: Option<Arc<TableRules>>,
}

/// The topic of a stream or table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub name: Arc<str>,
    pub key: KeyFormat,
    pub value: ValueFormat,
}

impl Topic {
    /// Creates a topic whose formats use `registry` if they need one.
    pub fn new(
        name: Arc<str>,
        mut key: KeyFormat,
        mut value: ValueFormat,
        registry: Option<&RegistryClient>,
    ) -> Self {
        for info in [&mut key.info, &mut value.info] {
            info.registry = registry.filter(|_| info.is_registered()).cloned();
        }
        Self { name, key, value }
    }
}

/// The serialization format of keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyFormat {
    pub info: FormatInfo,
    /// `None` if the format supports only one form, or there are several columns.
    pub wrapping: Option<Wrapping>,
    pub window: Option<WindowInfo>,
}

/// The serialization format of values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueFormat {
    pub info: FormatInfo,
    /// As for keys.
    pub wrapping: Option<Wrapping>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WindowType {
    Tumbling,
    Hopping,
    Session,
}

/// The window type and size of windowed keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WindowInfo {
    pub kind: WindowType,
    /// `None` for session windows.
    pub size: Option<Duration>,
}

impl WindowInfo {
    /// Returns the window size in milliseconds, or 0 for session windows.
    pub(crate) fn size_ms(self) -> i64 {
        self.size.map_or(0, |size| i64::try_from(size.as_millis()).unwrap_or(i64::MAX))
    }
}

/// The column that holds the event time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimestampColumn {
    pub name: Arc<str>,
    /// The pattern of a string column, in the syntax of Java's `DateTimeFormatter`.
    pub format: Option<String>,
}

impl Source {
    /// Describes rows that one batch query gets from the server, such as those of `pg_class`.
    pub fn in_memory(name: &str, columns: Vec<Column>) -> Self {
        let info = FormatInfo::new("NONE");
        let key = KeyFormat { info: info.clone(), wrapping: None, window: None };
        Self {
            name: name.into(),
            kind: SourceKind::Table,
            schema: Schema { columns },
            topic: Topic { name: "".into(), key, value: ValueFormat { info, wrapping: None } },
            timestamp: None,
            is_read_only: true,
            logical_types: BTreeMap::new(),
            origin: TableOrigin::default(),
            column_order: Vec::new(),
            rules: None,
        }
    }

    /// Returns whether only SQL writes the table, in transactions.
    pub fn is_owned(&self) -> bool {
        self.rules.is_some()
    }

    /// Returns whether its topic can have the records of aborted transactions, which no reader must see.
    pub fn has_transactions(&self) -> bool {
        self.is_view() || self.is_owned()
    }

    /// Returns whether a column cannot be NULL.
    pub fn requires(&self, column: &Column) -> bool {
        let is_table_key = self.kind == SourceKind::Table && column.namespace == Namespace::Key;
        is_table_key || self.rules.as_ref().is_some_and(|rules| rules.required.contains(&column.name))
    }

    /// Returns the text of a column's `DEFAULT`.
    pub fn default_of(&self, column: &str) -> Option<&str> {
        self.rules.as_ref()?.defaults.get(column).map(|text| &**text)
    }

    /// Returns the columns in their declared order, without a generated key.
    pub fn declared_columns(&self) -> Vec<&Column> {
        let mut columns: Vec<&Column> =
            self.schema.columns.iter().filter(|column| !self.is_hidden(&column.name)).collect();
        columns.sort_by_key(|column| {
            self.column_order.iter().position(|name| *name == column.name).unwrap_or(usize::MAX)
        });
        columns
    }

    pub fn is_in_memory(&self) -> bool {
        self.topic.name.is_empty()
    }

    pub fn has_exact_types(&self) -> bool {
        self.schema.columns.iter().any(|column| column.kind.has_exact_type())
    }

    /// Returns the source as the `ksqldb` dialect would have declared it. Its persistent queries and views read the topic
    /// with these types.
    pub fn in_ksqldb(self: &Arc<Self>) -> Arc<Self> {
        if !self.has_exact_types() {
            return Arc::clone(self);
        }
        let mut source = Self::clone(self);
        let ksqldb_type = |exact: &ExactType| match exact {
            // Only change events are rounded to the scale of their column.
            ExactType::Numeric if !self.has_change_events() => SqlType::Double,
            other => other.in_ksqldb(),
        };
        for column in &mut source.schema.columns {
            let logical = match column.kind {
                SqlType::JSON | SqlType::JSONB => Some(LogicalType::Json),
                SqlType::UUID => Some(LogicalType::Uuid),
                SqlType::TIMESTAMPTZ => Some(LogicalType::ZonedTimestamp),
                _ => None,
            };
            if let Some(logical) = logical {
                source.logical_types.insert(Arc::clone(&column.name), logical);
            }
            column.kind = column.kind.replacing_exact(&ksqldb_type);
        }
        Arc::new(source)
    }

    /// Returns whether it is a materialized view.
    pub fn is_view(&self) -> bool {
        self.is_read_only && self.schema.view_key().is_some()
    }

    /// Returns whether it is a table of change events without a primary key.
    pub fn is_keyless(&self) -> bool {
        self.is_read_only && self.has_change_events() && self.schema.key().any(|key| *key.name == *ROW_KEY)
    }

    /// Returns whether a column is a generated key, which `*` omits.
    pub fn is_hidden(&self, column: &str) -> bool {
        (column == VIEW_KEY && self.is_view())
            || (column == ROW_KEY && (self.is_keyless() || self.is_owned()))
    }

    /// Returns whether both have the same keys, byte for byte.
    pub fn has_key_of(&self, other: &Self) -> bool {
        let key = self.schema.record_key();
        let other_key = other.schema.record_key();
        let is_same = |own: &Column, known: &Column| {
            own.name == known.name
                && own.kind.has_values_of(&known.kind)
                && self.logical_types.get(&own.name) == other.logical_types.get(&own.name)
        };
        key.len() == other_key.len() && key.iter().zip(&other_key).all(|(own, known)| is_same(own, known))
    }

    /// Returns a column that both have, with different types. The length of a `varchar` changes no result.
    pub fn retyped_column(&self, other: &Self) -> Option<&Column> {
        let unlimited = |column: &Column| column.kind.replacing_varchar(&SqlType::VARCHAR);
        self.schema.columns.iter().find(|column| {
            other.schema.find(&column.name).is_some_and(|known| {
                unlimited(known) != unlimited(column)
                    || self.logical_types.get(&column.name) != other.logical_types.get(&column.name)
            })
        })
    }

    /// Returns whether it is a table whose rows never expire, so that its topic must keep the last record of each key.
    pub fn needs_whole_log(&self) -> bool {
        self.kind == SourceKind::Table && self.topic.key.window.is_none()
    }

    /// Returns whether it is a table whose keys can move to other partitions. A preset connector keeps them in place, and
    /// the rows of a keyless table are counted across partitions.
    pub fn may_move_keys(&self) -> bool {
        self.kind == SourceKind::Table && !self.origin.is_preset && !self.is_keyless() && !self.is_owned()
    }

    /// Returns whether it is a table whose keys move to other partitions if their schema changes.
    pub fn may_change_key_schema(&self) -> bool {
        self.may_move_keys() && self.has_schema_in_keys()
    }

    /// Returns whether its values are change events, which may omit unchanged columns.
    pub fn has_change_events(&self) -> bool {
        debezium::is_format(&self.topic.value.info.name)
    }

    /// Returns whether its keys embed a schema or its id. Their bytes, and so their partitions, then depend on more
    /// than their values.
    pub(crate) fn has_schema_in_keys(&self) -> bool {
        *self.topic.key.info.name == *debezium::NAME || self.topic.key.info.is_registered()
    }

    /// Returns its topic, with the properties that the registry's formats need for writing.
    pub(crate) fn topic_with_subjects(&self) -> Topic {
        let mut topic = self.topic.clone();
        for (side, info) in [(Side::Key, &mut topic.key.info), (Side::Value, &mut topic.value.info)] {
            if info.is_registered() {
                info.properties.insert(registered::SUBJECT.to_owned(), side.subject(&self.topic.name));
            }
        }
        if &*topic.key.info.name == "AVRO" {
            topic
                .key
                .info
                .properties
                .entry(registered::FULL_NAME.to_owned())
                .or_insert_with(|| avro_key_name(&self.name));
        }
        topic
    }

    /// Returns its topic for a query's output: with its subjects, and with the logical types of change events.
    pub fn typed_topic(&self) -> Topic {
        let mut topic = self.topic_with_subjects();
        for info in [&mut topic.key.info, &mut topic.value.info] {
            if debezium::is_format(&info.name) {
                info.properties.insert(
                    debezium::COLUMN_TYPES.to_owned(),
                    debezium::write_column_types(&self.logical_types),
                );
            }
        }
        topic
    }

    /// Returns the format of its keys in stores and internal topics.
    pub fn internal_key_format(&self) -> KeyFormat {
        let key = self.topic.key.clone();
        if !self.has_schema_in_keys() {
            return key;
        }
        let wrapping = (self.schema.key().count() == 1).then_some(Wrapping::Unwrapped);
        KeyFormat { info: FormatInfo::new("JSON"), wrapping, ..key }
    }
}

/// Returns ksqlDB's name for the key record of a stream or table: `MY_STREAM` gives `MyStreamKey`.
fn avro_key_name(source: &str) -> String {
    let words = source.split(|symbol: char| !symbol.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name: String = words.map(|word| word[..1].to_uppercase() + &word[1..].to_lowercase()).collect();
    let prefix = if name.starts_with(|first: char| first.is_ascii_digit()) { "_" } else { "" };
    format!("io.confluent.ksql.avro_schemas.{prefix}{name}Key")
}
