//! Selects the Connect schema and conversion of each Postgres type, following the type table in Debezium's
//! documentation.

use std::collections::HashMap;

use tidemill_connect_api::{DATE, DECIMAL, LogicalType, Schema, SchemaKind, TIME, TIMESTAMP, TimeUnit};

use super::conversion::{BinaryHandling, ColumnConversion, MoneyHandling, TimeForm};
use super::geometry::GeometricType;
use super::structured::StructuredType;

/// The settings that control how values are represented.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Representation {
    /// `decimal.handling.mode`.
    pub(crate) decimals: MoneyHandling,
    /// `time.precision.mode`.
    pub(crate) times: TimeMode,
    /// `binary.handling.mode`.
    pub(crate) binary: BinaryHandling,
    /// `hstore.handling.mode=map`.
    pub(crate) has_maps: bool,
    /// `interval.handling.mode=string`.
    pub(crate) has_interval_texts: bool,
    /// `money.fraction.digits`; `None` for the server's.
    pub(crate) money_scale: Option<u32>,
    /// Whether a type whose Debezium representation loses information is sent as its text.
    pub(crate) is_exact: bool,
    /// `include.unknown.datatypes`.
    pub(crate) includes_unknown: bool,
}

/// `time.precision.mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeMode {
    Adaptive,
    AdaptiveTimeMicroseconds,
    Connect,
    IsoString,
    Microseconds,
    Nanoseconds,
    Structured,
}

/// A type from `pg_type`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PostgresType {
    pub(crate) name: String,
    pub(crate) kind: TypeKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TypeKind {
    Base,
    /// Its labels, in order.
    Enum(Vec<String>),
    Array {
        element: u32,
        delimiter: char,
    },
    Domain {
        base: u32,
        modifier: i32,
    },
    /// Composite types and others that have no schema.
    Other,
}

/// The types loaded so far, by OID.
#[derive(Debug)]
pub(crate) struct ColumnTypes {
    pub(crate) representation: Representation,
    /// The scale of `money` in the server's output (`lc_monetary`).
    pub(crate) server_money_scale: u32,
    pub(crate) known: HashMap<u32, PostgresType>,
}

/// The schema and conversion of a column.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ColumnType {
    /// The schema, not yet marked optional.
    pub(crate) schema: Schema,
    pub(crate) conversion: ColumnConversion,
    /// The type name; for a domain, that of its base type.
    pub(crate) name: String,
    /// The type modifier (`atttypmod`).
    pub(crate) modifier: i32,
}

impl ColumnTypes {
    /// Returns the schema and conversion of a type, or `None` if its columns are omitted.
    ///
    /// `modifier` is the `atttypmod`, which encodes length, precision or scale; -1 if there is none.
    pub(crate) fn resolve(&self, id: u32, modifier: i32) -> Option<ColumnType> {
        let PostgresType { name, kind } = self.known.get(&id)?;
        if self.representation.is_exact && self.is_sent_as_text(id, modifier) {
            let schema = Schema::new(SchemaKind::String);
            return Some(ColumnType {
                schema,
                conversion: ColumnConversion::Text,
                name: name.clone(),
                modifier,
            });
        }
        let found = match kind {
            TypeKind::Domain { base, modifier } => return self.resolve(*base, *modifier),
            TypeKind::Enum(labels) => {
                let schema = named(SchemaKind::String, LogicalType::Enum.name());
                Some((schema.parameter("allowed", labels.join(",")), ColumnConversion::Enum(labels.clone())))
            }
            TypeKind::Array { element, delimiter } => self.resolve(*element, modifier).map(|element| {
                let schema = Schema::new(SchemaKind::Array(element.schema.optional().into()));
                let element = Box::new(element.conversion);
                (schema, ColumnConversion::Array { element, delimiter: *delimiter })
            }),
            TypeKind::Base => self.base(name, modifier),
            TypeKind::Other => None,
        };
        let unknown = || {
            let binary = self.representation.binary;
            self.representation
                .includes_unknown
                .then(|| (binary_schema(binary), ColumnConversion::Opaque(binary)))
        };
        let (schema, conversion) = found.or_else(unknown)?;
        Some(ColumnType { schema, conversion, name: name.clone(), modifier })
    }

