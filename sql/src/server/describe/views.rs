//! `SHOW MATERIALIZED VIEWS`: the state of each view, its progress through its input, and its warnings.

use std::ops::Range;
use std::sync::Arc;

use tidemill_sql_views::View;

use crate::responses::{Entity, StatementResponse, ViewInfo};
use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::disclosure::Disclosure;
use crate::server::persistent::freshness::freshness;
use crate::server::persistent::query_config::application_id;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::topic_offsets::{existing_ranges, internal_topics};
use crate::server::request::RequestError;
use crate::session::{Replacement, Session, Stage, StartedQuery};

use crate::server::persistent::unread::{Ranges, retain_unread};

/// The number of polls that look for records behind the committed offsets.
const POLLS: u32 = 10;

/// Lists the views of a service.
pub(crate) struct ViewListing {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) persistent: Arc<PersistentQueries>,
}

/// The offsets of some topics that a view has committed, and those that are left.
#[derive(Default)]
struct OffsetProgress {
    done: i64,
    left: i64,
}

impl ViewListing {
    pub(crate) fn show(
        &self,
        caller: &Caller,
        session: &Session,
        text: &str,
    ) -> Result<StatementResponse, RequestError> {
        let mut views = Vec::new();
        let mut notes = Vec::new();
        if session.started().values().any(StartedQuery::runs_in_epochs) {
            // The cuts arrive while the offsets are looked up.
            self.context.cuts.request_sync();
        }
        for (id, started) in session.started().iter().filter(|(id, started)| {
            started.query.sink.is_view() && session.revision(&started.query.sink.name) == ***id
        }) {
            let sink = &started.query.sink;
            let group = application_id(&self.context.config, id);
            let internal = internal_topics(&self.context.admin, &group)?;
            let repartition: Vec<&str> = internal
                .iter()
                .map(|topic| &**topic)
                .filter(|topic| topic.ends_with("-repartition"))
                .collect();
            // The upstream offsets come first, so that a record is counted at one stage or the other.
            let sources = self.progress(&group, &started.query.plan.topics())?;
            let in_flight = self.progress(&group, &repartition)?;
            let percent = (100 * sources.done).checked_div(sources.done + sources.left).unwrap_or(100);
            let disclosure = Disclosure::of(&self.context, caller, &started.query.plan);
            let mut state = self.persistent.query_state(id);
            if let Some(replacement) = &started.replacement {
                state = if state == "RUNNING" { "REPLACING" } else { state };
                notes.extend(
                    self.replacement_notes(id, replacement, disclosure)
                        .map(|note| format!("{}: {note}", sink.name)),
                );
                let awaited =
                    session.replaced_source(started).filter(|_| replacement.stage == Stage::Building);
                notes.extend(
                    awaited.map(|source| format!("{}: its change waits for that of {source}", sink.name)),
                );
            }
            let topic =
                &started.replacement.as_ref().map_or(sink, |replacement| &replacement.view).topic.name;
            let error = disclosure
                .query_errors(self.persistent.query_errors(id))
                .pop()
                .filter(|_| state == "ERROR")
                .map(|error| error.error_message);
            let running = self.persistent.get(id);
            let counted = running.as_ref().map(|running| running.warnings()).unwrap_or_default();
            notes.extend(
                disclosure
                    .warnings(counted)
                    .into_iter()
                    .chain(self.persistent.notices(&sink.name))
                    .chain(error)
                    .map(|note| format!("{}: {note}", sink.name)),
            );
            views.push(ViewInfo {
                name: sink.name.to_string(),
                query_id: id.to_string(),
                state: state.to_owned(),
                topic: topic.to_string(),
                progress: format!("{percent}%"),
                source_lag: sources.left,
                internal_lag: in_flight.left,
                execution: View::of(&started.query.plan)
                    .map_or("", |view| view.plan.execution.name())
                    .to_owned(),
                freshness_seconds: running
                    .and_then(|running| freshness(&self.context.cuts, &running, sources.left > 0)),
            });
        }
        Ok(StatementResponse::new(text, Entity::MaterializedViews { views }).with_warnings(notes))
    }

    fn replacement_notes(
        &self,
        id: &str,
        replacement: &Replacement,
        disclosure: Disclosure,
    ) -> impl Iterator<Item = String> {
        let old = &replacement.replaced;
        let stage = match replacement.stage {
            Stage::Building => format!(
                "{old} ({}) serves the view until {id} has caught up; TERMINATE {id}; cancels the change",
                self.persistent.query_state(old)
            ),
            _ => format!(
                "{id} serves the view, and the difference is being written to topic {}",
                replacement.view.topic.name
            ),
        };
        let error = self
            .persistent
            .publication_error(id)
            .map(|error| format!("the last attempt to write it failed: {}", disclosure.error(error)));
        std::iter::once(stage).chain(error)
    }

    fn progress(&self, group: &str, topics: &[&str]) -> Result<OffsetProgress, RequestError> {
        let admin = &self.context.admin;
        let mut left = Ranges::new();
        let mut total = 0;
        // A deleted topic is reported as the error of its view.
        let described = admin.describe_topics(topics)?;
        let existing = described.iter().filter(|(_, topic)| topic.is_ok());
        let topics: &[&str] = &existing.map(|(name, _)| name.as_str()).collect::<Vec<_>>();
        if topics.is_empty() {
            return Ok(OffsetProgress::default());
        }
        let committed = admin.list_group_offsets(group, None)?;
        for (partition, Range { start, end }) in existing_ranges(admin, topics)? {
            let position = committed.get(&partition).map_or(start, |committed| committed.offset.max(start));
            total += end - start;
            left.insert(partition, position..end);
        }
        retain_unread(&self.context.config, &mut left, POLLS)
            .map_err(|error| RequestError::Failed(error.to_string()))?;
        let left: i64 = left.values().map(|range| range.end - range.start).sum();
        Ok(OffsetProgress { done: total - left, left })
    }
}
