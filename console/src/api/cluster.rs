//! The brokers, their disks and the metadata quorum.

use serde_json::{Value as Json, json};
use tidemill_client::{QuorumDescription, QuorumReplica};

use crate::error::{ApiResult, ok};
use crate::session::Session;

fn quorum_json(quorum: &QuorumDescription) -> Json {
    let node = |replica: &QuorumReplica, role: &str| {
        let role = if replica.node_id == quorum.leader_id { "Leader" } else { role };
        json!({ "id": replica.node_id, "role": role, "lag": replica.lag.to_string(), "silentMs": replica.silent_ms })
    };
    let voters = quorum.voters.iter().map(|voter| node(voter, "Voter"));
    let nodes: Vec<Json> =
        voters.chain(quorum.observers.iter().map(|observer| node(observer, "Observer"))).collect();
    json!({ "epoch": quorum.leader_epoch, "nodes": nodes })
}

/// The disks and the quorum need `Describe` on the cluster. Without it, the rest is still shown.
pub(super) async fn describe(Session(user): Session) -> ApiResult {
    let admin = &user.admin;
    let cluster = admin.describe_cluster().await?;
    let topics = admin.list_topics().await?;
    let ids: Vec<i32> = cluster.brokers.iter().map(|broker| broker.node_id).collect();
    let (dirs, quorum, registered) =
        tokio::join!(admin.describe_log_dirs(&ids), admin.describe_quorum(), admin.list_brokers());
    let dirs = dirs.unwrap_or_default();
    let fenced = registered
        .unwrap_or_default()
        .into_iter()
        .map(|known| known.broker)
        .filter(|broker| !ids.contains(&broker.node_id));
    let partitions = || topics.iter().flat_map(|topic| &topic.partitions);
    let brokers = cluster.brokers.iter().cloned().chain(fenced).map(|broker| {
        let id = broker.node_id;
        let disks = dirs.iter().filter(|(owner, _)| *owner == id).filter_map(|(_, dir)| dir.as_ref().ok()).map(|dir| {
            let log_bytes: i64 = dir.replicas.iter().map(|replica| replica.size_bytes).sum();
            json!({ "path": dir.path, "logBytes": log_bytes, "totalBytes": dir.total_bytes, "usableBytes": dir.usable_bytes })
        });
        json!({
            "id": id, "address": format!("{}:{}", broker.host, broker.port), "rack": broker.rack, "isUp": ids.contains(&id),
            "leaders": partitions().filter(|partition| partition.leader == Some(id)).count(),
            "replicas": partitions().filter(|partition| partition.replicas.contains(&id)).count(),
            "disks": disks.collect::<Vec<_>>(),
        })
    });
    ok(&json!({
        "id": cluster.cluster_id, "brokers": brokers.collect::<Vec<_>>(), "topics": topics.len(), "partitions": partitions().count(),
        "underReplicated": partitions().filter(|partition| partition.in_sync_replicas.len() < partition.replicas.len()).count(),
        "offline": partitions().filter(|partition| partition.leader.is_none()).count(),
        "quorum": quorum.as_ref().ok().map(quorum_json), "quorumError": quorum.err().map(|error| error.to_string()),
    }))
}
