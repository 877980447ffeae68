//! Cuts over to rebuilds. When `CREATE OR REPLACE` cannot replace a query in place, a new query recomputes
//! the result while the old one keeps running.
//!
//! ```text
//! CREATE OR REPLACE  ->  both queries run  ->  the new one catches up  ->  CHANGE OVER TO new  ->  the old one stops
//! ```
//!
//! Every server monitors the committed offsets of the new query and writes the cutover command once it has
//! caught up. All servers cut over at that command's position in the log; a duplicate has no effect.
//! The replacement of a view catches up in the same way, and then needs a `publisher`.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::ScopedJoinHandle;
use std::time::Duration;

use tidemill_client::{AdminError, Properties, TopicPartition};
use tidemill_cuts::application_cut_topic;

use super::publisher::Publisher;
use super::query_config::application_id;
use super::registry::PersistentQueries;
use super::topic_offsets::{ends, internal_topics, ranges};
use super::unread::has_read;
use crate::server::commands::log::Command;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::session::{Session, Stage, StartedQuery, Transition};

/// The stored text of the cutover command, which is followed by the id of the rebuilding query.
pub(crate) const CUTOVER_COMMAND: &str = "CHANGE OVER TO ";

/// The interval between progress checks.
const PAUSE: Duration = Duration::from_millis(500);
const PUBLICATION_BACKOFF: Duration = Duration::from_secs(2);

type Offsets = BTreeMap<TopicPartition, i64>;

/// The end offsets that a rebuilding query must reach next.
///
/// Input may arrive continuously, so it suffices to reach the end offsets of the previous check. A record may
/// pass through each of the query's topics in turn, so one goal is set per topic, each after the previous one
/// is reached. One more is needed because a table's rows become visible shortly after their offsets are
/// committed.
#[derive(Debug, Default)]
struct CatchUpGoal {
    ends: Offsets,
    /// The number of goals reached. The first goal is empty.
    reached: usize,
}

impl CatchUpGoal {
    /// Marks the goal as reached and sets `ends` as the next one. Returns whether the query has caught up.
    fn reach(&mut self, ends: Offsets) -> bool {
        let topics = ends.keys().map(|partition| &partition.topic).collect::<BTreeSet<_>>().len();
        let has_caught_up = self.reached > topics;
        self.reached += 1;
        self.ends = ends;
        has_caught_up
    }
}

/// Monitors rebuilds and cuts over to them.
pub(crate) struct Rebuilds {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
}

impl Rebuilds {
    /// Cuts over to each rebuild that has caught up. Runs until the server stops.
    pub(crate) fn watch_rebuilds(&self) {
        let mut goals: BTreeMap<Arc<str>, CatchUpGoal> = BTreeMap::new();
        std::thread::scope(|scope| {
            let mut publishers: BTreeMap<Arc<str>, ScopedJoinHandle<'_, ()>> = BTreeMap::new();
            while !self.context.is_stopping.load(Ordering::Acquire) {
                let session = self.commands.current();
                goals.retain(|id, _| session.started().contains_key(id));
                publishers.retain(|_, thread| !thread.is_finished());
                for (id, started) in session.started() {
                    match started.stage() {
                        Some(Stage::Publishing | Stage::Handover) if !publishers.contains_key(id) => {
                            let query = Arc::clone(id);
                            let started = started.clone();
                            publishers
                                .insert(Arc::clone(id), scope.spawn(move || self.publish(&query, &started)));
                        }
                        Some(Stage::Publishing | Stage::Handover) => {}
                        None if started.rebuild.is_none() => {}
                        // The result is complete only when that of its sources is.
                        _ if session.replaced_source(started).is_some() => {
                            goals.remove(id);
                        }
                        _ => {
                            self.cut_over_if_caught_up(id, started, goals.entry(Arc::clone(id)).or_default())
                        }
                    }
                }
                std::thread::sleep(PAUSE);
            }
        });
    }

    fn publish(&self, id: &Arc<str>, started: &StartedQuery) {
        let Some(replacement) = &started.replacement else { return };
        let publisher =
            Publisher { context: &self.context, commands: &self.commands, id, started, replacement };
        let error = publisher.run().err().map(|error| error.to_string());
        self.persistent.set_publication_error(id, error.clone());
        if let Some(error) = error.filter(|_| !self.context.is_stopping.load(Ordering::Acquire)) {
            tracing::warn!(query = %id, error, "cannot publish the difference of a replaced view; retrying");
            std::thread::sleep(PUBLICATION_BACKOFF);
        }
    }

