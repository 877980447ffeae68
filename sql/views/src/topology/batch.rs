//! Collects the changes that a task reads from a topic, so that operators get many at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tidemill_streams::{ProcessorContext, Record};

use crate::operators::{Change, Message};

/// The number of changes at which a batch is forwarded.
const FULL_ROWS: usize = 1_024;

pub(super) type Context<'a, 'b> = ProcessorContext<'a, 'b, (), Message>;

/// The changes that have not been forwarded.
#[derive(Clone)]
pub(super) struct ChangeBatch {
    changes: Vec<Change>,
    emitted: Arc<AtomicU64>,
}

impl ChangeBatch {
    /// Creates a batch that adds its forwarded changes to `emitted`.
    pub(super) fn new(emitted: Arc<AtomicU64>) -> Self {
        Self { changes: Vec::new(), emitted }
    }

    pub(super) fn push(&mut self, change: Change) {
        self.changes.push(change);
    }

    pub(super) fn forward_if_full(&mut self, context: &mut Context<'_, '_>) {
        if self.changes.len() >= FULL_ROWS {
            self.forward(context);
        }
    }

    pub(super) fn forward(&mut self, context: &mut Context<'_, '_>) {
        if !self.changes.is_empty() {
            self.emitted.fetch_add(self.changes.len() as u64, Ordering::Relaxed);
            let changes = Message::Changes(Arc::new(std::mem::take(&mut self.changes)));
            context.forward(Record::new((), changes, context.current_system_time_ms()));
        }
    }
}
