//! Chooses the epoch at which a query reads a view, and waits for it.
//!
//! * A read sees the latest complete epoch. A view has none until its backfill has ended.
//! * A query over several views of one source reads them at the position that `alignment` has chosen.
//! * The new query of a replaced view is read only once it is not behind the old one.
//! * `tidemill.read.min.lsn` and `tidemill.read.your.writes` make a read wait for a later epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::Properties;
use tidemill_cuts::{SourceMarks, TopicCut, application_cut_topic};
use tidemill_environment::{Clock, SystemClock};
use tidemill_sql_ksql::engine::{QueryError, STORE, TableState};
use tidemill_sql_standard::Offsets;
use tidemill_streams::{Application, EpochStatus, StoreSnapshot};
use tokio::task::block_in_place;

use super::table_rows::PullQueries;
use crate::server::persistent::running_query::RunningQuery;
use crate::server::persistent::topic_offsets::ends;
use crate::server::persistent::unread::has_read;
use crate::server::request::Request;

/// The property of a query with the positions at which it reads its views, as JSON. It is forwarded to other servers.
pub(super) const POSITIONS: &str = "ksql.query.pull.positions";
/// The property of the scan of a view with the description of the rows that it needs. It is forwarded too.
pub(crate) const SEEK: &str = "ksql.query.pull.seek";
pub(crate) const MIN_LSN: &str = "tidemill.read.min.lsn";
const READ_YOUR_WRITES: &str = "tidemill.read.your.writes";
const TIMEOUT: &str = "tidemill.read.timeout.ms";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// A read pauses for a tenth of the time that it has waited, so that many waiting reads do not slow their views down.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(100);

/// The snapshots that one query has chosen, by the name of their view, so that it reads each view at one epoch.
pub(crate) type ChosenSnapshots = Mutex<BTreeMap<Arc<str>, Arc<StoreSnapshot>>>;

/// The read settings of a query: its minimum source positions and its timeout.
pub(super) struct EpochDemands {
    positions: SourceMarks,
    pub(super) min_lsn: Option<u64>,
    pub(super) reads_own_writes: bool,
    timeout: Duration,
    clock: SystemClock,
    began: Duration,
}

/// Parses the value of [`MIN_LSN`], such as `16/B374D848`.
pub(crate) fn parse_lsn(text: &str) -> Result<u64, QueryError> {
    let half = |digits: &str| u32::from_str_radix(digits, 16).ok().map(u64::from);
    let lsn = text.trim().split_once('/').and_then(|(high, low)| Some(half(high)? << 32 | half(low)?));
    lsn.ok_or_else(|| QueryError::InvalidLsn { key: MIN_LSN, text: text.to_owned() })
}

fn lsn_text(lsn: u64) -> String {
    format!("{:X}/{:X}", lsn >> 32, lsn as u32)
}

impl EpochDemands {
    pub(super) fn of(properties: &Properties) -> Result<Self, QueryError> {
        let given =
            |name: &str| properties.get(name).map(|value| value.trim()).filter(|value| !value.is_empty());
        let clock = SystemClock::new();
        Ok(Self {
            positions: given(POSITIONS).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default(),
            min_lsn: given(MIN_LSN).map(parse_lsn).transpose()?,
            reads_own_writes: given(READ_YOUR_WRITES).is_some_and(|value| value.eq_ignore_ascii_case("true")),
            timeout: given(TIMEOUT)
                .and_then(|millis| millis.parse().ok())
                .map_or(DEFAULT_TIMEOUT, Duration::from_millis),
            began: clock.now().monotonic,
            clock,
        })
    }

    /// Returns the positions that concern a view with these sources.
    fn positions_for(&self, sources: &SourceMarks) -> SourceMarks {
        let mut positions = self.positions.clone();
        positions.retain(|source, _| sources.len() == 1 && sources.contains_key(source));
        positions
    }

    /// Returns whether a state includes the demanded LSN, and can be matched with the chosen positions. The state of a view
    /// that has just started may not name its source.
    fn accepts(&self, sources: &SourceMarks, follows_source: bool) -> bool {
        if follows_source && sources.is_empty() {
            return self.min_lsn.is_none() && self.positions.is_empty();
        }
        self.min_lsn.is_none_or(|lsn| sources.values().all(|mark| mark.position >= lsn))
    }

