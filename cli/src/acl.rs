//! `tidemill acl`: adds, lists and removes ACLs. The options follow `kafka-acls`.

use std::process::ExitCode;

use anyhow::ensure;
use clap::{Args, Subcommand};
use serde::Serialize;
use tidemill_client::acl::{
    AclBinding, AclEntry, AclFilter, AclOperation, CLUSTER_NAME, PatternType, Permission, ResourcePattern,
    ResourceType, WILDCARD,
};

use crate::arguments::Output;
use crate::connection::Connection;
use crate::output::{self, Row};

/// Arguments of `tidemill acl`.
#[derive(Debug, Args)]
pub(crate) struct AclArguments {
    #[command(subcommand)]
    command: AclCommand,
}

#[derive(Debug, Subcommand)]
enum AclCommand {
    /// Allow or deny operations on resources
    #[command(
        after_help = "Example: tidemill acl add --allow-principal User:ann --operation Read --topic orders --group shop"
    )]
    Add(Rules),
    /// List ACLs; with resources, the ACLs that apply to them
    List {
        /// Only the ACLs of this principal
        #[arg(long, value_parser = principal)]
        principal: Option<String>,
        #[command(flatten)]
        resources: Resources,
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        connection: Connection,
    },
    /// Remove the ACLs that `add` creates with the same options
    Remove(Rules),
}

#[derive(Debug, Args)]
struct Rules {
    /// Principal to allow: User:NAME, NAME, or * for all users
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal, required_unless_present = "deny_principal")]
    allow_principal: Vec<String>,
    /// Principal to deny; a denial overrides every allowance
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    deny_principal: Vec<String>,
    /// Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, IdempotentWrite, ClusterAction or All
    #[arg(long, required = true, value_delimiter = ',')]
    operation: Vec<AclOperation>,
    /// The client's IP address
    #[arg(long, default_value = WILDCARD, value_parser = host)]
    host: String,
    /// Whether the names are literal or prefixed
    #[arg(long, value_name = "TYPE", default_value = "literal")]
    resource_pattern_type: PatternType,
    #[command(flatten)]
    resources: Resources,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
struct Resources {
    /// A topic; * is all topics
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// A consumer group; * is all groups
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
    /// A transactional id; * is all ids
    #[arg(long, value_name = "NAME")]
    transactional_id: Vec<String>,
    /// The cluster
    #[arg(long)]
    cluster: bool,
}

#[derive(Serialize)]
struct AclRow {
    principal: String,
    permission: Permission,
    operation: AclOperation,
    resource_type: ResourceType,
    pattern_type: PatternType,
    name: String,
    host: String,
}

impl Row for AclRow {
    const TITLES: &'static [&'static str] =
        &["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME", "HOST"];

    fn cells(&self) -> Vec<String> {
        let Self { principal, permission, operation, resource_type, pattern_type, name, host } = self;
        let cells: [&dyn ToString; 7] =
            [principal, permission, operation, resource_type, pattern_type, name, host];
        cells.map(|cell| output::printable(&cell.to_string())).into()
    }
}