    fn cut_over_if_caught_up(&self, id: &str, started: &StartedQuery, goal: &mut CatchUpGoal) {
        match self.has_caught_up(id, started, goal) {
            Ok(true) if self.commands.check_commands().is_ok() => {}
            Ok(_) => return,
            Err(error) => {
                return tracing::debug!(query = %id, %error, "cannot check the progress of a rebuild");
            }
        }
        let command = match started.replacement {
            Some(_) => Command::transition(id, Transition::CaughtUp),
            None => Command::new(&format!("{CUTOVER_COMMAND}{id}"), Properties::new()),
        };
        match self.commands.submit(&format!("query/{id}/replace"), &command) {
            Ok(offset) => tracing::info!(query = id, offset, "a rebuild has caught up and cut over"),
            Err(error) => tracing::warn!(query = id, %error, "cannot cut over to a rebuild; retrying"),
        }
    }

    fn has_caught_up(
        &self,
        id: &str,
        started: &StartedQuery,
        goal: &mut CatchUpGoal,
    ) -> Result<bool, Box<dyn Error>> {
        let group = application_id(&self.context.config, id);
        self.persistent.get(id).inspect(|running| running.share_withheld(&self.context.admin));
        // A paused or failed query must not start serving pull queries, whatever its offsets.
        if self.persistent.query_state(id) != "RUNNING" || !has_read(&self.context, &group, &goal.ends)? {
            return Ok(false);
        }
        if started.runs_in_epochs() && !self.has_complete_epoch(&group, &started.query.sink.topic.name) {
            return Ok(false);
        }
        let own = internal_topics(&self.context.admin, &group)?;
        let own = own
            .iter()
            .map(|topic| &**topic)
            .filter(|topic| !topic.ends_with("-changelog") && **topic != *started.query.sink.topic.name);
        let read: Vec<&str> = started.query.plan.topics().into_iter().chain(own).collect();
        Ok(goal.reach(ends(&self.context.admin, &read)?))
    }

    /// Returns whether the last commit of a view has ended an epoch. Its joins can have work left after it has read its input.
    fn has_complete_epoch(&self, application_id: &str, topic: &str) -> bool {
        let cuts = &self.context.cuts;
        let latest =
            cuts.history().latest(&application_cut_topic(application_id), topic).map(|part| part.is_settled);
        if latest.is_none() {
            cuts.request_sync();
        }
        latest == Some(true)
    }

    /// Reports the progress of the rebuild of `source`, or of all rebuilds.
    pub(crate) fn rebuild_progress(&self, session: &Session, source: Option<&str>) -> Vec<String> {
        let mut progress = Vec::new();
        for (id, started, rebuild) in session.rebuilds() {
            let name = &started.query.sink.name;
            if source.is_some_and(|source| *source != **name) {
                continue;
            }
            let running = self.persistent.get(id);
            let problem = running.and_then(|running| running.kept().err().map(ToString::to_string));
            let state = match problem {
                Some(problem) => format!("it cannot start: {problem}"),
                // The rebuild must be listed even if its source topics were deleted, so that it can be
                // terminated.
                None => self.left(id, started).unwrap_or_else(|error| format!("progress unknown: {error}")),
            };
            progress.push(format!("{id} rebuilds {name} while {} keeps running: {state}", rebuild.replaced));
        }
        progress
    }

    fn left(&self, id: &str, started: &StartedQuery) -> Result<String, AdminError> {
        let ranges = ranges(&self.context.admin, &started.query.plan.topics())?;
        let committed =
            self.context.admin.list_group_offsets(&application_id(&self.context.config, id), None)?;
        let left = ranges.iter().map(|(partition, range)| {
            let next = committed.get(partition).map_or(range.start, |next| next.offset.max(range.start));
            (range.end - next).max(0)
        });
        let all: i64 = ranges.values().map(|range| range.end - range.start).sum();
        Ok(format!("{} of {all} records are left to read", left.sum::<i64>()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ends(of: &[(&str, i64)]) -> Offsets {
        of.iter().map(|(topic, end)| (TopicPartition::new(*topic, 0), *end)).collect()
    }

    #[test]
    fn a_query_has_caught_up_after_one_goal_per_topic_and_one_more() {
        let mut goal = CatchUpGoal::default();
        assert!(!goal.reach(ends(&[("orders", 7)])), "nothing was read");
        assert!(!goal.reach(ends(&[("orders", 9)])), "the first seven were just read");
        assert!(goal.reach(ends(&[("orders", 12)])), "new input does not delay the cutover");
        let mut goal = CatchUpGoal::default();
        assert!(!goal.reach(ends(&[("orders", 7), ("by-item", 0)])));
        assert!(!goal.reach(ends(&[("orders", 7), ("by-item", 7)])), "the repartition topic is unread");
        assert!(!goal.reach(ends(&[("orders", 7), ("by-item", 7)])));
        assert!(goal.reach(ends(&[("orders", 7), ("by-item", 7)])));
    }
}
