//! The problems of a task that keeps running, which its supervisor publishes in the task's status.

use tokio::sync::watch;

use crate::secrets::SecretMask;

/// The limit on messages of each kind, so that a status fits into one record.
const MAX_MESSAGES: usize = 500;

/// The current problems of a task. Each message names a topic or table, the cause and the remedy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct TaskProblems {
    pub(super) warnings: Vec<String>,
    /// The reasons why topics are stopped. With any, the task counts as failed, although its other topics continue.
    pub(super) failures: Vec<String>,
}

/// Passes a task's problems from its thread to its supervisor.
#[derive(Debug, Default)]
pub(super) struct TaskHealth(watch::Sender<TaskProblems>);

impl TaskHealth {
    /// Replaces the problems, and logs the new ones.
    pub(super) fn report(&self, health: TaskProblems, masked: &SecretMask) {
        let health = TaskProblems {
            warnings: bounded(health.warnings, masked),
            failures: bounded(health.failures, masked),
        };
        self.0.send_if_modified(|known| {
            if *known == health {
                return false;
            }
            for message in health.warnings.iter().chain(&health.failures) {
                if !known.warnings.contains(message) && !known.failures.contains(message) {
                    tracing::warn!("{message}");
                }
            }
            *known = health;
            true
        });
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<TaskProblems> {
        self.0.subscribe()
    }
}

fn bounded(mut messages: Vec<String>, masked: &SecretMask) -> Vec<String> {
    messages.dedup();
    let mut shown: Vec<String> =
        messages.iter().take(MAX_MESSAGES).map(|message| masked.hide(message)).collect();
    if messages.len() > MAX_MESSAGES {
        shown.push(format!("and {} more", messages.len() - MAX_MESSAGES));
    }
    shown
}
