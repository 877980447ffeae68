//! Fails an application whose internal topics are deleted while it runs, as by a forced reset.
//!
//! Nothing else would notice: its consumer waits for a missing topic, and its producer may create that topic again, empty.
//!
//! One broker may have outdated metadata. So its response only raises a suspicion, and a topic's first id or its deletion
//! counts once every broker confirms it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{Admin, AdminError, ErrorCode, ItemResults, TopicMetadata, sleep};

use crate::async_runtime::{async_runtime, unblock};
use crate::runtime::errors::kinds::{StartError, ThreadError};
use crate::runtime::errors::uncaught::ThreadFailureHandler;
use crate::runtime::thread::shared_context::SharedTaskContext;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The id of each topic that a response describes, or `None` if the topic does not exist.
type Sightings = BTreeMap<String, Option<String>>;

/// Checks in the background until the application stops. `handler` learns of a deletion, but no new thread could help.
pub(in crate::runtime) fn watch_for_deletions(
    admin: &Admin,
    context: &SharedTaskContext,
    handler: &ThreadFailureHandler,
) -> Result<(), StartError> {
    let topics = Vec::from_iter(context.topology.internal_topics(&context.application_id));
    // The owner of a guard deletes and checks its topics itself.
    if topics.is_empty() || context.guard.is_some() {
        return Ok(());
    }
    let watch = DeletionWatch { admin: admin.clone(), topics, first: Sightings::new() };
    let status = Arc::clone(&context.status);
    let handler = handler.clone();
    async_runtime().map_err(|source| StartError::Thread { source })?.spawn(async move {
        let topic = tokio::select! {
            () = status.until(|| status.are_all_stopping()) => return,
            topic = watch.deleted_topic() => topic,
        };
        let mismatch =
            "it was deleted while this instance ran; stop all instances, and reset the application";
        let error = ThreadError::Sources(Box::new(StartError::InternalTopic {
            topic,
            mismatch: mismatch.to_owned(),
        }));
        tracing::error!(%error, "stopping the application");
        unblock(move || {
            handler.response_to(&error);
            status.fail(error);
        })
        .await;
    });
    Ok(())
}

struct DeletionWatch {
    admin: Admin,
    topics: Vec<String>,
    /// The first confirmed id of each topic.
    first: Sightings,
}

impl DeletionWatch {
    async fn deleted_topic(mut self) -> String {
        loop {
            match self.check().await {
                Ok(Some(topic)) => return topic,
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, "cannot check the internal topics"),
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    async fn check(&mut self) -> Result<Option<String>, AdminError> {
        let names = Vec::from_iter(self.topics.iter().map(String::as_str));
        if sightings(self.admin.describe_topics(&names).await?) == self.first {
            return Ok(None);
        }
        let mut responses = Vec::new();
        for broker in self.admin.describe_cluster().await?.brokers {
            responses.push(sightings(self.admin.describe_topics_on(broker.node_id, &names).await?));
        }
        for (topic, id) in unanimous(responses) {
            if id.is_none() || *self.first.entry(topic.clone()).or_insert_with(|| id.clone()) != id {
                return Ok(Some(topic));
            }
        }
        Ok(None)
    }
}

/// Omits the topics with another error, such as a missing permission, and those of a broker without topic ids.
fn sightings(described: ItemResults<String, TopicMetadata>) -> Sightings {
    let mut sightings = Sightings::new();
    for (name, result) in described {
        let id = match result {
            Ok(topic) if !topic.id.is_zero() => Some(topic.id.to_string()),
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => None,
            _ => continue,
        };
        sightings.insert(name, id);
    }
    sightings
}

fn unanimous(mut responses: Vec<Sightings>) -> Sightings {
    let mut agreed = responses.pop().unwrap_or_default();
    agreed.retain(|topic, id| responses.iter().all(|other| other.get(topic) == Some(id)));
    agreed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_id_is_confirmed_only_if_all_brokers_agree() {
        let response = |ids: [Option<&str>; 3]| {
            Sightings::from_iter(
                ["a", "b", "c"].map(str::to_owned).into_iter().zip(ids.map(|id| id.map(str::to_owned))),
            )
        };
        let current = response([Some("new"), Some("new"), None]);
        let outdated = response([None, Some("old"), None]);
        for position in 0..3 {
            let mut responses = vec![current.clone(); 2];
            responses.insert(position, outdated.clone());
            assert_eq!(unanimous(responses), [("c".to_owned(), None)].into());
        }
        assert!(unanimous(Vec::new()).is_empty());
    }
}