    pub(super) fn base(&self, name: &str, modifier: i32) -> Option<(Schema, ColumnConversion)> {
        self.number(name, modifier)
            .or_else(|| self.date_or_time(name, modifier))
            .or_else(|| self.text_or_bytes(name, modifier))
            .or_else(|| {
                GeometricType::of_type(name).map(|shape| (shape.schema(), ColumnConversion::Shape(shape)))
            })
    }

    fn number(&self, name: &str, modifier: i32) -> Option<(Schema, ColumnConversion)> {
        let (kind, conversion) = match name {
            "bool" => (SchemaKind::Boolean, ColumnConversion::Boolean),
            "int2" => (SchemaKind::Int16, ColumnConversion::Int16),
            "int4" => (SchemaKind::Int32, ColumnConversion::Int32),
            "int8" | "oid" => (SchemaKind::Int64, ColumnConversion::Int64),
            "float4" => (SchemaKind::Float32, ColumnConversion::Float32),
            "float8" => (SchemaKind::Float64, ColumnConversion::Float64),
            "numeric" => return Some(self.decimal(modifier)),
            "money" => {
                let Representation { money_scale, decimals: form, .. } = self.representation;
                let server_scale = self.server_money_scale;
                let scale = if form == MoneyHandling::Precise {
                    money_scale.unwrap_or(server_scale)
                } else {
                    server_scale
                };
                let conversion = ColumnConversion::Money { server_scale, scale, form };
                return Some((amount_schema(form, &scale), conversion));
            }
            "vector" => {
                return Some(numbers(SchemaKind::Float64, "DoubleVector", ColumnConversion::Vector64));
            }
            "halfvec" => {
                return Some(numbers(SchemaKind::Float32, "FloatVector", ColumnConversion::Vector32));
            }
            "sparsevec" => {
                let [index, number] = [SchemaKind::Int16, SchemaKind::Float64].map(Schema::new);
                let entries = SchemaKind::Map(index.clone().into(), number.into());
                let schema = Schema::of_fields([("dimensions", index), ("vector", Schema::new(entries))]);
                let schema = schema.named(LogicalType::SparseVector.name()).versioned(1);
                let schema = Schema { doc: Some("Sparse double vector".into()), ..schema };
                return Some((schema, ColumnConversion::SparseVector));
            }
            _ => return None,
        };
        Some((Schema::new(kind), conversion))
    }

    /// The modifier of `numeric(PRECISION, SCALE)` packs both, with the scale as a signed 11-bit number.
    fn decimal(&self, modifier: i32) -> (Schema, ColumnConversion) {
        let form = self.representation.decimals;
        let packed = modifier - 4;
        let scale = ((packed & 0x7ff) ^ 0x400) - 0x400;
        match form {
            MoneyHandling::Double => (amount_schema(form, &0), ColumnConversion::Float64),
            MoneyHandling::Text => {
                let digits = if modifier < 4 { 0 } else { usize::try_from(scale).unwrap_or_default() };
                (amount_schema(form, &0), ColumnConversion::DecimalText { digits })
            }
            MoneyHandling::Precise if modifier < 4 => {
                let [scale, value] = [SchemaKind::Int32, SchemaKind::Bytes].map(Schema::new);
                let schema = Schema::of_fields([("scale", scale), ("value", value)]);
                let schema = schema.named(LogicalType::VariableDecimal.name()).versioned(1);
                let schema = Schema { doc: Some("Variable scaled decimal".into()), ..schema };
                (
                    schema,
                    if self.representation.is_exact {
                        ColumnConversion::ScaledDecimal
                    } else {
                        ColumnConversion::VariableDecimal
                    },
                )
            }
            MoneyHandling::Precise => {
                let precision = packed >> 16 & 0xffff;
                let schema = amount_schema(form, &scale).parameter("connect.decimal.precision", precision);
                (schema, ColumnConversion::Decimal { scale })
            }
        }
    }

