//! `tidemill schema`: manages the subjects of a Schema Registry.

pub(crate) mod file;

use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use serde::Serialize;
use similar::TextDiff;
use tidemill_registry_client::{
    CompatibilityLevel, RegistryClient, RegistryError, SchemaDefinition, SubjectVersion, Version,
};
use tidemill_schemas::Json;

use self::file::SchemaFile;
use crate::arguments::{Output, OutputFormat};
use crate::connection::ClientFiles;
use crate::output::{self, Row};
use crate::registry_access::RegistryAccess;

/// Arguments of `tidemill schema`.
#[derive(Debug, Args)]
pub(crate) struct SchemaArguments {
    #[command(subcommand)]
    command: SchemaCommand,
}

#[derive(Debug, Args)]
struct SchemaTarget {
    #[command(flatten)]
    access: RegistryAccess,
    #[command(flatten)]
    files: ClientFiles,
}

#[derive(Debug, Subcommand)]
enum SchemaCommand {
    /// List the latest version of each subject, or all versions of one
    List {
        /// Subject whose versions to list
        subject: Option<String>,
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        target: SchemaTarget,
    },
    /// Print a schema; with -o json, also its id and references
    Get {
        /// Subject, such as orders-value
        #[arg(required_unless_present = "id")]
        subject: Option<String>,
        /// Version of the subject [default: the latest]
        #[arg(value_name = "VERSION")]
        number: Option<i32>,
        /// Print the schema with this id instead
        #[arg(long, conflicts_with_all = ["subject", "number"])]
        id: Option<i32>,
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        target: SchemaTarget,
    },
    /// Register a schema as the next version of a subject, unless the subject has it
    Register {
        /// Subject, such as orders-value
        subject: String,
        #[command(flatten)]
        file: SchemaFile,
        /// Ignore the order of properties, imports and options
        #[arg(long)]
        normalize: bool,
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        target: SchemaTarget,
    },
    /// Check whether a subject would accept a schema; the exit code is 1 if not
    Check {
        /// Subject, such as orders-value
        subject: String,
        #[command(flatten)]
        file: SchemaFile,
        #[command(flatten)]
        target: SchemaTarget,
    },
    /// Show the differences between two versions of a subject
    Diff {
        /// Subject, such as orders-value
        subject: String,
        /// The old version [default: the one before the new version]
        old: Option<i32>,
        /// The new version [default: the latest]
        new: Option<i32>,
        #[command(flatten)]
        target: SchemaTarget,
    },
    /// Show or set the compatibility level
    Compatibility {
        /// Subject [default: the global level]
        subject: Option<String>,
        /// NONE, BACKWARD, FORWARD or FULL, the last three also with _TRANSITIVE
        #[arg(long, value_name = "LEVEL")]
        set: Option<CompatibilityLevel>,
        #[command(flatten)]
        target: SchemaTarget,
    },
    /// Soft-delete a subject or one version; existing records stay readable
    Delete {
        /// Subject, such as orders-value
        subject: String,
        /// Delete only this version
        #[arg(value_name = "VERSION")]
        number: Option<i32>,
        /// Also delete permanently, which makes the records of these schemas unreadable
        #[arg(long)]
        permanent: bool,
        #[command(flatten)]
        target: SchemaTarget,
    },
}

#[derive(Serialize)]
struct VersionRow {
    subject: String,
    version: i32,
    id: i32,
    r#type: &'static str,
}

impl Row for VersionRow {
    const TITLES: &'static [&'static str] = &["SUBJECT", "VERSION", "ID", "TYPE"];

    fn cells(&self) -> Vec<String> {
        vec![
            output::printable(&self.subject),
            self.version.to_string(),
            self.id.to_string(),
            self.r#type.to_owned(),
        ]
    }
}

impl From<SubjectVersion> for VersionRow {
    fn from(found: SubjectVersion) -> Self {
        Self {
            subject: found.subject,
            version: found.version,
            id: found.id,
            r#type: found.definition.schema_type.name(),
        }
    }
}

impl SchemaTarget {
    fn client(&self) -> anyhow::Result<RegistryClient> {
        self.access.client(&self.files)
    }
}

