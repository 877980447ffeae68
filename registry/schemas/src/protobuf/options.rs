//! Prints the options of Protobuf declarations.

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::{DynamicMessage, Kind, MapKey, Value};

/// Returns `name = value` for each option, the standard ones first.
pub(super) fn assignments(options: &DynamicMessage) -> Vec<String> {
    let standard = options.fields().map(|(field, value)| (field.name().to_owned(), field.kind(), value));
    let custom =
        options.extensions().map(|(field, value)| (format!("({})", field.full_name()), field.kind(), value));
    let mut assignments = Vec::new();
    for (name, kind, value) in standard.chain(custom) {
        let values = value.as_list().unwrap_or(std::slice::from_ref(value));
        assignments.extend(values.iter().map(|value| format!("{name} = {}", literal(value, &kind))));
    }
    assignments
}

/// Returns the bracketed options of a field, with its default and an unusual JSON name.
pub(super) fn of_field(field: &FieldDescriptorProto, options: &DynamicMessage) -> String {
    let mut assignments = assignments(options);
    assignments.extend(field.default_value.as_ref().map(|text| match field.r#type() {
        Type::String => format!("default = {}", quoted(text.as_bytes())),
        // A descriptor holds bytes in escaped form.
        Type::Bytes => format!("default = \"{text}\""),
        _ => format!("default = {text}"),
    }));
    let json_name = field.json_name.as_ref().filter(|name| **name != default_json_name(field.name()));
    assignments.extend(json_name.map(|name| format!("json_name = {}", quoted(name.as_bytes()))));
    bracketed(&assignments)
}

pub(super) fn bracketed(assignments: &[String]) -> String {
    if assignments.is_empty() { String::new() } else { format!(" [{}]", assignments.join(", ")) }
}

fn default_json_name(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| {
        let (initial, rest) = word.split_at_checked(1).unwrap_or(("", word));
        name + &initial.to_ascii_uppercase() + rest
    })
}

pub(super) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for symbol in chunk.valid().chars() {
            match symbol {
                '"' | '\\' => text.extend(['\\', symbol]),
                _ if symbol.is_ascii_control() => text.push_str(&format!("\\{:03o}", u32::from(symbol))),
                _ => text.push(symbol),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    format!("\"{text}\"")
}

fn literal(value: &Value, kind: &Kind) -> String {
    let list = |items: Vec<String>| format!("[{}]", items.join(", "));
    match value {
        Value::Bool(value) => value.to_string(),
        Value::I32(value) => value.to_string(),
        Value::I64(value) => value.to_string(),
        Value::U32(value) => value.to_string(),
        Value::U64(value) => value.to_string(),
        Value::F32(value) => format!("{value:?}").to_lowercase(),
        Value::F64(value) => format!("{value:?}").to_lowercase(),
        Value::String(text) => quoted(text.as_bytes()),
        Value::Bytes(bytes) => quoted(bytes),
        Value::EnumNumber(number) => {
            let constant = kind.as_enum().and_then(|known| known.get_value(*number));
            constant.map_or_else(|| number.to_string(), |constant| constant.name().to_owned())
        }
        Value::List(values) => list(values.iter().map(|value| literal(value, kind)).collect()),
        Value::Map(entries) => {
            let of_values =
                kind.as_message().map_or(Kind::String, |entry| entry.map_entry_value_field().kind());
            let mut entries: Vec<(&MapKey, &Value)> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| *key);
            let entry = |(key, value): (&MapKey, &Value)| {
                format!(
                    "{{ key: {}, value: {} }}",
                    literal(&key.clone().into(), kind),
                    literal(value, &of_values)
                )
            };
            list(entries.into_iter().map(entry).collect())
        }
        Value::Message(message) => {
            let fields =
                message.fields().map(|(field, value)| (field.name().to_owned(), field.kind(), value));
            let custom = message
                .extensions()
                .map(|(field, value)| (format!("[{}]", field.full_name()), field.kind(), value));
            let members =
                fields.chain(custom).map(|(name, kind, value)| format!("{name}: {}", literal(value, &kind)));
            format!("{{ {} }}", members.collect::<Vec<_>>().join(", "))
        }
    }
}
