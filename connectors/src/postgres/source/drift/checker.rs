//! Runs the checks of the tables in the background, on a connection of their own.
//!
//! Each check first keeps the guards of the start in force: it sets replica identities, and adds new tables to a
//! `filtered` publication.

use std::sync::Arc;
use std::time::Duration;

use sqlx::PgConnection;
use tidemill_connect_api::ConnectorError;
use tokio::task::JoinHandle;

use super::observation::{Observation, PreviousCheck, observe};
use super::tracker::DriftTracker;
use crate::postgres::connection::{DescribedError, ErrorClass, catalog_failure, execute, is_undefined_name};
use crate::postgres::source::config::options::{AutocreateMode, SourceOptions};
use crate::postgres::source::replication::connection::PARAMETERS;
use crate::postgres::source::replication::{publication, replica_identity};
use crate::postgres::source::start_plan::TaskStart;

/// The longest pause between checks, unless they are slow.
const INTERVAL: Duration = Duration::from_secs(5);
/// Each pause is at least this many times as long as the check before it.
const PAUSE_FACTOR: u32 = 10;
/// Temporary errors are reported once they have lasted this long.
const MAX_SILENCE: Duration = Duration::from_secs(60);
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// The pause after a failed check, which has cost a connection.
const FAILURE_PAUSE: Duration = Duration::from_secs(2);

type CheckOutcome = Result<(PgConnection, Observation), sqlx::Error>;

/// The schedule of checks.
pub(crate) struct DriftChecker {
    options: Arc<SourceOptions>,
    connection: Option<PgConnection>,
    /// The running check, and its monotonic start time.
    running: Option<(JoinHandle<CheckOutcome>, Duration)>,
    /// An observation that is ahead of the stream.
    waiting: Option<Observation>,
    /// The monotonic times from which the next check may start, and at which it is due.
    earliest: Duration,
    due: Duration,
    /// The monotonic time of the first failure since the last successful check.
    failing_since: Option<Duration>,
    /// Why the last check has failed, unless that is temporary.
    pub(super) error: Option<String>,
    /// The monotonic time before which no repair starts its snapshot, because one has failed.
    pub(super) retry_at: Duration,
}

impl DriftChecker {
    pub(crate) fn new(options: &Arc<SourceOptions>) -> Self {
        Self {
            options: Arc::clone(options),
            connection: None,
            running: None,
            waiting: None,
            earliest: Duration::ZERO,
            due: Duration::ZERO,
            failing_since: None,
            error: None,
            retry_at: Duration::ZERO,
        }
    }

    /// Observes the tables before a start that has nothing to compare them with, or that takes a new snapshot.
    pub(crate) async fn first_observation(
        &mut self,
        tracker: &DriftTracker,
        start: &TaskStart,
    ) -> Result<Option<Observation>, ConnectorError> {
        if !self.options.snapshot.mode.has_changes || (tracker.known().server.is_some() && !start.has_gap) {
            return Ok(None);
        }
        let observed = async {
            let mut connection = connect(&self.options).await?;
            let observation = observe(&mut connection, &self.options, &PreviousCheck::default()).await?;
            self.connection = Some(connection);
            Ok(Some(observation))
        };
        observed.await.map_err(|error| catalog_failure("read the definitions of the tables", error))
    }

    /// Returns whether a check is running or waits for the stream.
    pub(crate) fn is_busy(&self) -> bool {
        self.running.is_some() || self.waiting.is_some()
    }

    /// Asks for a check as soon as one may start.
    pub(super) fn hurry(&mut self) {
        self.due = Duration::ZERO;
    }

    /// Starts a check if one is due. Returns an observation once the stream has reached `lsn` beyond it.
    pub(super) async fn poll(
        &mut self,
        tracker: &DriftTracker,
        lsn: u64,
        now: Duration,
    ) -> Option<Observation> {
        if let Some((check, began)) = self.running.take_if(|(check, _)| check.is_finished()) {
            self.earliest = now + ((now - began).min(INTERVAL) * PAUSE_FACTOR).max(MIN_PAUSE);
            self.finish(check.await.unwrap_or(Err(sqlx::Error::WorkerCrashed)), now);
        }
        if !self.is_busy() && now >= self.due.max(self.earliest) {
            self.due = now + INTERVAL.min(self.options.status_interval);
            let check = check(Arc::clone(&self.options), self.connection.take(), tracker.known());
            self.running = Some((tokio::spawn(check), now));
        }
        self.waiting.take_if(|observation| lsn >= observation.lsn)
    }

    fn finish(&mut self, outcome: CheckOutcome, now: Duration) {
        match outcome {
            Ok((connection, observation)) => {
                self.connection = Some(connection);
                self.waiting = Some(observation);
                self.error = None;
                self.failing_since = None;
            }
            Err(error) => {
                let is_temporary =
                    ErrorClass::of(&error) == ErrorClass::Transient || is_undefined_name(&error);
                let error = DescribedError(error).to_string();
                tracing::debug!("cannot check the tables: {error}");
                self.earliest = now + FAILURE_PAUSE;
                let has_lasted = now - *self.failing_since.get_or_insert(now) > MAX_SILENCE;
                self.error = (!is_temporary || has_lasted).then_some(error);
            }
        }
    }
}

async fn connect(options: &SourceOptions) -> Result<PgConnection, sqlx::Error> {
    options.server.connect(&options.application_name(), &PARAMETERS).await
}

async fn check(
    options: Arc<SourceOptions>,
    connection: Option<PgConnection>,
    known: PreviousCheck,
) -> CheckOutcome {
    let mut connection = match connection {
        Some(connection) => connection,
        None => connect(&options).await?,
    };
    if options.is_exact || options.publication.creation == AutocreateMode::Filtered {
        let withheld = replica_identity::complete(&mut connection, &options).await?;
        let updates = publication::updates(&mut connection, &options).await?;
        let has_rules_applied =
            updates.is_empty() || replica_identity::apply(&mut connection, &options).await.is_ok();
        for (table, sql) in updates.into_iter().filter(|_| has_rules_applied) {
            // The observation reports a table that is still missing.
            if !withheld.contains(&table)
                && let Err(error) = execute(&mut connection, sql).await
            {
                tracing::debug!(%table, "cannot update the publication: {error}");
            }
        }
    }
    let observation = observe(&mut connection, &options, &known).await?;
    Ok((connection, observation))
}
