//! The messages between voters. They do not depend on the version of `openraft`, so voters of different releases
//! understand each other. Fields are only added, with a default.

use std::collections::{BTreeMap, BTreeSet};

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest, VoteRequest,
    VoteResponse,
};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::{Entry, EntryPayload, Vote};
use serde::{Deserialize, Serialize};

use super::stored::{Members, Position, Record, StoredSnapshot, Types, Voter, VoterId};

#[cfg(test)]
mod tests;

/// A message of the Raft protocol.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RaftRequest {
    /// Returns an [`AppendOutcome`].
    Append(Append),
    /// Returns a [`Ballot`].
    PreVote(Candidacy),
    /// Returns a [`Ballot`].
    Vote(Candidacy),
    /// Returns a [`SnapshotReceipt`].
    Snapshot { vote: WireVote, snapshot: StoredSnapshot },
    /// Returns nothing, or a [`TransferRejection`].
    TransferLeader(Transfer),
}

/// A term, and its candidate or leader.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct WireVote {
    leader_id: TermCandidate,
    /// Whether a majority has granted the vote.
    committed: bool,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct TermCandidate {
    term: u64,
    voted_for: VoterId,
}

impl From<&VoteOf<Types>> for WireVote {
    fn from(vote: &VoteOf<Types>) -> Self {
        let leader_id = TermCandidate { term: vote.leader_id.term, voted_for: vote.leader_id.voted_for };
        Self { leader_id, committed: vote.committed }
    }
}

impl From<WireVote> for VoteOf<Types> {
    fn from(vote: WireVote) -> Self {
        Vote { committed: vote.committed, ..Vote::new(vote.leader_id.term, vote.leader_id.voted_for) }
    }
}

/// The term and index of an entry.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct WirePosition {
    #[serde(rename = "leader_id")]
    term: u64,
    index: u64,
}

impl From<LogIdOf<Types>> for WirePosition {
    fn from(id: LogIdOf<Types>) -> Self {
        let Position { term, index } = id.into();
        Self { term, index }
    }
}

impl From<WirePosition> for LogIdOf<Types> {
    fn from(position: WirePosition) -> Self {
        Position { term: position.term, index: position.index }.into()
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct WireEntry {
    log_id: WirePosition,
    payload: Payload,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
enum Payload {
    Blank,
    Normal(Record),
    Membership { configs: Vec<BTreeSet<VoterId>>, nodes: BTreeMap<VoterId, Voter> },
}

impl From<EntryOf<Types>> for WireEntry {
    fn from(entry: EntryOf<Types>) -> Self {
        let payload = match entry.payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Normal(record) => Payload::Normal(record),
            EntryPayload::Membership(membership) => {
                let Members { voter_sets, nodes } = Members::from(&membership);
                Payload::Membership { configs: voter_sets, nodes }
            }
        };
        Self { log_id: entry.log_id.into(), payload }
    }
}

impl From<WireEntry> for EntryOf<Types> {
    fn from(entry: WireEntry) -> Self {
        let payload = match entry.payload {
            Payload::Blank => EntryPayload::Blank,
            Payload::Normal(record) => EntryPayload::Normal(record),
            Payload::Membership { configs, nodes } => {
                EntryPayload::Membership(Members { voter_sets: configs, nodes }.into())
            }
        };
        Entry { log_id: entry.log_id.into(), payload }
    }
}

/// A leader's entries, or its heartbeat if there are none.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Append {
    vote: WireVote,
    prev_log_id: Option<WirePosition>,
    entries: Vec<WireEntry>,
    leader_commit: Option<WirePosition>,
}

impl From<AppendEntriesRequest<Types>> for Append {
    fn from(request: AppendEntriesRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            prev_log_id: request.prev_log_id.map(Into::into),
            entries: request.entries.into_iter().map(Into::into).collect(),
            leader_commit: request.leader_commit.map(Into::into),
        }
    }
}

impl From<Append> for AppendEntriesRequest<Types> {
    fn from(request: Append) -> Self {
        Self {
            vote: request.vote.into(),
            prev_log_id: request.prev_log_id.map(Into::into),
            entries: request.entries.into_iter().map(Into::into).collect(),
            leader_commit: request.leader_commit.map(Into::into),
        }
    }
}

/// The entries around those of an [`Append`], to which its outcome refers.
#[derive(Debug, Clone, Copy)]
pub(super) struct AppendRange {
    previous: Option<WirePosition>,
    last: Option<WirePosition>,
}

impl Append {
    pub(super) fn range(&self) -> AppendRange {
        let last = self.entries.last().map(|entry| entry.log_id).or(self.prev_log_id);
        AppendRange { previous: self.prev_log_id, last }
    }
}

