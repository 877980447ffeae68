//! Derives a proto3 file from a Connect schema.
//!
//! ```text
//! message ConnectDefault1 {
//!   int32 ID = 1;
//!   repeated ConnectDefault2Entry TAGS = 2;
//!
//!   message ConnectDefault2Entry {
//!     string key = 1;
//!     string value = 2;
//!   }
//! }
//! ```
//!
//! The layout is exactly that of Confluent's converter, because ksqlDB's clients receive this text.

use std::collections::BTreeSet;

use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind, decimal_scale};
use tidemill_schemas::InvalidSchema;

use super::well_known::{LOGICAL_TYPES, wrapper_name};
use super::{ENUM, TAG, TYPE};
use crate::mapping::{PROTOBUF_UNION, symbols};
use crate::{DECIMAL_PRECISION, Options};

struct ProtobufExporter {
    options: Options,
    /// The number of messages that have been named by number.
    unnamed: usize,
    imports: BTreeSet<&'static str>,
}

/// The nested declarations of a message, by name.
type NestedDeclarations = Vec<(String, String)>;

pub(crate) fn export(schema: &Schema, options: Options) -> Result<String, InvalidSchema> {
    let SchemaKind::Struct(fields) = &schema.kind else { return scalar_file(schema) };
    let mut exporter = ProtobufExporter { options, unnamed: 0, imports: BTreeSet::new() };
    let name = exporter.name(schema);
    let message = exporter.message(&name, fields, true)?;
    let package = schema
        .name
        .as_deref()
        .and_then(|name| name.rsplit_once('.'))
        .map(|(package, _)| format!("package {package};\n"));
    let imports: String = exporter.imports.iter().map(|path| format!("import \"{path}\";\n")).collect();
    let gap = if imports.is_empty() { "" } else { "\n" };
    Ok(format!("syntax = \"proto3\";\n{}\n{imports}{gap}{message}", package.unwrap_or_default()))
}

/// Declares the well-known message that carries a value without an enclosing struct.
fn scalar_file(schema: &Schema) -> Result<String, InvalidSchema> {
    let (name, fields) =
        match (LOGICAL_TYPES.iter().find(|logical| schema.is_named(logical.name)), scalar(schema)) {
            (Some(logical), _) => (logical.message.to_owned(), logical.fields.to_owned()),
            (None, Some(scalar)) => {
                (format!("google.protobuf.{}", wrapper_name(scalar)), format!("{scalar} value = 1;"))
            }
            (None, None) => {
                return Err(InvalidSchema::new(
                    "Protobuf cannot represent an array or a map outside of a struct",
                ));
            }
        };
    let (package, name) = name.rsplit_once('.').unwrap_or_default();
    Ok(format!("syntax = \"proto3\"; package {package}; message {name} {{ {fields} }}"))
}

fn scalar(schema: &Schema) -> Option<&'static str> {
    Some(match schema.kind {
        SchemaKind::Boolean => "bool",
        SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 => "int32",
        SchemaKind::Array(_) | SchemaKind::Map(..) | SchemaKind::Struct(_) => return None,
        _ => schema.kind.name(),
    })
}

fn indented(text: &str) -> String {
    text.lines().flat_map(|line| ["  ", line, "\n"]).collect()
}

/// Returns the option with the metadata that the field's type does not imply.
fn field_meta(schema: &Schema) -> String {
    let parameters = match &schema.kind {
        SchemaKind::Array(element) => return field_meta(element),
        SchemaKind::Int8 | SchemaKind::Int16 => vec![("connect.type", schema.kind.name().to_owned())],
        _ if schema.is_named(DECIMAL) => {
            let precision =
                schema.parameters.get(DECIMAL_PRECISION).and_then(|digits| digits.parse::<u32>().ok());
            precision
                .map(|digits| ("precision", digits.to_string()))
                .into_iter()
                .chain([("scale", decimal_scale(schema).to_string())])
                .collect()
        }
        _ => return String::new(),
    };
    let parameters = Vec::from_iter(
        parameters.iter().map(|(key, value)| format!("{{\n  value: \"{value}\",\n  key: \"{key}\"\n}}")),
    );
    let list = format!("params: [\n{}]\n", indented(&parameters.join(",\n")));
    format!(" [(confluent.field_meta) = {{\n{}}}]", indented(&list))
}

fn declare(nested: &mut NestedDeclarations, name: &str, text: String) -> Result<(), InvalidSchema> {
    match nested.iter().find(|(known, _)| known == name) {
        Some((_, known)) if *known != text => {
            return Err(InvalidSchema::new(format!("two different types have the name {name}")));
        }
        Some(_) => {}
        None => nested.push((name.to_owned(), text)),
    }
    Ok(())
}

