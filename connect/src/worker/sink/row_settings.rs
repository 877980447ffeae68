//! The settings of a sink that decide which rows its targets get. Rows that it has written under other settings are
//! outdated.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use sha2::{Digest, Sha256};

use crate::worker::task_job::TaskJob;

/// The worker's own keys, each with those below it.
const WORKER_KEYS: [&str; 2] = ["transforms", "predicates"];

/// Returns a digest of these settings, whose values may be secret. `own_keys` are those of the connector.
pub(super) fn digest(job: &TaskJob, own_keys: &[&str]) -> String {
    let mut settings = Vec::new();
    for (key, value) in &job.connector_config {
        let group = key.split('.').next().unwrap_or_default();
        if !value.trim().is_empty() && (WORKER_KEYS.contains(&group) || own_keys.contains(&key.as_str())) {
            settings.push(format!("{key}={}", value.trim()));
        }
    }
    settings.sort();
    STANDARD_NO_PAD.encode(&Sha256::digest(settings.join("\n"))[..9])
}
