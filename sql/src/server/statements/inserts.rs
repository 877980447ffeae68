//! Produces the records of `INSERT INTO .. VALUES` and the JSON rows of `/inserts-stream`.

use std::sync::Arc;

use tidemill_access::{Operation, Resource};
use tidemill_client::{Delivery, ProducerRecord};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{InsertedRecord, Insertion, insert_object};

use super::header_keys::HeaderKeys;
use crate::server::access::Caller;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::request::{Request, RequestError};
use crate::session::Session;

fn failed(reason: &dyn std::fmt::Display) -> RequestError {
    RequestError::Failed(format!("Failed to insert values: {reason}"))
}

fn acknowledged(delivery: &Delivery) -> Result<(), RequestError> {
    delivery.wait().map(drop).map_err(|error| failed(&error))
}

/// Produces the records of `INSERT .. VALUES` and `/inserts-stream`.
pub(crate) struct Inserts {
    context: Arc<ServerContext>,
    commands: Arc<CommandRunner>,
    header_keys: HeaderKeys,
}

impl Inserts {
    pub(crate) fn new(context: Arc<ServerContext>, commands: Arc<CommandRunner>) -> Self {
        Self { context, commands, header_keys: HeaderKeys::default() }
    }

    /// Writes a record, and returns once it is acknowledged.
    pub(crate) fn insert(&self, record: InsertedRecord) -> Result<(), RequestError> {
        self.check_topic(&self.commands.session(&Request::default()), &record.topic)
            .map_err(RequestError::BadRequest)?;
        acknowledged(&self.send(record)?)
    }

    /// Fails if a record outside a transaction would harm a table that reads the topic.
    pub(crate) fn check_topic(&self, session: &Session, topic: &str) -> Result<(), String> {
        if let Some(owner) =
            session.catalog().sources().find(|source| source.is_owned() && *source.topic.name == *topic)
        {
            return Err(format!(
                "Cannot insert into topic {topic}, which table {} owns. Insert into that table.",
                owner.name
            ));
        }
        let is_affected = |source: &Arc<Source>| {
            source.kind == SourceKind::Table
                && *source.topic.name == *topic
                && source.topic.key.info.is_registered()
        };
        if session.catalog().sources().any(is_affected) && self.header_keys.are_in(&self.context, topic) {
            return Err(format!(
                "Cannot insert into topic {topic}: its keys have their schema id in a header, so an inserted key would differ \
                 from theirs and make a second row. Write the row with the topic's producer."
            ));
        }
        Ok(())
    }

    fn send(&self, record: InsertedRecord) -> Result<Delivery, RequestError> {
        let InsertedRecord { topic, key, value, timestamp } = record;
        let record = ProducerRecord {
            key: key.map(Into::into),
            value: value.map(Into::into),
            timestamp,
            ..ProducerRecord::new(topic)
        };
        self.context.producer.send(record).map_err(|error| failed(&error))
    }

    /// Checks that the target stream or table exists.
    ///
    /// # Errors
    /// [`RequestError::Statement`] if it does not.
    pub(crate) fn check_target(&self, target: &str) -> Result<(), RequestError> {
        if self.commands.session(&Request::default()).catalog().source(target).is_some() {
            return Ok(());
        }
        let message = format!("Cannot insert values into an unknown stream/table: `{target}`");
        Err(RequestError::Statement { message, text: target.to_owned() })
    }

    /// Produces JSON rows as one batch, and returns the warning or error of each. A row fails if it does not match the
    /// schema, the caller is not authorized, or the broker does not acknowledge it.
    pub(crate) fn insert_objects(
        &self,
        caller: &Caller,
        target: &str,
        objects: &[String],
    ) -> Vec<Result<Option<String>, RequestError>> {
        let session = self.commands.session(&Request::default());
        let topic = session.catalog().source(target).map(|source| &*source.topic.name);
        let checked = topic.map_or(Ok(()), |topic| self.check_topic(&session, topic));
        let send = |object: &String| {
            let Insertion { record, warning } = insert_object(session.catalog(), target, object)
                .map_err(|error| RequestError::BadRequest(error.message))?;
            // A rebuild may have moved the stream to another topic since the request started.
            self.context.access.authorize(caller, Operation::Write, Resource::Topic(&record.topic))?;
            checked.clone().map_err(RequestError::BadRequest)?;
            self.send(record).map(|delivery| (delivery, warning))
        };
        let sent: Vec<_> = objects.iter().map(send).collect();
        sent.into_iter()
            .map(|sent| sent.and_then(|(delivery, warning)| acknowledged(&delivery).map(|()| warning)))
            .collect()
    }
}
