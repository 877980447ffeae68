//! Tracks the topics that a connector uses (KIP-558).

use super::task_job::TaskJob;
use super::task_thread::ConnectorCalls;

/// Records a topic as active. Called before writing to a topic or after reading from it.
pub(super) fn add(job: &TaskJob, topic: &str, calls: &ConnectorCalls) {
    let TaskJob { id, shared, .. } = job;
    if shared.config.tracks_topics && !shared.statuses.has_topic(&id.connector, topic) {
        let now_ms = shared.clock.now().wall_ms;
        calls.wait(shared.statuses.add_topic(id, topic, now_ms));
    }
}
