//! The most recently deleted topics. A broker that was down deletes a directory only if it finds the topic here.

use std::collections::VecDeque;
use std::sync::Arc;

use tidemill_protocol::Uuid;

use super::change::{Change, TopicId};

/// The number of topics that are remembered. The directories of older ones are kept as strays.
const CAPACITY: usize = 5_000;

/// The ids and names of deleted topics, oldest first.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct DeletedTopics(VecDeque<(Uuid, Arc<str>)>);

impl DeletedTopics {
    pub(super) fn add(&mut self, id: Uuid, name: Arc<str>) {
        if self.0.len() == CAPACITY {
            self.0.pop_front();
        }
        self.0.push_back((id, name));
    }

    /// Returns the name that a deleted topic had.
    pub(crate) fn name_of(&self, id: Uuid) -> Option<&str> {
        self.0.iter().rev().find(|(deleted, _)| *deleted == id).map(|(_, name)| &**name)
    }

    /// Returns changes that rebuild the list in an image without topics. Every release can read them.
    pub(super) fn to_changes(&self) -> impl Iterator<Item = Change> {
        self.0.iter().flat_map(|(id, name)| {
            let id = TopicId(*id);
            [Change::TopicCreated { name: name.to_string(), id }, Change::TopicDeleted { id }]
        })
    }
}