pub(crate) fn run(arguments: &SchemaArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        SchemaCommand::List { subject, output, target } => {
            list(&target.client()?, subject.as_deref(), output.format)?
        }
        SchemaCommand::Get { id: Some(id), output, target, .. } => {
            let definition = target.client()?.definition(*id)?;
            let mut details = serde_json::to_value(&definition)?;
            details["id"] = (*id).into();
            print(&definition, &details, output.format)?;
        }
        SchemaCommand::Get { subject, number, output, target, .. } => {
            let version = number.map_or(Version::Latest, Version::Number);
            let found = target.client()?.version(subject.as_deref().unwrap_or_default(), version, false)?;
            print(&found.definition, &found, output.format)?;
        }
        SchemaCommand::Register { subject, file, normalize, output, target } => {
            let client = target.client()?;
            let definition = file.read()?;
            client.register(subject, &definition, *normalize)?;
            output::print(
                &[VersionRow::from(client.lookup(subject, &definition, *normalize)?)],
                output.format,
            )?;
        }
        SchemaCommand::Check { subject, file, target } => {
            let reasons = target.client()?.check(subject, &file.read()?)?;
            let lines: String =
                reasons.iter().map(|reason| format!("  {}\n", output::printable(reason))).collect();
            output::write(&format!(
                "{}\n{lines}",
                if reasons.is_empty() { "compatible" } else { "incompatible" }
            ))?;
            return Ok(if reasons.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        SchemaCommand::Diff { subject, old, new, target } => diff(&target.client()?, subject, *old, *new)?,
        SchemaCommand::Compatibility { subject, set, target } => {
            let client = target.client()?;
            let subject = subject.as_deref();
            set.iter().try_for_each(|level| client.set_compatibility(subject, *level))?;
            output::write(&format!("{}\n", client.compatibility(subject)?.name()))?;
        }
        SchemaCommand::Delete { subject, number, permanent, target } => {
            delete(&target.client()?, subject, *number, *permanent)?
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn list(client: &RegistryClient, subject: Option<&str>, format: OutputFormat) -> anyhow::Result<()> {
    let versions: Result<Vec<SubjectVersion>, _> = match subject {
        Some(subject) => client
            .versions(subject, false)?
            .into_iter()
            .map(|number| client.version(subject, Version::Number(number), false))
            .collect(),
        None => client
            .subjects(false)?
            .iter()
            .map(|subject| client.version(subject, Version::Latest, false))
            .collect(),
    };
    output::print(&Vec::from_iter(versions?.into_iter().map(VersionRow::from)), format)
}

/// Returns a schema's text with indentation and without control characters.
fn readable(definition: &SchemaDefinition) -> String {
    let text = Json::parse(definition.schema.as_bytes())
        .map_or_else(|_| definition.schema.clone(), |json| format!("{json:#}"));
    text.lines().map(|line| output::printable(line) + "\n").collect()
}

fn print(
    definition: &SchemaDefinition,
    details: &impl Serialize,
    format: OutputFormat,
) -> anyhow::Result<()> {
    output::write(&match format {
        OutputFormat::Table => readable(definition),
        OutputFormat::Json => serde_json::to_string_pretty(details)? + "\n",
        OutputFormat::Jsonl => serde_json::to_string(details)? + "\n",
        OutputFormat::Csv | OutputFormat::CsvExact => {
            anyhow::bail!("a schema has no rows for CSV; use -o json")
        }
    })
}

fn diff(client: &RegistryClient, subject: &str, old: Option<i32>, new: Option<i32>) -> anyhow::Result<()> {
    let new = client.version(subject, new.map_or(Version::Latest, Version::Number), true)?;
    let previous = client.versions(subject, false)?.into_iter().filter(|number| *number < new.version).max();
    let old = old
        .or(previous)
        .with_context(|| format!("subject {subject} has no version before {}", new.version))?;
    let old = client.version(subject, Version::Number(old), true)?;
    let [before, after] = [&old, &new].map(|found| {
        let references = found.definition.references.iter();
        let references = references.map(|used| {
            output::printable(&format!("reference {}={}:{}", used.name, used.subject, used.version)) + "\n"
        });
        references.collect::<String>() + &readable(&found.definition)
    });
    let [from, to] =
        [&old, &new].map(|found| format!("{} version {}", output::printable(subject), found.version));
    output::write(&TextDiff::from_lines(&before, &after).unified_diff().header(&from, &to).to_string())
}

fn delete(
    client: &RegistryClient,
    subject: &str,
    number: Option<i32>,
    is_permanent: bool,
) -> anyhow::Result<()> {
    ensure!(number.is_none_or(|number| number > 0), "the version must be at least 1");
    let version = number.map(Version::Number);
    let deleted = match client.delete(subject, version, false) {
        // The versions may have been soft-deleted earlier.
        Ok(_) | Err(RegistryError::Rejected { code: 40_404 | 40_406, .. }) if is_permanent => {
            client.delete(subject, version, true)?
        }
        deleted => deleted?,
    };
    let count = output::counted(deleted.len() as u64, "version");
    eprintln!(
        "{} {count} of subject {}",
        if is_permanent { "permanently deleted" } else { "soft-deleted" },
        output::printable(subject)
    );
    Ok(())
}
