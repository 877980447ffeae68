//! Configuration of the consumer (Java's `ConsumerConfig`, with Kafka 4.x defaults).

use std::time::Duration;

use tidemill_config::Settings;

use super::properties::{invalid, warnings};
use super::{ConfigError, ConfigWarning, ConnectionConfig, Properties, keys};

/// `auto.offset.reset`: the start position when there is no valid offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AutoOffsetReset {
    /// `earliest`: the first offset of the log.
    Earliest,
    /// `latest`: the end of the log.
    Latest,
    /// `by_duration:<ISO 8601>`: the first record that is at most this old (KIP-1106).
    ByDuration(Duration),
    /// `none`: polling fails.
    None,
}

/// `isolation.level`: whether records of open and aborted transactions are visible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IsolationLevel {
    /// Every record.
    ReadUncommitted,
    /// Only records of committed transactions, and non-transactional records.
    ReadCommitted,
}

/// One entry of `partition.assignment.strategy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AssignorChoice {
    /// `range`: a contiguous range of each topic's partitions.
    Range,
    /// `roundrobin`: all partitions distributed round-robin.
    RoundRobin,
    /// `sticky`: balanced, preserving previous assignments, with eager rebalancing.
    Sticky,
    /// `cooperative-sticky`: like `sticky`, but only the partitions that move are revoked (KIP-429).
    CooperativeSticky,
}

/// Configuration of a [`Consumer`](crate::Consumer).
#[derive(Debug, Clone)]
pub struct ConsumerConfig {
    /// The connection settings.
    pub connection: ConnectionConfig,
    /// `group.id`: needed for subscriptions and commits. Default none.
    pub group_id: Option<String>,
    /// `group.instance.id`: the name of a static member (KIP-345). Default none.
    pub group_instance_id: Option<String>,
    /// `partition.assignment.strategy`, in order of preference. Default range, cooperative-sticky.
    pub assignors: Vec<AssignorChoice>,
    /// `auto.offset.reset`. Default latest.
    pub auto_offset_reset: AutoOffsetReset,
    /// `enable.auto.commit`: commit polled offsets periodically. Default true.
    pub enable_auto_commit: bool,
    /// `auto.commit.interval.ms`. Default 5 s.
    pub auto_commit_interval: Duration,
    /// `isolation.level`. Default read uncommitted.
    pub isolation_level: IsolationLevel,
    /// `fetch.min.bytes`: the broker waits until it has this much. Default 1.
    pub fetch_min_bytes: u32,
    /// `fetch.max.bytes`: maximum size of a fetch response. Default 50 MiB.
    pub fetch_max_bytes: u32,
    /// `fetch.max.wait.ms`: longest wait for `fetch.min.bytes`. Default 500 ms.
    pub fetch_max_wait: Duration,
    /// `max.partition.fetch.bytes`: maximum bytes per partition in a fetch response. Default 1 MiB.
    pub max_partition_fetch_bytes: u32,
    /// `tidemill.fetch.buffer.bytes`: limit on fetched bytes that have not been polled. If paused
    /// partitions fill it, those with an empty buffer are still fetched. Default 64 MiB.
    pub fetch_buffer_bytes: u64,
    /// `max.poll.records`: maximum number of records per poll. Default 500.
    pub max_poll_records: u32,
    /// `max.poll.interval.ms`: without a poll for this long the member leaves its group. Default 5 minutes.
    pub max_poll_interval: Duration,
    /// `session.timeout.ms`: without a heartbeat for this long the broker removes the member. Default 45 s.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`. Default 3 s.
    pub heartbeat_interval: Duration,
    /// `check.crcs`: verify the checksum of every batch. Default true.
    pub check_crcs: bool,
    /// `default.api.timeout.ms`: how long a call without its own timeout may take. Default 60 s.
    pub api_timeout: Duration,
    /// `allow.auto.create.topics`: let the broker create subscribed topics that do not exist. Default true.
    pub allow_auto_create_topics: bool,
    /// `exclude.internal.topics`: patterns do not match internal topics such as `__consumer_offsets`. Default
    /// true.
    pub exclude_internal_topics: bool,
    /// Keys that were set but ignored.
    pub warnings: Vec<ConfigWarning>,
}

