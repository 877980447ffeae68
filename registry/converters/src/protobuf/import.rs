//! Derives a Connect schema from a Protobuf message. A struct has the message's oneofs first, and then its other fields.

use std::sync::Arc;

use tidemill_connect_api::{DECIMAL, Field, Schema, SchemaKind};
use tidemill_schemas::InvalidSchema;
use tidemill_schemas::protobuf::prost_reflect::{
    FieldDescriptor, Kind, MapKey, MessageDescriptor, OneofDescriptor,
};

use super::well_known::{is_wrapper, logical};
use super::{ENUM, TAG, TYPE};
use crate::mapping::{Expansion, PROTOBUF_UNION, json_text};
use crate::{DECIMAL_PRECISION, Options};

struct ProtobufImporter {
    options: Options,
    expansion: Expansion<MessageDescriptor>,
}

pub(crate) fn import(message: &MessageDescriptor, options: Options) -> Result<Schema, InvalidSchema> {
    ProtobufImporter { options, expansion: Expansion::new() }.message(message, true)
}

pub(super) fn oneofs(message: &MessageDescriptor) -> impl Iterator<Item = OneofDescriptor> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic())
}

/// Returns the fields outside oneofs, in the order of their declarations.
pub(super) fn plain_fields(message: &MessageDescriptor) -> impl Iterator<Item = FieldDescriptor> {
    let declared = message
        .descriptor_proto()
        .field
        .iter()
        .filter(|field| field.oneof_index.is_none() || field.proto3_optional());
    declared.filter_map(|field| message.get_field(field.number().unsigned_abs()))
}

/// Returns the key and value fields, if a field is a map or a list of map entries.
pub(super) fn entry_fields(field: &FieldDescriptor) -> Option<[FieldDescriptor; 2]> {
    let Kind::Message(entry) = field.kind() else { return None };
    let is_entry =
        (field.is_list() || field.is_map()) && entry.name().ends_with("Entry") && entry.fields().len() == 2;
    Some([entry.get_field_by_name("key").filter(|_| is_entry)?, entry.get_field_by_name("value")?])
}

/// Returns a parameter of the option `confluent.field_meta`.
fn meta(field: &FieldDescriptor, key: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) =
        options.extensions().find(|(extension, _)| extension.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    parameters.as_map()?.get(&MapKey::String(key.to_owned()))?.as_str().map(str::to_owned)
}

impl ProtobufImporter {
    fn message(&mut self, message: &MessageDescriptor, unwraps: bool) -> Result<Schema, InvalidSchema> {
        if let Some(logical) = logical(message) {
            let schema = Schema::new(logical.kind.clone()).named(logical.name).versioned(1);
            return Ok(if logical.name == DECIMAL { schema.parameter("scale", 0) } else { schema });
        }
        if let Some(value) = message.get_field(1).filter(|_| unwraps && is_wrapper(message)) {
            return self.element(&value);
        }
        let is_dynamic = ["Struct", "Value", "ListValue"].contains(&message.name())
            && message.package_name() == "google.protobuf";
        if is_dynamic || self.expansion.open.contains(message) {
            return Ok(json_text());
        }
        self.expansion.open.push(message.clone());
        let mut fields = Vec::new();
        for (index, oneof) in oneofs(message).enumerate() {
            let members = oneof.fields().map(|member| self.field(&member)).collect::<Result<_, _>>()?;
            let schema =
                Schema::new(SchemaKind::Struct(members)).named(&format!("{PROTOBUF_UNION}{}", oneof.name()));
            fields.push(Field::new(&format!("{}_{index}", oneof.name()), schema.optional()));
        }
        for field in plain_fields(message) {
            fields.push(self.field(&field)?);
        }
        self.expansion.open.pop();
        Ok(Schema::new(SchemaKind::Struct(fields)).named(if self.options.is_enhanced {
            message.full_name()
        } else {
            message.name()
        }))
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<Field, InvalidSchema> {
        let is_open = field.kind().as_message().is_some_and(|entry| self.expansion.open.contains(entry));
        let schema = match (entry_fields(field).filter(|_| !is_open), field.kind()) {
            (Some([key, value]), Kind::Message(entry)) => {
                self.expansion.open.push(entry);
                let kind = SchemaKind::Map(self.field(&key)?.schema, self.field(&value)?.schema);
                self.expansion.open.pop();
                Schema::new(kind)
            }
            _ if field.is_map() => json_text(),
            _ if field.is_list() => Schema::new(SchemaKind::Array(Arc::new(self.element(field)?.optional()))),
            _ => self.element(field)?,
        };
        let distinguishes_null = self.options.optional_for_nullables || self.options.wrapper_for_nullables;
        let is_optional =
            !distinguishes_null || field.supports_presence() || field.is_list() || field.is_map();
        Ok(Field::new(field.name(), Schema { is_optional, ..schema.parameter(TAG, field.number()) }))
    }

    /// Imports the type of a field without its label.
    fn element(&mut self, field: &FieldDescriptor) -> Result<Schema, InvalidSchema> {
        self.expansion.count()?;
        self.expansion.count_text(field.name())?;
        let other_integer = |kind| Schema::new(kind).parameter(TYPE, format!("{:?}", field.kind()));
        let schema = match field.kind() {
            Kind::Bool => Schema::new(SchemaKind::Boolean),
            Kind::Int32 => Schema::new(match meta(field, "connect.type").as_deref() {
                Some("int8") => SchemaKind::Int8,
                Some("int16") => SchemaKind::Int16,
                _ => SchemaKind::Int32,
            }),
            Kind::Int64 => Schema::new(SchemaKind::Int64),
            Kind::Sint32 | Kind::Sfixed32 => other_integer(SchemaKind::Int32),
            Kind::Uint32 | Kind::Fixed32 | Kind::Uint64 | Kind::Fixed64 | Kind::Sint64 | Kind::Sfixed64 => {
                other_integer(SchemaKind::Int64)
            }
            Kind::Float => Schema::new(SchemaKind::Float32),
            Kind::Double => Schema::new(SchemaKind::Float64),
            Kind::String => Schema::new(SchemaKind::String),
            Kind::Bytes => Schema::new(SchemaKind::Bytes),
            Kind::Enum(known) => {
                let name = if self.options.is_enhanced { known.full_name() } else { known.name() };
                let schema = Schema::new(SchemaKind::String).named(name).parameter(ENUM, name);
                known.values().fold(schema, |schema, constant| {
                    schema.parameter(&format!("{ENUM}.{}", constant.name()), constant.number())
                })
            }
            Kind::Message(message) => {
                let mut schema = self.message(&message, self.options.wrapper_for_nullables)?;
                for (key, parameter) in [("scale", "scale"), ("precision", DECIMAL_PRECISION)] {
                    let value = meta(field, key).filter(|_| schema.is_named(DECIMAL));
                    schema.parameters.extend(value.map(|value| (parameter.to_owned(), value)));
                }
                schema
            }
        };
        self.expansion.count_content(&schema)?;
        Ok(schema)
    }
}