    /// Pauses before the next attempt, and returns whether there is time for one.
    pub(super) fn pause(&self, request: &Request) -> bool {
        let waited = self.clock.now().monotonic - self.began;
        if waited >= self.timeout || request.must_not_wait || request.is_abandoned() {
            return false;
        }
        block_in_place(|| std::thread::sleep((waited / 10).clamp(MIN_PAUSE, MAX_PAUSE)));
        true
    }
}

/// The read of one view.
pub(super) struct ViewRead<'a> {
    queries: &'a PullQueries,
    view: &'a RunningQuery,
    request: &'a Request,
    demands: EpochDemands,
}

impl<'a> ViewRead<'a> {
    /// Returns `None` unless a query maintains a view in epochs.
    pub(super) fn of(
        queries: &'a PullQueries,
        view: &'a RunningQuery,
        properties: &Properties,
        request: &'a Request,
    ) -> Result<Option<Self>, QueryError> {
        let sink = &view.started.query.sink;
        let demands = EpochDemands::of(properties)?;
        if view.started.runs_in_epochs() {
            return Ok(Some(Self { queries, view, request, demands }));
        }
        if sink.is_view() && (demands.min_lsn.is_some() || demands.reads_own_writes) {
            return Err(QueryError::CannotWait { name: sink.name.to_string() });
        }
        Ok(None)
    }

    fn name(&self) -> &Arc<str> {
        &self.view.started.query.sink.name
    }

    fn late(&self, is_backfilling: bool, status: Option<&EpochStatus>) -> QueryError {
        let name = self.name().to_string();
        let cause = status.and_then(|status| status.warnings.last()).map(|warning| format!(" ({warning})"));
        let cause = cause.or_else(|| self.missing_lsn(status?)).unwrap_or_default();
        if is_backfilling {
            QueryError::Backfilling { name, cause }
        } else {
            QueryError::EpochTimeout { name, timeout_ms: self.demands.timeout.as_millis(), cause }
        }
    }

    /// Describes the position of a view that is before the demanded LSN.
    fn missing_lsn(&self, status: &EpochStatus) -> Option<String> {
        let reached = status.sources.as_ref()?.values().map(|mark| mark.position).min()?;
        let demanded = self.demands.min_lsn.filter(|demanded| *demanded > reached)?;
        Some(format!(" (it is at {}, and {MIN_LSN} is {})", lsn_text(reached), lsn_text(demanded)))
    }

    /// Returns the state that this server has of the view.
    pub(super) fn local_state(&self, application: &Application) -> Result<TableState, QueryError> {
        if let Some(chosen) = self.request.snapshots.lock().get(self.name()) {
            return Ok(self.state_at(chosen));
        }
        let mut input_ends = None;
        while !application.open_partitions(STORE).is_empty() {
            let ends = match &input_ends {
                Some(ends) => ends,
                None => input_ends.insert(self.required_offsets(self.view)?),
            };
            let status = application.epoch_status();
            let sources = status.as_ref().and_then(|status| status.sources.as_ref());
            if let Some((status, sources)) = status.as_ref().zip(sources)
                && self.demands.accepts(sources, status.follows_source)
                && has_reached(status, ends)
                && let Some(snapshot) = application.snapshot(&self.demands.positions_for(sources))
            {
                self.note_problems(status, sources);
                let mut chosen = self.request.snapshots.lock();
                return Ok(self.state_at(chosen.entry(Arc::clone(self.name())).or_insert(snapshot)));
            }
            if !self.demands.pause(self.request) {
                return Err(self.late(sources.is_none(), status.as_ref()));
            }
        }
        Ok(TableState::Absent)
    }

    fn state_at(&self, snapshot: &Arc<StoreSnapshot>) -> TableState {
        TableState::Snapshot {
            snapshot: Arc::clone(snapshot),
            seek: self.request.properties.get(SEEK).cloned(),
        }
    }

    fn note_problems(&self, status: &EpochStatus, sources: &SourceMarks) {
        for warning in &status.warnings {
            self.request.inherited.note(&format!("in the query that maintains `{}`, {warning}", self.name()));
        }
        self.note_ignored_lsn(sources);
    }

    fn note_ignored_lsn(&self, sources: &SourceMarks) {
        if self.demands.min_lsn.is_some() && sources.is_empty() {
            let name = self.name();
            self.request.inherited.note(&format!(
                "{MIN_LSN} has no effect on `{name}`, which follows the cuts of no connector"
            ));
        }
    }