impl ConsumerConfig {
    /// Returns the default configuration for the comma-separated `bootstrap` servers.
    #[must_use]
    pub fn new(bootstrap: &str) -> Self {
        Self {
            connection: ConnectionConfig::new(bootstrap),
            group_id: None,
            group_instance_id: None,
            assignors: vec![AssignorChoice::Range, AssignorChoice::CooperativeSticky],
            auto_offset_reset: AutoOffsetReset::Latest,
            enable_auto_commit: true,
            auto_commit_interval: Duration::from_secs(5),
            isolation_level: IsolationLevel::ReadUncommitted,
            fetch_min_bytes: 1,
            fetch_max_bytes: 50 * 1024 * 1024,
            fetch_max_wait: Duration::from_millis(500),
            max_partition_fetch_bytes: 1024 * 1024,
            fetch_buffer_bytes: 64 * 1024 * 1024,
            max_poll_records: 500,
            max_poll_interval: Duration::from_secs(300),
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
            check_crcs: true,
            api_timeout: Duration::from_secs(60),
            allow_auto_create_topics: true,
            exclude_internal_topics: true,
            warnings: Vec::new(),
        }
    }

    /// Reads Java's `ConsumerConfig` keys.
    ///
    /// # Errors
    /// [`ConfigError`] for the first key that is missing, invalid or in conflict with another.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let settings = keys::CONSUMER.read(properties)?;
        let connection = ConnectionConfig::read(&settings)?;
        let group_id = settings.optional("group.id").map(String::from);
        let config = Self {
            group_instance_id: settings.optional("group.instance.id").map(String::from),
            assignors: read_assignors(&settings)?,
            auto_offset_reset: read_offset_reset(&settings)?,
            enable_auto_commit: settings
                .optional("enable.auto.commit")
                .map_or(group_id.is_some(), |value| value == "true"),
            auto_commit_interval: settings.millis("auto.commit.interval.ms"),
            isolation_level: match settings.text("isolation.level") {
                "read_committed" => IsolationLevel::ReadCommitted,
                _ => IsolationLevel::ReadUncommitted,
            },
            fetch_min_bytes: settings.integer("fetch.min.bytes"),
            fetch_max_bytes: settings.integer("fetch.max.bytes"),
            fetch_max_wait: settings.millis("fetch.max.wait.ms"),
            max_partition_fetch_bytes: settings.integer("max.partition.fetch.bytes"),
            fetch_buffer_bytes: settings.integer("tidemill.fetch.buffer.bytes"),
            max_poll_records: settings.integer("max.poll.records"),
            max_poll_interval: settings.millis("max.poll.interval.ms"),
            session_timeout: settings.millis("session.timeout.ms"),
            heartbeat_interval: settings.millis("heartbeat.interval.ms"),
            check_crcs: settings.boolean("check.crcs"),
            api_timeout: settings.millis("default.api.timeout.ms"),
            allow_auto_create_topics: settings.boolean("allow.auto.create.topics"),
            exclude_internal_topics: settings.boolean("exclude.internal.topics"),
            warnings: warnings(&settings),
            group_id,
            connection,
        };
        config.validate()?;
        Ok(config)
    }

    /// Validates the configuration, whether it was parsed or built in code.
    pub(crate) fn validate(&self) -> Result<(), ConfigError> {
        self.connection.validate()?;
        if self.heartbeat_interval.is_zero() || self.heartbeat_interval >= self.session_timeout {
            let conflict = "must be greater than 0 and less than session.timeout.ms".to_owned();
            return Err(ConfigError::Conflict { key: "heartbeat.interval.ms", conflict });
        }
        if self.fetch_max_wait >= self.connection.request_timeout {
            let conflict = "must be less than request.timeout.ms".to_owned();
            return Err(ConfigError::Conflict { key: "fetch.max.wait.ms", conflict });
        }
        Ok(())
    }
}

