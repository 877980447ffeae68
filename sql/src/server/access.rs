//! Authorization. The cluster's ACLs and the embedding application's authorizer are consulted before a request has any
//! effect:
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
//! The ACLs also decide on creating a topic, on declaring a stream or table over an existing one, and on listing topics.
//!
//! A request that is forwarded to another server of the service carries the caller's credentials and is
//! authorized again there. Persistent queries run as the server itself, and decode only the schemas that their
//! submitter may read.

use tidemill_access::{AclOperation, Authorizer, CLUSTER_NAME, Identity, Operation, Resource, ResourceType};
use tidemill_http::{Client, Timeouts};
use tidemill_http_server::ServerConfig;
use tidemill_sql_ksql::ast::Query;

use super::request::RequestError;
use crate::session::Session;

/// The sender of a request.
#[derive(Clone, Default)]
pub(crate) enum Caller {
    /// The server itself, for example when it executes a queries file.
    #[default]
    Server,
    /// A client of the REST API.
    Client(tidemill_http_server::Caller),
}

impl Caller {
    /// Returns whether two requests come from the same user, even if a token was renewed between them.
    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        let (Self::Client(one), Self::Client(other)) = (self, other) else { return false };
        let [first, second] = [one, other].map(|caller| caller.permissions().identity());
        let is_authenticated = !first.is_anonymous() && first.principal() == second.principal();
        is_authenticated || one.authorization() == other.authorization()
    }

    /// Returns a client for another server, which authorizes this caller again.
    pub(crate) fn client(&self, http: &ServerConfig, timeouts: Timeouts) -> Client {
        match self {
            Self::Server => http.peer_client(timeouts),
            Self::Client(caller) => caller.client(http.peer_client(timeouts)),
        }
    }

    /// Returns the caller's principal for the log.
    pub(crate) fn principal(&self) -> &str {
        match self {
            Self::Server => "the server",
            Self::Client(caller) => caller.permissions().identity().principal(),
        }
    }

    /// Returns whether the ACLs let a topic appear in the caller's listings.
    pub(crate) fn may_describe(&self, topic: &str) -> bool {
        self.allows_acl(AclOperation::Describe, topic)
    }

    /// Returns the caller's identity, or `None` if no ACLs limit it.
    pub(crate) fn submitter(&self) -> Option<Identity> {
        match self {
            Self::Server => None,
            Self::Client(caller) => caller.submitter(),
        }
    }

    /// Returns whether the ACLs let the caller read a subject, or use the topic that it belongs to.
    pub(crate) fn may_read_subject(&self, subject: &str) -> bool {
        let Self::Client(caller) = self else { return true };
        tidemill_http_server::may_read_subject(caller.permissions(), subject)
    }

    /// Returns whether the ACLs allow an operation on a topic. A denial is not logged.
    pub(crate) fn allows_acl(&self, operation: AclOperation, topic: &str) -> bool {
        match self {
            Self::Server => true,
            Self::Client(caller) => caller.permissions().allows(operation, ResourceType::Topic, topic),
        }
    }

    /// Checks an operation on a topic against the ACLs alone. The application's authorizer is not asked about these.
    ///
    /// # Errors
    /// [`RequestError::ForbiddenTopic`].
    pub(crate) fn check_acl(&self, operation: AclOperation, topic: &str) -> Result<(), RequestError> {
        let Self::Client(caller) = self else { return Ok(()) };
        let permissions = caller.permissions();
        if operation == AclOperation::Create
            && permissions.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
        {
            return Ok(());
        }
        let checked = permissions.check(operation, ResourceType::Topic, topic);
        checked.map_err(|denial| RequestError::ForbiddenTopic(denial.to_string()))
    }
}

/// Returns the names of the streams and tables that a query reads.
pub(super) fn sources(query: &Query) -> impl Iterator<Item = &str> {
    query.sources().map(|source| &*source.name)
}

/// Checks requests against the ACLs and the embedding application's authorizer.
pub(crate) struct AccessControl {
    authorizer: Authorizer,
    /// The group name that stands for the service in ACLs.
    server: String,
}

impl AccessControl {
    pub(super) fn new(authorizer: Authorizer, service_id: &str) -> Self {
        Self { authorizer, server: format!("tidemill:sql:{service_id}") }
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
        let Caller::Client(caller) = caller else { return Ok(()) };
        let checked = match resource {
            // The worker checks the connector's ACLs, with the caller's credentials.
            Resource::Connector(_) => caller.ask_hook(&self.authorizer, operation, resource),
            _ => caller.authorize(&self.authorizer, &self.server, operation, resource),
        };
        checked.map_err(|message| match resource {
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
