//! The migration history, stored on the SQL server in the format of ksql-migrations.
//!
//! ```text
//! stream MIGRATION_EVENTS              start and end events, each written under its version and under CURRENT
//! table  MIGRATION_SCHEMA_VERSIONS     the latest event of each key
//! type   MIGRATION_EVENTS_LOCK         exists while an `apply` is running
//! ```

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};
use tidemill_environment::{Clock, SystemClock};

use super::project::{Migration, Project};
use super::service::MigrationClient;
use crate::arguments::Pair;
use crate::output::{Row, error_line, or_dash, printable};
use crate::timestamp;

/// The columns of an event, in the order of the fields of `Event`.
const COLUMNS: [&str; 8] =
    ["version", "name", "state", "checksum", "started_on", "completed_on", "previous", "error_reason"];
/// The key of the most recent event of any version.
const CURRENT: &str = "CURRENT";
const NO_VERSION: &str = "<none>";
const NO_ERROR: &str = "N/A";
const RUNNING: &str = "RUNNING";
const MIGRATED: &str = "MIGRATED";

/// Number of times the table is polled for a new event, with `PAUSE` between polls.
const MAX_POLLS: u32 = 600;
const PAUSE: Duration = Duration::from_millis(100);

/// A state change of a migration. Times are epoch milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Event {
    version: String,
    name: String,
    pub(super) state: String,
    checksum: String,
    started_on: String,
    completed_on: String,
    /// The previously applied version.
    previous: String,
    error_reason: String,
}

pub(super) struct History {
    service: MigrationClient,
    stream: String,
    table: String,
    lock: String,
}

impl History {
    /// Returns the history of a project.
    pub(super) fn of(project: &Project) -> Self {
        let name = |key: &str, default: &str| project.property(key).unwrap_or(default).to_owned();
        let stream = name("ksql.migrations.stream.name", "MIGRATION_EVENTS");
        Self {
            service: MigrationClient::of(project),
            lock: format!("{stream}_LOCK"),
            stream,
            table: name("ksql.migrations.table.name", "MIGRATION_SCHEMA_VERSIONS"),
        }
    }

    /// Creates the stream and the table.
    ///
    /// # Errors
    /// Fails if they already exist.
    pub(super) fn initialize(&self, project: &Project) -> anyhow::Result<()> {
        let Self { service, stream, table, .. } = self;
        let service_id = service.service_id()?;
        let topic = |key: &str, source: &str| {
            project.property(key).map_or_else(|| format!("{service_id}ksql_{source}"), str::to_owned)
        };
        let stream_topic = topic("ksql.migrations.stream.topic.name", stream);
        let table_topic = topic("ksql.migrations.table.topic.name", table);
        let replicas = project.property("ksql.migrations.topic.replicas").unwrap_or("1");
        let columns = COLUMNS.map(|column| format!("{column} STRING")).join(", ");
        let latest = COLUMNS.map(|column| format!("LATEST_BY_OFFSET({column}) AS {column}")).join(", ");
        let statements = format!(
            "SET 'auto.offset.reset' = 'earliest';
             CREATE STREAM {stream} (version_key STRING KEY, {columns})
               WITH (KAFKA_TOPIC='{stream_topic}', VALUE_FORMAT='JSON', PARTITIONS=1, REPLICAS={replicas});
             CREATE TABLE {table} WITH (KAFKA_TOPIC='{table_topic}')
               AS SELECT version_key, {latest} FROM {stream} GROUP BY version_key;"
        );
        service.execute(&statements, &[])
    }

    /// Deletes the table and the stream with their topics.
    pub(super) fn destroy(&self) -> anyhow::Result<()> {
        let Self { service, stream, table, lock } = self;
        let statements = format!(
            "DROP TABLE IF EXISTS {table} DELETE TOPIC; DROP STREAM IF EXISTS {stream} DELETE TOPIC;
             DROP TYPE IF EXISTS {lock};"
        );
        service.execute(&statements, &[])
    }

    /// Takes the migration lock by creating a type. Only one of several concurrent `CREATE TYPE` statements
    /// succeeds.
    ///
    /// # Errors
    /// Fails if another process holds the lock.
    pub(super) fn lock(&self) -> anyhow::Result<()> {
        // Report missing metadata before creating the lock, so that no lock is left behind.
        self.event(CURRENT)?;
        let Self { service, lock, .. } = self;
        service.execute(&format!("CREATE TYPE {lock} AS BOOLEAN;"), &[]).with_context(|| {
            format!(
                "cannot lock the migration history: another `apply` may be running; if it was killed, \
                 `DROP TYPE {lock};` releases the lock"
            )
        })
    }

    /// Releases the migration lock.
    pub(super) fn unlock(&self) -> anyhow::Result<()> {
        self.service.execute(&format!("DROP TYPE {};", self.lock), &[])
    }