impl ProtobufExporter {
    fn name(&mut self, schema: &Schema) -> String {
        match schema.name.as_deref().and_then(|name| name.rsplit('.').next()) {
            Some(name) => name.to_owned(),
            None => {
                self.unnamed += 1;
                format!("ConnectDefault{}", self.unnamed)
            }
        }
    }

    fn message(
        &mut self,
        name: &str,
        fields: &[Field],
        has_optionals: bool,
    ) -> Result<String, InvalidSchema> {
        let mut own = String::new();
        let mut nested = NestedDeclarations::new();
        let mut last_number = 0;
        for field in fields {
            match field.schema.name.as_deref().and_then(|name| name.strip_prefix(PROTOBUF_UNION)) {
                Some(oneof) => {
                    let members = field
                        .schema
                        .fields()
                        .iter()
                        .map(|member| self.field(member, "", &mut last_number, &mut nested));
                    own += &format!(
                        "oneof {oneof} {{\n{}}}\n",
                        indented(&members.collect::<Result<String, _>>()?)
                    );
                }
                None => {
                    let is_single = !matches!(field.schema.kind, SchemaKind::Array(_) | SchemaKind::Map(..));
                    let is_optional = has_optionals
                        && is_single
                        && self.options.optional_for_nullables
                        && field.schema.is_optional;
                    own += &self.field(
                        field,
                        if is_optional { "optional " } else { "" },
                        &mut last_number,
                        &mut nested,
                    )?;
                }
            }
        }
        let inner: String = nested.into_iter().map(|(_, text)| text).collect();
        let gap = if inner.is_empty() { "" } else { "\n" };
        Ok(format!("message {name} {{\n{}{gap}{}}}\n", indented(&own), indented(&inner)))
    }

    fn field(
        &mut self,
        field: &Field,
        label: &str,
        last_number: &mut u32,
        nested: &mut NestedDeclarations,
    ) -> Result<String, InvalidSchema> {
        let Field { name, schema } = field;
        let number = schema.parameters.get(TAG).and_then(|tag| tag.parse().ok()).unwrap_or(*last_number + 1);
        *last_number = number.max(*last_number);
        let kind = self
            .kind(schema, name, nested)
            .map_err(|error| InvalidSchema::new(format!("field {name}: {error}")))?;
        Ok(format!("{label}{kind} {name} = {number}{};\n", field_meta(schema)))
    }

    /// Returns the type of a field, and declares it if it is a message or an enum.
    fn kind(
        &mut self,
        schema: &Schema,
        field: &str,
        nested: &mut NestedDeclarations,
    ) -> Result<String, InvalidSchema> {
        if let Some(logical) = LOGICAL_TYPES.iter().find(|logical| schema.is_named(logical.name)) {
            self.imports.insert(logical.import);
            return Ok(logical.message.to_owned());
        }
        match &schema.kind {
            SchemaKind::Array(element)
                if matches!(element.kind, SchemaKind::Array(_) | SchemaKind::Map(..)) =>
            {
                Err(InvalidSchema::new("Array cannot be nested in Protobuf; wrap the inner type in a struct"))
            }
            SchemaKind::Array(element) => Ok(format!("repeated {}", self.kind(element, field, nested)?)),
            SchemaKind::Map(key, value) => {
                let name = self.name(schema) + "Entry";
                let fields = [("key", key), ("value", value)]
                    .map(|(name, schema)| Field { name: name.into(), schema: schema.clone() });
                declare(nested, &name, self.message(&name, &fields, false)?)?;
                Ok(format!("repeated {name}"))
            }
            SchemaKind::Struct(fields) => {
                let name = self.name(schema);
                let name = if name == field { name + "Message" } else { name };
                declare(nested, &name, self.message(&name, fields, true)?)?;
                Ok(name)
            }
            _ if schema.parameters.contains_key(ENUM) => {
                let name = self.name(schema);
                let mut constants = Vec::from_iter(symbols(schema, ENUM));
                constants
                    .sort_by_key(|(_, number)| number.parse::<i32>().map_or(u32::MAX, i32::unsigned_abs));
                let body: String =
                    constants.iter().map(|(symbol, number)| format!("  {symbol} = {number};\n")).collect();
                declare(nested, &name, format!("enum {name} {{\n{body}}}\n"))?;
                Ok(name)
            }
            _ if self.options.wrapper_for_nullables && schema.is_optional => {
                self.imports.insert("google/protobuf/wrappers.proto");
                Ok(format!("google.protobuf.{}", wrapper_name(scalar(schema).unwrap_or("bytes"))))
            }
            _ => Ok(schema
                .parameters
                .get(TYPE)
                .map(String::as_str)
                .or(scalar(schema))
                .unwrap_or_default()
                .to_owned()),
        }
    }
}
