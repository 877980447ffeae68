//! Converts the values of one Connect schema to a SQL type. A conversion never loses digits silently.

use std::sync::Arc;

use tidemill_connect_api::{
    Field, LogicalType, Schema, SchemaKind, TimeUnit, Value as ConnectValue, decimal_scale, decimal_text,
};
use tidemill_text::NumberText;

use super::names::denotes;
use super::oneofs::Regrouping;
use super::unions;
use crate::formats::FormatError;
use crate::formats::debezium::{rounded, temporal};
use crate::formats::scalar::{decimal, from_bigint, from_text};
use crate::schema::SqlType;
use crate::value::{Decimal, Rounding, Value, nulls};

/// The longest decimal that is converted; printing a longer one takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 10_000;

/// The conventions of a format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::formats) enum Rules {
    /// ksqlDB's: a decimal must fit its column.
    Plain,
    /// As `Plain`, with Avro's schema resolution: of unions, and between `string` and `bytes`.
    Avro,
    /// As `Plain`, with Protobuf's compatible changes: of oneofs, and between `string` and `bytes`.
    Protobuf,
    /// Those of `DEBEZIUM_JSON`: decimals are rounded, and a temporal value becomes ISO 8601 in a string column.
    ChangeEvents,
}

impl Rules {
    /// Returns the rearrangement that the fields of a struct need before they are matched to these columns.
    pub(in crate::formats) fn regrouping(
        self,
        fields: &[Field],
        columns: &[(&Arc<str>, &SqlType)],
    ) -> Option<Regrouping> {
        if self == Self::Protobuf { Regrouping::new(fields, columns) } else { None }
    }
}

/// A conversion that has been prepared for a schema and a type.
#[derive(Debug)]
pub(in crate::formats) enum Coercion {
    Scalar(Scalar),
    Array(Box<Coercion>),
    Map(Box<[Coercion; 2]>),
    Struct {
        fields: Fields,
        count: usize,
    },
    /// A Protobuf message whose fields are rearranged first.
    Regrouped {
        regrouping: Regrouping,
        coercion: Box<Coercion>,
    },
    /// The conversion of each branch of an Avro union.
    Branches(Vec<Coercion>),
    /// Sets one of the `count` fields of the `STRUCT` that stands for a union.
    Alternative {
        position: usize,
        count: usize,
        coercion: Box<Coercion>,
    },
    /// A branch for which the `STRUCT` of a union has no field.
    Undeclared {
        branch: Arc<str>,
        count: usize,
    },
    /// A branch that the column cannot hold.
    Mismatch {
        found: String,
        kind: SqlType,
    },
}

/// For each field of a Connect struct, its column or SQL field, if it has one.
pub(in crate::formats) type Fields = Vec<Option<FieldTarget>>;

#[derive(Debug)]
pub(in crate::formats) struct FieldTarget {
    pub(in crate::formats) position: usize,
    pub(in crate::formats) name: Arc<str>,
    coercion: Coercion,
}

#[derive(Debug)]
pub(in crate::formats) struct Scalar {
    kind: SqlType,
    /// Whether the writer's type is a string.
    is_string: bool,
    logical: Option<LogicalType>,
    scale: i32,
    rules: Rules,
}

impl FieldTarget {
    #[inline]
    pub(in crate::formats) fn apply(&self, value: ConnectValue) -> Result<Value, FormatError> {
        match (&self.coercion, value) {
            (Coercion::Scalar(Scalar { kind: SqlType::String, .. }), ConnectValue::String(text)) => {
                Ok(Value::String(text))
            }
            (Coercion::Scalar(Scalar { kind: SqlType::Bigint, .. }), ConnectValue::Int64(number)) => {
                Ok(Value::Bigint(number))
            }
            (_, value) => self.convert(value),
        }
    }

    /// See [`Coercion::find`].
    pub(in crate::formats) fn find<'a, T>(&'a self, pick: &impl Fn(&'a Coercion) -> Option<T>) -> Option<T> {
        self.coercion.find(pick)
    }

