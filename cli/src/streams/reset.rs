//! `tidemill streams reset`: the equivalent of Kafka's `kafka-streams-application-reset`.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use serde::Serialize;
use tidemill_client::{AdminError, BlockingAdmin, ConsumerGroupMetadata, ErrorCode};
use tidemill_streams::topology_topic;

use super::{deployed, internal_topics};
use crate::arguments::Output;
use crate::connection::Connection;
use crate::group::reset::{TargetArguments, chosen, execute, moves};
use crate::output::{self, Row};

const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Arguments of `tidemill streams reset`.
#[derive(Debug, Args)]
pub(super) struct Reset {
    /// The application.id
    application: String,
    /// Input topic or partition to reset; repeatable [default: all input partitions with a committed offset]
    #[arg(long = "input-topic", value_name = "NAME[:PARTITION]")]
    topics: Vec<String>,
    #[command(flatten)]
    target: TargetArguments,
    /// Commit the new offsets and delete the internal topics
    #[arg(long)]
    execute: bool,
    /// Only show what would change (the default)
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Remove the members of crashed instances from the group, instead of waiting for their sessions to expire
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

/// An offset reset or a topic deletion.
#[derive(Debug, Serialize)]
struct ChangeRow {
    topic: String,
    partition: Option<i32>,
    change: &'static str,
    to: Option<i64>,
}

impl Row for ChangeRow {
    const TITLES: &'static [&'static str] = &["TOPIC", "PARTITION", "CHANGE", "TO"];

    fn cells(&self) -> Vec<String> {
        let partition = output::or_dash(self.partition);
        vec![self.topic.clone(), partition, self.change.to_owned(), output::or_dash(self.to)]
    }
}

pub(super) fn run(arguments: &Reset) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    let application = &arguments.application;
    let target = arguments.target.target()?;
    let members = members_to_remove(&admin, arguments)?;
    let mut groups: Vec<String> = admin.list_groups()?.into_iter().map(|group| group.group_id).collect();
    groups.push(application.clone());
    let internal = internal_topics(&admin, &groups)?.remove(application).unwrap_or_default();
    let mut committed = admin.list_group_offsets(application, None)?;
    // Internal topics are deleted, so their offsets are not reset.
    committed.retain(|partition, _| !internal.iter().any(|topic| **topic == *partition.topic));
    let partitions = chosen(&admin, &arguments.topics, &committed)?;
    ensure!(
        !partitions.is_empty() || !internal.is_empty(),
        "application {application} has neither committed offsets nor internal topics; specify its input \
         topics with --input-topic"
    );
    let kept = committed.keys().filter(|partition| !partitions.contains(partition));
    let kept_topics = BTreeSet::from_iter(kept.map(|partition| &*partition.topic));
    if !kept_topics.is_empty() && internal.iter().any(|topic| *topic != topology_topic(application)) {
        eprintln!(
            "warning: all state is deleted, but some offsets of {} are kept, so the new state will lack those records; omit \
             --input-topic to reset every input",
            Vec::from_iter(kept_topics).join(", ")
        );
    }
    let moves = moves(&admin, target, &partitions, &committed)?;
    if arguments.execute {
        for member in &members {
            remove_member(&admin, member)
                .context("cannot remove a member of the group; nothing was reset")?;
        }
        execute(&admin, application, &moves).context("cannot reset the offsets; no topic was deleted")?;
        let names: Vec<&str> = internal.iter().map(String::as_str).collect();
        output::ensure_no_failures(&output::split_results(admin.delete_topics(&names)?).1)?;
    }
    let moved = moves.iter().map(|(partition, to)| ChangeRow {
        topic: partition.topic.to_string(),
        partition: Some(partition.partition),
        change: "position",
        to: Some(*to),
    });
    let deleted =
        internal.into_iter().map(|topic| ChangeRow { topic, partition: None, change: "deleted", to: None });
    output::print(&moved.chain(deleted).collect::<Vec<_>>(), arguments.output.format)?;
    if arguments.execute {
        eprintln!("local state remains: call Application::clean_up, or delete its directory in state.dir");
    } else {
        eprintln!("dry run: nothing was changed; add --execute to apply the changes");
    }
    Ok(())
}

/// Returns the members of the group, if none is running. A static member stays after its close, and records that close.
fn members_to_remove(admin: &BlockingAdmin, arguments: &Reset) -> anyhow::Result<Vec<ConsumerGroupMetadata>> {
    let application = &arguments.application;
    // The group of a long-stopped application has expired, but its topics remain.
    let (described, _) = output::split_results(admin.describe_groups(&[application])?);
    let members = Vec::from_iter(described.into_iter().flat_map(|(_, group)| group.members));
    if !members.is_empty() && !arguments.force {
        let unknown = || {
            format!(
                "application {application} may still be running: NON_EMPTY_GROUP; if it has stopped, add --force"
            )
        };
        let closed =
            deployed(admin, &arguments.connection, application).with_context(unknown)?.closed_members;
        let running = members.iter().filter(|member| !closed.contains(&member.member_id)).count();
        ensure!(
            running == 0,
            "application {application} is still running: NON_EMPTY_GROUP ({}); if it has crashed, add --force",
            output::counted(running as u64, "thread")
        );
    }
    let identities = members.into_iter().map(|member| ConsumerGroupMetadata {
        group_id: application.as_str().into(),
        generation_id: -1,
        member_id: member.member_id,
        group_instance_id: member.group_instance_id,
    });
    Ok(identities.collect())
}

fn remove_member(admin: &BlockingAdmin, member: &ConsumerGroupMetadata) -> Result<(), AdminError> {
    match admin.remove_static_member(member, REMOVAL_TIMEOUT) {
        // Its session has expired meanwhile.
        Err(error) if error.code() == Some(ErrorCode::UnknownMemberId) => Ok(()),
        removed => removed,
    }
}
