//! The datagen quickstarts. Fields and value ranges match Confluent's, which the ksqlDB tutorials use.

use std::sync::Arc;

use tidemill_connect_api::{Datum, Record, Schema, SchemaKind, Value};
use tidemill_schemas::InvalidData;

use super::custom::CustomSchema;
use super::random::Random;

/// Range of generated timestamps (2017 to 2018), in epoch milliseconds.
const FIRST_TIME: i64 = 1_487_715_775_521;
const LAST_TIME: i64 = 1_519_273_364_600;

/// A quickstart: a schema and a function that generates its values.
#[derive(Debug)]
pub(super) struct QuickstartDefinition {
    pub(super) name: &'static str,
    /// The default key field.
    pub(super) key: &'static str,
    schema: fn() -> Schema,
    values: fn(&mut Random, i64) -> Vec<Value>,
}

pub(super) static KINDS: [QuickstartDefinition; 3] = [
    QuickstartDefinition { name: "orders", key: "orderid", schema: order_schema, values: order },
    QuickstartDefinition { name: "users", key: "userid", schema: user_schema, values: user },
    QuickstartDefinition { name: "pageviews", key: "viewtime", schema: page_view_schema, values: page_view },
];

/// The origin of the values.
#[derive(Debug)]
pub(super) enum DataSet {
    Quickstart(&'static QuickstartDefinition),
    Custom(CustomSchema),
}

/// Generates records. Each record depends only on the seed and its sequence number.
#[derive(Debug)]
pub(super) struct Generator {
    topic: Arc<str>,
    schema: Arc<Schema>,
    /// Index of the key field.
    key: Option<usize>,
    data: DataSet,
    seed: i64,
}

impl Generator {
    /// Returns `None` if the values have no field named `key`. A custom schema has no default key.
    pub(super) fn new(data: DataSet, key: &str, topic: &str, seed: i64) -> Option<Self> {
        let (schema, key) = match &data {
            DataSet::Quickstart(kind) => {
                (Arc::new((kind.schema)()), if key.is_empty() { kind.key } else { key })
            }
            DataSet::Custom(custom) => (Arc::clone(custom.schema()), key),
        };
        let key = if key.is_empty() { None } else { Some(schema.position(key)?) };
        Some(Self { topic: topic.into(), schema, key, data, seed })
    }

    /// Generates the record with the given sequence number.
    pub(super) fn record(&self, place: u64) -> Result<Record, InvalidData> {
        let random = &mut Random::at(self.seed, place);
        let count = i64::try_from(place).unwrap_or(i64::MAX);
        let value = match &self.data {
            DataSet::Quickstart(kind) => Value::Struct((kind.values)(random, count)),
            DataSet::Custom(custom) => custom.value(random, count)?,
        };
        let key = match (self.key, &value) {
            (Some(key), Value::Struct(values)) => {
                Datum::new(Arc::clone(&self.schema.fields()[key].schema), values[key].clone())
            }
            _ => Datum::NULL,
        };
        Ok(Record {
            key,
            ..Record::new(Arc::clone(&self.topic), Datum::new(Arc::clone(&self.schema), value))
        })
    }
}

/// Returns `PREFIX_` and a number.
fn numbered(random: &mut Random, prefix: &str, min: i64, last: i64) -> Value {
    Value::from(format!("{prefix}_{}", random.between(min, last)))
}

fn order_schema() -> Schema {
    let [text, long] = [SchemaKind::String, SchemaKind::Int64].map(Schema::new);
    let address =
        Schema::of_fields([("city", text.clone()), ("state", text.clone()), ("zipcode", long.clone())]);
    let fields = [
        ("ordertime", long),
        ("orderid", Schema::new(SchemaKind::Int32)),
        ("itemid", text),
        ("orderunits", Schema::new(SchemaKind::Float64)),
        ("address", address.named("ksql.address")),
    ];
    Schema::of_fields(fields).named("ksql.orders")
}

fn order(random: &mut Random, count: i64) -> Vec<Value> {
    let address = vec![
        numbered(random, "City", 1, 99),
        numbered(random, "State", 1, 99),
        Value::Int64(random.between(10_000, 99_999)),
    ];
    vec![
        Value::Int64(random.between(FIRST_TIME, LAST_TIME)),
        // Wraps around after two billion orders.
        Value::Int32(i32::try_from(count % (i64::from(i32::MAX) + 1)).unwrap_or_default()),
        numbered(random, "Item", 1, 999),
        Value::Float64(0.1 + 9.9 * random.fraction()),
        Value::Struct(address),
    ]
}

fn user_schema() -> Schema {
    let [text, long] = [SchemaKind::String, SchemaKind::Int64].map(Schema::new);
    let fields =
        [("registertime", long), ("userid", text.clone()), ("regionid", text.clone()), ("gender", text)];
    Schema::of_fields(fields).named("ksql.users")
}

fn user(random: &mut Random, _count: i64) -> Vec<Value> {
    let time = Value::Int64(random.between(FIRST_TIME, LAST_TIME));
    let gender = ["MALE", "FEMALE", "OTHER"][usize::try_from(random.between(0, 2)).unwrap_or_default()];
    vec![time, numbered(random, "User", 1, 9), numbered(random, "Region", 1, 9), Value::from(gender)]
}

fn page_view_schema() -> Schema {
    let text = Schema::new(SchemaKind::String);
    let fields = [("viewtime", Schema::new(SchemaKind::Int64)), ("userid", text.clone()), ("pageid", text)];
    Schema::of_fields(fields).named("ksql.pageviews")
}

fn page_view(random: &mut Random, count: i64) -> Vec<Value> {
    let time = Value::Int64(count.saturating_mul(10).saturating_add(1));
    vec![time, numbered(random, "User", 1, 9), numbered(random, "Page", 10, 99)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_fit_their_schemas_and_are_the_same_for_the_same_seed() {
        for kind in &KINDS {
            let [one, same, other] =
                [7, 7, 8].map(|seed| Generator::new(DataSet::Quickstart(kind), "", "t", seed).unwrap());
            for place in 0..1_000 {
                let record = one.record(place).unwrap();
                assert_eq!(record.value.value.check(&one.schema), Ok(()));
                assert_eq!(record, same.record(place).unwrap());
            }
            assert_ne!(one.record(5), other.record(5));
            assert!(Generator::new(DataSet::Quickstart(kind), "none", "t", 7).is_none());
        }
    }
}
