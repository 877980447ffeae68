//! Warns when the schema or the encoding of a table's keys changes. Both are part of a key's bytes, so a producer then
//! sends an existing key to another partition, where it becomes a second row.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

use tidemill_registry_client::wire::{self, SchemaIdentifier};
use tidemill_sql_core::formats::debezium::{self, ANY_NOTATION, KeyEncoding};
use tidemill_sql_core::schema::Column;
use tidemill_streams::serde::Serde;

use super::key::{Key, KeySerde};
use super::problems::{Problems, RecordPlace};
use crate::catalog::Source;

/// Compares the keys of one source, in all of its tasks, with each other.
#[derive(Default)]
pub(super) struct KeySchemas {
    /// The key columns if the keys are JSON. Other formats have one encoding for each schema.
    json_columns: Option<Vec<Column>>,
    /// The schema id of the first key.
    first_id: OnceLock<SchemaIdentifier>,
    /// The [layout](KeyEncoding::layout) of the first key.
    first_layout: OnceLock<Vec<u8>>,
    /// For each field, the [notations](KeyEncoding::notations) that fit all of its values so far.
    common_notations: OnceLock<Vec<AtomicU8>>,
    has_changed: AtomicBool,
    /// Whether the topic is known to have several partitions.
    is_partitioned: bool,
}

/// Returns whether a query would compare this key with the others of its table. The Schema Registry is not asked.
pub fn is_compared_key(table: &Source, key: &[u8]) -> bool {
    if table.topic.key.info.is_registered() {
        return wire::split_identifier(key).is_ok();
    }
    let Ok(serde) = KeySerde::new(&table.schema, &table.topic.key) else { return false };
    Serde::<Key>::deserialize(&serde, Some(key)).is_ok_and(|key| !key.is_null())
}

impl KeySchemas {
    /// Returns the check of a table whose keys can change their schema.
    pub(super) fn of(source: &Source, problems: &Problems) -> Option<Self> {
        if !source.may_change_key_schema() || problems.has_one_partition(&source.topic.name) {
            return None;
        }
        let topic = problems.partitioned_topic(&source.topic.name);
        let is_json = [debezium::NAME, "JSON_SR"].contains(&&*source.topic.key.info.name);
        let json_columns = is_json.then(|| source.schema.record_key());
        let schemas = Self { json_columns, is_partitioned: topic.is_some(), ..Self::default() };
        topic.iter().flat_map(|topic| &topic.first_keys).for_each(|key| schemas.observe(key));
        Some(schemas)
    }

    pub(super) fn observe(&self, key: &[u8]) {
        let has_other_id =
            wire::split_identifier(key).is_ok_and(|(id, _)| *self.first_id.get_or_init(|| id) != id);
        let encoding = self.json_columns.as_ref().and_then(|columns| KeyEncoding::of(key, columns));
        if has_other_id || encoding.is_some_and(|encoding| !self.add_encoding(&encoding)) {
            self.has_changed.store(true, Ordering::Relaxed);
        }
    }

    /// Returns whether one converter can have written all keys so far: they have one layout, and the values of each field
    /// have a notation in common.
    fn add_encoding(&self, encoding: &KeyEncoding) -> bool {
        let unrestricted = || encoding.notations.iter().map(|_| AtomicU8::new(ANY_NOTATION)).collect();
        let common_notations = self.common_notations.get_or_init(unrestricted);
        let mut fields = common_notations.iter().zip(&encoding.notations);
        *self.first_layout.get_or_init(|| encoding.layout.clone()) == encoding.layout
            && fields
                .all(|(common, &notations)| common.fetch_and(notations, Ordering::Relaxed) & notations != 0)
    }

    /// Warns after a change, if the topic has several partitions.
    pub(super) fn check(&self, partition: i32, place: impl FnOnce() -> RecordPlace, problems: &Problems) {
        if (self.is_partitioned || partition > 0) && self.has_changed.load(Ordering::Relaxed) {
            let place = place();
            let warning = format!(
                "the keys of topic {} have more than one schema or encoding, so one key can be in two partitions and \
                 the table can have duplicate or deleted rows. Write all rows to a new topic, and create the table on that",
                place.topic
            );
            problems.warn(Some(place), &warning);
        }
    }
}

#[cfg(test)]
mod tests {
    use tidemill_sql_core::schema::SqlType;

    use super::*;

