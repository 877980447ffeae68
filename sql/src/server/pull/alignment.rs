//! Chooses one state of a source for all the views that a query reads.
//!
//! The position of that state is not before the latest epoch of any of the views, so successive queries never go back in time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_cuts::{SourceMarks, application_cut_topic};
use tidemill_sql_ksql::engine::QueryError;
use tidemill_sql_standard::StandardQuery;
use tidemill_sql_views::View;

use super::epochs::{EpochDemands, POSITIONS, ViewRead, local_application};
use super::table_rows::PullQueries;
use crate::server::persistent::running_query::RunningQuery;
use crate::server::request::Request;

impl PullQueries {
    /// Returns the states at which a view can be read, latest first.
    fn readable_states(&self, view: &RunningQuery, demands: &EpochDemands) -> Vec<SourceMarks> {
        let follows_source;
        let mut states: Vec<SourceMarks>;
        if let Some(application) = local_application(view) {
            follows_source = application.epoch_status().is_none_or(|status| status.follows_source);
            states = application.recent_epochs();
        } else {
            let cut_topic = application_cut_topic(view.application_id());
            let history = self.context.cuts.history();
            follows_source = history.has_sources(&cut_topic);
            let topic = &view.started.query.sink.topic.name;
            // The view may have committed the required offsets in a part of an epoch, which its earlier states lack.
            let has_required_offsets = demands.reads_own_writes || view.started.replacement.is_some();
            if has_required_offsets && history.latest(&cut_topic, topic).is_some_and(|part| !part.is_settled)
            {
                return Vec::new();
            }
            states = history.settled(&cut_topic, topic).map(|cut| cut.sources.clone()).collect();
        }
        // The state that a view has restored does not name its source.
        states.retain(|sources| !(follows_source && sources.is_empty()));
        states
    }

    /// Keeps the chosen epochs of the views on this server, whose scans may start much later.
    fn hold_snapshots(&self, views: &[Arc<RunningQuery>], request: &Request) -> Result<(), QueryError> {
        let properties = self.commands.properties(&request.properties);
        for view in views {
            if let Some(application) = local_application(view)
                && let Some(read) = ViewRead::of(self, view, &properties, request)?
            {
                read.local_state(application)?;
            }
        }
        Ok(())
    }

    /// Returns whether a view changes only with the position of the connector that writes this cut topic.
    fn follows_only(&self, view: &RunningQuery, cut_topic: &str) -> bool {
        let session = self.commands.current();
        let history = self.context.cuts.history();
        let mut unvisited = vec![&view.started.query.sink];
        let mut visited = BTreeSet::new();
        while let Some(source) = unvisited.pop() {
            let query = session.serving_query(&source.name).map(|(_, started)| started);
            let view =
                query.filter(|query| query.runs_in_epochs()).and_then(|query| View::of(&query.query.plan));
            match view {
                Some(view) if view.has_time_filter() => return false,
                Some(view) => {
                    let inputs = view.sources.values().map(Arc::as_ref);
                    unvisited.extend(inputs.filter(|input| visited.insert(&input.name)));
                }
                None if history.latest(cut_topic, &source.topic.name).is_none() => return false,
                None => {}
            }
        }
        true
    }

    /// Warns of the remote views whose epochs no position identifies. `states` has those of each view, latest first.
    fn warn_of_unaligned_scans(
        &self,
        views: &[Arc<RunningQuery>],
        states: &[Vec<SourceMarks>],
        request: &Request,
    ) {
        for (view, states) in views.iter().zip(states).filter(|(view, _)| local_application(view).is_none()) {
            let cut_topic = states.first().and_then(|latest| latest.keys().next());
            if !cut_topic.is_some_and(|cut_topic| self.follows_only(view, cut_topic)) {
                let name = &view.started.query.sink.name;
                request.inherited.note(&format!(
                    "if the query reads `{name}` more than once, it can see different epochs; to avoid that, send it to the server \
                     that runs the view"
                ));
            }
        }
    }

