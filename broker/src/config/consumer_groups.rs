//! The settings of groups that use the consumer protocol (KIP-848).

use std::time::Duration;

use super::broker_config::{duration, invalid};
use super::error::ConfigError;
use super::layers::BrokerLayers;
use crate::group::consumer_group::Assignor;

/// `broker_keys.txt` describes the `group.consumer.*` keys.
#[derive(Debug, Clone)]
pub(crate) struct ConsumerGroupConfig {
    pub(crate) is_enabled: bool,
    /// The first one is the default.
    pub(crate) assignors: Vec<Assignor>,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) session_timeout: Duration,
    pub(crate) max_size: usize,
}

impl ConsumerGroupConfig {
    pub(crate) fn new(layers: BrokerLayers<'_>) -> Result<Self, ConfigError> {
        const ASSIGNORS: &str = "group.consumer.assignors";
        const INTERVAL: &str = "group.consumer.heartbeat.interval.ms";
        let assignors: Option<Vec<_>> =
            layers.list(ASSIGNORS)?.iter().map(|name| Assignor::configured(name)).collect();
        let Some(assignors) = assignors.filter(|assignors| !assignors.is_empty()) else {
            return Err(invalid(ASSIGNORS, &layers.text(ASSIGNORS)?, "uniform, range, or both"));
        };
        let config = Self {
            is_enabled: layers
                .list("group.coordinator.rebalance.protocols")?
                .iter()
                .any(|name| name == "consumer"),
            assignors,
            heartbeat_interval: duration(layers, INTERVAL)?,
            session_timeout: duration(layers, "group.consumer.session.timeout.ms")?,
            max_size: layers.integer("group.consumer.max.size")?,
        };
        if config.heartbeat_interval >= config.session_timeout {
            return Err(invalid(
                INTERVAL,
                &layers.text(INTERVAL)?,
                "less than group.consumer.session.timeout.ms",
            ));
        }
        Ok(config)
    }
}

impl Default for ConsumerGroupConfig {
    fn default() -> Self {
        Self::new(BrokerLayers::of_static(&super::properties::Properties::new()))
            .expect("the defaults are valid")
    }
}