    /// The low 16 bits of a temporal type's modifier are its fractional second precision.
    fn date_or_time(&self, name: &str, modifier: i32) -> Option<(Schema, ColumnConversion)> {
        let digits = (modifier & 0xffff).min(6).cast_unsigned();
        let mode = self.representation.times;
        if mode == TimeMode::Structured {
            let kind = StructuredType::of_type(name)?;
            return Some((kind.schema(), ColumnConversion::Structured { kind, digits }));
        }
        let adaptive = if digits <= 3 { TimeForm::Milliseconds } else { TimeForm::Microseconds };
        let time = |name: &str, form| {
            let (kind, prefix) = match (form, name) {
                (TimeForm::Milliseconds, "Time") => (SchemaKind::Int32, ""),
                (TimeForm::Milliseconds, _) => (SchemaKind::Int64, ""),
                (TimeForm::Microseconds, _) => (SchemaKind::Int64, "Micro"),
                (TimeForm::Nanoseconds, _) => (SchemaKind::Int64, "Nano"),
                (TimeForm::IsoText, _) => (SchemaKind::String, "Iso"),
            };
            named(kind, &format!("io.debezium.time.{prefix}{name}"))
        };
        let form = match (mode, name) {
            (TimeMode::Adaptive | TimeMode::Structured, _)
            | (TimeMode::AdaptiveTimeMicroseconds, "timestamp") => adaptive,
            (TimeMode::AdaptiveTimeMicroseconds | TimeMode::Microseconds, _) => TimeForm::Microseconds,
            (TimeMode::Connect, _) => TimeForm::Milliseconds,
            (TimeMode::Nanoseconds, _) => TimeForm::Nanoseconds,
            (TimeMode::IsoString, _) => TimeForm::IsoText,
        };
        let is_connect = mode == TimeMode::Connect;
        Some(match name {
            "date" if is_connect => (named(SchemaKind::Int32, DATE), ColumnConversion::Date(form)),
            "date" if form == TimeForm::IsoText => (time("Date", form), ColumnConversion::Date(form)),
            "date" => (named(SchemaKind::Int32, LogicalType::Date.name()), ColumnConversion::Date(form)),
            "time" if is_connect => (named(SchemaKind::Int32, TIME), ColumnConversion::Time(form)),
            "time" => (time("Time", form), ColumnConversion::Time(form)),
            "timestamp" if is_connect => {
                (named(SchemaKind::Int64, TIMESTAMP), ColumnConversion::Timestamp(form))
            }
            "timestamp" => (time("Timestamp", form), ColumnConversion::Timestamp(form)),
            "timetz" => {
                (named(SchemaKind::String, LogicalType::ZonedTime.name()), ColumnConversion::ZonedTime)
            }
            "timestamptz" => {
                let schema = named(SchemaKind::String, LogicalType::ZonedTimestamp.name());
                (schema, ColumnConversion::ZonedTimestamp { digits })
            }
            "interval" if self.representation.has_interval_texts => {
                (named(SchemaKind::String, LogicalType::Interval.name()), ColumnConversion::IntervalText)
            }
            "interval" => (
                named(SchemaKind::Int64, LogicalType::Duration(TimeUnit::Micros).name()),
                ColumnConversion::Duration,
            ),
            _ => return None,
        })
    }

    /// The modifier of a bit string is its length.
    fn text_or_bytes(&self, name: &str, modifier: i32) -> Option<(Schema, ColumnConversion)> {
        let text = |logical: LogicalType| named(SchemaKind::String, logical.name());
        let schema = match name {
            "text" | "varchar" | "bpchar" | "char" | "name" | "citext" | "isbn" | "inet" | "cidr"
            | "macaddr" | "macaddr8" | "int4range" | "int8range" | "numrange" | "tsrange" | "tstzrange"
            | "daterange" => Schema::new(SchemaKind::String),
            "json" | "jsonb" => text(LogicalType::Json),
            "xml" => text(LogicalType::Xml),
            "uuid" => text(LogicalType::Uuid),
            "ltree" => text(LogicalType::Ltree),
            "tsvector" => text(LogicalType::Tsvector),
            "hstore" if self.representation.has_maps => {
                let value = Schema::new(SchemaKind::String).optional();
                let map = SchemaKind::Map(Schema::new(SchemaKind::String).into(), value.into());
                return Some((Schema::new(map), ColumnConversion::Pairs));
            }
            "hstore" => return Some((text(LogicalType::Json), ColumnConversion::PairsText)),
            "bytea" => {
                let binary = self.representation.binary;
                return Some((binary_schema(binary), ColumnConversion::Binary(binary)));
            }
            "bit" | "varbit" if modifier == 1 => {
                return Some((Schema::new(SchemaKind::Boolean), ColumnConversion::Bit));
            }
            "bit" | "varbit" => {
                let length = if modifier < 0 { i32::MAX } else { modifier };
                let schema = named(SchemaKind::Bytes, LogicalType::Bits.name()).parameter("length", length);
                return Some((schema, ColumnConversion::Bits));
            }
            _ => return None,
        };
        Some((schema, ColumnConversion::Text))
    }
}

