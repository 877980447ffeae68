//! Gauges of storage failures and of missing redundancy. They are read at each scrape, without waiting for the disk.

use tidemill_http::metrics::{Labels, Registry, gauge};

use crate::broker_state::BrokerState;

pub(crate) fn collect(broker: &BrokerState, registry: &mut Registry) {
    let mut add = |name, help, value: usize| gauge(registry, name, help, [(Labels::new(), value as f64)]);
    let disk = broker.disk.state();
    add(
        "tidemill_log_dir_full",
        "1 while the data directory rejects writes for lack of space",
        disk.is_full.into(),
    );
    add(
        "tidemill_log_dir_hanging",
        "1 while a disk operation exceeds log.io.timeout.ms",
        disk.is_hanging.into(),
    );
    let failed = broker.partitions.faults().len();
    add("kafka_server_replicamanager_offlinereplicacount", "Replicas with a storage failure", failed);
    let Some(cluster) = &broker.cluster else { return };
    let has_stopped =
        cluster.controller.get().is_some_and(|controller| controller.quorum.failure().is_some());
    add("tidemill_quorum_voter_stopped", "1 if Raft has stopped on this node", has_stopped.into());
    let default_factor = usize::try_from(broker.config.topics.replication_factor).unwrap_or(0);
    let image = broker.metadata.image();
    let led = image
        .topics()
        .flat_map(|topic| &topic.partitions)
        .filter(|state| state.leader == Some(broker.node_id));
    add(
        "tidemill_partitions_below_default_replication_factor",
        "Led partitions with fewer replicas than default.replication.factor",
        led.filter(|state| state.replication_factor() < default_factor).count(),
    );
}
