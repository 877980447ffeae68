//! Compares a Connect worker's startup time and idle memory with Kafka Connect's. Also has the setup of the connector rows.

use serde_json::Value as Json;

use crate::bench::{Bench, Plan};
use crate::database::Database;
use crate::figures::{RESIDENT, SECONDS, mebibytes};
use crate::peers::Side;
use crate::tuning::{Tuning, pairs};
use crate::workers::{Worker, fetch_peer};

pub(super) const PEER: &str = "Debezium";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.compare(Plan::new("cdc/start of a worker", "Kafka Connect"), |side| {
        fetch_peer()?;
        bench.with_broker(|broker, dir| {
            let (worker, ready) = Worker::start(side, broker, dir)?;
            Ok(vec![(SECONDS, ready.as_secs_f64()), (RESIDENT, mebibytes(worker.resident_bytes()?))])
        })
    });
    Ok(())
}

/// Measures a row with its own database, if the row is wanted.
pub(super) fn with_database(
    bench: &Bench,
    name: &str,
    measure: impl FnOnce(&str, &mut Database) -> anyhow::Result<()>,
) {
    if bench.wants(name) {
        bench.note(name, fetch_peer().and_then(|()| measure(name, &mut Database::start()?)));
    }
}

/// Adds the peer's settings to a connector's configuration.
pub(super) fn tuned(mut config: Json, side: Side, tuning: Tuning) -> Json {
    pairs(tuning).filter(|_| side == Side::Peer).for_each(|(key, value)| config[key] = value.into());
    config
}