    /// Returns the offsets that a view must have read before the query reads it.
    fn required_offsets(&self, view: &RunningQuery) -> Result<Offsets, QueryError> {
        let mut offsets = self.takeover_offsets(view)?;
        offsets.extend(self.input_ends(view)?);
        Ok(offsets)
    }

    /// Waits until the query that a view's query replaces has closed, and returns the offsets that it may have shown.
    fn takeover_offsets(&self, view: &RunningQuery) -> Result<Offsets, QueryError> {
        let mut known = view.takeover.known_offsets(&view.started);
        loop {
            if let Some(offsets) = known {
                return Ok(offsets);
            }
            if !self.demands.pause(self.request) {
                return Err(QueryError::CuttingOver { name: view.started.query.sink.name.to_string() });
            }
            known = block_in_place(|| view.takeover.advance(&self.queries.context, &view.started))?;
        }
    }

    /// Returns the offsets that a view must have read to include all writes so far, if the query demands that. The views that
    /// it reads must have them first.
    fn input_ends(&self, view: &RunningQuery) -> Result<Offsets, QueryError> {
        if !self.demands.reads_own_writes {
            return Ok(Offsets::new());
        }
        if self.request.must_not_wait {
            return Err(self.late(false, None));
        }
        let plan = &view.started.query.plan;
        for source in plan.sources().into_iter().filter(|source| source.is_view()) {
            match self.queries.view_in_epochs(&source.name, self.request)? {
                Some(upstream) => self.await_inputs(&upstream)?,
                None => return Err(QueryError::CannotWait { name: source.name.to_string() }),
            }
        }
        Ok(block_in_place(|| ends(&self.queries.context.admin, &plan.topics()))?)
    }

    /// Waits until the view, on any server, has read the required offsets.
    pub(super) fn await_own_inputs(&self) -> Result<(), QueryError> {
        self.await_inputs(self.view)
    }

    fn await_inputs(&self, view: &RunningQuery) -> Result<(), QueryError> {
        let ends = self.required_offsets(view)?;
        let has_committed = || match view.epoch_status() {
            Some(status) => has_reached(&status, &ends),
            None => has_read(&self.queries.context, view.application_id(), &ends).unwrap_or(false),
        };
        while !ends.is_empty() && !block_in_place(has_committed) {
            if !self.demands.pause(self.request) {
                return Err(self.late(false, None));
            }
        }
        Ok(())
    }

    /// Returns the end offset of each partition at the epoch to read, for a view whose rows are only in its topic.
    pub(super) fn topic_ends(&self) -> Result<TopicCut, QueryError> {
        self.await_own_inputs()?;
        let follower = &self.queries.context.cuts;
        let ticket = follower.request_sync();
        let cut_topic = application_cut_topic(self.view.application_id());
        let topic = &*self.view.started.query.sink.topic.name;
        loop {
            let history = follower.history();
            let latest = history.settled(&cut_topic, topic).next();
            let is_current = history.latest(&cut_topic, topic).is_some_and(|part| part.is_settled);
            if let Some(latest) = latest.filter(|_| follower.is_synced(ticket))
                && self.demands.accepts(&latest.sources, history.has_sources(&cut_topic))
                && (is_current || !self.demands.reads_own_writes)
            {
                let wanted = self.demands.positions_for(&latest.sources);
                if let Some(cut) = history.settled(&cut_topic, topic).find(|cut| cut.has_positions(&wanted)) {
                    self.note_ignored_lsn(&cut.sources);
                    return Ok(cut.topics[topic].clone());
                }
            }
            let is_backfilling = latest.is_none();
            drop(history);
            if !self.demands.pause(self.request) {
                let status = self.view.application().ok().and_then(Application::epoch_status);
                return Err(self.late(is_backfilling, status.as_ref()));
            }
        }
    }
}

/// Returns whether the latest epoch of a view has all records before these offsets.
fn has_reached(status: &EpochStatus, offsets: &Offsets) -> bool {
    offsets.iter().all(|(partition, end)| status.read_offsets.get(partition).copied().unwrap_or(0) >= *end)
}

/// Returns the application of a view whose store is on this server.
pub(super) fn local_application(view: &RunningQuery) -> Option<&Application> {
    let (_, application) = view.kept().ok()??;
    application.epoch_status().map(|_| application)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_lsn_has_two_hexadecimal_halves() {
        assert_eq!(
            ["16/B374D848", "0/0", "16", "1/100000000"].map(|text| parse_lsn(text).ok()),
            [Some(0x16_B374_D848), Some(0), None, None]
        );
    }
}
