//! The schemas of Debezium's change event envelope and of its transaction, heartbeat and logical message
//! records.
//!
//! ```text
//! { before, after, source { version, connector, name, .. }, transaction, op, ts_ms, ts_us, ts_ns }
//! ```

use std::sync::{Arc, LazyLock};

use tidemill_connect_api::{Field, Schema, SchemaKind, Value};

/// The schema of the `source` block.
pub(super) static SOURCE: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    let snapshots = "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental";
    let snapshot =
        text().named("io.debezium.data.Enum").versioned(1).parameter("allowed", snapshots).optional();
    let snapshot = Schema { default: Some(Value::from("false")), ..snapshot };
    let fields = [
        ("version", text()),
        ("connector", text()),
        ("name", text()),
        ("ts_ms", long()),
        ("snapshot", snapshot),
        ("db", text()),
        ("sequence", text().optional()),
        ("ts_us", long().optional()),
        ("ts_ns", long().optional()),
        ("schema", text()),
        ("table", text()),
        ("txId", long().optional()),
        ("lsn", long().optional()),
        ("xmin", long().optional()),
        ("origin", text().optional()),
        ("origin_lsn", long().optional()),
    ];
    named(Schema::of_fields(fields), "io.debezium.connector.postgresql.Source")
});

/// The schema of an event's `transaction` block.
static TRANSACTION: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    let fields = [("id", text()), ("total_order", long()), ("data_collection_order", long())];
    named(Schema::of_fields(fields).optional(), "event.block")
});

/// The key schema of transaction metadata records.
pub(super) static TRANSACTION_KEY: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    named(Schema::of_fields([("id", text())]), "io.debezium.connector.common.TransactionMetadataKey")
});

/// The value schema of transaction metadata records.
pub(super) static TRANSACTION_VALUE: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    let count = Schema::of_fields([("data_collection", text()), ("event_count", long())]).optional();
    let counts = Schema::new(SchemaKind::Array(named(count, "event.collection"))).optional();
    let fields = [
        ("status", text()),
        ("id", text()),
        ("event_count", long().optional()),
        ("data_collections", counts),
        ("ts_ms", long()),
    ];
    named(Schema::of_fields(fields), "io.debezium.connector.common.TransactionMetadataValue")
});

/// The key schema of heartbeats.
pub(super) static HEARTBEAT_KEY: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    named(Schema::of_fields([("serverName", text())]), "io.debezium.connector.common.ServerNameKey")
});

/// The value schema of heartbeats.
pub(super) static HEARTBEAT: LazyLock<Arc<Schema>> =
    LazyLock::new(|| named(Schema::of_fields([("ts_ms", long())]), "io.debezium.connector.common.Heartbeat"));

/// The key schema of logical decoding messages.
pub(super) static MESSAGE_KEY: LazyLock<Arc<Schema>> = LazyLock::new(|| {
    let fields = [("prefix", text().optional())];
    named(Schema::of_fields(fields), "io.debezium.connector.postgresql.MessageKey")
});

/// Returns the envelope schema of a table's change events.
pub(crate) fn schema(topic: &str, row: Schema) -> Arc<Schema> {
    let row = Arc::new(row);
    let time = Arc::new(long().optional());
    let fields = [
        ("before", Arc::clone(&row)),
        ("after", row),
        ("source", Arc::clone(&SOURCE)),
        ("transaction", Arc::clone(&TRANSACTION)),
        ("op", text().into()),
        ("ts_ms", Arc::clone(&time)),
        ("ts_us", Arc::clone(&time)),
        ("ts_ns", time),
    ];
    let schema = struct_of(fields);
    Arc::new(schema.named(&format!("{topic}.Envelope")).versioned(2))
}

/// Returns the value schema of logical decoding messages with the given content schema.
pub(crate) fn message(content: Schema) -> Arc<Schema> {
    let message = Schema::of_fields([("prefix", text().optional()), ("content", content.optional())]);
    let fields = [
        ("op", text().into()),
        ("ts_ms", long().optional().into()),
        ("source", Arc::clone(&SOURCE)),
        ("transaction", Arc::clone(&TRANSACTION)),
        ("message", named(message, "io.debezium.connector.postgresql.Message")),
    ];
    let schema = struct_of(fields);
    named(schema, "io.debezium.connector.postgresql.MessageValue")
}

/// Builds a struct schema whose fields share the given schemas.
fn struct_of<const N: usize>(fields: [(&str, Arc<Schema>); N]) -> Schema {
    let fields = fields.map(|(name, schema)| Field { name: name.into(), schema });
    Schema::new(SchemaKind::Struct(fields.into()))
}

fn named(schema: Schema, name: &str) -> Arc<Schema> {
    Arc::new(schema.named(name).versioned(1))
}

fn text() -> Schema {
    Schema::new(SchemaKind::String)
}

fn long() -> Schema {
    Schema::new(SchemaKind::Int64)
}
