//! The messages in the form that release 0.2 sends. Every later release must read and write them.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::*;

const VOTER: &str = "1:AAAAAAAAAAAAAAAAAAAABw";

fn vote(term: u64, committed: bool) -> Value {
    json!({"leader_id": {"term": term, "voted_for": VOTER}, "committed": committed})
}

fn position(term: u64, index: u64) -> Value {
    json!({"leader_id": term, "index": index})
}

fn read<T: DeserializeOwned>(message: &Value) -> T {
    serde_json::from_value(message.clone()).unwrap()
}

fn append() -> Value {
    let voter = json!({"address": {"host": "a", "port": 9093}, "has_standalone_data": false});
    let record = json!({"base": 4, "changes": [{"type": "producer_ids_reserved", "end": 1000}]});
    json!({
        "vote": vote(3, true),
        "prev_log_id": position(2, 6),
        "entries": [
            {"log_id": position(3, 7), "payload": "Blank"},
            {"log_id": position(3, 8), "payload": {"Normal": record}},
            {"log_id": position(3, 9), "payload": {"Membership": {"configs": [[VOTER]], "nodes": {VOTER: voter}}}},
        ],
        "leader_commit": position(2, 5),
    })
}

#[test]
fn requests_pass_through_the_library_unchanged() {
    let entries = AppendEntriesRequest::from(read::<Append>(&append()));
    assert_eq!(json!(RaftRequest::Append(entries.into())), json!({"append": append()}));

    let candidacy =
        json!({"vote": vote(4, false), "last_log_id": position(3, 9), "leadership_transfer": true});
    let request = read::<Candidacy>(&candidacy).into_request(read::<WireVote>(&vote(3, true)).into());
    assert_eq!(json!(RaftRequest::PreVote(request.into())), json!({"pre_vote": candidacy}));

    let transfer = json!({"from_leader": vote(3, true), "to_node_id": VOTER, "last_log_id": position(3, 9)});
    let request = TransferLeaderRequest::from(read::<Transfer>(&transfer));
    assert_eq!(json!(RaftRequest::TransferLeader(request.into())), json!({"transfer_leader": transfer}));
}

#[test]
fn responses_pass_through_the_library_unchanged() {
    let range = read::<Append>(&append()).range();
    let convert =
        |outcome: &Value| AppendOutcome::from(read::<AppendOutcome>(outcome).into_result(range).unwrap());
    for outcome in [json!("Success"), json!("Conflict"), json!({"HigherVote": vote(5, false)})] {
        assert_eq!(json!(convert(&outcome)), outcome);
    }
    assert_eq!(
        AppendOutcome::Success.into_result(range),
        Some(Ok(Some(Position { term: 3, index: 9 }.into())))
    );

    let ballot = json!({"vote": vote(4, false), "vote_granted": true, "last_log_id": null});
    assert_eq!(json!(Ballot::from(VoteResponse::from(read::<Ballot>(&ballot)))), ballot);

    let rejection = json!({"LogNotFlushed": {"expected": position(3, 9), "actual": null}});
    let error = TransferLeaderError::from(read::<TransferRejection>(&rejection));
    assert_eq!(json!(TransferRejection::from(error)), rejection);
}

#[test]
fn a_delayed_transfer_does_not_override_the_lease_of_a_later_leader() {
    let candidacy = json!({"vote": vote(4, false), "last_log_id": null, "leadership_transfer": true});
    let request = read::<Candidacy>(&candidacy).into_request(read::<WireVote>(&vote(4, true)).into());
    assert_eq!(request.leadership_transfer_from, None);
}