    // Out of line, so that the loop over a record's fields stays small.
    #[inline(never)]
    fn convert(&self, value: ConnectValue) -> Result<Value, FormatError> {
        self.coercion
            .apply(value)
            .map_err(|reason| FormatError::Column { name: self.name.to_string(), reason: Box::new(reason) })
    }
}

impl Coercion {
    pub(in crate::formats) fn new(schema: &Schema, kind: &SqlType, rules: Rules) -> Self {
        let union = if rules == Rules::Avro { unions::resolve(schema, kind) } else { None };
        union.unwrap_or_else(|| Self::of_type(schema, kind, rules))
    }

    /// Like [`new`](Self::new), if neither the schema nor the type is an Avro union.
    pub(super) fn of_type(schema: &Schema, kind: &SqlType, rules: Rules) -> Self {
        match (&schema.kind, kind) {
            (SchemaKind::Array(schema), SqlType::Array(kind)) => {
                Self::Array(Box::new(Self::new(schema, kind, rules)))
            }
            (SchemaKind::Map(key, value), SqlType::Map(key_kind, kind)) => {
                Self::Map(Box::new([Self::new(key, key_kind, rules), Self::new(value, kind, rules)]))
            }
            (SchemaKind::Struct(fields), SqlType::Struct(declared)) => {
                let targets: Vec<_> = declared.iter().map(|field| (&field.name, &field.kind)).collect();
                let of_struct = |fields: &[Field]| Self::Struct {
                    fields: Self::of_fields(fields, &targets, rules),
                    count: declared.len(),
                };
                match rules.regrouping(fields, &targets) {
                    Some(regrouping) => {
                        Self::Regrouped { coercion: Box::new(of_struct(&regrouping.fields)), regrouping }
                    }
                    None => of_struct(fields),
                }
            }
            _ => Self::Scalar(Scalar {
                kind: kind.clone(),
                is_string: schema.kind == SchemaKind::String,
                logical: LogicalType::of(schema),
                scale: decimal_scale(schema),
                rules,
            }),
        }
    }

    /// Matches fields to columns by their exact names, or else by their upper-cased names.
    pub(in crate::formats) fn of_fields(
        fields: &[Field],
        columns: &[(&Arc<str>, &SqlType)],
        rules: Rules,
    ) -> Fields {
        let mut targets: Fields = fields.iter().map(|_| None).collect();
        for (position, (name, kind)) in columns.iter().enumerate() {
            let is_free = |field: &Field| columns.iter().all(|(other, _)| **other != field.name);
            let similar = || fields.iter().position(|field| denotes(name, &field.name) && is_free(field));
            if let Some(index) = fields.iter().position(|field| field.name == **name).or_else(similar) {
                targets[index] = Some(FieldTarget {
                    position,
                    name: Arc::clone(name),
                    coercion: Self::new(&fields[index].schema, kind, rules),
                });
            }
        }
        targets
    }

    /// Returns the first result of `pick` for this conversion or one within it.
    pub(in crate::formats) fn find<'a, T>(&'a self, pick: &impl Fn(&'a Self) -> Option<T>) -> Option<T> {
        pick(self).or_else(|| match self {
            Self::Array(coercion) | Self::Alternative { coercion, .. } | Self::Regrouped { coercion, .. } => {
                coercion.find(pick)
            }
            Self::Map(parts) => parts.iter().find_map(|part| part.find(pick)),
            Self::Struct { fields, .. } => fields.iter().flatten().find_map(|target| target.find(pick)),
            Self::Branches(branches) => branches.iter().find_map(|branch| branch.find(pick)),
            Self::Scalar(_) | Self::Undeclared { .. } | Self::Mismatch { .. } => None,
        })
    }

    /// Returns the name of a union's branch whose values this conversion itself loses.
    pub(in crate::formats) fn undeclared_branch(&self) -> Option<&str> {
        match self {
            Self::Undeclared { branch, .. } => Some(branch),
            Self::Regrouped { regrouping, .. } => regrouping.undeclared_member.as_deref(),
            _ => None,
        }
    }

