//! Finds the offsets from which on the new query of a replaced view is not behind the old one.
//!
//! Both queries advance independently, so the old one may have shown a later state of their source. Once it has closed, it
//! has shown none after the latest cut of the connector. Reads and the handover of the topic wait until the new query has
//! reached a cut of its input that includes that state.

use std::mem::discriminant;

use parking_lot::Mutex;
use tidemill_client::AdminError;
use tidemill_cuts::{CutSelector, ReadPartition, SourceMark, SourceMarks, SyncTicket};
use tidemill_sql_standard::Offsets;

use super::query_config::application_id;
use super::topic_offsets::ends;
use crate::server::context::ServerContext;
use crate::session::StartedQuery;

#[derive(Clone, Default)]
enum Step {
    #[default]
    OldQueryRuns,
    ReadingCuts(SyncTicket),
    /// The input can be a view that is behind these states.
    AwaitingInput(SourceMarks),
    Known(Offsets),
}

/// The search for the offsets of one query.
#[derive(Default)]
pub(crate) struct Takeover {
    step: Mutex<Step>,
}

impl Takeover {
    /// Returns the offsets if they are known. A query that replaces no other, or that has no epochs, needs none.
    pub(crate) fn known_offsets(&self, started: &StartedQuery) -> Option<Offsets> {
        if started.replacement.is_none() || !started.runs_in_epochs() {
            return Some(Offsets::new());
        }
        match &*self.step.lock() {
            Step::Known(offsets) => Some(offsets.clone()),
            _ => None,
        }
    }

    /// Takes the next step, which can block, and returns the [`known_offsets`](Self::known_offsets).
    pub(crate) fn advance(
        &self,
        context: &ServerContext,
        started: &StartedQuery,
    ) -> Result<Option<Offsets>, AdminError> {
        let step = self.step.lock().clone();
        let taken = discriminant(&step);
        let next = match (step, &started.replacement) {
            (Step::OldQueryRuns, Some(replacement)) => {
                let runs =
                    context.admin.has_members(&application_id(&context.config, &replacement.replaced))?;
                (!runs).then(|| Step::ReadingCuts(context.cuts.request_sync()))
            }
            (Step::ReadingCuts(ticket), _) if context.cuts.is_synced(ticket) => {
                Some(Step::AwaitingInput(context.cuts.history().latest_sources()))
            }
            (Step::AwaitingInput(shown), _) => latest_cut(context, started, &shown)?.map(Step::Known),
            _ => None,
        };
        if let Some(next) = next {
            let mut current = self.step.lock();
            // Another reader may have gone further meanwhile.
            if discriminant(&*current) == taken {
                *current = next;
            }
        }
        Ok(self.known_offsets(started))
    }
}

/// Returns the latest offsets at which a query can commit: a cut of the topics that have one, and the ends of the others.
/// Returns `None` if that cut is before a state that was `shown`.
fn latest_cut(
    context: &ServerContext,
    started: &StartedQuery,
    shown: &SourceMarks,
) -> Result<Option<Offsets>, AdminError> {
    let mut offsets = ends(&context.admin, &started.query.plan.topics())?;
    let unread = |partition| ReadPartition { partition, topic_id: None, consumed: 0, record_ms: -1 };
    let inputs: Vec<ReadPartition> = offsets.keys().cloned().map(unread).collect();
    let history = context.cuts.history();
    let is_at_cut = true;
    let target = CutSelector::default().next(&history, &inputs, is_at_cut);
    // The positions of a database that was restored can be lower than before.
    let latest = history.latest_sources();
    let is_behind = |source: &String, own: &SourceMark| {
        [shown, &latest]
            .iter()
            .all(|marks| marks.get(source).is_some_and(|mark| own.position < mark.position))
    };
    if target.sources.iter().any(|(source, own)| is_behind(source, own)) {
        return Ok(None);
    }
    offsets.extend(target.limits);
    Ok(Some(offsets))
}
