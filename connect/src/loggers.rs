//! Log levels that can be changed at run time through the REST API.
//!
//! A logger name is a module path with dots, such as `tidemill_connect.worker`. A logger without its own
//! level inherits the level of its nearest ancestor, and finally of `root`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use parking_lot::Mutex;

/// The root logger.
const ROOT: &str = "root";
/// The crates whose loggers can be queried before a level is set for them.
const PACKAGES: [&str; 3] = ["tidemill_connect", "tidemill_connectors", "tidemill_client"];
/// Kafka Connect's levels and their `tracing` equivalents.
const LEVELS: [(&str, &str); 7] = [
    ("OFF", "off"),
    ("FATAL", "error"),
    ("ERROR", "error"),
    ("WARN", "warn"),
    ("INFO", "info"),
    ("DEBUG", "debug"),
    ("TRACE", "trace"),
];

/// A callback that applies filter directives such as `info,tidemill_connect::worker=debug`.
pub(crate) type LogFilter = Box<dyn Fn(&str) + Send + Sync>;

/// The level of a logger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LoggerLevel {
    pub(crate) level: &'static str,
    /// Milliseconds since the Unix epoch; `None` if the level was never set.
    pub(crate) last_modified: Option<i64>,
}

/// The log levels of this worker.
pub(crate) struct Loggers {
    filter: Option<LogFilter>,
    levels: Mutex<BTreeMap<String, LoggerLevel>>,
}

/// Looks up a level by name, ignoring case.
pub(crate) fn level(name: &str) -> Option<&'static str> {
    LEVELS.iter().map(|(level, _)| *level).find(|level| level.eq_ignore_ascii_case(name.trim()))
}

impl Loggers {
    /// Creates the loggers. Without a `filter`, levels cannot be changed.
    pub(crate) fn new(filter: Option<LogFilter>) -> Self {
        let root = LoggerLevel { level: "INFO", last_modified: None };
        Self { filter, levels: Mutex::new([(ROOT.to_owned(), root)].into()) }
    }

    /// Returns whether levels can be changed.
    pub(crate) fn can_change(&self) -> bool {
        self.filter.is_some()
    }

    /// Returns the loggers that have a level of their own.
    pub(crate) fn all(&self) -> BTreeMap<String, LoggerLevel> {
        self.levels.lock().clone()
    }

    /// Returns a logger's effective level, either its own or inherited; `None` for an unknown logger.
    pub(crate) fn get(&self, logger: &str) -> Option<LoggerLevel> {
        let levels = self.levels.lock();
        let is_above = |above: &str| {
            above == ROOT
                || logger.strip_prefix(above).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let is_known = levels.contains_key(logger) || PACKAGES.iter().any(|package| is_above(package));
        let above = levels.iter().filter(|(above, _)| is_above(above));
        let nearest = above.max_by_key(|(above, _)| if *above == ROOT { 0 } else { above.len() });
        nearest.filter(|_| is_known).map(|(_, level)| level.clone())
    }

    /// Sets a logger's level to a value returned by [`level`].
    pub(crate) fn set(&self, logger: &str, level: &'static str, now_ms: i64) {
        let mut levels = self.levels.lock();
        levels.insert(logger.to_owned(), LoggerLevel { level, last_modified: Some(now_ms) });
        if let Some(filter) = &self.filter {
            filter(&directives(&levels));
        }
        tracing::info!(logger, level, "changed the log level");
    }
}

fn directives(levels: &BTreeMap<String, LoggerLevel>) -> String {
    let here = |level: &str| LEVELS.iter().find(|(name, _)| *name == level).map_or("info", |(_, here)| here);
    let mut text = levels.get(ROOT).map_or("info", |root| here(root.level)).to_owned();
    for (logger, level) in levels.iter().filter(|(logger, _)| *logger != ROOT) {
        let _ = write!(text, ",{}={}", logger.replace('.', "::"), here(level.level));
    }
    text
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_logger_inherits_the_level_of_its_nearest_ancestor() {
        let told = Arc::new(Mutex::new(String::new()));
        let filter = Arc::clone(&told);
        let loggers = Loggers::new(Some(Box::new(move |text| text.clone_into(&mut filter.lock()))));
        let level = |logger: &str| loggers.get(logger).map(|level| level.level);
        assert_eq!(level("tidemill_connect.worker"), Some("INFO"));
        loggers.set("tidemill_connect.worker", "DEBUG", 7);
        loggers.set("root", "FATAL", 8);
        assert_eq!(*told.lock(), "error,tidemill_connect::worker=debug");
        assert_eq!(
            (level("tidemill_connect.worker.herder"), level("tidemill_connect")),
            (Some("DEBUG"), Some("FATAL"))
        );
        assert_eq!(level("org.apache.kafka"), None);
    }
}
