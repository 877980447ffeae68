//! Authorizes the statements of a `/ksql` request.

use tidemill_access::{AclOperation, Operation, Resource};
use tidemill_sql_ksql::ast::CreateView;
use tidemill_sql_ksql::ast::{CreateSourceAs, Statement};

use super::step::{LogStep, StatementStep};
use crate::server::access::AccessControl;
use crate::server::access::{Caller, sources};
use crate::server::request::RequestError;
use crate::session::Session;

/// Authorizes the caller for a statement that `session` has already executed.
pub(super) fn authorize_step(
    access: &AccessControl,
    caller: &Caller,
    statement: &Statement,
    step: &StatementStep,
    session: &Session,
) -> Result<(), RequestError> {
    match step {
        StatementStep::Log(step) => {
            let LogStep { topic, deleted, .. } = &**step;
            access.authorize(caller, Operation::Alter, Resource::Server)?;
            if let (Some(topic), Statement::CreateSource(_)) = (topic, statement) {
                caller.check_acl(AclOperation::Read, topic.name())?;
            }
            if let Some(topic) = deleted {
                access.authorize(caller, Operation::Alter, Resource::Topic(topic))?;
            }
        }
        StatementStep::Insert(record) => {
            access.authorize(caller, Operation::Write, Resource::Topic(&record.topic))?;
        }
        StatementStep::Describe(_) | StatementStep::Respond(_) | StatementStep::Nothing => {}
    }
    match statement {
        Statement::CreateSourceAs(CreateSourceAs { name: target, query, .. })
        | Statement::InsertInto { target, query, .. } => {
            access.authorize_topics(caller, Operation::Write, [&**target], session)?;
            // A rebuild writes to a new topic, not to the current topic of the stream or table.
            let mut rebuilds = session.rebuilds().map(|(_, started, _)| &started.query.sink);
            if let Some(sink) = rebuilds.find(|sink| sink.name == *target) {
                caller.check_acl(AclOperation::Create, &sink.topic.name)?;
                access.authorize(caller, Operation::Write, Resource::Topic(&sink.topic.name))?;
            }
            access.authorize_topics(caller, Operation::Read, sources(query), session)
        }
        Statement::CreateView(CreateView { name, .. }) | Statement::RefreshView(name) => {
            // A replacement may have to create the topic again.
            if let Some((_, replacement)) = session.replacement_of(name) {
                access.authorize(caller, Operation::Alter, Resource::Topic(&replacement.view.topic.name))?;
            }
            let read =
                session.plan_of(name).into_iter().flat_map(|plan| plan.scans()).map(|(name, _)| &**name);
            access.authorize_topics(caller, Operation::Write, [&**name], session)?;
            access.authorize_topics(caller, Operation::Read, read, session)
        }
        Statement::CreateIndex(create) => {
            access.authorize_topics(caller, Operation::Write, [&*create.view], session)
        }
        Statement::CreatePlainView(create) => {
            let views = session.catalog().plain_views_behind([&*create.name]);
            let read = views.iter().flat_map(|view| &view.reads).map(|name| &**name);
            access.authorize_topics(caller, Operation::Read, read, session)
        }
        Statement::CreateConnector { name, .. } | Statement::DropConnector { name, .. } => {
            access.authorize(caller, Operation::Alter, Resource::Connector(name))
        }
        Statement::AssertTopic(assert) => caller.check_acl(AclOperation::Describe, &assert.topic),
        Statement::DescribeConnector(name) => {
            access.authorize(caller, Operation::Describe, Resource::Connector(name))
        }
        _ => Ok(()),
    }
}
