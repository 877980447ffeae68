//! Who may do what. Nothing comes of a request before whoever embeds the server was asked here:
//!
//! ```text
//! every request                                describe the server
//! CREATE, ALTER, DROP, TERMINATE, PAUSE, ..    alter the server
//! /close-query, if somebody else has asked     alter the server
//! SELECT, also behind AS and INSERT INTO       read each topic
//! PRINT                                        read the topic
//! INSERT, CREATE .. AS                         write the topic
//! /inserts-stream                              write the topic, for each record
//! DROP .. DELETE TOPIC                         alter the topic
//! statements about one connector               describe or alter it
//! ```
//!
//! What the server needs of others of its service it asks for in the name of the same caller, and they ask again. Queries that were
//! started run as the server itself.

use tidemill_access::{Access, Authorizer, Operation, Resource};

use super::request::RequestError;
use crate::ast::Query;
use crate::engine::Session;

/// Whom a request comes from.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) enum Caller {
    /// The server itself, which executes the statements of its file.
    #[default]
    Server,
    /// A client, with the `Authorization` header that it may have sent.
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

    /// Asks whether a caller may do something.
    ///
    /// # Errors
    /// [`RequestError::Forbidden`] or [`RequestError::ForbiddenTopic`] if not.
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

    /// Asks for the topics of streams and tables; for what there is not, nobody is asked.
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
