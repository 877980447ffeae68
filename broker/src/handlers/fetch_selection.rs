//! Selects the partitions that a Fetch request reads.
//!
//! A request without a session reads those that it lists. A session stays parked on its partitions between requests, so a
//! request reads only those that have changed, and the work for a write does not grow with the number of idle partitions.
//! All are read at an interval and after a change of the metadata, which covers the changes that wake nobody.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_access::AclOperation;
use tidemill_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use tidemill_protocol::{ErrorCode, Uuid};

use super::RequestContext;
use super::fetch::TOPIC_IDS_SINCE;
use crate::broker_state::BrokerState;
use crate::fetch_session::session::FetchSession;
use crate::fetch_session::sessions::Ticket;
use crate::partition::leader::Leader;
use crate::partition::partition::PartitionId;
use crate::partition::waiters::FetchWaiter;

/// The longest time between two requests of a session that read all its partitions.
const FULL_READ_INTERVAL: Duration = Duration::from_millis(500);

/// A partition to read.
pub(super) struct SelectedPartition {
    pub(super) wanted: FetchPartition,
    pub(super) partition: Result<Leader, ErrorCode>,
    /// Whether this request has checked the reader's position.
    pub(super) is_checked: bool,
}

/// Partitions of one topic, which has the name or the id of the request.
pub(super) struct TopicTargets {
    pub(super) name: String,
    pub(super) id: Uuid,
    pub(super) targets: Vec<SelectedPartition>,
}

/// The partitions that one request reads.
pub(super) struct Selection<'a> {
    broker: &'a BrokerState,
    context: &'a RequestContext,
    is_follower: bool,
    session: Option<&'a Mutex<FetchSession>>,
    pub(super) waiter: Arc<FetchWaiter>,
    pub(super) topics: Vec<TopicTargets>,
    /// In a session, the ids of the partitions in `topics`.
    selected: BTreeSet<PartitionId>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(
        broker: &'a BrokerState,
        context: &'a RequestContext,
        request: &FetchRequest,
        ticket: &'a Ticket,
    ) -> Self {
        let session = if let Ticket::Continues { session, .. } = ticket { Some(&**session) } else { None };
        let mut selection = Self {
            broker,
            context,
            is_follower: request.replica_id >= 0 || request.replica_state.replica_id >= 0,
            session,
            waiter: session.map_or_else(FetchWaiter::new, |session| Arc::clone(session.lock().waiter())),
            topics: Vec::new(),
            selected: BTreeSet::new(),
        };
        match session {
            Some(session) => {
                let image = broker.metadata.image();
                // The positions of a follower's idle partitions must be renewed before it counts as lagging.
                let max_lag = broker.cluster.as_ref().map_or(Duration::MAX, |cluster| cluster.config.max_lag);
                let interval = FULL_READ_INTERVAL.min(max_lag / 4);
                session.lock().mark_all_if_due(broker.clock.now().monotonic, interval, image.end_offset());
                selection.add_changed();
            }
            None => request.topics.iter().for_each(|topic| selection.add(topic)),
        }
        selection
    }

    pub(super) fn is_in_session(&self) -> bool {
        self.session.is_some()
    }

    /// Adds the partitions of the session that have changed since the previous call.
    pub(super) fn add_changed(&mut self) {
        let Some(session) = self.session else { return };
        let image = self.broker.metadata.image();
        let changed = {
            let mut session = session.lock();
            for id in self.waiter.take_woken().difference(&self.selected) {
                if let Some(topic) = image.topic_by_id(id.topic_id) {
                    session.mark(&topic.name, id.topic_id, id.index);
                }
            }
            session.take_marked()
        };
        changed.iter().for_each(|topic| self.add(topic));
    }

    fn add(&mut self, topic: &FetchTopic) {
        let topic_id = self.authorize(topic);
        let mut targets = Vec::with_capacity(topic.partitions.len());
        for wanted in &topic.partitions {
            let id = topic_id.map(|topic_id| PartitionId { topic_id, index: wanted.partition });
            // An overtaken request of the session can mark a partition that this one has already.
            if id.is_ok_and(|id| self.is_in_session() && !self.selected.insert(id)) {
                continue;
            }
            let partition = id.and_then(|id| self.broker.leader(id));
            targets.push(SelectedPartition { wanted: wanted.clone(), partition, is_checked: false });
        }
        self.topics.push(TopicTargets { name: topic.topic.clone(), id: topic.topic_id, targets });
    }

    /// Returns the id of the topic if the client may read it.
    fn authorize(&self, topic: &FetchTopic) -> Result<Uuid, ErrorCode> {
        let context = self.context;
        let image = self.broker.metadata.image();
        let by_id = context.version >= TOPIC_IDS_SINCE;
        let found = if by_id { image.topic_by_id(topic.topic_id) } else { image.topic(&topic.topic) };
        match found {
            _ if self.is_follower => context
                .authorize_cluster(AclOperation::ClusterAction)
                .map_err(|_| ErrorCode::TopicAuthorizationFailed)?,
            Some(found) => context.authorize_topic(AclOperation::Read, &found.name)?,
            None if by_id => {}
            None => context.authorize_topic(AclOperation::Read, &topic.topic)?,
        }
        let unknown = if by_id { ErrorCode::UnknownTopicId } else { ErrorCode::UnknownTopicOrPartition };
        found.map(|topic| topic.id).ok_or(unknown)
    }
}
