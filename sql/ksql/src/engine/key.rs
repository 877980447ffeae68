//! Record keys, which consist of the key columns and an optional window, and their serde.

use std::sync::Arc;

use tidemill_sql_core::formats::{self, ByteOrder, FormatInfo, RowFormat, Wrapping};
use tidemill_sql_core::schema::{Column, Schema, SqlType, WINDOW_END, WINDOW_START};
use tidemill_sql_core::value::{Row, Value};
use tidemill_streams::serde::{Presence, Serde, SerdeError};
use tidemill_streams::{Window, Windowed};

use super::LoweringError;
use crate::catalog::{KeyFormat, WindowType};

/// A record key. It is null if `columns` is `None`.
#[derive(Debug, Clone, PartialEq)]
pub struct Key {
    pub(super) columns: Option<Row>,
    pub(super) window: Option<Window>,
    /// The deserialization error of an unreadable key, whose only column is then its bytes. Only the steps of a source
    /// see such keys.
    pub(super) problem: Option<Arc<SerdeError>>,
    /// The partition of the hash of the bytes that were read, until the source has checked it.
    pub(super) original_partition: Option<i32>,
}

impl Key {
    pub fn new(columns: impl Into<Row>) -> Self {
        Self { columns: Some(columns.into()), ..Self::NULL }
    }

    /// Returns the values of the key, of which a null key has none.
    pub fn values(&self) -> &[Value] {
        self.columns.as_deref().unwrap_or_default()
    }

    pub(super) const NULL: Self =
        Self { columns: None, window: None, problem: None, original_partition: None };

    pub fn is_null(&self) -> bool {
        self.columns.is_none()
    }

    /// Returns the key of a row of a windowed table.
    pub(super) fn windowed(Windowed { key, window }: Windowed<Self>) -> Self {
        Self { window: Some(window), ..key }
    }
}

/// Serializes keys in the key format of a source.
///
/// ```text
/// key bytes | start                a time window, as Kafka Streams writes it
/// key bytes | end | start          a session
/// ```
///
/// A key with a schema has the bounds as fields instead, so that a sink connector can read it.
#[derive(Clone)]
pub struct KeySerde {
    format: Arc<dyn RowFormat>,
    window: Option<(WindowType, i64)>,
    has_bound_fields: bool,
    /// Whether the serialized columns are the fields of one key column.
    is_of_view: bool,
}

const BOUND_BYTES: usize = size_of::<i64>();

impl KeySerde {
    /// Creates the serde for the key columns of a schema.
    pub fn new(schema: &Schema, format: &KeyFormat) -> Result<Self, LoweringError> {
        let mut columns = schema.record_key();
        let is_of_view = schema.view_key().is_some();
        // An unwrapped null would be no key.
        let wrapping =
            if is_of_view { (columns.len() == 1).then_some(Wrapping::Wrapped) } else { format.wrapping };
        let has_bound_fields = format.window.is_some() && formats::debezium::is_format(&format.info.name);
        if has_bound_fields {
            columns.extend([WINDOW_START, WINDOW_END].map(|name| Column::key(name, SqlType::Timestamp)));
        }
        let window =
            format.window.filter(|_| !has_bound_fields).map(|window| (window.kind, window.size_ms()));
        let none = FormatInfo::new("NONE");
        let info = if columns.is_empty() { &none } else { &format.info };
        Ok(Self {
            format: formats::rows(&columns, info, wrapping)?.into(),
            window,
            has_bound_fields,
            is_of_view,
        })
    }

    pub(super) fn format(&self) -> Arc<dyn RowFormat> {
        Arc::clone(&self.format)
    }

    /// Returns the serde for keys without their windows.
    pub(super) fn without_window(&self) -> Self {
        Self { window: None, ..self.clone() }
    }

    /// Returns how the order of serialized keys relates to their values, or `None` if it is unrelated.
    pub(super) fn byte_order(&self) -> Option<ByteOrder> {
        self.format.byte_order().filter(|_| !self.is_of_view)
    }
}

