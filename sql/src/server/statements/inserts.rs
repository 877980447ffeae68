//! Produces the records of `INSERT INTO .. VALUES` and the JSON rows of `/inserts-stream`.

use std::sync::Arc;

use tidemill_access::{Operation, Resource};
use tidemill_client::{Delivery, ProducerRecord};

use crate::engine::{InsertedRecord, insert_object};
use crate::server::access::Caller;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::request::{Request, RequestError};

fn failed(reason: &dyn std::fmt::Display) -> RequestError {
    RequestError::Failed(format!("Failed to insert values: {reason}"))
}

fn acknowledged(delivery: &Delivery) -> Result<(), RequestError> {
    delivery.wait().map(drop).map_err(|error| failed(&error))
}

/// Produces the records of `INSERT .. VALUES` and `/inserts-stream`.
pub(crate) struct Inserts {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
}

impl Inserts {
    /// Writes a record, and returns once it is acknowledged.
    pub(crate) fn insert(&self, record: InsertedRecord) -> Result<(), RequestError> {
        acknowledged(&self.send(record)?)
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

    /// Produces JSON rows as one batch, and returns a result for each. A row fails if it does not match the
    /// schema, the caller is not authorized, or the broker does not acknowledge it.
    pub(crate) fn insert_objects(
        &self,
        caller: &Caller,
        target: &str,
        objects: &[String],
    ) -> Vec<Result<(), RequestError>> {
        let session = self.commands.session(&Request::default());
        let send = |object: &String| {
            let record = insert_object(session.catalog(), target, object);
            let record = record.map_err(|error| RequestError::BadRequest(error.message))?;
            // A rebuild may have moved the stream to another topic since the request started.
            self.context.access.authorize(caller, Operation::Write, Resource::Topic(&record.topic))?;
            self.send(record)
        };
        let sent: Vec<_> = objects.iter().map(send).collect();
        sent.into_iter().map(|sent| acknowledged(&sent?)).collect()
    }
}
