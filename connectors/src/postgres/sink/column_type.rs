//! Maps Connect schemas to the Postgres types of auto-created columns.

use tidemill_connect_api::{LogicalType, Schema, SchemaKind};

/// Returns the type of a new column.
pub(super) fn column_type(schema: &Schema) -> String {
    let named = LogicalType::of(schema).and_then(type_of_logical);
    let plain = || match &schema.kind {
        SchemaKind::Boolean => "boolean",
        SchemaKind::Int8 | SchemaKind::Int16 => "smallint",
        SchemaKind::Int32 => "integer",
        SchemaKind::Int64 => "bigint",
        SchemaKind::Float32 => "real",
        SchemaKind::Float64 => "double precision",
        SchemaKind::String => "text",
        SchemaKind::Bytes => "bytea",
        SchemaKind::Array(_) | SchemaKind::Map(..) | SchemaKind::Struct(_) => "jsonb",
    };
    match &schema.kind {
        SchemaKind::Array(element) => {
            let element = column_type(element);
            // Postgres uses the same array type for any number of dimensions.
            if element.ends_with("[]") { element } else { format!("{element}[]") }
        }
        _ => named.unwrap_or_else(plain).to_owned(),
    }
}

fn type_of_logical(logical: LogicalType) -> Option<&'static str> {
    Some(match logical {
        LogicalType::Decimal | LogicalType::VariableDecimal => "numeric",
        LogicalType::Date | LogicalType::IsoDate => "date",
        LogicalType::Time(_) => "time",
        LogicalType::ZonedTime | LogicalType::IsoTime => "timetz",
        LogicalType::Timestamp(_) => "timestamp",
        LogicalType::ZonedTimestamp | LogicalType::IsoTimestamp => "timestamptz",
        LogicalType::Interval | LogicalType::Duration(_) => "interval",
        LogicalType::Json => "jsonb",
        LogicalType::Uuid => "uuid",
        LogicalType::Xml => "xml",
        LogicalType::Bits => "bit varying",
        LogicalType::Tsvector => "tsvector",
        LogicalType::Point => "point",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schemas_map_to_column_types() {
        let named = |kind, name| column_type(&Schema::new(kind).named(name));
        assert_eq!(column_type(&Schema::new(SchemaKind::Int8)), "smallint");
        assert_eq!(named(SchemaKind::Int64, "io.debezium.time.MicroTimestamp"), "timestamp");
        assert_eq!(named(SchemaKind::String, "io.debezium.data.Uuid"), "uuid");
        assert_eq!(named(SchemaKind::String, "unknown"), "text");
        let numbers = Schema::new(SchemaKind::Array(Schema::new(SchemaKind::Int32).into()));
        assert_eq!(column_type(&Schema::new(SchemaKind::Array(numbers.into()))), "integer[]");
        assert_eq!(column_type(&Schema::of_fields([])), "jsonb");
    }
}
