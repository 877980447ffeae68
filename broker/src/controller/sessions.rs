//! The active controller's memory of its contacts with other nodes. It starts afresh in every term.

use std::collections::BTreeMap;
use std::time::Duration;

use super::best_log::Obstacle;
use super::offline_election::LogEnds;
use crate::catalog::cluster::Address;
use crate::catalog::image::MetadataImage;
use crate::peer::messages::{Heartbeat, LogEnd, PartitionKey};
use crate::quorum::stored::VoterId;

/// The sessions of one term.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    term: u64,
    brokers: BTreeMap<i32, BrokerSession>,
    /// The controllers that are not voters, by node id.
    pub(super) controllers: BTreeMap<i32, Announcement>,
    /// The voters that did not answer when another directory claimed their node id, and the time. They count as down.
    pub(super) superseded: BTreeMap<VoterId, Duration>,
    /// The last metadata fetch of each broker: its time and offset.
    pub(super) fetches: BTreeMap<i32, (Duration, i64)>,
    /// The offline partitions that wait for the operator, as of the last check.
    pub(super) obstacles: BTreeMap<PartitionKey, Obstacle>,
}

#[derive(Debug)]
struct BrokerSession {
    heard_at: Duration,
    /// The broker epoch that `log_ends` were reported in.
    epoch: i64,
    log_ends: BTreeMap<PartitionKey, Option<LogEnd>>,
}

/// The last announcement of a controller.
#[derive(Debug, Clone)]
pub(super) struct Announcement {
    pub(super) id: VoterId,
    pub(super) address: Address,
    pub(super) heard_at: Duration,
}

impl Sessions {
    /// Gives every active broker a full session if `term` is new.
    pub(super) fn enter(&mut self, term: u64, image: &MetadataImage, now: Duration) {
        if self.term != term {
            tracing::info!(term, "this node is now the active controller");
            *self = Self { term, ..Self::default() };
            image.brokers().keys().filter(|id| image.is_active(**id)).for_each(|id| self.begin(*id, now));
        }
    }

    pub(super) fn begin(&mut self, broker: i32, now: Duration) {
        self.brokers.insert(broker, BrokerSession { heard_at: now, epoch: -1, log_ends: BTreeMap::new() });
    }

    pub(super) fn note_heartbeat(&mut self, heartbeat: &Heartbeat, now: Duration) {
        let unopened = heartbeat.unopened.iter().map(|key| (*key, None));
        let opened = heartbeat
            .log_ends
            .iter()
            .chain(&heartbeat.incomplete_log_ends)
            .map(|(key, end)| (*key, Some(*end)));
        let session = BrokerSession {
            heard_at: now,
            epoch: heartbeat.epoch,
            log_ends: unopened.chain(opened).collect(),
        };
        self.brokers.insert(heartbeat.broker, session);
    }

    pub(super) fn end(&mut self, broker: i32) {
        self.brokers.remove(&broker);
    }

    /// Extends all sessions by a time in which the controller could not receive heartbeats.
    pub(super) fn excuse(&mut self, pause: Duration, now: Duration) {
        self.brokers.values_mut().for_each(|session| session.heard_at = (session.heard_at + pause).min(now));
    }

    /// Returns the time since a broker's last heartbeat, which is unlimited without a session.
    pub(super) fn silence(&self, broker: i32, now: Duration) -> Duration {
        self.brokers.get(&broker).map_or(Duration::MAX, |session| now.saturating_sub(session.heard_at))
    }

    /// Returns the log ends that active brokers have reported.
    pub(super) fn log_ends(&self, image: &MetadataImage) -> LogEnds {
        let mut all = LogEnds::new();
        for (broker, session) in
            self.brokers.iter().filter(|(id, session)| image.is_active_in(**id, session.epoch))
        {
            for (key, end) in &session.log_ends {
                all.entry(*key).or_default().insert(*broker, *end);
            }
        }
        all
    }
}