fn read_assignors(settings: &Settings<'_>) -> Result<Vec<AssignorChoice>, ConfigError> {
    let names = settings.list("partition.assignment.strategy");
    if names.is_empty() {
        return Ok(vec![AssignorChoice::Range, AssignorChoice::CooperativeSticky]);
    }
    names
        .iter()
        .map(|name| match name.rsplit('.').next().unwrap_or(name) {
            "range" | "RangeAssignor" => Ok(AssignorChoice::Range),
            "roundrobin" | "RoundRobinAssignor" => Ok(AssignorChoice::RoundRobin),
            "sticky" | "StickyAssignor" => Ok(AssignorChoice::Sticky),
            "cooperative-sticky" | "CooperativeStickyAssignor" => Ok(AssignorChoice::CooperativeSticky),
            _ => Err(invalid(
                "partition.assignment.strategy",
                name,
                "range, roundrobin, sticky or cooperative-sticky (or Java's class names)",
            )),
        })
        .collect()
}

fn read_offset_reset(settings: &Settings<'_>) -> Result<AutoOffsetReset, ConfigError> {
    const KEY: &str = "auto.offset.reset";
    let expected = "earliest, latest, none or by_duration:<ISO 8601 duration>";
    match settings.optional(KEY) {
        None => Ok(AutoOffsetReset::Latest),
        Some(text) => match (text.to_ascii_lowercase().as_str(), text.split_once(':')) {
            ("earliest", _) => Ok(AutoOffsetReset::Earliest),
            ("latest", _) => Ok(AutoOffsetReset::Latest),
            ("none", _) => Ok(AutoOffsetReset::None),
            (_, Some(("by_duration", iso))) => parse_iso_duration(iso)
                .map(AutoOffsetReset::ByDuration)
                .ok_or_else(|| invalid(KEY, text, expected)),
            _ => Err(invalid(KEY, text, expected)),
        },
    }
}

/// Reads the day-time part of ISO 8601 durations (`P1DT2H30M5S`), which is what Java's `Duration` accepts.
fn parse_iso_duration(text: &str) -> Option<Duration> {
    let rest = text.trim().strip_prefix(['P', 'p'])?;
    let (days, time) = rest.split_once(['T', 't']).unwrap_or((rest, ""));
    let mut seconds = 0_u64;
    for (part, units) in [(days, &[('D', 86_400)][..]), (time, &[('H', 3_600), ('M', 60), ('S', 1)][..])] {
        let mut digits = String::new();
        for letter in part.chars() {
            if letter.is_ascii_digit() {
                digits.push(letter);
                continue;
            }
            let (_, scale) = units.iter().find(|(unit, _)| unit.eq_ignore_ascii_case(&letter))?;
            seconds = seconds.checked_add(digits.parse::<u64>().ok()?.checked_mul(*scale)?)?;
            digits.clear();
        }
        if !digits.is_empty() {
            return None;
        }
    }
    (rest.len() > 1).then(|| Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<ConsumerConfig, ConfigError> {
        let mut properties: Properties =
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        properties.insert("bootstrap.servers".to_owned(), "localhost:9092".to_owned());
        properties.insert("group.id".to_owned(), "g".to_owned());
        ConsumerConfig::from_properties(&properties)
    }

    #[test]
    fn the_defaults_of_properties_equal_the_defaults_of_code() {
        let mut made = ConsumerConfig::new("localhost:9092");
        made.group_id = Some("g".to_owned());
        assert_eq!(format!("{:?}", read(&[]).unwrap()), format!("{made:?}"));
    }

    #[test]
    fn assignors_are_read_by_short_name_and_by_class_in_order() {
        let given = "sticky, org.apache.kafka.clients.consumer.CooperativeStickyAssignor";
        let config = read(&[("partition.assignment.strategy", given)]).unwrap();
        assert_eq!(config.assignors, [AssignorChoice::Sticky, AssignorChoice::CooperativeSticky]);
    }

    #[test]
    fn offset_reset_reads_a_duration() {
        let hour = AutoOffsetReset::ByDuration(Duration::from_secs(93_784));
        assert_eq!(read(&[("auto.offset.reset", "by_duration:P1DT2H3M4S")]).unwrap().auto_offset_reset, hour);
        assert!(read(&[("auto.offset.reset", "by_duration:1h")]).is_err());
        assert!(read(&[("auto.offset.reset", "smallest")]).is_err());
    }

    #[test]
    fn heartbeat_interval_must_be_below_the_session_timeout() {
        assert!(read(&[("heartbeat.interval.ms", "45000")]).is_err());
    }
}
