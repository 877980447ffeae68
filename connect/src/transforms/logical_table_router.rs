//! Debezium's `ByLogicalTableRouter`: routes the events of several tables, such as shards, to one topic.
//!
//! The key gets a field that names the original table, because primary keys are unique only within each table.

use std::collections::HashMap;
use std::sync::Arc;

use regex::Regex;
use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, Datum, Field, Record, Schema, SchemaKind, Settings,
    Transform, Value,
};

use super::change_event::is_event;
use super::kind::TransformKind;
use super::part::{SchemaCache, put};
use super::regex_router::{expand, full_match_regex};

const fn text(name: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
}

const KEYS: &[ConfigKey] = &[
    text("topic.regex", "The regular expression that the whole topic name must match."),
    text("topic.replacement", "The new topic name; $1 or ${name} refer to groups of topic.regex."),
    ConfigKey::new(
        "key.enforce.uniqueness",
        ConfigType::Boolean,
        "Whether keys get a field that names the original table.",
    )
    .or("true"),
    text("key.field.name", "The name of the added key field.").or("__dbz__physicalTableIdentifier"),
    text("key.field.regex", "The regular expression on the original topic for key.field.replacement.").or(""),
    text("key.field.replacement", "The value of the added key field; defaults to the original topic.").or(""),
    text("schema.name.adjustment.mode", "Whether characters that Avro forbids in schema names are replaced.")
        .or("none")
        .one_of(&["none", "avro"]),
];

pub(super) const KIND: TransformKind =
    TransformKind::of_records("ByLogicalTableRouter", KEYS, |_, settings| {
        Ok(Box::new(LogicalTableRouter::new(settings)?))
    })
    .in_package("io.debezium.transforms.");

struct LogicalTableRouter {
    topic: RegexRewrite,
    key_field: Option<String>,
    identifier: Option<RegexRewrite>,
    has_avro_names: bool,
    /// By original topic; `None` if the pattern does not match.
    routes: HashMap<Arc<str>, Option<TopicRoute>>,
}

struct RegexRewrite {
    regex: Regex,
    replacement: String,
}

struct TopicRoute {
    topic: Arc<str>,
    /// The common prefix of the schema names.
    namespace: String,
    identifier: Value,
    keys: SchemaCache,
    values: SchemaCache,
}

impl RegexRewrite {
    /// Reads `PREFIX.regex` and `PREFIX.replacement`.
    fn read(settings: &Settings, prefix: &str) -> Result<Self, ConfigProblem> {
        let [regex, replacement] = ["regex", "replacement"].map(|name| format!("{prefix}.{name}"));
        if let Some(empty) =
            [&regex, &replacement].into_iter().find(|key| settings.text(key).trim().is_empty())
        {
            return Err(ConfigProblem::new(empty, format!("Set both {regex} and {replacement}")));
        }
        Ok(Self {
            regex: full_match_regex(settings.text(&regex).trim())
                .map_err(|error| ConfigProblem::new(&regex, error.to_string()))?,
            replacement: settings.text(&replacement).trim().to_owned(),
        })
    }

    fn apply(&self, topic: &str) -> Option<String> {
        self.regex.captures(topic).map(|captures| expand(&self.replacement, &captures))
    }
}

impl LogicalTableRouter {
    fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let has_identifier = ["key.field.regex", "key.field.replacement"]
            .iter()
            .any(|key| !settings.text(key).trim().is_empty());
        Ok(Self {
            topic: RegexRewrite::read(settings, "topic")?,
            key_field: settings
                .is_set("key.enforce.uniqueness")
                .then(|| settings.text("key.field.name").trim().to_owned()),
            identifier: has_identifier.then(|| RegexRewrite::read(settings, "key.field")).transpose()?,
            has_avro_names: settings.text("schema.name.adjustment.mode").trim().eq_ignore_ascii_case("avro"),
            routes: HashMap::new(),
        })
    }

    fn route(&self, original: &str) -> Option<TopicRoute> {
        let topic = self.topic.apply(original)?;
        let identifier = self.identifier.as_ref().and_then(|rewrite| rewrite.apply(original));
        let is_replaced =
            |character: char| self.has_avro_names && !character.is_ascii_alphanumeric() && character != '.';
        Some(TopicRoute {
            namespace: topic.replace(is_replaced, "_"),
            topic: topic.into(),
            identifier: identifier.as_deref().unwrap_or(original).into(),
            keys: SchemaCache::new(),
            values: SchemaCache::new(),
        })
    }
}

