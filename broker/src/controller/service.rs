//! Serves the requests to the active controller. Decisions are made and committed one at a time.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;
use serde_json::value::RawValue;
use tidemill_environment::Clock;
use tidemill_protocol::ErrorCode;

use super::decisions::{self, FormationSettings};
use super::offline_election::{self, UncleanElection};
use super::sessions::Sessions;
use super::voters;
use crate::catalog::change::Change;
use crate::catalog::cluster::BrokerStatus;
use crate::catalog::image::MetadataImage;
use crate::config::cluster_config::ClusterConfig;
use crate::peer::messages::{
    ControllerRequest, Heartbeat, MetadataUpdate, QuorumStatus, Register, Rejection, Verdict,
};
use crate::peer::pool::Peers;
use crate::quorum::node::QuorumNode;

/// How long a broker's metadata fetch waits for a record.
pub(crate) const METADATA_WAIT: Duration = Duration::from_millis(500);

/// The controller role of a node, active or not.
pub(crate) struct Controller {
    pub(crate) quorum: QuorumNode,
    pub(super) config: Arc<ClusterConfig>,
    pub(super) peers: Peers,
    pub(super) founding: FormationSettings,
    clock: Arc<dyn Clock>,
    pub(super) sessions: Mutex<Sessions>,
    /// The end of the committed log when this controller first reached the active one.
    pub(super) first_committed_end: OnceLock<u64>,
    /// The active controller's view at the latest announcement; `None` without a quorum.
    pub(super) last_status: Mutex<Option<QuorumStatus>>,
    /// Held from a decision until its commit.
    writing: tokio::sync::Mutex<()>,
    /// Held during a change of the voters.
    pub(super) changing_voters: Arc<tokio::sync::Mutex<()>>,
}

impl Controller {
    pub(crate) fn new(
        quorum: QuorumNode,
        config: Arc<ClusterConfig>,
        peers: Peers,
        founding: FormationSettings,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self {
            quorum,
            config,
            peers,
            founding,
            clock,
            sessions: Mutex::default(),
            first_committed_end: OnceLock::new(),
            last_status: Mutex::default(),
            writing: tokio::sync::Mutex::default(),
            changing_voters: Arc::default(),
        }
    }

