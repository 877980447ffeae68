//! Fails an application whose internal topics are deleted while it runs, as by a forced reset.
//!
//! Nothing else would notice: its consumer waits for a missing topic, and its producer may create that topic again, empty.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{Admin, ErrorCode, sleep};

use crate::async_runtime::async_runtime;
use crate::runtime::errors::kinds::{StartError, ThreadError};
use crate::runtime::status::Status;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Checks `topics` in the background until the application stops.
pub(in crate::runtime) fn watch_for_deletions(
    admin: &Admin,
    topics: Vec<String>,
    status: &Arc<Status>,
) -> Result<(), StartError> {
    if topics.is_empty() {
        return Ok(());
    }
    let watch = DeletionWatch { admin: admin.clone(), topics, first_ids: HashMap::new() };
    let status = Arc::clone(status);
    async_runtime().map_err(|source| StartError::Thread { source })?.spawn(async move {
        tokio::select! {
            () = status.until(|| status.are_all_stopping()) => {}
            topic = watch.deleted_topic() => {
                let mismatch = "it was deleted while this instance ran; stop all instances, and reset the application";
                let error = StartError::InternalTopic { topic, mismatch: mismatch.to_owned() };
                tracing::error!(%error, "stopping the application");
                status.fail(ThreadError::Sources(Box::new(error)));
            }
        }
    });
    Ok(())
}

struct DeletionWatch {
    admin: Admin,
    topics: Vec<String>,
    /// The id with which each topic was first seen.
    first_ids: HashMap<String, String>,
}

impl DeletionWatch {
    /// Completes with a topic that two consecutive checks have missed, because one broker may have outdated metadata.
    async fn deleted_topic(mut self) -> String {
        let mut suspects = Vec::new();
        loop {
            let missing = self.missing_topics().await;
            if let Some(topic) = missing.iter().find(|topic| suspects.contains(*topic)) {
                return topic.clone();
            }
            suspects = missing;
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Returns the topics that are unknown or have another id. An outage hides them.
    async fn missing_topics(&mut self) -> Vec<String> {
        let names = Vec::from_iter(self.topics.iter().map(String::as_str));
        let mut missing = Vec::new();
        for (name, described) in self.admin.describe_topics(&names).await.unwrap_or_default() {
            let is_missing = match described {
                Ok(topic) if topic.id.is_zero() => false,
                Ok(topic) => {
                    let id = topic.id.to_string();
                    *self.first_ids.entry(name.clone()).or_insert_with(|| id.clone()) != id
                }
                Err(error) => error.code() == Some(ErrorCode::UnknownTopicOrPartition),
            };
            if is_missing {
                missing.push(name);
            }
        }
        missing
    }
}
