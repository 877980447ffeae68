//! `tidemill topic`: create, list, describe, alter and delete topics.

mod readers;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde::Serialize;
use tidemill_client::{
    BlockingAdmin, ConfigResource, ConfigSource, ErrorCode, NewPartitions, NewTopic, OffsetSpec,
    TopicMetadata, TopicPartition,
};

use crate::arguments::{Output, Pair, pair};
use crate::config;
use crate::connection::Connection;
use crate::output::{self, Row};

/// Selects the broker's default number of partitions.
const BROKER_DEFAULT: i32 = -1;

/// Arguments of `tidemill topic`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct TopicArguments {
    #[command(subcommand)]
    command: TopicCommand,
}

#[derive(Debug, Subcommand)]
enum TopicCommand {
    /// Create topics
    Create(Create),
    /// List topics
    List(List),
    /// Show partitions, leaders and offsets of topics, or their configuration
    Describe(Describe),
    /// Add partitions to a topic or change its configuration
    Alter(Alter),
    /// Delete topics with all their records
    Delete(Delete),
}

#[derive(Debug, Args)]
struct Create {
    /// Topic names
    #[arg(required = true)]
    names: Vec<String>,
    /// Number of partitions [default: the broker's num.partitions]
    #[arg(short, long, default_value_t = BROKER_DEFAULT, hide_default_value = true)]
    partitions: i32,
    /// Number of replicas of each partition [default: the broker's default.replication.factor]
    #[arg(short, long, default_value_t = -1, hide_default_value = true)]
    replication_factor: i16,
    /// A topic property, for example --config retention.ms=3600000; repeatable
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = pair)]
    configs: Vec<Pair>,
    /// Succeed if a topic already exists, and leave it unchanged
    #[arg(long)]
    if_not_exists: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
struct List {
    /// Include internal topics, such as __consumer_offsets
    #[arg(long)]
    internal: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
struct Describe {
    /// Topic names
    #[arg(required = true)]
    names: Vec<String>,
    /// Show the configuration instead of the partitions
    #[arg(long)]
    configs: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
#[group(id = "change", required = true, multiple = true, args = ["partitions", "configs", "removed"])]
struct Alter {
    /// Topic name
    name: String,
    /// New total number of partitions, which can only increase
    #[arg(short, long)]
    partitions: Option<i32>,
    /// Set a topic property; repeatable
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = pair)]
    configs: Vec<Pair>,
    /// Reset a topic property to its default; repeatable
    #[arg(long = "delete-config", value_name = "KEY")]
    removed: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
struct Delete {
    /// Topic names
    #[arg(required = true)]
    names: Vec<String>,
    /// Succeed if a topic does not exist
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) fn run(arguments: &TopicArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        TopicCommand::Create(arguments) => create(arguments),
        TopicCommand::List(arguments) => list(arguments),
        TopicCommand::Describe(arguments) if arguments.configs => describe_configs(arguments),
        TopicCommand::Describe(arguments) => describe(arguments),
        TopicCommand::Alter(arguments) => alter(arguments),
        TopicCommand::Delete(arguments) => delete(arguments),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// A topic as `create` and `list` show it.
#[derive(Debug, Serialize)]
struct TopicRow {
    name: String,
    partitions: usize,
    replication_factor: usize,
}

impl Row for TopicRow {
    const TITLES: &'static [&'static str] = &["NAME", "PARTITIONS", "REPLICAS"];

    fn cells(&self) -> Vec<String> {
        vec![self.name.clone(), self.partitions.to_string(), self.replication_factor.to_string()]
    }
}

impl TopicRow {
    fn new(topic: &TopicMetadata) -> Self {
        Self {
            name: topic.name.to_string(),
            partitions: topic.partitions.len(),
            replication_factor: topic.partitions.first().map_or(0, |partition| partition.replicas.len()),
        }
    }
}

fn create(arguments: &Create) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    let configs: BTreeMap<String, String> = arguments.configs.iter().cloned().collect();
    let topic = |name: &String| NewTopic {
        replication_factor: arguments.replication_factor,
        configs: configs.clone(),
        ..NewTopic::new(name, arguments.partitions)
    };
    let mut results = admin.create_topics(arguments.names.iter().map(topic).collect())?;
    if arguments.if_not_exists {
        results.retain(|(_, result)| !is_code(result, ErrorCode::TopicAlreadyExists));
    }
    let (created, failed) = output::split_results(results);
    if let Some((name, _)) = created.first() {
        config::warn_about_effect(&admin, &ConfigResource::topic(name), &arguments.configs);
    }
    let rows: Vec<TopicRow> = created
        .into_iter()
        .map(|(name, topic)| TopicRow {
            name,
            partitions: usize::try_from(topic.partitions).unwrap_or(0),
            replication_factor: usize::try_from(topic.replication_factor).unwrap_or(0),
        })
        .collect();
    output::print(&rows, arguments.output.format)?;
    output::ensure_no_failures(&failed)
}

fn list(arguments: &List) -> anyhow::Result<()> {
    let topics = arguments.connection.admin()?.list_topics()?;
    let shown = topics.iter().filter(|topic| arguments.internal || !topic.is_internal);
    let rows: Vec<TopicRow> = shown.map(TopicRow::new).collect();
    output::print(&rows, arguments.output.format)
}

/// A partition as `describe` shows it. Offsets are unknown while the partition has no leader.
#[derive(Debug, Serialize)]
struct PartitionRow {
    topic: String,
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync_replicas: Vec<i32>,
    start_offset: Option<i64>,
    end_offset: Option<i64>,
}

