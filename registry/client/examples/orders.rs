//! Produces or consumes a serde-derived struct with an Avro, Protobuf or JSON schema.
//!
//! ```text
//! orders produce|consume BOOTSTRAP_SERVERS REGISTRY_URL TOPIC AVRO|PROTOBUF|JSON SCHEMA_FILE
//! ```
//!
//! `produce` reads one order per line of stdin, as JSON. `consume` prints the orders of partition 0 in the same form.

use std::error::Error;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidemill_client::{
    BytesSerializer, Consumer, ConsumerConfig, Nullable, Producer, ProducerConfig, ProducerRecord,
    Serializer, TopicPartition,
};
use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SerdeConfig, Side};

#[derive(Serialize, Deserialize)]
struct Order {
    id: i64,
    item: String,
    price: f64,
    state: State,
    tags: Vec<String>,
    address: Address,
    #[serde(default)]
    note: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum State {
    Open,
    Shipped,
}

#[derive(Serialize, Deserialize)]
struct Address {
    city: String,
    zip: i32,
}

fn produce(servers: &str, topic: &str, serde: &SchemaSerde<Order>) -> Result<(), Box<dyn Error>> {
    let producer = Producer::connect(ProducerConfig::new(servers))?.blocking();
    for line in std::io::stdin().lines() {
        let value = serde.serialize(topic, &serde_json::from_str(&line?)?)?;
        producer.send(ProducerRecord { value, ..ProducerRecord::new(topic) })?.wait()?;
    }
    Ok(())
}

fn consume(servers: &str, topic: &str, serde: &SchemaSerde<Order>) -> Result<(), Box<dyn Error>> {
    let consumer = Consumer::connect(ConsumerConfig::new(servers))?.blocking();
    let partitions = [TopicPartition::new(topic, 0)];
    consumer.assign(partitions.to_vec())?;
    consumer.seek_to_beginning(&partitions)?;
    let end = consumer.end_offsets(&partitions)?[&partitions[0]];
    while consumer.position(&partitions[0])? < end {
        for batch in consumer.poll(Duration::from_millis(100))?.batches() {
            for record in batch.typed(&Nullable(BytesSerializer), &Nullable(serde.clone())) {
                println!("{}", serde_json::to_string(&record?.value)?);
            }
        }
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [action, servers, url, topic, schema_type, file] = &arguments[..] else {
        return Err(
            "usage: orders produce|consume BOOTSTRAP_SERVERS REGISTRY_URL TOPIC TYPE SCHEMA_FILE".into()
        );
    };
    let schema = SchemaDefinition::new(schema_type.parse()?, std::fs::read_to_string(file)?);
    let serde = SchemaSerde::new(SerdeConfig::for_url(url)?, Side::Value, schema)?;
    if action == "produce" { produce(servers, topic, &serde) } else { consume(servers, topic, &serde) }
}
