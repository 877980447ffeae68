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
    pub(crate) migration_policy: MigrationPolicy,
}

/// `group.consumer.migration.policy`: the directions in which a group with members may change its protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MigrationPolicy {
    Bidirectional,
    /// Only from the classic to the consumer protocol.
    Upgrade,
    /// Only from the consumer to the classic protocol.
    Downgrade,
    Disabled,
}

impl MigrationPolicy {
    fn new(layers: BrokerLayers<'_>) -> Result<Self, ConfigError> {
        const KEY: &str = "group.consumer.migration.policy";
        let text = layers.text(KEY)?;
        match text.to_ascii_lowercase().as_str() {
            "bidirectional" => Ok(Self::Bidirectional),
            "upgrade" => Ok(Self::Upgrade),
            "downgrade" => Ok(Self::Downgrade),
            "disabled" => Ok(Self::Disabled),
            _ => Err(invalid(KEY, &text, "bidirectional, upgrade, downgrade or disabled")),
        }
    }

    pub(crate) fn allows_upgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Upgrade)
    }

    pub(crate) fn allows_downgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Downgrade)
    }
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
            migration_policy: MigrationPolicy::new(layers)?,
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
