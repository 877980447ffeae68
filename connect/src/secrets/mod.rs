//! Secrets that connector configurations refer to through config providers instead of containing them.
//!
//! A reference is resolved only when a task starts: stored, displayed, validated and logged configurations keep the
//! reference. `masked` removes the resolved secrets from messages about the task.

mod masked;

pub(crate) use masked::{HIDDEN, SecretMask};