    /// Returns the last event of a version.
    pub(super) fn event(&self, key: &str) -> anyhow::Result<Option<Event>> {
        let columns = COLUMNS.join(", ");
        let query = format!("SELECT {columns} FROM {} WHERE version_key = '{key}';", self.table);
        let unreadable = || format!("cannot read {}, which `initialize-metadata` creates", self.table);
        let row = self.service.rows(&query).with_context(unreadable)?.pop();
        row.map(serde_json::from_value).transpose().with_context(unreadable)
    }

    /// Returns the version that was applied last.
    pub(super) fn last_version(&self) -> anyhow::Result<Option<u32>> {
        let Some(current) = self.event(CURRENT)? else { return Ok(None) };
        let version = if current.state == MIGRATED { current.version } else { current.previous };
        Ok(version.parse().ok())
    }

    /// Checks that the file of each applied version exists and has its recorded checksum.
    ///
    /// # Errors
    /// Fails for the newest version that is missing or changed.
    pub(super) fn validate(&self, migrations: &[Migration]) -> anyhow::Result<()> {
        let mut next = self.last_version()?;
        while let Some(version) = next {
            let event = self.event(&version.to_string())?;
            let event =
                event.with_context(|| format!("version {version} was applied, but has no metadata"))?;
            ensure!(
                event.state == MIGRATED,
                "version {version} was applied, but its state is {}",
                event.state
            );
            let migration = migrations.iter().find(|migration| migration.version == version);
            let migration = migration
                .with_context(|| format!("version {version} was applied, but its file is missing"))?;
            let checksum = migration.checksum()?;
            let path = migration.path.display();
            ensure!(
                checksum == event.checksum,
                "{path} was changed after it was applied: its checksum was {}, and is {checksum}",
                event.checksum
            );
            next = event.previous.parse().ok().filter(|previous: &u32| *previous < version);
        }
        Ok(())
    }

    /// Executes a migration and records its outcome.
    ///
    /// # Errors
    /// Fails if the server rejects a statement. Earlier statements of the file may have been executed.
    pub(super) fn apply(&self, migration: &Migration, variables: &[Pair]) -> anyhow::Result<()> {
        let clock = SystemClock::new();
        let now = || clock.now().wall_ms.to_string();
        let previous = self.last_version()?.map_or_else(|| NO_VERSION.to_owned(), |last| last.to_string());
        let begun = Event {
            state: RUNNING.to_owned(),
            checksum: migration.checksum()?,
            started_on: now(),
            previous,
            error_reason: NO_ERROR.to_owned(),
            ..Event::pending(migration)
        };
        self.record(&begun)?;
        let executed = self.service.execute(&migration.text()?, variables);
        let (state, error_reason) = match &executed {
            Ok(()) => (MIGRATED, begun.error_reason.clone()),
            Err(error) => ("ERROR", error_line(error)),
        };
        let ended = Event { state: state.to_owned(), completed_on: now(), error_reason, ..begun };
        let recorded = self.record(&ended);
        // The migration's error takes precedence over a failure to record it.
        executed.with_context(|| format!("version {} failed", migration.version))?;
        recorded
    }

    /// Writes an event, and waits until the table has it.
    fn record(&self, event: &Event) -> anyhow::Result<()> {
        let columns = COLUMNS.join(", ");
        let quoted = event.values().map(|value| format!("'{}'", value.replace('\'', "''"))).join(", ");
        let insert = |key: &str| {
            format!("INSERT INTO {} (version_key, {columns}) VALUES ('{key}', {quoted});", self.stream)
        };
        self.service.execute(&(insert(CURRENT) + &insert(&event.version)), &[])?;
        for _ in 0..MAX_POLLS {
            // A newly created table may not be queryable yet.
            if self.event(&event.version).is_ok_and(|found| found.as_ref() == Some(event)) {
                return Ok(());
            }
            std::thread::sleep(PAUSE);
        }
        bail!(
            "timed out waiting for table {} to reflect the event in {} for version {}",
            self.table,
            self.stream,
            event.version
        )
    }
}

impl Event {
    /// Returns the event shown for a migration that has not been applied.
    pub(super) fn pending(migration: &Migration) -> Self {
        let version = migration.version.to_string();
        let name = migration.name.clone();
        Self { version, name, state: "PENDING".to_owned(), ..Self::default() }
    }

    fn values(&self) -> [&str; COLUMNS.len()] {
        let Self { version, name, state, checksum, .. } = self;
        let Self { started_on, completed_on, previous, error_reason, .. } = self;
        [version, name, state, checksum, started_on, completed_on, previous, error_reason]
    }
}

impl Row for Event {
    const TITLES: &'static [&'static str] =
        &["VERSION", "NAME", "STATE", "PREVIOUS", "STARTED", "COMPLETED", "ERROR"];

    fn cells(&self) -> Vec<String> {
        let time = |text: &str| or_dash(text.parse().ok().map(timestamp::format));
        vec![
            self.version.clone(),
            printable(&self.name),
            self.state.clone(),
            self.previous.clone(),
            time(&self.started_on),
            time(&self.completed_on),
            printable(&self.error_reason),
        ]
    }
}