    /// Returns whether this controller has applied everything that was committed before its start.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.first_committed_end.get().is_some_and(|end| self.quorum.metadata().applied_end() >= *end)
    }

    /// Returns whether the quorum would end without this voter, although it is large enough to tolerate a failure.
    pub(crate) fn is_needed_for_majority(&self) -> bool {
        let own = self.quorum.id();
        self.last_status.lock().as_ref().is_some_and(|status| {
            let others = status.voters.iter().filter(|(id, ..)| *id != own);
            let running = others.filter(|(.., progress)| voters::is_running(self, progress)).count();
            status.voters.len() > 2 && running * 2 <= status.voters.len()
        })
    }

    pub(super) fn now(&self) -> Duration {
        self.clock.now().monotonic
    }

    /// Returns the current image if this controller is active.
    pub(super) fn active_image(&self) -> Result<Arc<MetadataImage>, Rejection> {
        let term = self.quorum.active_term()?;
        let image = self.quorum.metadata().image();
        self.sessions.lock().enter(term, &image, self.now());
        Ok(image)
    }

    /// Commits the changes that `decide` returns, if any, and returns the resulting image.
    pub(super) async fn write(
        &self,
        decide: impl FnOnce(&MetadataImage) -> Result<Vec<Change>, Rejection>,
    ) -> Result<Arc<MetadataImage>, Rejection> {
        let _turn = self.writing.lock().await;
        let image = self.active_image()?;
        let changes = decide(&image)?;
        if !changes.is_empty() {
            image
                .after(&changes)
                .map_err(|error| Rejection::refused(ErrorCode::UnknownServerError, error))?;
            log_broker_changes(image.end_offset(), &changes);
            self.quorum.commit(image.end_offset(), changes).await?;
        }
        Ok(self.quorum.metadata().image())
    }

    /// Handles a request, and returns the response that the request's documentation names.
    pub(crate) async fn handle(
        self: &Arc<Self>,
        request: ControllerRequest,
    ) -> Result<Box<RawValue>, Rejection> {
        use ControllerRequest as Request;
        let is_formed = self.active_image()?.quorum_id().is_some();
        let end_offset = |image: Arc<MetadataImage>| image.end_offset();
        match request {
            Request::Form { changes } => encode(
                self.write(|image| Ok(decisions::form(image, changes, &self.founding))).await.map(end_offset),
            ),
            _ if !is_formed => Err(Rejection::NotController { leader: None }),
            Request::Announce { id, address, wants_to_vote } => {
                encode(voters::announce(self, id, address, wants_to_vote).await)
            }
            Request::AddVoter { node_id } => encode(voters::add(self, node_id).await),
            Request::RemoveVoter { node_id } => encode(voters::remove(self, node_id).await),
            Request::DescribeQuorum => encode(Ok(voters::status(self))),
            Request::Register(request) => encode(self.register(&request).await),
            Request::Heartbeat(heartbeat) => encode(self.heartbeat(&heartbeat).await),
            Request::FetchMetadata { broker, offset } => encode(self.fetch_metadata(broker, offset).await),
            Request::Propose { broker, id, base, changes } => {
                encode(self.propose(broker, id, base, changes).await)
            }
            Request::ReadIndex => encode(self.quorum.read_index().await),
            Request::AlterIsr { broker, proposals } => encode(
                self.write(|image| Ok(decisions::alter_isr(image, broker, &proposals))).await.map(end_offset),
            ),
            Request::ElectUnclean { partitions } => {
                let elected = self.write(|image| {
                    let log_ends = self.sessions.lock().log_ends(image);
                    Ok(offline_election::elect_longest_log(image, &log_ends, |change| {
                        let is_requested = partitions.contains(&decisions::key_of(change));
                        if is_requested { UncleanElection::Requested } else { UncleanElection::Forbidden }
                    }))
                });
                encode(elected.await.map(end_offset))
            }
            Request::DescribeObstacles => {
                let sessions = self.sessions.lock();
                let reasons = sessions.obstacles.iter().map(|(key, obstacle)| (*key, obstacle.to_string()));
                encode(Ok(Vec::from_iter(reasons)))
            }
        }
    }

    /// Rejects a broker that has seen metadata up to `offset`, if the quorum no longer has that much.
    async fn check_not_behind(&self, offset: i64) -> Result<(), Rejection> {
        // A controller that was replaced is behind too, but it gets no read index.
        if offset > self.quorum.metadata().image().end_offset() && offset > self.quorum.read_index().await? {
            return Err(Rejection::QuorumBehind);
        }
        Ok(())
    }

    async fn register(&self, request: &Register) -> Result<i64, Rejection> {
        // Offsets of another quorum mean nothing here, and the decision reports that mismatch.
        if request.quorum_id.as_deref() == self.quorum.metadata().image().quorum_id() {
            self.check_not_behind(request.metadata_offset).await?;
        }
        let registered = self.write(|image| {
            let is_in_session =
                self.sessions.lock().silence(request.broker, self.now()) < self.config.session_timeout;
            decisions::register(image, request, is_in_session)
        });
        let image = registered.await?;
        self.sessions.lock().begin(request.broker, self.now());
        let own =
            image.brokers().get(&request.broker).filter(|broker| broker.registration == request.registration);
        own.map(|broker| broker.epoch).ok_or(Rejection::NotController { leader: None })
    }

    async fn heartbeat(&self, heartbeat: &Heartbeat) -> Result<i64, Rejection> {
        let &Heartbeat { broker, epoch, .. } = heartbeat;
        let image = self.active_image()?;
        let current = decisions::registered(&image, broker, epoch)?.status;
        // The session is extended without waiting for other decisions.
        let wanted = if heartbeat.is_shutting_down {
            self.sessions.lock().end(broker);
            BrokerStatus::ShutDown
        } else {
            self.sessions.lock().note_heartbeat(heartbeat, self.now());
            match heartbeat {
                Heartbeat { wants_fence: true, .. } => BrokerStatus::Fenced,
                Heartbeat { is_ready: true, .. } => BrokerStatus::Active,
                _ => current,
            }
        };
        if wanted == current {
            return Ok(image.end_offset());
        }
        let changed = self.write(|image| {
            decisions::registered(image, broker, epoch)
                .map(|_| decisions::set_status(image, broker, wanted, &heartbeat.unopened))
        });
        Ok(changed.await?.end_offset())
    }

    async fn fetch_metadata(&self, broker: i32, offset: i64) -> Result<MetadataUpdate, Rejection> {
        self.check_not_behind(offset).await?;
        self.sessions.lock().fetches.insert(broker, (self.now(), offset));
        let mut images = self.quorum.metadata().subscribe();
        drop(tokio::time::timeout(METADATA_WAIT, images.wait_for(|image| image.end_offset() > offset)).await);
        Ok(self.quorum.metadata().update_from(offset))
    }

    async fn propose(
        &self,
        broker: i32,
        id: u64,
        base: i64,
        mut changes: Vec<Change>,
    ) -> Result<Verdict, Rejection> {
        if changes.is_empty() {
            self.quorum.read_index().await?;
        }
        let mut is_accepted = true;
        let written = self.write(|image| {
            if image.last_proposal(broker) == Some(id) {
                return Ok(Vec::new());
            }
            is_accepted = decisions::is_current(image, base, &changes);
            if !is_accepted || changes.is_empty() {
                return Ok(Vec::new());
            }
            changes.push(Change::ProposalAccepted { broker, id });
            Ok(changes)
        });
        let end_offset = written.await?.end_offset();
        Ok(Verdict { is_accepted, end_offset })
    }
}

fn log_broker_changes(offset: i64, changes: &[Change]) {
    for change in changes {
        if let Change::BrokerChanged { id, broker } = change {
            let event = match broker.as_ref().map(|broker| (broker.status, broker.epoch == offset)) {
                None => "is unregistered",
                Some((_, true)) => "has registered",
                Some((BrokerStatus::Active, _)) => "is active",
                Some((BrokerStatus::Fenced, _)) => "is fenced",
                Some((BrokerStatus::ShutDown, _)) => "is shutting down",
            };
            tracing::info!("broker {id} {event}");
        }
    }
}

/// Encodes a response.
pub(crate) fn encode(result: Result<impl Serialize, Rejection>) -> Result<Box<RawValue>, Rejection> {
    result.map(|response| serde_json::value::to_raw_value(&response).expect("responses serialize to JSON"))
}
