//! The authorization hook of Tidemill's HTTP servers. A server calls the embedding application's authorizer
//! before it handles a request.
//!
//! The hook does not authenticate: it passes the request's credentials to the authorizer unchanged.

use std::fmt;

/// An access to authorize. It does not implement `Debug`, because it contains credentials.
#[derive(Clone, Copy)]
pub struct Access<'a> {
    /// The request's unverified `Authorization` header, if it has one.
    pub authorization: Option<&'a str>,
    /// The requested operation.
    pub operation: Operation,
    /// The target of the operation.
    pub resource: Resource<'a>,
}

/// An operation, named as in Kafka ACLs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Listing resources, or reading their configuration or status.
    Describe,
    /// Reading records.
    Read,
    /// Writing records.
    Write,
    /// Creating, changing, starting, stopping or deleting a resource.
    Alter,
}

/// The target of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource<'a> {
    /// The server itself, including all resources that have no variant of their own.
    Server,
    /// A connector, by name.
    Connector(&'a str),
    /// A topic, by name.
    Topic(&'a str),
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server => formatter.write_str("the server"),
            Self::Connector(name) => write!(formatter, "connector {name}"),
            Self::Topic(name) => write!(formatter, "topic(s): [{name}]"),
        }
    }
}

/// A callback that returns whether an access is allowed.
type Decision = dyn Fn(&Access<'_>) -> bool + Send + Sync;

/// Authorizes requests. The default allows all of them.
#[derive(Default)]
pub struct Authorizer(Option<Box<Decision>>);

impl Authorizer {
    /// Creates an authorizer that allows an access if `allows` returns true.
    pub fn new(allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Box::new(allows)))
    }

    /// Checks whether an access is allowed.
    ///
    /// # Errors
    /// ksqlDB's "Authorization denied" message if the access is denied.
    pub fn check(&self, access: &Access<'_>) -> Result<(), String> {
        if self.0.as_ref().is_none_or(|allows| allows(access)) {
            return Ok(());
        }
        Err(format!("Authorization denied to {:?} on {}", access.operation, access.resource))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_allows_everything_and_a_callback_can_deny() {
        let access =
            Access { authorization: None, operation: Operation::Read, resource: Resource::Topic("pay") };
        assert_eq!(Authorizer::default().check(&access), Ok(()));
        let authorizer = Authorizer::new(|access| access.authorization == Some("Basic YTpi"));
        assert_eq!(authorizer.check(&Access { authorization: Some("Basic YTpi"), ..access }), Ok(()));
        let refused = "Authorization denied to Read on topic(s): [pay]";
        assert_eq!(authorizer.check(&access), Err(refused.to_owned()));
    }
}
