//! Tests global tables and global stores on a broker.

use tidemill_streams::serde::{i64, parsed, string};
use tidemill_streams::{
    Application, Consumed, Materialized, ProcessError, Processor, ProcessorContext, Produced, Record,
    StoreBuilder, StreamsBuilder, Topology,
};
use tidemill_testkit::wait_for;

use crate::cluster::Cluster;

/// Sums the parcels of each place across all partitions.
struct Add;

impl Processor<String, i64, (), ()> for Add {
    fn process(
        &mut self,
        report: Record<String, i64>,
        context: &mut ProcessorContext<'_, '_, (), ()>,
    ) -> Result<(), ProcessError> {
        let place = report.key.split('/').next().unwrap_or_default().to_owned();
        let parcels = context.key_value_store::<String, i64>("parcels")?;
        let sum = parcels.get(&place)?.unwrap_or(0) + report.value;
        Ok(parcels.put(&place, sum, report.timestamp)?)
    }
}

/// Forwards how many parcels there are where a van goes.
struct Load;

impl Processor<String, String, String, i64> for Load {
    fn process(
        &mut self,
        van: Record<String, String>,
        context: &mut ProcessorContext<'_, '_, String, i64>,
    ) -> Result<(), ProcessError> {
        let parcels = context.key_value_store::<String, i64>("parcels")?.get(&van.value)?;
        context.forward(van.with_value(parcels.unwrap_or(0)));
        Ok(())
    }
}

fn loading() -> Topology {
    let builder = StreamsBuilder::new();
    let reports = Consumed::with(string(), parsed());
    builder.add_global_store(StoreBuilder::key_value("parcels", string(), i64()), "reports", reports, || Add);
    let places = Consumed::with(string(), string());
    let places = builder.global_table("places", places, Materialized::named("places"));
    builder
        .stream("vans", Consumed::with(string(), string()))
        .join_global(&places, |_, code| code.clone(), |_, place| place.clone())
        .process(|| Load, &["parcels"])
        .to("loads", Produced::with(string(), parsed()));
    builder.build().unwrap()
}

/// Queries the parcel count of a place.
fn parcels(application: &Application, place: &str) -> Option<i64> {
    let store = application.key_value_store::<String, i64>("parcels").unwrap();
    store.get(&place.to_owned()).unwrap().map(|entry| entry.value)
}

#[test]
fn global_store_is_loaded_before_processing_and_after_restart() {
    let cluster = Cluster::start();
    for (topic, partitions) in [("reports", 3), ("places", 2), ("vans", 2), ("loads", 1)] {
        cluster.create_topic(topic, partitions);
    }
    let sources: Vec<String> = (0..20).map(|number| format!("quay/{number}")).collect();
    cluster.produce_keyed("reports", sources.iter().map(|source| (Some(source.as_str()), "5", 1)));
    cluster.produce_keyed("places", [(Some("Q"), "quay", 1)]);
    cluster.produce_keyed("vans", [(Some("van-1"), "Q", 2), (Some("van-2"), "nowhere", 2)]);

    let config = cluster.config("loading", &cluster.state_dir("one"));
    let application = cluster.start_application(&loading(), &config);
    wait_for("both vans", || application.metrics().processed_records, |processed| *processed == 2);
    cluster.produce_keyed("reports", [(Some("quay/0"), "1", 3)]);
    wait_for("one more parcel", || parcels(&application, "quay"), |parcels| *parcels == Some(101));
    drop(application);

    cluster.produce_keyed("vans", [(Some("van-3"), "Q", 4)]);
    let application = cluster.start_application(&loading(), &config);
    wait_for("the third van", || application.metrics().processed_records, |processed| *processed == 1);
    assert_eq!(parcels(&application, "quay"), Some(101));
    drop(application);
    let load = |van: &str, parcels: &str, time| {
        (Some(van.as_bytes().to_vec()), Some(parcels.as_bytes().to_vec()), time)
    };
    assert_eq!(cluster.read_all("loads"), [load("van-1", "100", 2), load("van-3", "101", 4)]);
}
