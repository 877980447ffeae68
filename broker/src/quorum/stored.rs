//! The quorum's types, and their stored forms, which do not depend on the version of `openraft`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use openraft::impls::leader_id_std::LeaderId;
use openraft::rt::deterministic_rng::DeterministicRng;
use openraft::type_config::alias::{EntryOf, LogIdOf, StoredMembershipOf, VoteOf};
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{Entry, EntryPayload, LogId, Membership, StoredMembership, Vote};
use serde::{Deserialize, Serialize};
use tidemill_protocol::Uuid;

use crate::catalog::change::Change;
use crate::catalog::cluster::Address;

/// The directory of the quorum's files inside the data directory.
pub(crate) const DIRECTORY: &str = "metadata-quorum";

/// Tokio, with election timeouts that come from the broker's seed.
pub(super) type Runtime = DeterministicRng<openraft::impls::TokioRuntime>;

openraft::declare_raft_types!(
    pub(crate) Types:
        D = Record,
        R = bool,
        NodeId = VoterId,
        Node = Voter,
        LeaderId = LeaderId<u64, VoterId>,
        AsyncRuntime = Runtime,
);

/// The identity of a voter's log (KIP-853). A node that has lost its disk is another voter, so it cannot vote on behalf of
/// the log that it no longer has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct VoterId {
    pub(crate) node_id: i32,
    pub(crate) directory: Uuid,
}

/// A member of the quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Voter {
    pub(crate) address: Address,
    /// Whether the metadata must start with that of this node, which was a standalone broker.
    pub(crate) has_standalone_data: bool,
}

/// One atomic list of changes. It takes effect only if the image still ends at `base`, so a controller that lost and
/// regained its leadership cannot commit a decision about outdated metadata.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) base: i64,
    pub(crate) changes: Arc<Vec<Change>>,
}

impl fmt::Display for Record {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} changes at metadata offset {}", self.changes.len(), self.base)
    }
}

impl fmt::Display for VoterId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.node_id, self.directory)
    }
}

impl From<VoterId> for String {
    fn from(id: VoterId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for VoterId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parse = |(node_id, directory): (&str, &str)| {
            Some(Self { node_id: node_id.parse().ok()?, directory: directory.parse().ok()? })
        };
        text.split_once(':').and_then(parse).ok_or_else(|| format!("{text:?} is not a voter id"))
    }
}

/// The place of an entry in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(super) term: u64,
    pub(super) index: u64,
}

impl From<LogIdOf<Types>> for Position {
    fn from(id: LogIdOf<Types>) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

impl From<Position> for LogIdOf<Types> {
    fn from(Position { term, index }: Position) -> Self {
        LogId::new(CommittedLeaderId::new(term), index)
    }
}

/// The candidate that a voter has chosen in a term.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct StoredVote {
    term: u64,
    candidate: VoterId,
    has_won: bool,
}

impl From<&VoteOf<Types>> for StoredVote {
    fn from(vote: &VoteOf<Types>) -> Self {
        Self { term: vote.leader_id.term, candidate: vote.leader_id.voted_for, has_won: vote.committed }
    }
}

impl From<StoredVote> for VoteOf<Types> {
    fn from(StoredVote { term, candidate, has_won }: StoredVote) -> Self {
        Vote { committed: has_won, ..Vote::new(term, candidate) }
    }
}

/// The members of the quorum. During a change there are two sets of voters, and a majority of each must agree.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Members {
    pub(super) voter_sets: Vec<BTreeSet<VoterId>>,
    pub(crate) nodes: BTreeMap<VoterId, Voter>,
}

impl Members {
    pub(crate) fn has_voter(&self, id: VoterId) -> bool {
        self.voter_sets.iter().any(|voters| voters.contains(&id))
    }

    /// Returns whether a majority of the voters meets a condition on the node id. During a change, these are the new ones.
    pub(crate) fn has_majority(&self, condition: impl Fn(i32) -> bool) -> bool {
        let has_majority = |voters: &BTreeSet<VoterId>| {
            voters.iter().filter(|id| condition(id.node_id)).count() * 2 > voters.len()
        };
        self.voter_sets.last().is_some_and(has_majority)
    }
}

impl From<&Membership<VoterId, Voter>> for Members {
    fn from(membership: &Membership<VoterId, Voter>) -> Self {
        let nodes = membership.nodes().map(|(id, voter)| (*id, voter.clone())).collect();
        Self { voter_sets: membership.get_joint_config().clone(), nodes }
    }
}

impl From<Members> for Membership<VoterId, Voter> {
    fn from(members: Members) -> Self {
        Self::new(members.voter_sets, members.nodes).unwrap_or_default()
    }
}

/// An entry of the log, the value of one record.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredEntry {
    /// The oldest reader that understands the entry.
    pub(super) version: u16,
    position: Position,
    content: Content,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Content {
    LeaderChange,
    Members(Members),
    Record(Record),
}

impl StoredEntry {
    pub(super) const VERSION: u16 = 1;
}

impl From<&EntryOf<Types>> for StoredEntry {
    fn from(entry: &EntryOf<Types>) -> Self {
        let content = match &entry.payload {
            EntryPayload::Blank => Content::LeaderChange,
            EntryPayload::Membership(membership) => Content::Members(membership.into()),
            EntryPayload::Normal(record) => Content::Record(record.clone()),
        };
        Self { version: Self::VERSION, position: entry.log_id.into(), content }
    }
}

impl From<StoredEntry> for EntryOf<Types> {
    fn from(entry: StoredEntry) -> Self {
        let payload = match entry.content {
            Content::LeaderChange => EntryPayload::Blank,
            Content::Members(members) => EntryPayload::Membership(members.into()),
            Content::Record(record) => EntryPayload::Normal(record),
        };
        Entry { log_id: entry.position.into(), payload }
    }
}

/// The state machine as of one entry.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StoredSnapshot {
    pub(super) applied: Option<Position>,
    pub(super) members_since: Option<Position>,
    pub(super) members: Members,
    pub(super) end_offset: i64,
    pub(super) changes: Vec<Change>,
}

impl StoredSnapshot {
    pub(super) fn membership(&self) -> StoredMembershipOf<Types> {
        StoredMembership::new(self.members_since.map(Into::into), self.members.clone().into())
    }
}
