//! The members of an application's group, of which the closed static ones remain until their sessions expire.

use std::collections::BTreeSet;
use std::time::Duration;

use tidemill_client::{AdminError, BlockingAdmin, ConsumerGroupMetadata, ErrorCode, GroupMember};

use crate::runtime::config::StreamsConfig;

const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);

fn members_of(admin: &BlockingAdmin, application_id: &str) -> Result<Vec<GroupMember>, AdminError> {
    match admin.describe_groups(&[application_id])?.into_iter().next() {
        Some((_, Ok(group))) => Ok(group.members),
        Some((_, Err(error))) if error.code() != Some(ErrorCode::GroupIdNotFound) => Err(error),
        _ => Ok(Vec::new()),
    }
}

/// A crashed member counts as running until its session expires.
pub(super) fn has_running_members(
    admin: &BlockingAdmin,
    application_id: &str,
    closed_members: &BTreeSet<String>,
) -> Result<bool, AdminError> {
    Ok(members_of(admin, application_id)?.iter().any(|member| !closed_members.contains(&member.member_id)))
}

/// Removes the closed members that would keep this process from its tasks until their sessions expire.
///
/// A process that is new to the group causes a rebalance, which waits for every member. That is so after its state directory
/// was deleted, which has its id. A process with fewer threads than before would not get the tasks of the others.
pub(crate) fn remove_closed_members(
    admin: &BlockingAdmin,
    config: &StreamsConfig,
    process_id: &str,
    closed_members: &BTreeSet<String>,
) -> Result<(), AdminError> {
    if closed_members.is_empty() {
        return Ok(());
    }
    let members = members_of(admin, &config.application_id)?;
    let member_of_thread = |number: usize| {
        let id = config.group_consumer(process_id, number).ok()?.group_instance_id?;
        members.iter().find(|member| member.group_instance_id.as_ref() == Some(&id))
    };
    let threads = config.threads.max(1);
    let returning = Vec::from_iter((0..threads).filter_map(member_of_thread));
    if returning.len() == threads && member_of_thread(threads).is_none() {
        return Ok(());
    }
    for member in &members {
        let is_returning = returning.iter().any(|own| own.member_id == member.member_id);
        if is_returning || !closed_members.contains(&member.member_id) {
            continue;
        }
        // The coordinator refuses this if the member's process has returned, because it then has another member id.
        let closed = ConsumerGroupMetadata {
            group_id: config.application_id.as_str().into(),
            generation_id: -1,
            member_id: member.member_id.clone(),
            group_instance_id: member.group_instance_id.clone(),
        };
        match admin.remove_static_member(&closed, REMOVAL_TIMEOUT) {
            Err(error) if error.code().is_none() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
