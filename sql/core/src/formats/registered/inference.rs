//! Derives columns from a registered schema, as ksqlDB does.

use tidemill_converters::Decoder;
use tidemill_registry_client::{ParsedSchema, Side};

use super::reading;
use crate::formats::SchemaError;
use crate::formats::connect::{extends, sql_type};
use crate::schema::{Column, SqlType};

/// The choices of a statement that affect inference.
#[derive(Debug, Clone, Copy)]
pub struct Inference<'a> {
    pub side: Side,
    /// The Protobuf message.
    pub message: Option<&'a str>,
    pub is_unwrapped: bool,
    /// Whether names keep their case, which they do with a schema id.
    pub keeps_case: bool,
    /// Whether every open JSON object gets a field for its undeclared properties.
    pub keeps_undeclared: bool,
}

/// Returns the key columns or the value columns of a schema.
///
/// # Errors
/// [`SchemaError::Inference`] with the reason.
pub fn infer_columns(schema: &ParsedSchema, inference: Inference<'_>) -> Result<Vec<Column>, SchemaError> {
    let Inference { side, message, is_unwrapped, keeps_case, keeps_undeclared } = inference;
    let failed = |reason: String| Err(SchemaError::Inference { reason });
    let mut is_protobuf = false;
    if let ParsedSchema::Protobuf(schema) = schema {
        let names: Vec<String> =
            schema.file().messages().map(|message| format!("- {}", message.full_name())).collect();
        if names.len() > 1 && message.is_none() {
            let names = names.join("\n");
            let key = side.to_string().to_uppercase();
            let side = if side == Side::Key { "Key" } else { "Value" };
            return failed(format!(
                "{side} schema has multiple schema definitions. \n\n{names}\n\nPlease specify a schema full name in the WITH clause using {key}_SCHEMA_FULL_NAME"
            ));
        }
        is_protobuf = true;
    }
    let mut options = reading();
    options.keeps_undeclared_properties = keeps_undeclared;
    let decoder = Decoder::new(schema, message, options)?;
    let Some(kind) = sql_type(decoder.schema(), keeps_case) else {
        return failed(
            "The schema has a map whose keys are not scalar; declare the other columns".to_owned(),
        );
    };
    let column = if side == Side::Key { Column::key } else { Column::value };
    match (kind, side == Side::Key) {
        (SqlType::Struct(fields), is_key) if !is_unwrapped && (is_protobuf || !is_key) => {
            if fields.is_empty() {
                return failed("Schema does not include any columns with types that ksqlDB supports.".to_owned());
            }
            Ok(fields.iter().map(|field| column(field.name.clone(), field.kind.clone())).collect())
        }
        (kind, true) => Ok(vec![column("ROWKEY".into(), kind)]),
        (kind, false) if is_unwrapped || is_protobuf => Ok(vec![column("ROWVAL".into(), kind)]),
        _ => failed(
            "Schema returned from schema registry is anonymous type. To use this schema with ksqlDB, set 'WRAP_SINGLE_VALUE=false' in the WITH clause properties.".to_owned(),
        ),
    }
}

/// Returns whether a column of this type can be read from, and written to, a field of the `inferred` type. A JSON object
/// may have properties that the column omits.
pub fn holds_column(schema: &ParsedSchema, inferred: &SqlType, column: &SqlType) -> bool {
    inferred == column || (matches!(schema, ParsedSchema::Json(_)) && extends(inferred, column))
}
