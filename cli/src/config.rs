//! `tidemill config`: shows and changes the configuration of the cluster, a broker or a topic.

use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use serde::Serialize;
use tidemill_broker::config::registry::NO_EFFECT;
use tidemill_client::{
    AlterOperation, BlockingAdmin, ConfigAlteration, ConfigEntry, ConfigResource, ConfigSource, ResourceType,
};
use tidemill_config::Warning;
use tidemill_text::nearest;

use crate::arguments::{Output, Pair, pair};
use crate::connection::Connection;
use crate::output::{self, Row};

/// Arguments of `tidemill config`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct ConfigArguments {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Show effective values and their source; without --broker or --topic, those of the first broker
    Get {
        /// Keys to show; without any, all keys
        keys: Vec<String>,
        #[command(flatten)]
        target: ConfigTarget,
        #[command(flatten)]
        output: Output,
    },
    /// Set dynamic keys; without --broker or --topic, for all brokers
    Set {
        /// Keys and their new values
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = pair)]
        values: Vec<Pair>,
        #[command(flatten)]
        target: ConfigTarget,
    },
    /// Remove values that were set, so that the defaults apply again
    Unset {
        /// Keys to remove
        #[arg(required = true)]
        keys: Vec<String>,
        #[command(flatten)]
        target: ConfigTarget,
    },
}

#[derive(Debug, Args)]
struct ConfigTarget {
    /// Apply to this broker
    #[arg(long, value_name = "ID", conflicts_with = "topic")]
    broker: Option<i32>,
    /// Apply to this topic
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    #[command(flatten)]
    connection: Connection,
}

impl ConfigTarget {
    /// Returns the broker or topic, unless the target is the whole cluster.
    fn named(&self) -> Option<ConfigResource> {
        self.topic.as_ref().map(ConfigResource::topic).or(self.broker.map(ConfigResource::broker))
    }

    /// Returns the resource whose effective values are shown.
    fn shown(&self, admin: &BlockingAdmin) -> anyhow::Result<ConfigResource> {
        if let Some(resource) = self.named() {
            return Ok(resource);
        }
        let first = admin.describe_cluster()?.brokers.iter().map(|broker| broker.node_id).min();
        Ok(ConfigResource::broker(first.context("the cluster lists no broker")?))
    }
}

#[derive(Debug, Serialize)]
struct ConfigRow {
    key: String,
    value: Option<String>,
    source: &'static str,
    dynamic: bool,
    has_effect: bool,
}

impl Row for ConfigRow {
    const TITLES: &'static [&'static str] = &["KEY", "VALUE", "SOURCE", "NOTE"];

    fn cells(&self) -> Vec<String> {
        let note = match (self.has_effect, self.dynamic) {
            (false, _) => "no effect",
            (true, false) => "read-only",
            (true, true) => "",
        };
        let value = output::printable(self.value.as_deref().unwrap_or_default());
        vec![self.key.clone(), value, self.source.to_owned(), note.to_owned()]
    }
}

pub(crate) fn run(arguments: &ConfigArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        ConfigCommand::Get { keys, target, output } => get(keys, target, *output),
        ConfigCommand::Set { values, target } => change(target, values, &[]),
        ConfigCommand::Unset { keys, target } => change(target, &[], keys),
    }?;
    Ok(ExitCode::SUCCESS)
}

fn get(keys: &[String], target: &ConfigTarget, output: Output) -> anyhow::Result<()> {
    let admin = target.connection.admin()?;
    let mut entries = entries(&admin, &target.shown(&admin)?)?;
    if let Some(unknown) = keys.iter().find(|key| entries.iter().all(|entry| entry.name != **key)) {
        let meant = nearest(unknown, &entries, |entry| &entry.name);
        let suggestion = meant.map(|entry| format!("; did you mean {}?", entry.name)).unwrap_or_default();
        bail!("unknown configuration key {unknown}{suggestion}");
    }
    entries.retain(|entry| keys.is_empty() || keys.contains(&entry.name));
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    let row = |entry: ConfigEntry| ConfigRow {
        has_effect: no_effect_reason(&entry).is_none(),
        key: entry.name,
        value: entry.value,
        source: match entry.source {
            ConfigSource::Topic => "topic",
            ConfigSource::DynamicBroker => "broker",
            ConfigSource::DynamicDefaultBroker => "cluster",
            ConfigSource::StaticBroker => "startup",
            ConfigSource::Default => "default",
            ConfigSource::Other(_) => "other",
        },
        dynamic: !entry.is_read_only,
    };
    output::print(&entries.into_iter().map(row).collect::<Vec<_>>(), output.format)
}

fn change(target: &ConfigTarget, set: &[Pair], removed: &[String]) -> anyhow::Result<()> {
    let admin = target.connection.admin()?;
    let cluster = || ConfigResource { resource_type: ResourceType::Broker, name: String::new() };
    alter(&admin, target.named().unwrap_or_else(cluster), set, removed)?;
    eprintln!("changed {}", output::counted((set.len() + removed.len()) as u64, "key"));
    warn_about_effect(&admin, &target.shown(&admin)?, set);
    Ok(())
}

/// Sets and removes keys of a resource in one request.
pub(crate) fn alter(
    admin: &BlockingAdmin,
    resource: ConfigResource,
    set: &[Pair],
    removed: &[String],
) -> anyhow::Result<()> {
    let set = set.iter().map(|(key, value)| (key, AlterOperation::Set, Some(value.clone())));
    let removed = removed.iter().map(|key| (key, AlterOperation::Delete, None));
    let alterations = set.chain(removed).map(|(key, operation, value)| ConfigAlteration {
        name: key.clone(),
        operation,
        value,
    });
    output::ensure_no_failures(
        &output::split_results(admin.incremental_alter_configs(&[(resource, alterations.collect())])?).1,
    )
}

/// Warns about each key that was just set and that the broker documents as having no effect.
pub(crate) fn warn_about_effect(admin: &BlockingAdmin, resource: &ConfigResource, set: &[Pair]) {
    if set.is_empty() {
        return;
    }
    // The change has succeeded; a user may be allowed to alter a configuration but not to describe it.
    for entry in entries(admin, resource).unwrap_or_default() {
        if let Some(reason) =
            no_effect_reason(&entry).filter(|_| set.iter().any(|(key, _)| *key == entry.name))
        {
            output::warn(&Warning::no_effect(&entry.name, reason));
        }
    }
}

fn entries(admin: &BlockingAdmin, resource: &ConfigResource) -> anyhow::Result<Vec<ConfigEntry>> {
    let (described, failed) = output::split_results(admin.describe_configs(std::slice::from_ref(resource))?);
    output::ensure_no_failures(&failed)?;
    Ok(described.into_iter().flat_map(|(_, description)| description.entries).collect())
}

fn no_effect_reason(entry: &ConfigEntry) -> Option<&str> {
    entry.documentation.as_deref()?.strip_prefix(NO_EFFECT)
}
