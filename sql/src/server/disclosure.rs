//! Hides the warnings and errors of a query from callers who may not read its sources, because they can quote rows.

use tidemill_access::{AclOperation, Operation, Resource};
use tidemill_sql_ksql::plan::Node;

use super::access::Caller;
use super::context::ServerContext;
use crate::responses::QueryErrorInfo;

const HIDDEN: &str = "the details are hidden, because they can show rows of topics that you may not read";

/// Whether one caller may see the messages of one query. Others learn only that there are messages.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Disclosure {
    is_allowed: bool,
}

impl Disclosure {
    pub(crate) fn of(context: &ServerContext, caller: &Caller, plan: &Node) -> Self {
        // The ACLs come first, so that a listing logs no denial.
        let may_read = |topic: &&str| {
            caller.allows_acl(AclOperation::Read, topic)
                && context.access.authorize(caller, Operation::Read, Resource::Topic(topic)).is_ok()
        };
        Self { is_allowed: plan.topics().iter().all(may_read) }
    }

    pub(crate) fn warnings(self, warnings: Vec<String>) -> Vec<String> {
        if self.is_allowed || warnings.is_empty() {
            return warnings;
        }
        vec![format!("warnings: {}; {HIDDEN}", warnings.len())]
    }

    pub(crate) fn error(self, message: String) -> String {
        if self.is_allowed { message } else { HIDDEN.to_owned() }
    }

    pub(crate) fn query_errors(self, mut errors: Vec<QueryErrorInfo>) -> Vec<QueryErrorInfo> {
        if !self.is_allowed {
            for error in &mut errors {
                error.error_message = HIDDEN.to_owned();
            }
        }
        errors
    }
}
