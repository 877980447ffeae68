//! `flush.messages` and `flush.ms`, implemented by syncing at least as early as they demand.

use super::layers::BrokerLayers;
use super::properties::Properties;
use super::registry;

/// When the writes to a topic are synced to disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum FlushPolicy {
    /// `log.flush.before.ack` decides.
    #[default]
    Unset,
    /// Every write is synced before it becomes visible.
    EveryWrite,
    /// `acks=1` responses wait for the sync as well.
    BeforeEveryAck,
}

impl FlushPolicy {
    /// Returns the policy of a topic with these `overrides`.
    pub(crate) fn of(overrides: &Properties, broker: BrokerLayers<'_>) -> Self {
        let value = |name: &str| -> Option<i64> {
            let inherited = || broker.topic_default(registry::topic_key(name)?).ok()?.1;
            overrides.get(name).cloned().or_else(inherited)?.trim().parse().ok()
        };
        match ["flush.messages", "flush.ms"].map(|name| value(name).unwrap_or(i64::MAX)) {
            [1, _] | [_, 0] => Self::BeforeEveryAck,
            [i64::MAX, i64::MAX] => Self::Unset,
            _ => Self::EveryWrite,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_override_beats_the_broker_default() {
        let one = |key: &str, value: &str| Properties::from([(key.to_owned(), value.to_owned())]);
        let none = Properties::new();
        let fixed = one("log.flush.interval.ms", "1000");
        let layers = |fixed| BrokerLayers { dynamic_broker: &none, dynamic_default: &none, fixed };
        assert_eq!(FlushPolicy::of(&none, layers(&none)), FlushPolicy::Unset);
        assert_eq!(FlushPolicy::of(&none, layers(&fixed)), FlushPolicy::EveryWrite);
        assert_eq!(FlushPolicy::of(&one("flush.messages", "1"), layers(&fixed)), FlushPolicy::BeforeEveryAck);
    }
}