impl Row for PartitionRow {
    const TITLES: &'static [&'static str] =
        &["TOPIC", "PARTITION", "LEADER", "REPLICAS", "IN SYNC", "START", "END"];

    fn cells(&self) -> Vec<String> {
        let ids = |ids: &[i32]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        vec![
            self.topic.clone(),
            self.partition.to_string(),
            output::or_dash(self.leader),
            ids(&self.replicas),
            ids(&self.in_sync_replicas),
            output::or_dash(self.start_offset),
            output::or_dash(self.end_offset),
        ]
    }
}

fn describe(arguments: &Describe) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    let (topics, failed) = output::split_results(admin.describe_topics(&names(&arguments.names))?);
    let partitions: Vec<TopicPartition> = topics
        .iter()
        .flat_map(|(_, topic)| {
            topic
                .partitions
                .iter()
                .map(|partition| TopicPartition::new(topic.name.clone(), partition.partition))
        })
        .collect();
    let starts = offsets(&admin, &partitions, OffsetSpec::Earliest)?;
    let ends = offsets(&admin, &partitions, OffsetSpec::Latest)?;
    let rows: Vec<PartitionRow> = topics
        .iter()
        .flat_map(|(_, topic)| topic.partitions.iter().map(move |partition| (topic, partition)))
        .zip(&partitions)
        .map(|((topic, partition), key)| PartitionRow {
            topic: topic.name.to_string(),
            partition: partition.partition,
            leader: partition.leader,
            replicas: partition.replicas.clone(),
            in_sync_replicas: partition.in_sync_replicas.clone(),
            start_offset: starts.get(key).copied(),
            end_offset: ends.get(key).copied(),
        })
        .collect();
    output::print(&rows, arguments.output.format)?;
    output::ensure_no_failures(&failed)
}

/// Looks up one offset per partition, omitting partitions that return an error or have no such offset.
pub(crate) fn offsets(
    admin: &BlockingAdmin,
    partitions: &[TopicPartition],
    which: OffsetSpec,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let wanted: BTreeMap<TopicPartition, OffsetSpec> =
        partitions.iter().map(|partition| (partition.clone(), which)).collect();
    let answers = admin.list_offsets(&wanted)?.into_iter();
    Ok(answers.filter_map(|(partition, answer)| Some((partition, answer.ok()??.offset))).collect())
}

/// A configuration key as `describe --configs` shows it.
#[derive(Debug, Serialize)]
struct ConfigRow {
    topic: String,
    key: String,
    value: Option<String>,
    source: &'static str,
}

impl Row for ConfigRow {
    const TITLES: &'static [&'static str] = &["TOPIC", "KEY", "VALUE", "SOURCE"];

    fn cells(&self) -> Vec<String> {
        let value = self.value.clone().unwrap_or_default();
        vec![self.topic.clone(), self.key.clone(), output::printable(&value), self.source.to_owned()]
    }
}

fn describe_configs(arguments: &Describe) -> anyhow::Result<()> {
    let resources: Vec<ConfigResource> = arguments.names.iter().map(ConfigResource::topic).collect();
    let (topics, failed) = output::split_results(arguments.connection.admin()?.describe_configs(&resources)?);
    let mut rows = Vec::new();
    for (resource, description) in topics {
        rows.extend(description.entries.into_iter().map(|entry| ConfigRow {
            topic: resource.name.clone(),
            key: entry.name,
            value: entry.value,
            source: match entry.source {
                ConfigSource::Topic => "topic",
                ConfigSource::DynamicBroker
                | ConfigSource::DynamicDefaultBroker
                | ConfigSource::StaticBroker => "broker",
                ConfigSource::Default => "default",
                ConfigSource::Other(_) => "other",
            },
        }));
    }
    output::print(&rows, arguments.output.format)?;
    output::ensure_no_failures(&failed)
}

fn alter(arguments: &Alter) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    if !arguments.configs.is_empty() || !arguments.removed.is_empty() {
        let resource = ConfigResource::topic(&arguments.name);
        config::alter(&admin, resource.clone(), &arguments.configs, &arguments.removed)?;
        eprintln!("changed the configuration of topic {}", arguments.name);
        config::warn_about_effect(&admin, &resource, &arguments.configs);
    }
    if let Some(total) = arguments.partitions {
        let wanted = NewPartitions { total, assignments: Vec::new() };
        output::ensure_no_failures(
            &output::split_results(admin.create_partitions(&[(arguments.name.as_str(), wanted)])?).1,
        )?;
        eprintln!("topic {} has {} now", arguments.name, output::counted(u64::try_from(total)?, "partition"));
    }
    Ok(())
}

fn delete(arguments: &Delete) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    // The user may be allowed to delete a topic, but not to describe groups.
    let readers = readers::by_topic(&admin).unwrap_or_default();
    let mut results = admin.delete_topics(&names(&arguments.names))?;
    if arguments.if_exists {
        results.retain(|(_, result)| !is_code(result, ErrorCode::UnknownTopicOrPartition));
    }
    let (deleted, failed) = output::split_results(results);
    for (name, ()) in &deleted {
        eprintln!("deleted topic {name}");
        if let Some(readers) = readers.get(name) {
            eprintln!("warning: topic {name} was being read by {}", readers.join(", "));
        }
    }
    output::ensure_no_failures(&failed)
}

fn names(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}

fn is_code<T>(result: &Result<T, tidemill_client::AdminError>, code: ErrorCode) -> bool {
    matches!(result, Err(error) if error.code() == Some(code))
}
