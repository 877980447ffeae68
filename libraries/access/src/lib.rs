//! Who may do what. Servers ask before anything comes of a request, and whoever embeds them decides.
//!
//! Nobody proves here who he is: what a request says of that is handed on as it came.

use std::fmt;

/// What somebody wants to do. It cannot be printed, since it has what proves who somebody is.
#[derive(Clone, Copy)]
pub struct Access<'a> {
    /// The `Authorization` header of the request, which nobody has checked yet; nothing without one.
    pub authorization: Option<&'a str>,
    /// What is to be done.
    pub operation: Operation,
    /// What it is to be done with.
    pub resource: Resource<'a>,
}

/// What is done, in the words of Kafka's access control lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Saying what there is, and how it is.
    Describe,
    /// Reading records.
    Read,
    /// Writing records.
    Write,
    /// Creating, changing, starting, stopping or deleting something.
    Alter,
}

/// What something is done with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource<'a> {
    /// The server that is asked, with everything that is not named below.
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

/// Says whether something is allowed.
type Decision = dyn Fn(&Access<'_>) -> bool + Send + Sync;

/// Decides who may do what. By default everybody may do everything.
#[derive(Default)]
pub struct Authorizer(Option<Box<Decision>>);

impl Authorizer {
    /// Makes one that allows what `allows` says.
    pub fn new(allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Box::new(allows)))
    }

    /// Asks whether something is allowed.
    ///
    /// # Errors
    /// What is not, in the words of ksqlDB.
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
    fn everybody_may_do_everything_until_somebody_decides() {
        let access =
            Access { authorization: None, operation: Operation::Read, resource: Resource::Topic("pay") };
        assert_eq!(Authorizer::default().check(&access), Ok(()));
        let authorizer = Authorizer::new(|access| access.authorization == Some("Basic YTpi"));
        assert_eq!(authorizer.check(&Access { authorization: Some("Basic YTpi"), ..access }), Ok(()));
        let refused = "Authorization denied to Read on topic(s): [pay]";
        assert_eq!(authorizer.check(&access), Err(refused.to_owned()));
    }
}