/// A follower's response to an [`Append`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum AppendOutcome {
    /// The follower has all entries of the request.
    Success,
    /// The follower lacks the entry before those of the request.
    Conflict,
    HigherVote(WireVote),
}

impl From<AppendResult<Types>> for AppendOutcome {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote((&vote).into()),
        }
    }
}

impl AppendOutcome {
    /// Returns `None` for a conflict before the first entry, which a correct follower never reports.
    pub(super) fn into_result(self, range: AppendRange) -> Option<AppendResult<Types>> {
        Some(match self {
            Self::Success => Ok(range.last.map(Into::into)),
            Self::Conflict => Err(AppendError::Conflict { log_id: range.previous?.into(), hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        })
    }
}

/// A request for a vote.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Candidacy {
    vote: WireVote,
    last_log_id: Option<WirePosition>,
    /// Whether the leader of the previous term has asked the candidate to take over.
    #[serde(default)]
    leadership_transfer: bool,
}

impl From<VoteRequest<Types>> for Candidacy {
    fn from(request: VoteRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            last_log_id: request.last_log_id.map(Into::into),
            leadership_transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl Candidacy {
    /// Converts the request for a voter whose current vote is `own`. A transfer overrides the lease of that voter's leader
    /// only if it comes from the same term.
    pub(super) fn into_request(self, own: VoteOf<Types>) -> VoteRequest<Types> {
        let is_from_own_leader =
            self.leadership_transfer && own.leader_id.term + 1 == self.vote.leader_id.term;
        VoteRequest {
            vote: self.vote.into(),
            last_log_id: self.last_log_id.map(Into::into),
            leadership_transfer_from: is_from_own_leader.then_some(own),
        }
    }
}

/// A voter's response to a [`Candidacy`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Ballot {
    vote: WireVote,
    vote_granted: bool,
    last_log_id: Option<WirePosition>,
}

impl From<VoteResponse<Types>> for Ballot {
    fn from(response: VoteResponse<Types>) -> Self {
        Self {
            vote: (&response.vote).into(),
            vote_granted: response.vote_granted,
            last_log_id: response.last_log_id.map(Into::into),
        }
    }
}

impl From<Ballot> for VoteResponse<Types> {
    fn from(ballot: Ballot) -> Self {
        Self {
            vote: ballot.vote.into(),
            vote_granted: ballot.vote_granted,
            last_log_id: ballot.last_log_id.map(Into::into),
        }
    }
}

/// A follower's vote after it has received a snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SnapshotReceipt {
    pub(super) vote: WireVote,
}

/// A leader's request that another voter takes over.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Transfer {
    from_leader: WireVote,
    to_node_id: VoterId,
    last_log_id: Option<WirePosition>,
}

impl From<TransferLeaderRequest<Types>> for Transfer {
    fn from(request: TransferLeaderRequest<Types>) -> Self {
        Self {
            from_leader: request.from_leader().into(),
            to_node_id: *request.to_node_id(),
            last_log_id: request.last_log_id().copied().map(Into::into),
        }
    }
}

impl From<Transfer> for TransferLeaderRequest<Types> {
    fn from(request: Transfer) -> Self {
        Self::new(request.from_leader.into(), request.to_node_id, request.last_log_id.map(Into::into))
    }
}

/// The reason why a voter ignores a [`Transfer`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum TransferRejection {
    VoteChanged { expected: WireVote, actual: WireVote },
    LogNotFlushed { expected: Option<WirePosition>, actual: Option<WirePosition> },
}

impl From<TransferLeaderError<Types>> for TransferRejection {
    fn from(error: TransferLeaderError<Types>) -> Self {
        match error {
            TransferLeaderError::VoteChanged { expected, actual } => {
                Self::VoteChanged { expected: (&expected).into(), actual: (&actual).into() }
            }
            TransferLeaderError::LogNotFlushed { expected, actual } => {
                Self::LogNotFlushed { expected: expected.map(Into::into), actual: actual.map(Into::into) }
            }
        }
    }
}

impl From<TransferRejection> for TransferLeaderError<Types> {
    fn from(rejection: TransferRejection) -> Self {
        match rejection {
            TransferRejection::VoteChanged { expected, actual } => {
                Self::VoteChanged { expected: expected.into(), actual: actual.into() }
            }
            TransferRejection::LogNotFlushed { expected, actual } => {
                Self::LogNotFlushed { expected: expected.map(Into::into), actual: actual.map(Into::into) }
            }
        }
    }
}
