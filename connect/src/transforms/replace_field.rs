//! `ReplaceField`: filters and renames fields. Null passes through.

use std::sync::Arc;

use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, Datum, Field, Schema, SchemaKind, Settings, Value,
};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, RecordFields, SchemaCache};

const fn list(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::List, documentation).optional()
}

const KEYS: &[ConfigKey] = &[
    list("exclude", "The fields to drop; takes precedence over include."),
    list("include", "The fields to keep; if empty, all fields are kept."),
    list("renames", "The fields to rename, each as old:new."),
    list("blacklist", "Deprecated name of exclude."),
    list("whitelist", "Deprecated name of include."),
];

pub(super) const KIND: TransformKind = TransformKind::of_parts("ReplaceField", KEYS, |part, settings| {
    on_part(part, ReplaceField { names: FieldRules::new(settings)?, schemas: SchemaCache::new() })
});

struct ReplaceField {
    names: FieldRules,
    schemas: SchemaCache,
}

struct FieldRules {
    exclude: Vec<String>,
    include: Vec<String>,
    renames: Vec<(String, String)>,
}

impl FieldRules {
    fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let both = |key, old| [settings.list(key), settings.list(old)].concat();
        let rename = |pair: &String| {
            let (old, new) =
                pair.split_once(':').filter(|(old, new)| !old.is_empty() && !new.contains(':'))?;
            Some((old.trim().to_owned(), new.trim().to_owned()))
        };
        let read = |pair| {
            rename(pair)
                .ok_or_else(|| ConfigProblem::new("renames", format!("Invalid rename mapping: {pair}")))
        };
        let renames = settings.list("renames").iter().map(read).collect::<Result<_, _>>()?;
        Ok(Self { exclude: both("exclude", "blacklist"), include: both("include", "whitelist"), renames })
    }

    /// Returns a field's output name, or `None` if the field is dropped.
    fn get<'a>(&'a self, field: &'a str) -> Option<&'a str> {
        let is_in = |names: &[String]| names.iter().any(|name| name == field);
        let stays = !is_in(&self.exclude) && (self.include.is_empty() || is_in(&self.include));
        let renamed = self.renames.iter().find(|(old, _)| old == field).map_or(field, |(_, new)| new);
        stays.then_some(renamed)
    }
}

impl PartTransform for ReplaceField {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        if datum.value.is_null() {
            return Ok(datum);
        }
        let names = &self.names;
        match RecordFields::of(datum, "ReplaceField")? {
            RecordFields::Struct(schema, values) => {
                let kept =
                    schema.fields().iter().zip(values).filter(|(field, _)| names.get(&field.name).is_some());
                let values = kept.map(|(_, value)| value).collect();
                let schema = self.schemas.get(&schema, |schema| {
                    let renamed = |field: &Field| {
                        Some(Field {
                            name: names.get(&field.name)?.into(),
                            schema: Arc::clone(&field.schema),
                        })
                    };
                    let kind = SchemaKind::Struct(schema.fields().iter().filter_map(renamed).collect());
                    Ok(Schema { kind, default: None, ..schema.clone() })
                })?;
                Ok(Datum::new(schema, Value::Struct(values)))
            }
            RecordFields::Map(entries) => {
                let renamed = |(key, value): (Value, Value)| {
                    let name = names.get(key.as_text().unwrap_or_default())?;
                    Some((Value::from(name), value))
                };
                Ok(Datum::schemaless(Value::Map(entries.into_iter().filter_map(renamed).collect())))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{build, map, try_build};
    use super::*;

    #[test]
    fn fields_are_included_excluded_and_renamed() {
        let config = [("include", "a,b"), ("blacklist", "b"), ("renames", "a:x")];
        let mut replace = build("ReplaceField$Value", &config);
        let one = || Value::Int8(1);
        assert_eq!(replace(map(&[("a", one()), ("b", one()), ("c", one())])).unwrap(), map(&[("x", one())]));
        let number = || Schema::new(SchemaKind::Int8);
        let schema = Schema::of_fields([("b", number()), ("a", number())]);
        let replaced =
            replace(Datum::new(Arc::new(schema), Value::Struct(vec![Value::Int8(2), one()]))).unwrap();
        assert_eq!(replaced.to_string(), "Struct{x=1}");
    }

    #[test]
    fn a_rename_has_two_names() {
        for renames in ["a", "a:b:c", ":b"] {
            assert!(try_build("ReplaceField$Value", &[("renames", renames)]).is_err(), "{renames}");
        }
    }
}