    /// Returns whether this conversion itself gives the UTF-8 bytes of a string.
    pub(in crate::formats) fn encodes_string(&self) -> bool {
        matches!(
            self,
            Self::Scalar(Scalar {
                is_string: true,
                kind: SqlType::Bytes,
                rules: Rules::Avro | Rules::Protobuf,
                ..
            })
        )
    }

    #[inline]
    pub(in crate::formats) fn apply(&self, value: ConnectValue) -> Result<Value, FormatError> {
        match (self, value) {
            (_, ConnectValue::Null) => Ok(Value::Null),
            (Self::Scalar(Scalar { kind: SqlType::String, .. }), ConnectValue::String(text)) => {
                Ok(Value::String(text))
            }
            (Self::Scalar(Scalar { kind: SqlType::Bigint, .. }), ConnectValue::Int64(number)) => {
                Ok(Value::Bigint(number))
            }
            (Self::Scalar(Scalar { kind: SqlType::Integer, .. }), ConnectValue::Int32(number)) => {
                Ok(Value::Integer(number))
            }
            (Self::Scalar(Scalar { kind: SqlType::Double, .. }), ConnectValue::Float64(number)) => {
                Ok(Value::Double(number))
            }
            (Self::Scalar(scalar), value) => scalar.apply(&value),
            (_, value) => self.container(value),
        }
    }

    fn container(&self, value: ConnectValue) -> Result<Value, FormatError> {
        match (self, value) {
            (Self::Array(element), ConnectValue::Array(values)) => values
                .into_iter()
                .map(|value| element.apply(value))
                .collect::<Result<_, _>>()
                .map(Value::array),
            (Self::Map(parts), ConnectValue::Map(entries)) => {
                let entries = entries
                    .into_iter()
                    .map(|(key, value)| Ok((parts[0].apply(key)?, parts[1].apply(value)?)));
                let (named, unnamed): (Vec<_>, Vec<_>) = entries
                    .collect::<Result<Vec<_>, FormatError>>()?
                    .into_iter()
                    .partition(|(key, _)| !key.is_null());
                let mut map = Value::map_by_text(named);
                if let Value::Map(entries) = &mut map {
                    Arc::make_mut(entries).extend(unnamed.into_iter().next_back());
                }
                Ok(map)
            }
            (Self::Struct { fields, count }, ConnectValue::Struct(values)) => {
                let mut row: Vec<Value> = nulls(*count);
                for (target, value) in
                    fields.iter().zip(values).filter_map(|(target, value)| Some((target.as_ref()?, value)))
                {
                    row[target.position] = target.apply(value)?;
                }
                Ok(Value::structure(row))
            }
            (Self::Regrouped { regrouping, coercion }, ConnectValue::Struct(values)) => {
                coercion.apply(ConnectValue::Struct(regrouping.apply(values)))
            }
            (Self::Branches(branches), ConnectValue::Struct(members)) => {
                let chosen = branches.iter().zip(members).find(|(_, member)| !member.is_null());
                chosen.map_or(Ok(Value::Null), |(branch, member)| branch.apply(member))
            }
            (Self::Alternative { position, count, coercion }, value) => {
                let mut row: Vec<Value> = nulls(*count);
                row[*position] = coercion.apply(value)?;
                Ok(Value::structure(row))
            }
            (Self::Undeclared { count, .. }, _) => Ok(Value::structure(nulls(*count))),
            (Self::Mismatch { found, kind }, _) => {
                Err(FormatError::TypeMismatch { found: found.clone(), kind: kind.clone() })
            }
            (_, value) => Err(FormatError::Data(format!("unexpected {} value", value.kind_name()))),
        }
    }
}