impl Transform for LogicalTableRouter {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if !self.routes.contains_key(&record.topic) {
            self.routes.insert(Arc::clone(&record.topic), self.route(&record.topic));
        }
        let Some(Some(route)) = self.routes.get_mut(&record.topic) else { return Ok(Some(record)) };
        record.topic = Arc::clone(&route.topic);
        route.extend_key(&mut record.key, self.key_field.as_deref())?;
        if is_event(&record.value)
            && let Some(schema) = &mut record.value.schema
        {
            *schema = route.values.get(schema, |schema| Ok(renamed_envelope(schema, &route.namespace)))?;
        }
        Ok(Some(record))
    }
}

impl TopicRoute {
    fn extend_key(&mut self, key: &mut Datum, field: Option<&str>) -> Result<(), DataError> {
        match (&mut key.schema, &mut key.value, field) {
            (Some(schema), Value::Struct(values), _) => {
                *schema = self.keys.get(schema, |schema| {
                    let added = field.map(|name| Field::new(name, Schema::new(SchemaKind::String)));
                    let kind = SchemaKind::Struct(schema.fields().iter().cloned().chain(added).collect());
                    Ok(Schema { kind, ..schema.clone() }.named(&format!("{}.Key", self.namespace)))
                })?;
                values.extend(field.map(|_| self.identifier.clone()));
            }
            (None, Value::Map(entries), Some(name)) => put(entries, name, self.identifier.clone()),
            (_, Value::Null, _) | (_, _, None) => {}
            (_, value, Some(_)) => {
                let found = value.kind_name().to_owned();
                return Err(DataError::Unfit { what: "key.enforce.uniqueness", expected: "a struct", found });
            }
        }
        Ok(())
    }
}

fn renamed_envelope(envelope: &Schema, namespace: &str) -> Schema {
    let renamed = |field: &Field| match &*field.name {
        "before" | "after" => {
            Field::new(&field.name, (*field.schema).clone().named(&format!("{namespace}.Value")))
        }
        _ => field.clone(),
    };
    let kind = SchemaKind::Struct(envelope.fields().iter().map(renamed).collect());
    Schema { kind, ..envelope.clone() }.named(&format!("{namespace}.Envelope"))
}

#[cfg(test)]
mod tests {
    use super::super::change_event::fixtures::event;
    use super::super::fixtures::{record, try_build};
    use super::*;

    const ROUTE: [(&str, &str); 2] = [("topic.regex", r"(.*)_shard\d"), ("topic.replacement", "$1")];

    fn apply(more: &[(&str, &str)], topic: &str, value: Datum) -> Record {
        let schema = Schema::of_fields([("id", Schema::new(SchemaKind::Int32))]);
        let key = Datum::new(schema.into(), Value::Struct(vec![Value::Int32(1)]));
        let mut router =
            try_build("io.debezium.transforms.ByLogicalTableRouter", &[&ROUTE, more].concat()).unwrap();
        router.apply(Record { topic: topic.into(), key, ..record(value) }).unwrap().unwrap()
    }

    #[test]
    fn shards_share_a_topic_and_their_keys_stay_distinct() {
        let shard =
            [("key.field.name", "shard"), ("key.field.regex", r".*(\d)"), ("key.field.replacement", "$1")];
        for (more, topic, expected) in [
            (&[][..], "db.t_shard1", "db.t Struct{id=1,__dbz__physicalTableIdentifier=db.t_shard1}"),
            (&shard, "db.t_shard2", "db.t Struct{id=1,shard=2}"),
            (&[("key.enforce.uniqueness", "false")], "db.t_shard1", "db.t Struct{id=1}"),
            (&[], "db.other", "db.other Struct{id=1}"),
        ] {
            for value in [event("c", &["id"], None, Some(&["1"])), Datum::NULL] {
                let routed = apply(more, topic, value);
                assert_eq!(format!("{} {}", routed.topic, routed.key), expected);
            }
        }
        assert!(try_build("ByLogicalTableRouter", &[ROUTE[0], ROUTE[1], shard[1]]).is_err());
    }

    #[test]
    fn schemas_are_named_after_the_new_topic() {
        let routed = apply(&[], "db.t_shard1", event("c", &["id"], None, Some(&["1"])));
        let key = routed.key.schema.unwrap();
        let value = routed.value.schema.unwrap();
        assert!(key.is_named("db.t.Key") && value.is_named("db.t.Envelope"));
        assert!(value.fields()[1].schema.is_named("db.t.Value"));
    }
}
