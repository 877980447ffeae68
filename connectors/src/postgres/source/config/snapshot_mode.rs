//! `snapshot.mode`: when a snapshot is taken, and whether changes are streamed.

use tidemill_connect_api::{ConfigProblem, Settings};

use super::options::choice;

const KEY: &str = "snapshot.mode";

/// The behaviour that a mode selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SnapshotMode {
    /// Whether to snapshot on the first start.
    pub(crate) at_first: bool,
    /// Whether to snapshot on every start.
    pub(crate) at_each: bool,
    /// Whether to snapshot when the slot can no longer supply all changes.
    pub(crate) when_missed: bool,
    /// Whether to stream changes.
    pub(crate) has_changes: bool,
}

impl SnapshotMode {
    /// Parses the mode, including the extra keys of `configuration_based`.
    pub(crate) fn read(settings: &Settings) -> Result<Self, ConfigProblem> {
        let name = choice(settings, KEY);
        if name != "configuration_based" {
            return Ok(Self::named(&name));
        }
        let is_set = |key: &str| settings.is_set(&format!("{KEY}.configuration.based.{key}"));
        let has_rows = is_set("snapshot.data");
        let has_changes = is_set("start.stream");
        if !has_rows && !has_changes {
            let message = format!(
                "both snapshot and streaming are disabled: set {KEY}.configuration.based.start.stream=true"
            );
            return Err(ConfigProblem::new(KEY, message));
        }
        Ok(Self {
            at_first: has_rows,
            at_each: has_rows && has_changes,
            when_missed: is_set("snapshot.on.data.error"),
            has_changes,
        })
    }

    /// Returns a predefined mode.
    pub(crate) fn named(name: &str) -> Self {
        let initial = Self { at_first: true, at_each: false, when_missed: false, has_changes: true };
        match name {
            "always" => Self { at_each: true, ..initial },
            "initial_only" => Self { has_changes: false, ..initial },
            "when_needed" => Self { when_missed: true, ..initial },
            "no_data" | "never" => Self { at_first: false, ..initial },
            _ => initial,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::fixtures::settings;

    #[test]
    fn configuration_based_mode_combines_its_flags() {
        let read = |parts: &[&str]| {
            let keys = parts.iter().map(|part| format!("{KEY}.configuration.based.{part}"));
            let keys: Vec<String> = keys.collect();
            let mut pairs: Vec<(&str, &str)> = keys.iter().map(|key| (key.as_str(), "true")).collect();
            pairs.push((KEY, "configuration_based"));
            SnapshotMode::read(&settings(&pairs))
        };
        assert_eq!(read(&["start.stream"]), Ok(SnapshotMode::named("no_data")));
        assert_eq!(read(&["snapshot.data"]), Ok(SnapshotMode::named("initial_only")));
        assert_eq!(read(&["snapshot.data", "start.stream"]), Ok(SnapshotMode::named("always")));
        let needed = read(&["start.stream", "snapshot.on.data.error"]).unwrap();
        assert!(needed.when_missed && !needed.at_first);
        assert_eq!(read(&[]).unwrap_err().key, KEY);
    }
}
