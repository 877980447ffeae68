//! `tidemill streams`: lists, describes and resets the Tidemill Streams and Kafka Streams applications on a cluster.
//!
//! An application consists of a consumer group and the internal topics prefixed with its `application.id`.

mod describe;
mod reset;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde::Serialize;
use tidemill_client::{BlockingAdmin, ConsumerConfig, OffsetSpec, TopicPartition, keys};
use tidemill_streams::DeployedApplication;

use crate::arguments::Output;
use crate::connection::Connection;
use crate::output::{self, Row};
use crate::topic::offsets;

/// The assignor names that identify a group as a Tidemill Streams or Kafka Streams application.
const ASSIGNORS: [&str; 2] = ["tidemill-streams", "stream"];

/// Arguments of `tidemill streams`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct StreamsArguments {
    #[command(subcommand)]
    command: StreamsCommand,
}

#[derive(Debug, Subcommand)]
enum StreamsCommand {
    /// List applications with their lag
    List(List),
    /// Show the stores and repartition topics with which an application was last started
    Describe(describe::Describe),
    /// Reset the input offsets of a stopped application and delete its internal topics; a dry run unless
    /// --execute is given
    Reset(reset::Reset),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) fn run(arguments: &StreamsArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        StreamsCommand::List(arguments) => list(arguments),
        StreamsCommand::Describe(arguments) => describe::run(arguments),
        StreamsCommand::Reset(arguments) => reset::run(arguments),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// An application as `list` shows it.
#[derive(Debug, Serialize)]
struct ApplicationRow {
    application: String,
    state: String,
    threads: usize,
    /// Total lag over all topics that the application reads, in records.
    lag: i64,
    internal_topics: usize,
}

impl Row for ApplicationRow {
    const TITLES: &'static [&'static str] = &["APPLICATION", "STATE", "THREADS", "LAG", "INTERNAL TOPICS"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.application.clone(),
            self.state.clone(),
            self.threads.to_string(),
            self.lag.to_string(),
            self.internal_topics.to_string(),
        ]
    }
}

fn list(arguments: &List) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    let groups: Vec<String> = admin.list_groups()?.into_iter().map(|group| group.group_id).collect();
    let topics = internal_topics(&admin, &groups)?;
    let names: Vec<&str> = groups.iter().map(String::as_str).collect();
    let (described, failed) = output::split_results(admin.describe_groups(&names)?);
    let mut rows = Vec::new();
    for (name, group) in described {
        let internal_topics = topics.get(&name).map_or(0, Vec::len);
        if internal_topics > 0 || ASSIGNORS.contains(&group.assignor.as_str()) {
            let threads = group.members.len();
            let lag = lag(&admin, &name)?;
            rows.push(ApplicationRow {
                application: name,
                state: group.state,
                threads,
                lag,
                internal_topics,
            });
        }
    }
    output::print(&rows, arguments.output.format)?;
    output::ensure_no_failures(&failed)
}

fn lag(admin: &BlockingAdmin, group: &str) -> anyhow::Result<i64> {
    let committed = admin.list_group_offsets(group, None)?;
    let partitions: Vec<TopicPartition> = committed.keys().cloned().collect();
    let ends = offsets(admin, &partitions, OffsetSpec::Latest)?;
    let lag = |(partition, committed): (&TopicPartition, &tidemill_client::OffsetAndMetadata)| {
        ends.get(partition).map_or(0, |end| (end - committed.offset).max(0))
    };
    Ok(committed.iter().map(lag).sum())
}

/// Reads the application's record of its topology and of its closed threads.
fn deployed(
    admin: &BlockingAdmin,
    connection: &Connection,
    application: &str,
) -> anyhow::Result<DeployedApplication> {
    let reader = ConsumerConfig::from_properties(
        &connection.properties(&keys::CONSUMER, &[("allow.auto.create.topics", "false")])?,
    )?;
    Ok(DeployedApplication::read(
        admin,
        &ConsumerConfig { group_id: None, group_instance_id: None, ..reader },
        application,
    )?)
}

/// The internal topics of each group.
fn internal_topics(
    admin: &BlockingAdmin,
    groups: &[String],
) -> anyhow::Result<BTreeMap<String, Vec<String>>> {
    let mut owned: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for topic in admin.list_topics()? {
        if let Some(owner) = owner(&topic.name, groups) {
            owned.entry(owner.to_owned()).or_default().push(topic.name.to_string());
        }
    }
    Ok(owned)
}

/// Returns the application that owns an internal topic. If several application ids are prefixes, the longest
/// wins.
fn owner<'a>(topic: &str, applications: &'a [String]) -> Option<&'a str> {
    let owns = |application: &&String| {
        let rest = topic.strip_prefix(application.as_str()).and_then(|rest| rest.strip_prefix('-'));
        rest.is_some_and(is_internal)
    };
    applications.iter().filter(owns).max_by_key(|application| application.len()).map(String::as_str)
}

/// Whether `rest`, the topic name after the application id, has the form of a Kafka Streams internal topic.
fn is_internal(rest: &str) -> bool {
    let is_foreign_key_topic = || {
        let number = rest.strip_suffix("-topic").and_then(|rest| rest.rsplit_once('-'));
        let kinds = ["SUBSCRIPTION-REGISTRATION", "SUBSCRIPTION-RESPONSE"];
        number.is_some_and(|(kind, number)| {
            kinds.iter().any(|end| kind.ends_with(end)) && number.bytes().all(|byte| byte.is_ascii_digit())
        })
    };
    let ends =
        ["-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"];
    ends.iter().any(|end| rest.ends_with(end)) || is_foreign_key_topic()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internal_topics_belong_to_the_application_with_the_longest_matching_name() {
        let applications = ["orders", "orders-eu", "payments"].map(str::to_owned);
        for (topic, expected) in [
            ("orders-counts-changelog", Some("orders")),
            ("orders-eu-counts-changelog", Some("orders-eu")),
            ("orders-by-key-repartition", Some("orders")),
            ("payments-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", Some("payments")),
            ("payments-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", Some("payments")),
            ("payments-a-topic", None),
            ("orders", None),
            ("orderscounts-changelog", None),
            ("others-counts-changelog", None),
        ] {
            assert_eq!(owner(topic, &applications), expected, "{topic}");
        }
    }
}