impl Scalar {
    fn apply(&self, value: &ConnectValue) -> Result<Value, FormatError> {
        let mismatch =
            || FormatError::TypeMismatch { found: value.kind_name().to_owned(), kind: self.kind.clone() };
        let is_decimal = self.logical == Some(LogicalType::Decimal);
        let converts_as_utf8 = matches!(self.rules, Rules::Avro | Rules::Protobuf) && !is_decimal;
        match (value, &self.kind) {
            (ConnectValue::Boolean(value), SqlType::Boolean) => Ok(Value::Boolean(*value)),
            (ConnectValue::Boolean(value), SqlType::String) => Ok(Value::text(value.to_string())),
            (ConnectValue::Float32(number), SqlType::Double) if self.rules != Rules::ChangeEvents => {
                Ok(Value::Double((*number).into()))
            }
            (ConnectValue::Float32(number), _) => self.of_text(&NumberText(*number).to_string()),
            (ConnectValue::Float64(number), _) => self.of_text(&NumberText(*number).to_string()),
            (ConnectValue::String(text), SqlType::Bytes) if converts_as_utf8 => {
                Ok(Value::Bytes(text.as_bytes().into()))
            }
            (ConnectValue::Bytes(bytes), SqlType::String) if converts_as_utf8 => {
                std::str::from_utf8(bytes).map(Value::text).map_err(|_| {
                    FormatError::Data("the bytes are not UTF-8; declare the column as BYTES".to_owned())
                })
            }
            (ConnectValue::String(text), _) => self.of_text(text),
            (ConnectValue::Bytes(bytes), SqlType::Bytes) => Ok(Value::Bytes(bytes[..].into())),
            (ConnectValue::Bytes(bytes), _) if is_decimal => self.of_decimal(bytes, self.scale),
            (ConnectValue::Struct(parts), _) if self.logical == Some(LogicalType::VariableDecimal) => {
                match &parts[..] {
                    [ConnectValue::Int32(scale), ConnectValue::Bytes(bytes)] => {
                        self.of_decimal(bytes, *scale)
                    }
                    _ => Err(mismatch()),
                }
            }
            _ => self.of_integer(value.as_integer().ok_or_else(mismatch)?).unwrap_or_else(|| Err(mismatch())),
        }
    }

    fn of_integer(&self, number: i64) -> Option<Result<Value, FormatError>> {
        let logical = self.logical.filter(|logical| {
            !matches!(logical, LogicalType::Time(TimeUnit::Millis) | LogicalType::Timestamp(TimeUnit::Millis))
        });
        Some(match (&self.kind, logical) {
            (SqlType::Date | SqlType::Time | SqlType::Timestamp, Some(logical)) => {
                Ok(temporal(number, logical, &self.kind)?)
            }
            (SqlType::Date, None) if self.logical.is_some() => {
                Ok(temporal(number, self.logical?, &self.kind)?)
            }
            (SqlType::Integer | SqlType::Bigint | SqlType::Date | SqlType::Time | SqlType::Timestamp, _) => {
                from_bigint(&self.kind, number)
            }
            (SqlType::String, _) => {
                let iso = self
                    .logical
                    .filter(|_| self.rules == Rules::ChangeEvents)
                    .and_then(|logical| logical.iso_text(number));
                Ok(Value::text(iso.unwrap_or_else(|| number.to_string())))
            }
            (SqlType::Double | SqlType::Decimal { .. }, _) => self.of_text(&number.to_string()),
            _ => return None,
        })
    }

    fn of_decimal(&self, bytes: &[u8], scale: i32) -> Result<Value, FormatError> {
        if let SqlType::Decimal { precision, scale: own } = self.kind
            && (1..=size_of::<i64>()).contains(&bytes.len())
            && i64::from(scale) == i64::from(own)
        {
            let unscaled = bytes[1..]
                .iter()
                .fold(i128::from(bytes[0].cast_signed()), |number, byte| number << 8 | i128::from(*byte));
            if let Ok(fitted) = Decimal::new(unscaled, own).fit(precision, own, Rounding::Unnecessary) {
                return Ok(Value::Decimal(fitted));
            }
        }
        if bytes.len() > MAX_DECIMAL_BYTES {
            Err(FormatError::TooManyDigits)
        } else {
            self.of_text(&decimal_text(bytes, scale))
        }
    }

    fn of_text(&self, text: &str) -> Result<Value, FormatError> {
        match (&self.kind, self.rules) {
            (SqlType::Decimal { precision, scale }, Rules::ChangeEvents) => rounded(text, *precision, *scale),
            (SqlType::Decimal { precision, scale }, _) => decimal(text, *precision, *scale),
            (kind, _) => from_text(kind, text),
        }
    }
}
