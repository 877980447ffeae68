//! Derives a JSON schema from a Connect schema.

use tidemill_connect_api::{DECIMAL, Schema, SchemaKind};
use tidemill_schemas::Json;

use super::{EMBEDDED, ENUM, NAMESPACE, encode, is_object};
use crate::Options;
use crate::mapping::{JSON_UNION, symbols};

pub(crate) fn export(schema: &Schema, options: Options) -> Json {
    let null = schema.is_optional.then(|| Json::object([("type", "null".into())]));
    let members = match schema.is_named(JSON_UNION) {
        true => (0..)
            .zip(schema.fields())
            .map(|(index, field)| indexed(required(&field.schema, options), index))
            .collect(),
        false if schema.is_optional && !schema.parameters.contains_key(EMBEDDED) => {
            vec![required(schema, options)]
        }
        false => return required(schema, options),
    };
    Json::object([("oneOf", Json::Array(null.into_iter().chain(members).collect()))])
}

fn indexed(mut json: Json, index: usize) -> Json {
    json.set("connect.index", Json::number(index));
    json
}

fn object<'a>(fields: impl IntoIterator<Item = (&'a str, &'a Schema)>, options: Options) -> Json {
    let properties =
        (0..).zip(fields).map(|(index, (name, schema))| (name, indexed(export(schema, options), index)));
    let mut json = Json::object([("type", "object".into()), ("properties", Json::object(properties))]);
    if options.closed_objects {
        json.set("additionalProperties", Json::Boolean(false));
    }
    json
}

fn required(schema: &Schema, options: Options) -> Json {
    let typed = |name: &str, connect_type: &str| {
        Json::object([("type", name.into()), ("connect.type", connect_type.into())])
    };
    let with = |mut json: Json, keyword: &str, value: Json| {
        json.set(keyword, value);
        json
    };
    let mut json = match &schema.kind {
        _ if schema.parameters.contains_key(EMBEDDED) => return Json::object([]),
        SchemaKind::String if schema.parameters.contains_key(ENUM) => Json::object([(
            "enum",
            Json::Array(symbols(schema, ENUM).map(|(symbol, _)| symbol.into()).collect()),
        )]),
        SchemaKind::Boolean | SchemaKind::String => Json::object([("type", schema.kind.name().into())]),
        SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 | SchemaKind::Int64 => {
            typed("integer", schema.kind.name())
        }
        SchemaKind::Float32 => typed("number", "float32"),
        SchemaKind::Float64 => typed("number", "float64"),
        SchemaKind::Bytes => typed(
            if schema.is_named(DECIMAL) && options.numeric_decimals { "number" } else { "string" },
            "bytes",
        ),
        SchemaKind::Array(element) => {
            Json::object([("type", "array".into()), ("items", export(element, options))])
        }
        SchemaKind::Map(key, value) if is_object(key) => {
            with(typed("object", "map"), "additionalProperties", export(value, options))
        }
        SchemaKind::Map(key, value) => {
            with(typed("array", "map"), "items", object([("key", &**key), ("value", &**value)], options))
        }
        SchemaKind::Struct(fields) => {
            object(fields.iter().map(|field| (&*field.name, &*field.schema)), options)
        }
    };
    let parameters = schema.parameters.iter().filter(|(name, _)| !name.starts_with(NAMESPACE));
    let parameters = Json::object(parameters.map(|(name, value)| (name.as_str(), value.as_str().into())));
    let annotations = [
        ("title", schema.name.as_deref().map(Json::from)),
        ("description", schema.doc.as_deref().map(Json::from)),
        ("default", schema.default.as_ref().and_then(|value| encode(value, schema, &options).ok())),
        ("connect.version", schema.version.map(Json::number)),
        ("connect.parameters", Some(parameters).filter(|parameters| !parameters.members().is_empty())),
    ];
    annotations
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .for_each(|(name, value)| json.set(name, value));
    json
}
