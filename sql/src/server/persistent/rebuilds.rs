//! Rebuilds: what `CREATE OR REPLACE` cannot replace in place is computed anew, until that has caught up.
//!
//! ```text
//! CREATE OR REPLACE  ->  old and new query run  ->  the new one has read all that there was  ->  CHANGE OVER TO new  ->  the old one ends
//! ```
//!
//! Every server sees by the offsets that the new query has committed how far it has come, and writes the command to change over once it has
//! caught up. The place of that command among the statements is the moment at which all servers change over; a second one has no effect.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tidemill_client::{AdminError, Consumer, IsolationLevel, OffsetSpec, Properties, TopicPartition};

use super::registry::PersistentQueries;
use super::running_query::{application_id, ends, offsets, own_topics};
use crate::engine::{Session, StartedQuery};
use crate::server::commands::log::Command;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;

/// The command that has a rebuild take the place of what was there; the id of its query follows.
pub(crate) const CHANGE_OVER: &str = "CHANGE OVER TO ";

/// How long it is waited between two looks at all rebuilds.
const PAUSE: Duration = Duration::from_millis(500);
/// How often, and how long, it is polled for records in front of the end of a topic.
const POLLS: u32 = 50;
const POLL: Duration = Duration::from_millis(100);
/// How much is fetched to see whether there is a record at all. Bytes.
const FETCH_BYTES: u32 = 1 << 16;

type Offsets = BTreeMap<TopicPartition, i64>;

/// What a query has to read next to catch up.
///
/// More may come all the time: to have read what there was at the last look is enough. A record may go through all topics of a query, one
/// after the other, so that as many goals are set, each once the one before is reached; and one more, since the rows of a table are seen a
/// moment after the offsets that are committed with them.
#[derive(Debug, Default)]
struct Goal {
    ends: Offsets,
    /// How many were reached. The first one is to read nothing.
    reached: usize,
}

impl Goal {
    /// Notes that it was reached, and where the topics end now; says whether the query has caught up.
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
    /// Has rebuilds change over once they have caught up, until the server stops.
    pub(crate) fn watch_rebuilds(&self) {
        let mut goals: BTreeMap<Arc<str>, Goal> = BTreeMap::new();
        while !self.context.is_stopping.load(Ordering::Acquire) {
            let rebuilds = self.commands.rebuilds();
            goals.retain(|id, _| rebuilds.contains_key(id));
            for (id, started) in &rebuilds {
                match self.has_caught_up(id, started, goals.entry(Arc::clone(id)).or_default()) {
                    Ok(true) if self.commands.check_commands().is_ok() => self.change_over(id),
                    Ok(_) => {}
                    Err(error) => tracing::debug!(query = %id, %error, "a rebuild is not looked at for now"),
                }
            }
            std::thread::sleep(PAUSE);
        }
    }

    fn change_over(&self, id: &str) {
        let command = Command::new(&format!("{CHANGE_OVER}{id}"), Properties::new());
        match self.commands.submit(&format!("query/{id}/replace"), &command) {
            Ok(offset) => tracing::info!(query = id, offset, "a rebuild has caught up and changed over"),
            Err(error) => tracing::warn!(query = id, %error, "a rebuild does not change over yet"),
        }
    }

    fn has_caught_up(
        &self,
        id: &str,
        started: &StartedQuery,
        goal: &mut Goal,
    ) -> Result<bool, Box<dyn Error>> {
        let group = application_id(&self.context.config, id);
        // One that is paused or has failed is not to be asked, whatever it has read.
        if self.persistent.query_state(id) != "RUNNING" || !self.has_read(&group, &goal.ends)? {
            return Ok(false);
        }
        let own = own_topics(&self.context.admin, &group)?;
        let own = own.iter().map(|topic| &**topic).filter(|topic| !topic.ends_with("-changelog"));
        let read: Vec<&str> = started.query.plan.topics().into_iter().chain(own).collect();
        Ok(goal.reach(ends(&self.context.admin, &read)?))
    }

    /// Says whether a group has read all records in front of these offsets.
    fn has_read(&self, group: &str, ends: &Offsets) -> Result<bool, Box<dyn Error>> {
        let committed = self.context.admin.list_group_offsets(group, None)?;
        let next = |partition: &TopicPartition| committed.get(partition).map_or(0, |next| next.offset);
        let is_left = |(partition, end): &(&TopicPartition, &i64)| next(partition) < **end;
        let left = ends.iter().filter(is_left).map(|(partition, _)| partition.clone());
        let left: Vec<TopicPartition> = left.collect();
        if left.is_empty() {
            return Ok(true);
        }
        // What is left may be no records but marks of transactions, which nobody commits.
        let mut config = self.context.config.consumer(&BTreeMap::new())?;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.fetch_max_bytes = FETCH_BYTES;
        let consumer = Consumer::connect(config)?.blocking();
        consumer.assign(left.clone())?;
        for partition in &left {
            consumer.seek(partition, next(partition))?;
        }
        for _ in 0..POLLS {
            if !consumer.poll(POLL)?.is_empty() {
                return Ok(false);
            }
            let mut is_at_end = true;
            for partition in &left {
                is_at_end &= consumer.position(partition)? >= ends[partition];
            }
            if is_at_end {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Says how far the rebuilds have come: of one stream or table, or of all.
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
                Some(problem) => format!("it does not start: {problem}"),
                // Whoever wants to end it has to find it, whatever has become of its inputs.
                None => {
                    self.left(id, started).unwrap_or_else(|error| format!("how far is not known: {error}"))
                }
            };
            progress.push(format!("{id} rebuilds {name} while {} goes on: {state}", rebuild.replaced));
        }
        progress
    }

    fn left(&self, id: &str, started: &StartedQuery) -> Result<String, AdminError> {
        let topics = started.query.plan.topics();
        let starts = offsets(&self.context.admin, &topics, OffsetSpec::Earliest)?;
        let ends = ends(&self.context.admin, &topics)?;
        let committed =
            self.context.admin.list_group_offsets(&application_id(&self.context.config, id), None)?;
        let left = ends.iter().map(|(partition, end)| {
            let start = starts.get(partition).copied().unwrap_or_default();
            let next = committed.get(partition).map_or(start, |next| next.offset.max(start));
            (end - next).max(0)
        });
        let all = ends.values().sum::<i64>() - starts.values().sum::<i64>();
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
    fn a_query_has_caught_up_when_what_there_was_has_gone_through_all_its_topics() {
        let mut goal = Goal::default();
        assert!(!goal.reach(ends(&[("orders", 7)])), "nothing was read");
        assert!(!goal.reach(ends(&[("orders", 9)])), "the first seven were just read");
        assert!(goal.reach(ends(&[("orders", 12)])), "whatever comes meanwhile");
        let mut goal = Goal::default();
        assert!(!goal.reach(ends(&[("orders", 7), ("by-item", 0)])));
        assert!(!goal.reach(ends(&[("orders", 7), ("by-item", 7)])), "they are on the way");
        assert!(!goal.reach(ends(&[("orders", 7), ("by-item", 7)])));
        assert!(goal.reach(ends(&[("orders", 7), ("by-item", 7)])));
    }
}
