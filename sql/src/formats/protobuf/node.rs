//! Encodes and decodes one Protobuf field according to its SQL type, including repeated fields and maps.

use std::slice;

use super::message::Message;
use super::scalar;
use super::wire::{self, Part};
use crate::formats::FormatError;
use crate::schema::SqlType;
use crate::value::Value;

/// How NULL is distinguished from 0, false and the empty string.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Nulls {
    /// Not distinguished: NULL reads back as the default value.
    Default,
    /// Fields are `optional`.
    Optional,
    /// Fields are wrapper messages, such as `google.protobuf.Int32Value`.
    Wrapper,
}

pub(super) enum Node {
    /// With `is_explicit` (explicit presence), default values are written, and an absent field reads as NULL.
    Scalar {
        kind: SqlType,
        is_explicit: bool,
    },
    Message(Message),
    Array(Box<Node>),
    /// The key and value fields of the entries.
    Map(Box<[Node; 2]>),
}

impl Node {
    /// Creates the field codec for a type.
    pub(super) fn new(kind: &SqlType, nulls: Nulls) -> Self {
        Self::with_presence(kind, nulls, nulls == Nulls::Optional)
    }

    fn with_presence(kind: &SqlType, nulls: Nulls, is_explicit: bool) -> Self {
        match kind {
            SqlType::Array(element) => Self::Array(Box::new(Self::with_presence(element, nulls, true))),
            // Fields of map entries are never `optional`.
            SqlType::Map(key, value) => {
                Self::Map(Box::new([key, value].map(|kind| Self::with_presence(kind, nulls, false))))
            }
            SqlType::Struct(_)
            | SqlType::Decimal { .. }
            | SqlType::Date
            | SqlType::Time
            | SqlType::Timestamp => Self::Message(Message::new(kind, nulls)),
            _ if nulls == Nulls::Wrapper => Self::Message(Message::new(kind, nulls)),
            _ => Self::Scalar { kind: kind.clone(), is_explicit },
        }
    }

    /// Reads a field from all its occurrences: the last scalar wins, and messages are merged.
    pub(super) fn read(&self, parts: &[Part<'_>]) -> Result<Value, FormatError> {
        match self {
            Self::Scalar { kind, is_explicit } => {
                let mut value = if *is_explicit { Value::Null } else { scalar::default(kind) };
                for part in parts {
                    value = scalar::read(kind, *part)?.unwrap_or(value);
                }
                Ok(value)
            }
            Self::Message(_) if parts.is_empty() => Ok(Value::Null),
            Self::Message(message) => message.read(parts),
            Self::Array(element) => elements(element, parts).map(Value::array),
            Self::Map(nodes) => {
                let entries = parts.iter().map(|part| entry(nodes, *part));
                entries.collect::<Result<_, _>>().map(Value::map_by_text)
            }
        }
    }

    /// Appends a field, unless it is null.
    pub(super) fn write(&self, number: u64, value: &Value, output: &mut Vec<u8>) -> Result<(), FormatError> {
        match (self, value) {
            (_, Value::Null) => Ok(()),
            (Self::Scalar { kind, is_explicit }, _) => {
                let start = output.len();
                wire::tag(number, scalar::wire_type(kind), output);
                let value_start = output.len();
                scalar::write(value, output)?;
                // Only default values encode as all zeros; an empty string is a zero length.
                if !is_explicit && output[value_start..].iter().all(|byte| *byte == 0) {
                    output.truncate(start);
                }
                Ok(())
            }
            (Self::Message(message), _) => wire::sized(number, output, |output| message.write(value, output)),
            (Self::Array(element), Value::Array(values)) => write_elements(element, number, values, output),
            (Self::Map(nodes), Value::Map(entries)) => entries.iter().try_for_each(|(key, value)| {
                wire::sized(number, output, |output| {
                    nodes[0].write(1, key, output)?;
                    nodes[1].write(2, value, output)
                })
            }),
            _ => Err(FormatError::Data(format!("value {value:?} does not match its column's type"))),
        }
    }
}

/// Reads a map entry. A missing key or value has its type's default rather than NULL, even for messages.
fn entry(nodes: &[Node; 2], part: Part<'_>) -> Result<(Value, Value), FormatError> {
    let fields = wire::fields(&[part], nodes.len())?;
    let read = |index: usize| match &*fields[index] {
        [] => nodes[index].read(&[Part::Bytes(&[])]),
        parts => nodes[index].read(parts),
    };
    Ok((read(0)?, read(1)?))
}

/// Reads a repeated field. Numbers may be packed or unpacked.
fn elements(element: &Node, parts: &[Part<'_>]) -> Result<Vec<Value>, FormatError> {
    let mut values = Vec::with_capacity(parts.len());
    for part in parts {
        match (element, part) {
            (Node::Scalar { kind, .. }, Part::Bytes(bytes)) if scalar::wire_type(kind) != wire::BYTES => {
                for number in wire::packed(bytes, scalar::wire_type(kind))? {
                    values.extend(scalar::read(kind, number)?);
                }
            }
            (Node::Scalar { kind, .. }, _) => values.extend(scalar::read(kind, *part)?),
            _ => values.push(element.read(slice::from_ref(part))?),
        }
    }
    Ok(values)
}

fn write_elements(
    element: &Node,
    number: u64,
    values: &[Value],
    output: &mut Vec<u8>,
) -> Result<(), FormatError> {
    if values.iter().any(Value::is_null) {
        return Err(FormatError::Data("a Protobuf repeated field cannot contain NULL".to_owned()));
    }
    match element {
        Node::Scalar { kind, .. } if scalar::wire_type(kind) != wire::BYTES && !values.is_empty() => {
            wire::sized(number, output, |output| {
                values.iter().try_for_each(|value| scalar::write(value, output))
            })
        }
        _ => values.iter().try_for_each(|value| element.write(number, value, output)),
    }
}
