//! The object ids by which Postgres's protocol and catalog name the types.

use super::opaque;
use crate::schema::{ExactType, SqlType};

pub const TEXT: u32 = 25;
pub const OID: u32 = 26;
pub const NAME: u32 = 19;
pub const SINGLE_CHAR: u32 = 18;
pub const JSON: u32 = 114;
pub const RECORD: u32 = 2249;
/// The type that a client gives a parameter if the server should choose one. Zero means the same.
pub const UNKNOWN: u32 = 705;

/// A row of `pg_type` that is no array.
#[derive(Debug)]
pub struct BuiltinType {
    pub oid: u32,
    pub array_oid: u32,
    /// `typname`
    pub name: &'static str,
    /// The name that `format_type` returns.
    pub sql_name: &'static str,
    /// In bytes; -1 if it varies.
    pub length: i16,
    /// `typcategory`
    pub category: char,
    /// The type that holds its values. Of the types that share one, the first describes a result.
    pub kind: Option<SqlType>,
}

macro_rules! builtin_types {
    ($($oid:literal $array_oid:literal $name:literal $sql_name:literal $length:literal $category:literal $kind:expr;)*) => {
        &[$(BuiltinType {
            oid: $oid,
            array_oid: $array_oid,
            name: $name,
            sql_name: $sql_name,
            length: $length,
            category: $category,
            kind: $kind,
        }),*]
    };
}

pub static BUILTIN_TYPES: &[BuiltinType] = builtin_types! {
    16 1000 "bool" "boolean" 1 'B' Some(SqlType::Boolean);
    17 1001 "bytea" "bytea" -1 'U' Some(SqlType::Bytes);
    20 1016 "int8" "bigint" 8 'N' Some(SqlType::Bigint);
    21 1005 "int2" "smallint" 2 'N' Some(SqlType::SMALLINT);
    23 1007 "int4" "integer" 4 'N' Some(SqlType::Integer);
    25 1009 "text" "text" -1 'S' Some(SqlType::String);
    114 199 "json" "json" -1 'U' Some(SqlType::JSON);
    700 1021 "float4" "real" 4 'N' Some(SqlType::REAL);
    701 1022 "float8" "double precision" 8 'N' Some(SqlType::Double);
    1042 1014 "bpchar" "character" -1 'S' Some(SqlType::BPCHAR);
    1043 1015 "varchar" "character varying" -1 'S' Some(SqlType::VARCHAR);
    1082 1182 "date" "date" 4 'D' Some(SqlType::Date);
    1083 1183 "time" "time without time zone" 8 'D' Some(SqlType::EXACT_TIME);
    1114 1115 "timestamp" "timestamp without time zone" 8 'D' Some(SqlType::EXACT_TIMESTAMP);
    1184 1185 "timestamptz" "timestamp with time zone" 8 'D' Some(SqlType::TIMESTAMPTZ);
    1186 1187 "interval" "interval" 16 'T' Some(SqlType::INTERVAL);
    1700 1231 "numeric" "numeric" -1 'N' Some(SqlType::NUMERIC);
    2950 2951 "uuid" "uuid" 16 'U' Some(SqlType::UUID);
    3802 3807 "jsonb" "jsonb" -1 'U' Some(SqlType::JSONB);
    18 1002 "char" "\"char\"" 1 'Z' Some(SqlType::String);
    19 1003 "name" "name" 64 'S' Some(SqlType::String);
    26 1028 "oid" "oid" 4 'N' Some(SqlType::Bigint);
    2205 2210 "regclass" "regclass" 4 'N' None;
    2206 2211 "regtype" "regtype" 4 'N' None;
    2249 2287 "record" "record" -1 'P' None;
};

/// Finds the type with this id, or the type of the elements of the array with this id.
pub fn builtin_type(oid: u32) -> Option<&'static BuiltinType> {
    BUILTIN_TYPES.iter().find(|known| known.oid == oid || known.array_oid == oid)
}

/// Returns the type that holds the values of a parameter.
pub fn kind_of(oid: u32) -> Option<SqlType> {
    let builtin = builtin_type(oid)?;
    let kind = builtin.kind.clone()?;
    Some(if builtin.oid == oid { kind } else { SqlType::Array(Box::new(kind)) })
}

/// Returns the id that describes a type to clients. The types that Postgres lacks or defines by extension are `text`,
/// except that a map is `json`.
pub fn oid_of(kind: &SqlType) -> u32 {
    let unmodified = match kind {
        SqlType::Array(element) if matches!(**element, SqlType::Array(_)) => return TEXT,
        SqlType::Array(element) => {
            return builtin_type(oid_of(element)).map_or(TEXT, |known| known.array_oid);
        }
        SqlType::Struct(fields) => return if opaque::is_point(fields) { TEXT } else { RECORD },
        SqlType::Map(..) => &SqlType::JSON,
        SqlType::Decimal { .. } => &SqlType::NUMERIC,
        SqlType::Time => &SqlType::EXACT_TIME,
        SqlType::Timestamp => &SqlType::EXACT_TIMESTAMP,
        SqlType::Exact(ExactType::Char(_)) => &SqlType::BPCHAR,
        SqlType::Exact(ExactType::Varchar(_)) => &SqlType::VARCHAR,
        other => other,
    };
    BUILTIN_TYPES.iter().find(|known| known.kind.as_ref() == Some(unmodified)).map_or(TEXT, |known| known.oid)
}

/// Returns `typlen`.
pub fn length_of(oid: u32) -> i16 {
    builtin_type(oid).filter(|known| known.oid == oid).map_or(-1, |known| known.length)
}

/// Returns `atttypmod`: a length, or a precision and a scale, plus four. It is -1 for a type without either.
pub fn modifier_of(kind: &SqlType) -> i32 {
    match kind {
        SqlType::Array(element) => modifier_of(element),
        SqlType::Decimal { precision, scale } => ((precision << 16 | scale) + 4).cast_signed(),
        SqlType::Exact(ExactType::Char(Some(length)) | ExactType::Varchar(Some(length))) => {
            (length + 4).cast_signed()
        }
        _ => -1,
    }
}
