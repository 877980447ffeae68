//! The rule that matches the fields of a schema to columns.

/// Returns whether a column, or a field of a `STRUCT`, stands for a field of a schema.
///
/// An unquoted name is in upper case, and Avro and Protobuf have `_` for the dots of a column name.
pub(super) fn denotes(column: &str, field: &str) -> bool {
    let upper_case = field.to_uppercase();
    let without_dots = column.replace('.', "_");
    [column, &without_dots].iter().any(|name| *name == field || *name == upper_case)
}