pub(crate) fn run(arguments: &AclArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        AclCommand::Add(rules) => {
            let acls = rules.bindings()?;
            let (created, mut failed) = output::split_results(rules.connection.admin()?.create_acls(acls)?);
            failed.dedup();
            if !created.is_empty() {
                print(created.into_iter().map(|(acl, ())| acl).collect(), rules.output)?;
            }
            output::ensure_no_failures(&failed)?;
        }
        AclCommand::List { principal, resources, output, connection } => {
            let mut filter = AclFilter::default();
            filter.principal.clone_from(principal);
            let mut acls = connection.admin()?.describe_acls(&filter)?;
            let named = resources.patterns(PatternType::Literal);
            let applies = |acl: &AclBinding, resource: &ResourcePattern| {
                acl.pattern.resource_type == resource.resource_type && acl.pattern.covers(&resource.name)
            };
            acls.retain(|acl| named.is_empty() || named.iter().any(|resource| applies(acl, resource)));
            print(acls, *output)?;
        }
        AclCommand::Remove(rules) => {
            let filters: Vec<AclFilter> = rules.bindings()?.into_iter().map(Into::into).collect();
            let removed = rules.connection.admin()?.delete_acls(&filters)?;
            ensure!(
                !removed.is_empty(),
                "no ACL has exactly these values; `tidemill acl list` shows the existing ones"
            );
            let missing = filters.len().saturating_sub(removed.len());
            print(removed, rules.output)?;
            if missing > 0 {
                output::warn(&format_args!("{missing} of the {} ACLs did not exist", filters.len()));
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

impl Rules {
    /// Combines each principal, resource and operation, if the operation applies to the resource.
    fn bindings(&self) -> anyhow::Result<Vec<AclBinding>> {
        let patterns = self.resources.patterns(self.resource_pattern_type);
        ensure!(
            !patterns.is_empty(),
            "name a resource with --topic, --group, --transactional-id or --cluster"
        );
        let allowed = self.allow_principal.iter().map(|principal| (principal, Permission::Allow));
        let principals =
            allowed.chain(self.deny_principal.iter().map(|principal| (principal, Permission::Deny)));
        let mut acls = Vec::new();
        for pattern in &patterns {
            ensure!(
                pattern.pattern_type == PatternType::Literal || !pattern.name.ends_with(WILDCARD),
                "the prefix {} would match a literal *; remove the *",
                pattern.name
            );
            ensure!(
                pattern.resource_type != ResourceType::Topic
                    || pattern.name == WILDCARD
                    || !pattern.name.contains(WILDCARD),
                "no topic is named {}; for a prefix, remove the * and add --resource-pattern-type prefixed",
                pattern.name
            );
            for &operation in &self.operation {
                ensure!(
                    operation == AclOperation::All || pattern.resource_type.operations().contains(&operation),
                    "{operation} does not apply to a {}; expected All or one of {:?}",
                    pattern.resource_type,
                    pattern.resource_type.operations()
                );
                acls.extend(principals.clone().map(|(principal, permission)| AclBinding {
                    pattern: pattern.clone(),
                    entry: AclEntry {
                        principal: principal.clone(),
                        host: self.host.clone(),
                        operation,
                        permission,
                    },
                }));
            }
        }
        Ok(acls)
    }
}

impl Resources {
    fn patterns(&self, pattern_type: PatternType) -> Vec<ResourcePattern> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
        ];
        let named = named.into_iter().flat_map(|(resource_type, names)| {
            names.iter().map(move |name| ResourcePattern { resource_type, pattern_type, name: name.clone() })
        });
        let cluster = self.cluster.then(|| ResourcePattern {
            resource_type: ResourceType::Cluster,
            pattern_type: PatternType::Literal,
            name: CLUSTER_NAME.to_owned(),
        });
        named.chain(cluster).collect()
    }
}

fn print(mut acls: Vec<AclBinding>, output: Output) -> anyhow::Result<()> {
    acls.sort_by(|one, other| (&one.entry.principal, one).cmp(&(&other.entry.principal, other)));
    let rows = acls.into_iter().map(|AclBinding { pattern, entry }| AclRow {
        principal: entry.principal,
        permission: entry.permission,
        operation: entry.operation,
        resource_type: pattern.resource_type,
        pattern_type: pattern.pattern_type,
        name: pattern.name,
        host: entry.host,
    });
    output::print(&rows.collect::<Vec<_>>(), output.format)
}

/// Adds the type `User:` to a bare name.
fn principal(argument: &str) -> Result<String, String> {
    match argument.split_once(':') {
        Some((kind, _)) if kind != "User" && kind.eq_ignore_ascii_case("User") => {
            Err("the type is case-sensitive: write User:NAME".to_owned())
        }
        Some(_) => Ok(argument.to_owned()),
        None if argument.is_empty() => Err("expected User:NAME".to_owned()),
        None => Ok(format!("User:{argument}")),
    }
}

fn host(argument: &str) -> Result<String, String> {
    let is_valid = argument == WILDCARD || argument.parse::<std::net::IpAddr>().is_ok();
    is_valid.then(|| argument.to_owned()).ok_or_else(|| "expected an IP address or *".to_owned())
}
