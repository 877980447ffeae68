//! `tidemill sql migrate`: applies numbered SQL files, each once. Files and metadata are compatible with
//! ksql-migrations.

mod history;
mod project;
mod service;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};

use self::history::{Event, History};
use self::project::{CONFIG_FILE, Migration, Project};
use crate::arguments::{Output, Pair, pair};
use crate::output;

/// Arguments of `tidemill sql migrate`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct MigrateArguments {
    /// Project configuration file, which sets the server URL; the migrations directory is next to it
    #[arg(short, long, global = true, default_value = CONFIG_FILE, value_name = "FILE")]
    config_file: PathBuf,
    #[command(subcommand)]
    command: MigrateCommand,
}

#[derive(Debug, Subcommand)]
enum MigrateCommand {
    /// Create a migrations project
    NewProject {
        /// Project directory
        folder: PathBuf,
        /// URL of a Tidemill or ksqlDB server
        server_url: String,
    },
    /// Create the stream and the table that record applied migrations
    InitializeMetadata,
    /// Create an empty migration file
    Create(Create),
    /// Apply migrations that are newer than the current version
    Apply(Apply),
    /// Show the state of each migration
    Info {
        #[command(flatten)]
        output: Output,
    },
    /// Check that no file was changed after it was applied
    Validate,
    /// Delete the metadata stream and table, and their topics
    DestroyMetadata,
}

#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
struct Create {
    /// Short description, used in the file name
    description: String,
    /// Version of the migration [default: the next version]
    #[arg(short, long, value_name = "VERSION")]
    version: Option<u32>,
}

#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
struct Apply {
    #[command(flatten)]
    selection: Selection,
    /// Only show what would be applied
    #[arg(long)]
    dry_run: bool,
    /// Define a variable, referenced as ${KEY} in the files
    #[arg(short = 'd', long = "define", value_name = "KEY=VALUE", value_parser = pair)]
    variables: Vec<Pair>,
    /// Properties file with HTTP headers to send with each request
    #[arg(long, value_name = "FILE")]
    headers: Option<PathBuf>,
}

/// Selects the migrations to apply.
#[derive(Debug, Clone, Copy, Default, Args)]
#[group(required = true, multiple = false)]
struct Selection {
    /// Apply all pending migrations
    #[arg(short, long)]
    all: bool,
    /// Apply the next pending migration
    #[arg(short, long)]
    next: bool,
    /// Apply pending migrations up to and including this version
    #[arg(short, long, value_name = "VERSION")]
    until: Option<u32>,
    /// Apply only this version
    #[arg(short, long, value_name = "VERSION")]
    version: Option<u32>,
}

pub(crate) fn run(arguments: &MigrateArguments) -> anyhow::Result<ExitCode> {
    let open = || Project::open(&arguments.config_file);
    match &arguments.command {
        MigrateCommand::NewProject { folder, server_url } => {
            Project::create(folder, server_url)?;
            eprintln!("created {}", folder.display());
        }
        MigrateCommand::InitializeMetadata => {
            let project = open()?;
            History::of(&project).initialize(&project)?;
            eprintln!("created the metadata stream and table");
        }
        MigrateCommand::Create(create) => {
            let path = open()?.add(create.version, &create.description)?;
            eprintln!("created {}", path.display());
        }
        MigrateCommand::Apply(apply) => apply.run(open()?)?,
        MigrateCommand::Info { output } => info(&open()?, *output)?,
        MigrateCommand::Validate => {
            let project = open()?;
            History::of(&project).validate(&project.migrations()?)?;
            eprintln!("all applied migrations are unchanged");
        }
        MigrateCommand::DestroyMetadata => {
            History::of(&open()?).destroy()?;
            eprintln!("deleted the metadata stream and table");
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn info(project: &Project, output: Output) -> anyhow::Result<()> {
    let history = History::of(project);
    let last = output::or_dash(history.last_version()?);
    eprintln!("Current migration version: {last}");
    let mut events = Vec::new();
    for migration in project.migrations()? {
        let event = history.event(&migration.version.to_string())?;
        events.push(event.unwrap_or_else(|| Event::pending(&migration)));
    }
    output::print(&events, output.format)
}

impl Apply {
    fn run(&self, mut project: Project) -> anyhow::Result<()> {
        if let Some(file) = &self.headers {
            project.add_headers(file)?;
        }
        let history = History::of(&project);
        if self.dry_run {
            return self.apply(&project, &history);
        }
        history.lock()?;
        let applied = self.apply(&project, &history);
        // Release the lock even if a migration failed.
        applied.and(history.unlock())
    }

    fn apply(&self, project: &Project, history: &History) -> anyhow::Result<()> {
        let migrations = project.migrations()?;
        history.validate(&migrations)?;
        let chosen = self.selection.choose(migrations, history.last_version()?)?;
        if chosen.is_empty() {
            eprintln!("no migrations to apply");
        }
        for migration in &chosen {
            let Migration { version, name, .. } = migration;
            if self.dry_run {
                output::write(&format!("-- {version}: {name}\n{}\n", migration.text()?))?;
            } else {
                history.apply(migration, &self.variables)?;
                eprintln!("applied {version}: {name}");
            }
        }
        Ok(())
    }
}

impl Selection {
    /// Returns the selected migrations, which are all newer than version `last`.
    fn choose(self, migrations: Vec<Migration>, last: Option<u32>) -> anyhow::Result<Vec<Migration>> {
        let last = last.unwrap_or_default();
        let mut new = migrations.into_iter().filter(|migration| migration.version > last);
        Ok(match self {
            Self { all: true, .. } => new.collect(),
            Self { next: true, .. } => new.take(1).collect(),
            Self { until: Some(until), .. } => new.filter(|migration| migration.version <= until).collect(),
            Self { version: Some(version), .. } => {
                ensure!(version > last, "version {version} is not newer than the current version {last}");
                let found = new.find(|migration| migration.version == version);
                vec![found.with_context(|| format!("there is no migration with version {version}"))?]
            }
            Self { .. } => Vec::new(),
        })
    }
}
