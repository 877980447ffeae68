//! `tidemill quota`: sets, lists and deletes the quotas of users and client ids.

use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use serde::Serialize;
use tidemill_client::QuotaEntity;

use crate::arguments::{Output, Pair, pair};
use crate::connection::Connection;
use crate::output::{self, Row};

/// Kafka's tools print the default entity like this.
const DEFAULT: &str = "<default>";

/// Arguments of `tidemill quota`.
#[derive(Debug, Args)]
pub(crate) struct QuotaArguments {
    #[command(subcommand)]
    command: QuotaCommand,
}

#[derive(Debug, Subcommand)]
enum QuotaCommand {
    /// Set quotas of a user, a client id or a combination
    #[command(after_help = "Example: tidemill quota set --user ann producer_byte_rate=1048576")]
    Set {
        /// producer_byte_rate and consumer_byte_rate in bytes per second; request_percentage in percent of one thread
        #[arg(value_name = "KEY=LIMIT", value_parser = pair, required = true)]
        quotas: Vec<Pair>,
        #[command(flatten)]
        entity: Entity,
        #[command(flatten)]
        connection: Connection,
    },
    /// List all quotas
    List {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        connection: Connection,
    },
    /// Delete quotas
    Delete {
        /// The quotas to delete [default: all of the entity]
        #[arg(value_name = "KEY")]
        keys: Vec<String>,
        #[command(flatten)]
        entity: Entity,
        #[command(flatten)]
        connection: Connection,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Entity {
    /// A user name, without `User:`
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    user: Option<String>,
    /// Each user that has no quota of its own
    #[arg(long)]
    default_user: bool,
    /// A client id
    #[arg(long, value_name = "ID", conflicts_with = "default_client_id")]
    client_id: Option<String>,
    /// Each client id that has no quota of its own
    #[arg(long)]
    default_client_id: bool,
}

#[derive(Serialize)]
struct QuotaRow {
    entity: QuotaEntity,
    key: String,
    limit: f64,
}

impl Row for QuotaRow {
    const TITLES: &'static [&'static str] = &["ENTITY", "QUOTA", "LIMIT"];

    fn cells(&self) -> Vec<String> {
        let parts = self
            .entity
            .iter()
            .rev()
            .map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or(DEFAULT)));
        vec![
            output::printable(&parts.collect::<Vec<_>>().join(" ")),
            self.key.clone(),
            self.limit.to_string(),
        ]
    }
}

pub(crate) fn run(arguments: &QuotaArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        QuotaCommand::Set { quotas, entity, connection } => {
            let limit = |(key, limit): &Pair| {
                let limit =
                    limit.trim().parse().with_context(|| format!("{key}={limit}: expected a number"))?;
                Ok((key.clone(), Some(limit)))
            };
            let limits = quotas.iter().map(limit).collect::<anyhow::Result<_>>()?;
            connection.admin()?.alter_client_quotas(&entity.parts()?, &limits)?;
            eprintln!("set {}", output::counted(limits.len() as u64, "quota"));
        }
        QuotaCommand::List { output, connection } => {
            let rows = connection.admin()?.list_client_quotas()?.into_iter().flat_map(|(entity, limits)| {
                limits.into_iter().map(move |(key, limit)| QuotaRow { entity: entity.clone(), key, limit })
            });
            output::print(&rows.collect::<Vec<_>>(), output.format)?;
        }
        QuotaCommand::Delete { keys, entity, connection } => {
            let admin = connection.admin()?;
            let entity = entity.parts()?;
            let mut existing = admin.list_client_quotas()?.remove(&entity).unwrap_or_default();
            existing.retain(|key, _| keys.is_empty() || keys.contains(key));
            ensure!(
                !existing.is_empty() && keys.iter().all(|key| existing.contains_key(key)),
                "the entity has no such quota; `tidemill quota list` shows the existing ones"
            );
            admin.alter_client_quotas(&entity, &existing.keys().map(|key| (key.clone(), None)).collect())?;
            eprintln!("deleted {}", output::counted(existing.len() as u64, "quota"));
        }
    }
    Ok(ExitCode::SUCCESS)
}

impl Entity {
    fn parts(&self) -> anyhow::Result<QuotaEntity> {
        let user = self.user.as_deref().unwrap_or_default();
        ensure!(!user.starts_with("User:"), "write the user name without `User:`");
        let parts =
            [("user", &self.user, self.default_user), ("client-id", &self.client_id, self.default_client_id)];
        let named = parts.into_iter().filter(|(_, name, is_default)| name.is_some() || *is_default);
        Ok(named.map(|(kind, name, _)| (kind.to_owned(), name.clone())).collect())
    }
}