    const DECIMAL: SqlType = SqlType::Decimal { precision: 9, scale: 2 };

    /// Observes keys whose field `a` has this type. They may also have the string `b`.
    fn has_changed(kind: &SqlType, keys: &[&str]) -> bool {
        let mut columns = vec![Column::key("A", kind.clone())];
        if keys.iter().any(|key| key.contains(r#""b":"#)) {
            columns.push(Column::key("B", SqlType::String));
        }
        let schemas = KeySchemas { json_columns: Some(columns), ..KeySchemas::default() };
        keys.iter().for_each(|key| schemas.observe(key.as_bytes()));
        schemas.has_changed.into_inner()
    }

    #[test]
    fn json_keys_change_with_their_envelope_or_their_layout() {
        let has_changed = |keys: [&str; 2]| has_changed(&SqlType::Integer, &keys);
        let plain = r#"{"a":1,"b":"x"}"#;
        let wrapped = |schema: &str, payload: &str| format!(r#"{{"schema":{schema},"payload":{payload}}}"#);
        for other in [r#"{"b":"x","a":1}"#, r#"{"a": 1,"b": "x"}"#, r#"{"a":1,"B":"x"}"#] {
            assert!(has_changed([plain, other]), "{other}");
            assert!(has_changed([other, plain]), "{other}");
            assert!(has_changed([&wrapped("null", plain), &wrapped("null", other)]), "{other}");
        }
        assert!(has_changed([plain, &wrapped("{}", plain)]));
        assert!(has_changed([&wrapped("{}", plain), &wrapped(r#"{"name":"Key"}"#, plain)]));
        assert!(!has_changed([plain, r#"{"a":-22,"b":"y\", \\"}"#]));
        assert!(!has_changed([&wrapped("{}", plain), &wrapped("{}", &plain.replace('1', "2"))]));
        assert!(!has_changed([plain, "null"]));
        assert!(has_changed([r#"{"a":1}"#, "1"]));
    }

    #[test]
    fn keys_of_one_json_schema_may_omit_a_property_and_mix_the_members_of_a_union() {
        let has_changed = |kind: &SqlType, keys: [&str; 2]| {
            let [first, second] = keys.map(|key| format!("\0\0\0\0\x01{key}"));
            has_changed(kind, &[&first, &second])
        };
        let whole = r#"{"a":1,"b":"x"}"#;
        let quoted = r#"{"a":"y","b":"x"}"#;
        assert!(!has_changed(&SqlType::Integer, [r#"{"a":1}"#, whole]));
        assert!(!has_changed(&SqlType::Struct([].into()), [quoted, whole]));
        assert!(has_changed(&SqlType::String, [quoted, whole]));
    }

    #[test]
    fn json_keys_change_with_the_notation_of_a_value() {
        let cases: [(SqlType, &[&str], bool); 14] = [
            (SqlType::Bigint, &["1", "null", "22", "253402300800000000"], false),
            (SqlType::Bigint, &["null", "1", r#""1""#], true),
            (SqlType::Double, &["1", "1.5", "1e21"], false),
            (SqlType::Double, &["1.0", "1.5", "1.0E7"], false),
            (SqlType::Double, &["1.5", "1", "1.0"], true),
            (DECIMAL, &[r#""1234""#, r#""-1""#, r#""1.50""#], false),
            (DECIMAL, &[r#""1234""#, r#""AJY=""#], false),
            (DECIMAL, &[r#""AJY=""#, r#""1.50""#], true),
            (DECIMAL, &[r#""Bw==""#, r#""7""#], true),
            (SqlType::Double, &["1.0", r#""NaN""#, r#""-Infinity""#], false),
            (SqlType::Timestamp, &["1700000000000", "9223372036825200000", "-9223372036832400000"], false),
            (SqlType::String, &[r#""AJY=""#, r#""1.50""#], false),
            (SqlType::Timestamp, &["0", "1700000000000000"], false),
            (SqlType::Timestamp, &["1700000000000", "1700000000000000"], true),
        ];
        for (kind, values, expected) in cases {
            assert_eq!(has_changed(&kind, values), expected, "{values:?}");
            let keys = Vec::from_iter(values.iter().map(|value| format!(r#"{{"b":"x","a":{value}}}"#)));
            assert_eq!(
                has_changed(&kind, &Vec::from_iter(keys.iter().map(String::as_str))),
                expected,
                "{keys:?}"
            );
        }
    }
}
