//! `ASSERT TOPIC` and `ASSERT SCHEMA`: check that a topic or a schema exists or is absent, optionally waiting for it.

use std::sync::Arc;
use std::time::Duration;

use tidemill_registry_client::{RegistryClient, RegistryError, found};
use tidemill_sql_ksql::ast::{AssertSchema, AssertTopic, Expression, ExpressionKind, Properties};
use tokio::sync::Semaphore;

use super::topics::{find, partitions, replicas};
use crate::responses::{Entity, SchemaAssertion, StatementResponse, TopicAssertion};
use crate::server::context::ServerContext;
use crate::server::request::RequestError;

/// The maximum number of waiting assertions. Each occupies a thread of the pool that executes requests.
const MAX_WAITING: usize = 16;

/// Executes `ASSERT` statements.
pub(crate) struct Assertions {
    context: Arc<ServerContext>,
    /// One permit per statement that may wait at the same time.
    waiting: Semaphore,
}

impl Assertions {
    pub(crate) fn new(context: Arc<ServerContext>) -> Self {
        Self { context, waiting: Semaphore::new(MAX_WAITING) }
    }

    pub(crate) fn assert_topic(
        &self,
        assert: &AssertTopic,
        text: &str,
    ) -> Result<StatementResponse, RequestError> {
        self.poll(assert.timeout, text, || self.topic_problem(assert))?;
        let assertion = TopicAssertion { topic_name: assert.topic.to_string(), exists: assert.exists };
        Ok(StatementResponse::new(text, Entity::AssertTopic(assertion)))
    }

    pub(crate) fn assert_schema(
        &self,
        assert: &AssertSchema,
        text: &str,
    ) -> Result<StatementResponse, RequestError> {
        let registry = self
            .context
            .config
            .registry
            .as_ref()
            .ok_or_else(|| RequestError::NoRegistry { text: text.to_owned() })?;
        self.poll(assert.timeout, text, || {
            schema_problem(registry, assert).map_err(|error| RequestError::Behind(error.to_string()))
        })?;
        let assertion = SchemaAssertion {
            subject: assert.subject.as_deref().map(str::to_owned),
            id: assert.id,
            exists: assert.exists,
        };
        Ok(StatementResponse::new(text, Entity::AssertSchema(assertion)))
    }

    /// Polls until `check` finds no problem or the timeout expires.
    fn poll(
        &self,
        timeout: Option<Duration>,
        text: &str,
        check: impl Fn() -> Result<Option<String>, RequestError>,
    ) -> Result<(), RequestError> {
        /// The interval between checks.
        const PAUSE: Duration = Duration::from_millis(100);
        let retries = timeout.map_or(0, |timeout| timeout.as_millis() / PAUSE.as_millis());
        let mut problem = check()?;
        if retries > 0 && problem.is_some() {
            let busy =
                "too many ASSERT TOPIC and ASSERT SCHEMA statements are waiting; retry later or omit TIMEOUT";
            let _permit = self.waiting.try_acquire().map_err(|_| RequestError::Behind(busy.to_owned()))?;
            for _ in 0..retries {
                std::thread::sleep(PAUSE);
                problem = check()?;
                if problem.is_none() {
                    break;
                }
            }
        }
        problem.map_or(Ok(()), |message| Err(RequestError::Assertion { message, text: text.to_owned() }))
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

fn schema_problem(registry: &RegistryClient, assert: &AssertSchema) -> Result<Option<String>, RegistryError> {
    let exists = match (&assert.subject, assert.id) {
        (Some(subject), None) => found(registry.versions(subject, false))?.is_some(),
        (Some(subject), Some(id)) => match found(registry.definition(id))? {
            Some(definition) => found(registry.lookup(subject, &definition, false))?.is_some(),
            None => false,
        },
        (None, id) => found(registry.definition(id.unwrap_or_default()))?.is_some(),
    };
    let subject =
        assert.subject.as_ref().map(|subject| format!(" subject name {subject}")).unwrap_or_default();
    let id = assert.id.map(|id| format!(" id {id}")).unwrap_or_default();
    Ok((exists != assert.exists)
        .then(|| format!("Schema with{subject}{id} {}", if exists { "exists" } else { "does not exist" })))
}

fn integer(properties: &Properties, name: &str) -> Option<i64> {
    let (_, value) = properties.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
    match value {
        Expression { kind: ExpressionKind::Integer(number), .. } => Some(i64::from(*number)),
        _ => None,
    }
}
