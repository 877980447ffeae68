//! Detects that the table or index of a topic was dropped, replaced or renamed.

use std::collections::BTreeMap;

use tidemill_connect_api::{SinkTarget, TargetKind, TargetName};

use super::checkpoint::{StoredTarget, TopicCheckpoint};
use super::delivery::SinkDelivery;
use crate::worker::task_error::TaskError;

/// The current ids of some targets, by name. A target that does not exist is omitted.
#[derive(Default)]
pub(super) struct TargetIds(BTreeMap<String, Option<String>>);

impl TargetIds {
    pub(super) fn look_up(delivery: &mut SinkDelivery, mut names: Vec<String>) -> Result<Self, TaskError> {
        names.retain(|name| !name.is_empty());
        names.sort();
        names.dedup();
        match delivery.task.target().filter(|_| !names.is_empty()) {
            Some(target) => Ok(Self(delivery.calls.call("identify", target.identify(&names))?)),
            None => Ok(Self::default()),
        }
    }

    /// Returns the target to store in a checkpoint that has `stored`.
    pub(super) fn current(
        &self,
        target: &dyn SinkTarget,
        topic: &str,
        stored: Option<&StoredTarget>,
    ) -> Option<StoredTarget> {
        let name = current_name(target, topic, stored)?;
        let id = match self.0.get(&name) {
            Some(id) => id.clone()?,
            // The target was dropped before its id was read. No id is empty, so the next check notices that.
            None if target.has_written(topic) => String::new(),
            None => return None,
        };
        Some(StoredTarget { name, id })
    }

    /// Returns whether the target that has replaced `stored` may have rows.
    pub(super) fn has_rows(
        &self,
        delivery: &mut SinkDelivery,
        topic: &str,
        stored: &StoredTarget,
    ) -> Result<bool, TaskError> {
        let Some(target) = delivery.task.target() else { return Ok(false) };
        let Some(name) = current_name(target, topic, Some(stored)) else { return Ok(false) };
        Ok(self.is_empty(delivery, &name)? != Some(true))
    }

    /// Returns whether a stored target still exists under its name.
    pub(super) fn contains(&self, stored: &StoredTarget) -> bool {
        self.0.get(&stored.name).is_some_and(|id| id.as_ref() == Some(&stored.id))
    }

    /// Returns whether a target is missing or has no rows; `None` if the task may not read it.
    pub(super) fn is_empty(
        &self,
        delivery: &mut SinkDelivery,
        name: &str,
    ) -> Result<Option<bool>, TaskError> {
        match delivery.task.target().filter(|_| self.0.contains_key(name)) {
            Some(target) => Ok(delivery.calls.call("is_empty", target.is_empty(name))?),
            None => Ok(Some(true)),
        }
    }

    /// Returns whether the records that went to `stored` must be delivered again.
    ///
    /// A second delivery is harmless for keyed rows. Appended rows would be duplicated in a target that was restored
    /// with its contents, so they are delivered only to a missing or empty one.
    pub(super) fn is_void(
        &self,
        delivery: &mut SinkDelivery,
        topic: &str,
        stored: &StoredTarget,
    ) -> Result<bool, TaskError> {
        let kind = delivery.kind(topic);
        // Only some tasks may know the name by now, and all must give the same answer.
        if stored.name.is_empty() {
            return Ok(kind != TargetKind::Stream);
        }
        let Some(target) = delivery.task.target() else { return Ok(false) };
        let Some(name) = current_name(target, topic, Some(stored)) else { return Ok(false) };
        match self.0.get(&name) {
            None => Ok(true),
            Some(None) => Ok(false),
            Some(Some(id)) if *id == stored.id => Ok(false),
            Some(Some(_)) if kind != TargetKind::Stream || target.is_idempotent() => Ok(true),
            Some(Some(_)) => Ok(self.is_empty(delivery, &name)? == Some(true)),
        }
    }
}

/// Returns whether the target that has replaced `stored` has another name.
pub(super) fn has_other_name(delivery: &mut SinkDelivery, topic: &str, stored: &StoredTarget) -> bool {
    let name = delivery.task.target().and_then(|target| current_name(target, topic, Some(stored)));
    name.is_none_or(|name| name != stored.name)
}

/// Returns whether the sink has written a topic to another address than its current one.
pub(super) fn has_other_address(delivery: &mut SinkDelivery, checkpoint: &TopicCheckpoint) -> bool {
    checkpoint.address.is_some()
        && checkpoint.address != delivery.task.target().and_then(|target| target.address())
}

/// Returns the name of a topic's target. Until the connector knows it, that is the stored name.
fn current_name(target: &dyn SinkTarget, topic: &str, stored: Option<&StoredTarget>) -> Option<String> {
    match target.name(topic) {
        TargetName::One(name) => Some(name),
        TargetName::Unknown => Some(stored?.name.clone()),
        _ => None,
    }
}