fn bound(bytes: &[u8]) -> Result<(&[u8], i64), SerdeError> {
    let (rest, bound) = bytes.split_last_chunk::<BOUND_BYTES>().ok_or_else(|| SerdeError::Invalid {
        type_name: "a windowed key",
        reason: format!("expected a window bound of {BOUND_BYTES} bytes, found {} bytes", bytes.len()),
    })?;
    Ok((rest, i64::from_be_bytes(*bound)))
}

impl Serde<Key> for KeySerde {
    fn serialize(&self, key: &Key, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        let Some(columns) = &key.columns else { return Ok(Presence::Null) };
        let columns = if self.is_of_view { columns[0].elements() } else { columns };
        let invalid = |error: formats::FormatError| error.into_serde("a key");
        let with_bounds = key.window.filter(|_| self.has_bound_fields).map(|window| {
            columns
                .iter()
                .cloned()
                .chain([window.start_ms, window.end_ms].map(Value::Timestamp))
                .collect::<Row>()
        });
        if !self.format.write(with_bounds.as_deref().unwrap_or(columns), output).map_err(invalid)? {
            return Ok(Presence::Null);
        }
        if let (Some((kind, _)), Some(window)) = (self.window, key.window) {
            if kind == WindowType::Session {
                output.extend(window.end_ms.to_be_bytes());
            }
            output.extend(window.start_ms.to_be_bytes());
        }
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Key, SerdeError> {
        let Some(mut bytes) = bytes else { return Ok(Key::NULL) };
        let mut window = None;
        if let Some((kind, size)) = self.window {
            let (rest, start_ms) = bound(bytes)?;
            let (rest, end_ms) = if kind == WindowType::Session {
                bound(rest)?
            } else {
                (rest, start_ms.saturating_add(size))
            };
            window = Some(Window { start_ms, end_ms });
            bytes = rest;
        }
        let invalid = |error: formats::FormatError| error.into_serde("a key");
        let mut columns = self.format.read(Some(bytes)).map_err(invalid)?;
        if let Some(columns) = columns.as_mut().filter(|_| self.has_bound_fields)
            && let [Value::Timestamp(start_ms), Value::Timestamp(end_ms)] =
                columns.split_off(columns.len() - 2)[..]
        {
            window = Some(Window { start_ms, end_ms });
        }
        let nested = |columns| if self.is_of_view { vec![Value::structure(columns)] } else { columns };
        Ok(Key { columns: columns.map(nested).map(Into::into), window, ..Key::NULL })
    }

    fn has_schema_id(&self) -> bool {
        self.format.has_schema_id()
    }

    fn is_null(&self, key: &Key) -> bool {
        key.is_null()
    }

    fn partitioning_part<'a>(&self, serialized: &'a [u8]) -> &'a [u8] {
        let bounds = match self.window {
            None => 0,
            Some((WindowType::Session, _)) => 2 * BOUND_BYTES,
            Some(_) => BOUND_BYTES,
        };
        serialized.get(..serialized.len().saturating_sub(bounds)).unwrap_or_default()
    }
}

/// The keys of windowed tables.
impl Serde<Windowed<Key>> for KeySerde {
    fn serialize(&self, key: &Windowed<Key>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        self.serialize(&Key::windowed(key.clone()), output)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Windowed<Key>, SerdeError> {
        let key: Key = self.deserialize(bytes)?;
        let window = key.window.ok_or(SerdeError::Null { type_name: "a windowed key" })?;
        Ok(Windowed { key: Key { window: None, ..key }, window })
    }

    fn has_schema_id(&self) -> bool {
        self.format.has_schema_id()
    }

    fn is_null(&self, key: &Windowed<Key>) -> bool {
        key.key.is_null()
    }

    fn partitioning_part<'a>(&self, serialized: &'a [u8]) -> &'a [u8] {
        Serde::<Key>::partitioning_part(self, serialized)
    }
}
