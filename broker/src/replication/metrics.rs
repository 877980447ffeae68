//! Gauges of replication and of the controller. They are computed from the metadata when they are scraped.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::broker_state::BrokerState;

/// The gauges of one node.
#[derive(Debug, Default)]
pub(crate) struct ReplicationMetrics {
    leaders: Gauge,
    under_replicated: Gauge,
    under_min_isr: Gauge,
    offline: Gauge,
    active_controller: Gauge,
}

impl ReplicationMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let mut add = |name: &str, help: &str, gauge: &Gauge| registry.register(name, help, gauge.clone());
        add("kafka_server_replicamanager_leadercount", "Partitions that this broker leads", &self.leaders);
        add(
            "kafka_server_replicamanager_underreplicatedpartitions",
            "Led partitions with a replica outside the ISR",
            &self.under_replicated,
        );
        add(
            "kafka_server_replicamanager_underminisrpartitioncount",
            "Led partitions below min.insync.replicas",
            &self.under_min_isr,
        );
        add(
            "kafka_controller_kafkacontroller_offlinepartitionscount",
            "Partitions without a leader, on the active controller",
            &self.offline,
        );
        add(
            "kafka_controller_kafkacontroller_activecontrollercount",
            "1 on the active controller",
            &self.active_controller,
        );
    }

    pub(crate) fn update(&self, broker: &BrokerState) {
        let is_active_controller = broker.cluster.as_ref().is_none_or(|cluster| {
            cluster.controller.get().is_some_and(|controller| controller.quorum.active_term().is_ok())
        });
        let mut leaders = 0;
        let mut under_replicated = 0;
        let mut under_min_isr = 0;
        let mut offline = 0;
        let image = broker.metadata.image();
        for topic in image.topics() {
            let configured = image.min_isr(topic);
            for state in &topic.partitions {
                let is_led = state.leader == Some(broker.node_id);
                leaders += i64::from(is_led);
                under_replicated += i64::from(is_led && state.isr.len() < state.replication_factor());
                under_min_isr += i64::from(is_led && state.isr.len() < state.min_isr(configured));
                offline += i64::from(is_active_controller && state.leader.is_none());
            }
        }
        self.leaders.set(leaders);
        self.under_replicated.set(under_replicated);
        self.under_min_isr.set(under_min_isr);
        self.offline.set(offline);
        self.active_controller.set(is_active_controller.into());
    }
}