fn named(kind: SchemaKind, name: &str) -> Schema {
    Schema::new(kind).named(name).versioned(1)
}

fn numbers(kind: SchemaKind, name: &str, conversion: ColumnConversion) -> (Schema, ColumnConversion) {
    let array = SchemaKind::Array(Schema::new(kind).into());
    (named(array, &format!("io.debezium.data.{name}")), conversion)
}

/// Returns the schema of bytes.
pub(crate) fn binary_schema(binary: BinaryHandling) -> Schema {
    Schema::new(if binary == BinaryHandling::Bytes { SchemaKind::Bytes } else { SchemaKind::String })
}

fn amount_schema(form: MoneyHandling, scale: &impl ToString) -> Schema {
    match form {
        MoneyHandling::Precise => named(SchemaKind::Bytes, DECIMAL).parameter("scale", scale.to_string()),
        MoneyHandling::Double => Schema::new(SchemaKind::Float64),
        MoneyHandling::Text => Schema::new(SchemaKind::String),
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::Value;

    use super::*;
    use crate::postgres::source::fixtures::types;

    #[test]
    fn declared_precision_and_scale_are_in_the_schema() {
        let types = types();
        let fixed = types.resolve(1700, (6 << 16 | 4) + 4).unwrap();
        let parameters: Vec<String> =
            fixed.schema.parameters.iter().map(|(key, value)| format!("{key}={value}")).collect();
        assert_eq!(parameters, ["connect.decimal.precision=6", "scale=4"]);
        let negative = types.resolve(1700, (3 << 16 | 0x7fe) + 4).unwrap();
        assert_eq!(negative.conversion, ColumnConversion::Decimal { scale: -2 });
        assert_eq!(types.resolve(1700, -1).unwrap().conversion, ColumnConversion::VariableDecimal);
    }

    #[test]
    fn money_is_rounded_only_in_precise_mode() {
        let mut types = types();
        types.representation.money_scale = Some(1);
        let mut read = |form| {
            types.representation.decimals = form;
            types.resolve(790, -1).unwrap().conversion.read("$1,234.11").unwrap()
        };
        assert_eq!(read(MoneyHandling::Double), Value::Float64(1234.11));
        assert_eq!(read(MoneyHandling::Text), Value::from("1234.11"));
        assert_eq!(read(MoneyHandling::Precise), Value::Bytes(vec![0x30, 0x35].into()));
    }

    #[test]
    fn zero_is_a_value_of_every_type() {
        let mut types = types();
        types.representation.includes_unknown = true;
        let names = [
            "bool",
            "int2",
            "int4",
            "int8",
            "oid",
            "float4",
            "float8",
            "numeric",
            "money",
            "vector",
            "halfvec",
            "sparsevec",
            "date",
            "time",
            "timetz",
            "timestamp",
            "timestamptz",
            "interval",
            "text",
            "json",
            "xml",
            "uuid",
            "hstore",
            "bytea",
            "bit",
            "varbit",
            "point",
            "line",
            "lseg",
            "box",
            "path",
            "polygon",
            "circle",
            "geometry",
            "geography",
            "tsquery",
        ];
        let modes = [
            TimeMode::Adaptive,
            TimeMode::AdaptiveTimeMicroseconds,
            TimeMode::Connect,
            TimeMode::IsoString,
            TimeMode::Microseconds,
            TimeMode::Nanoseconds,
            TimeMode::Structured,
        ];
        for (name, mode) in names.iter().flat_map(|name| modes.map(|mode| (*name, mode))) {
            types.representation.times = mode;
            types.known.insert(1, PostgresType { name: name.to_owned(), kind: TypeKind::Base });
            let kind = TypeKind::Array { element: 1, delimiter: ',' };
            types.known.insert(2, PostgresType { name: format!("_{name}"), kind });
            for (id, modifier) in [(1, -1), (1, 1), (1, 8), (2, -1)] {
                let ColumnType { schema, conversion, .. } = types.resolve(id, modifier).unwrap();
                let zero = conversion.read(conversion.zero()).unwrap_or_else(|| panic!("{name}: no zero"));
                assert_eq!(zero.check(&schema), Ok(()), "{name}, {mode:?}, {modifier}");
            }
        }
    }
}
