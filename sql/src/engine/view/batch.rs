//! Collects the changes that a task reads from a topic, so that operators get many at once.

use std::sync::Arc;

use tidemill_streams::{ProcessorContext, Record};

use crate::views::operators::{Change, Message};

/// The number of changes at which a batch is forwarded.
const FULL_ROWS: usize = 1_024;

pub(super) type Context<'a, 'b> = ProcessorContext<'a, 'b, (), Message>;

/// The changes that have not been forwarded.
#[derive(Clone, Default)]
pub(super) struct Batch(Vec<Change>);

impl Batch {
    pub(super) fn push(&mut self, change: Change) {
        self.0.push(change);
    }

    pub(super) fn forward_if_full(&mut self, context: &mut Context<'_, '_>) {
        if self.0.len() >= FULL_ROWS {
            self.forward(context);
        }
    }

    pub(super) fn forward(&mut self, context: &mut Context<'_, '_>) {
        if !self.0.is_empty() {
            let changes = Message::Changes(Arc::new(std::mem::take(&mut self.0)));
            context.forward(Record::new((), changes, context.current_system_time_ms()));
        }
    }
}
