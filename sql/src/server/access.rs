//! Authorization. The embedding application's authorizer is called before a request has any effect:
//!
//! ```text
//! every request                                describe the server
//! CREATE, ALTER, DROP, TERMINATE, PAUSE, ..    alter the server
//! /close-query for another caller's query      alter the server
//! SELECT, also after AS and INSERT INTO        read each topic
//! PRINT                                        read the topic
//! INSERT, CREATE .. AS                         write the topic
//! /inserts-stream                              write the topic, checked for each record
//! DROP .. DELETE TOPIC                         alter the topic
//! statements about one connector               describe or alter the connector
//! ```
//!
//! A request that is forwarded to another server of the service carries the caller's credentials and is
//! authorized again there. Persistent queries run as the server itself.

use tidemill_access::{Access, Authorizer, Operation, Resource};

use super::request::RequestError;
use crate::ast::Query;
use crate::engine::Session;

/// The sender of a request.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) enum Caller {
    /// The server itself, for example when it executes a queries file.
    #[default]
    Server,
    /// A client, with its `Authorization` header if it sent one.
    Client(Option<String>),
}

/// Returns the names of the streams and tables that a query reads.
pub(super) fn sources(query: &Query) -> impl Iterator<Item = &str> {
    query.sources().map(|source| &*source.name)
}

/// Checks requests against the embedding application's authorizer.
pub(crate) struct AccessControl {
    authorizer: Authorizer,
}

impl AccessControl {
    pub(super) fn new(authorizer: Authorizer) -> Self {
        Self { authorizer }
    }

    /// Checks that the caller may perform an operation on a resource.
    ///
    /// # Errors
    /// [`RequestError::Forbidden`] or [`RequestError::ForbiddenTopic`] if the authorizer denies it.
    pub(crate) fn authorize(
        &self,
        caller: &Caller,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), RequestError> {
        let Caller::Client(authorization) = caller else { return Ok(()) };
        let access = Access { authorization: authorization.as_deref(), operation, resource };
        self.authorizer.check(&access).map_err(|message| match resource {
            Resource::Topic(_) => RequestError::ForbiddenTopic(message),
            _ => RequestError::Forbidden(message),
        })
    }

    /// Checks an operation on the topics of the named streams and tables. Unknown names are skipped.
    ///
    /// # Errors
    /// As [`authorize`](Self::authorize).
    pub(crate) fn authorize_topics<'a>(
        &self,
        caller: &Caller,
        operation: Operation,
        sources: impl IntoIterator<Item = &'a str>,
        session: &Session,
    ) -> Result<(), RequestError> {
        let mut found = sources.into_iter().filter_map(|name| session.catalog().source(name));
        found.try_for_each(|source| self.authorize(caller, operation, Resource::Topic(&source.topic.name)))
    }
}