    /// Chooses the positions at which a query reads its views, and adds them to its properties. If the views of a source have
    /// none in common in time, each is read at its latest epoch, with a warning.
    pub(crate) fn align_views(&self, query: &StandardQuery, request: &mut Request) -> Result<(), QueryError> {
        if query.sources.len() < 2 && !query.repeats_a_table {
            return Ok(());
        }
        let mut views = Vec::new();
        for name in &query.sources {
            views.extend(self.view_in_epochs(name, request)?);
        }
        let is_remote = views.iter().any(|view| local_application(view).is_none());
        // The scans of a local view share a snapshot, but each scan of a remote one is a request, and counts as a view.
        if is_remote && query.repeats_a_table {
            views.extend_from_within(..);
        }
        if views.len() < 2 {
            return Ok(());
        }
        let properties = self.commands.properties(&request.properties);
        let demands = EpochDemands::of(&properties)?;
        for view in &views {
            ViewRead::of(self, view, &properties, request)?.map_or(Ok(()), |read| read.await_own_inputs())?;
        }
        let needs_cuts = demands.reads_own_writes || is_remote;
        let ticket = needs_cuts.then(|| self.context.cuts.request_sync());
        let mut floors = BTreeMap::new();
        loop {
            if ticket.is_none_or(|ticket| self.context.cuts.is_synced(ticket)) {
                let states: Vec<Vec<SourceMarks>> =
                    views.iter().map(|view| self.readable_states(view, &demands)).collect();
                if let Some(positions) = common_positions(&states, &mut floors, demands.min_lsn) {
                    if query.repeats_a_table {
                        self.warn_of_unaligned_scans(&views, &states, request);
                    }
                    let json =
                        serde_json::to_string(&positions).expect("numbers and strings can be serialized");
                    request.properties.insert(POSITIONS.to_owned(), json);
                    return self.hold_snapshots(&views, request);
                }
            }
            if !demands.pause(request) {
                request.inherited.note(
                    "the views were read at different states of their source, because one of them is behind; see SHOW \
                     MATERIALIZED VIEWS",
                );
                return Ok(());
            }
        }
    }
}

/// Returns a position of each source that all its views have, given the `states` of each view, latest first. `floors` keeps
/// the latest position that any view of a source had at the first call, or `min_position`; no earlier one is chosen.
fn common_positions(
    states: &[Vec<SourceMarks>],
    floors: &mut BTreeMap<String, u64>,
    min_position: Option<u64>,
) -> Option<SourceMarks> {
    let mut groups: BTreeMap<&String, Vec<&[SourceMarks]>> = BTreeMap::new();
    for of_view in states {
        let latest = of_view.first()?;
        if let Some(source) = latest.keys().next().filter(|_| latest.len() == 1) {
            groups.entry(source).or_default().push(of_view);
        }
    }
    let mut positions = SourceMarks::new();
    for (source, views) in groups.into_iter().filter(|(_, views)| views.len() > 1) {
        let position = |state: &SourceMarks| state.get(source).map(|mark| mark.position);
        let latest = views.iter().filter_map(|states| position(&states[0])).chain(min_position).max()?;
        let floor = *floors.entry(source.clone()).or_insert(latest);
        let is_common = |state: &&SourceMarks| {
            let wanted = position(state);
            wanted >= Some(floor)
                && views.iter().all(|states| states.iter().any(|other| position(other) == wanted))
        };
        positions.extend(views[0].iter().find(is_common)?.clone());
    }
    Some(positions)
}

#[cfg(test)]
mod tests {
    use tidemill_cuts::SourceMark;

    use super::*;

    fn states(positions: &[u64]) -> Vec<SourceMarks> {
        let state =
            |position: &u64| [("shop".to_owned(), SourceMark { position: *position, time_ms: 0 })].into();
        positions.iter().map(state).collect()
    }

    #[test]
    fn the_common_position_is_not_before_the_latest_epoch_of_a_view() {
        let mut floors = BTreeMap::new();
        let mut common = |one: &[u64], other: &[u64]| {
            common_positions(&[states(one), states(other)], &mut floors, None)
                .map(|marks| marks["shop"].position)
        };
        assert_eq!(common(&[5, 3], &[4, 3]), None);
        assert_eq!(common(&[9, 6, 5, 3], &[7, 6, 4, 3]), Some(6));
    }
}
