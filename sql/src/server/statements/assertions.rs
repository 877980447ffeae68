//! `ASSERT TOPIC`: checks that a topic exists with the given partitions and replicas, or is absent,
//! optionally waiting for it.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use tokio::sync::Semaphore;

use super::topics::{find, partitions, replicas};
use crate::ast::{AssertTopic, Expression, ExpressionKind, Properties};
use crate::server::context::ServerContext;
use crate::server::request::RequestError;

/// The maximum number of waiting assertions. Each occupies a thread of the pool that executes requests.
const MAX_WAITING: usize = 16;

/// Executes `ASSERT TOPIC`.
pub(crate) struct TopicAssertions {
    context: Arc<ServerContext>,
    /// One permit per statement that may wait at the same time.
    waiting: Semaphore,
}

impl TopicAssertions {
    pub(crate) fn new(context: Arc<ServerContext>) -> Self {
        Self { context, waiting: Semaphore::new(MAX_WAITING) }
    }

    /// Polls until the assertion holds or its timeout expires.
    pub(crate) fn assert_topic(&self, assert: &AssertTopic, text: &str) -> Result<Json, RequestError> {
        /// The interval between checks.
        const PAUSE: std::time::Duration = std::time::Duration::from_millis(100);
        let retries = assert.timeout.map_or(0, |timeout| timeout.as_millis() / PAUSE.as_millis());
        let mut problem = self.topic_problem(assert)?;
        if retries > 0 && problem.is_some() {
            let busy = "too many ASSERT TOPIC statements are waiting; retry later or omit TIMEOUT";
            let _permit = self.waiting.try_acquire().map_err(|_| RequestError::Behind(busy.to_owned()))?;
            for _ in 0..retries {
                std::thread::sleep(PAUSE);
                problem = self.topic_problem(assert)?;
                if problem.is_none() {
                    break;
                }
            }
        }
        match problem {
            Some(message) => Err(RequestError::Assertion { message, text: text.to_owned() }),
            None => Ok(json!({
                "@type": "assert_topic", "statementText": text, "topicName": assert.topic, "exists": assert.exists, "warnings": [],
            })),
        }
    }

    fn topic_problem(&self, assert: &AssertTopic) -> Result<Option<String>, RequestError> {
        let AssertTopic { topic, exists, properties, .. } = assert;
        let found = find(&self.context.admin, topic)?;
        let wanted = |name: &str| integer(properties, name);
        Ok(match found {
            Some(_) if !exists => Some(format!("Topic {topic} exists")),
            None if *exists => Some(format!("Topic {topic} does not exist")),
            Some(found) => {
                let counts = [
                    ("PARTITIONS", i64::from(partitions(&found))),
                    ("REPLICAS", i64::from(replicas(&found))),
                ];
                let differs =
                    |(name, found): &(&str, i64)| wanted(name).is_some_and(|wanted| wanted != *found);
                counts.into_iter().find(differs).map(|(name, found)| {
                    let name = name.to_lowercase();
                    format!("Mismatched configuration for topic {topic}: For config {name}, expected {} got {found}", wanted(&name).unwrap_or_default())
                })
            }
            None => None,
        })
    }
}

fn integer(properties: &Properties, name: &str) -> Option<i64> {
    let (_, value) = properties.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
    match value {
        Expression { kind: ExpressionKind::Integer(number), .. } => Some(i64::from(*number)),
        _ => None,
    }
}
