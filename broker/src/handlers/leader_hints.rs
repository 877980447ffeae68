//! Tells a client that has reached the wrong broker where the leader is, which saves it a metadata request (KIP-951).

use std::collections::BTreeMap;

use tidemill_protocol::{ErrorCode, Uuid};

use crate::broker_state::{Advertised, BrokerState, Endpoint};

/// Collects the hints of one response.
pub(super) struct LeaderHints<'a> {
    broker: &'a BrokerState,
    endpoint: &'a Endpoint,
    leaders: BTreeMap<i32, Advertised>,
}

/// The current leader of a partition.
pub(super) struct Hint {
    pub(super) leader_id: i32,
    pub(super) leader_epoch: i32,
}

impl<'a> LeaderHints<'a> {
    pub(super) fn new(broker: &'a BrokerState, endpoint: &'a Endpoint) -> Self {
        Self { broker, endpoint, leaders: BTreeMap::new() }
    }

    /// Returns the hint for a partition's error, if it has one. The topic is given by id or by name.
    pub(super) fn find(&mut self, error_code: i16, topic_id: Uuid, topic: &str, index: i32) -> Option<Hint> {
        if ![ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch]
            .contains(&ErrorCode::from_code(error_code))
        {
            return None;
        }
        let image = self.broker.metadata.image();
        let state = image.topic_by_id(topic_id).or_else(|| image.topic(topic))?.partition(index)?;
        let leader_id = state.leader.filter(|_| self.broker.cluster.is_some())?;
        self.leaders.insert(leader_id, self.broker.advertised(&image, leader_id, self.endpoint)?);
        Some(Hint { leader_id, leader_epoch: state.leader_epoch })
    }

    /// Returns the addresses of the leaders that the hints name.
    pub(super) fn into_leaders(self) -> impl Iterator<Item = Advertised> {
        self.leaders.into_values()
    }
}
