//! The warnings that accompany a created, updated or validated connector configuration.

use std::time::Duration;

use tidemill_client::retention::{LogInspector, Retention, TableCleanup};
use tidemill_config::list_elements;
use tidemill_connect_api::{Config, TableTopic};

use crate::plugins::with_defaults;
use crate::transforms::Routing;
use crate::worker::{Herder, TopicRules, expiry_warning};

/// A slow cluster costs a warning, not the response.
const METADATA_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the warnings about a configuration. External systems are queried only if it is valid.
pub(super) async fn collect(herder: &Herder, config: &Config, is_valid: bool) -> Vec<String> {
    let mut warnings = herder.plugins().warnings(config);
    if is_valid {
        warnings.extend(herder.plugins().advice(config, &herder.config().secrets).await);
        let similar = tokio::time::timeout(METADATA_TIMEOUT, similar_topics(herder, config)).await;
        warnings.extend(similar.ok().flatten().unwrap_or_default());
        let expiring = tokio::time::timeout(METADATA_TIMEOUT, expiring_topics(herder, config)).await;
        warnings.extend(expiring.ok().flatten().unwrap_or_default());
    }
    warnings
}

/// Warns about each of a sink's topics that differs only in case from an existing topic. SQL creates upper-case topics,
/// and a sink that subscribes to the lower-case name would run without ever receiving a record.
async fn similar_topics(herder: &Herder, config: &Config) -> Option<Vec<String>> {
    let subscribed: Vec<&str> = list_elements(config.get("topics")?);
    let topics = herder.admin.list_topics().await.ok()?;
    let others = topics.iter().map(|topic| &*topic.name).filter(|name| !subscribed.contains(name));
    let warning = |other: &str| {
        let topic = subscribed.iter().find(|topic| topic.eq_ignore_ascii_case(other))?;
        Some(format!("topics contains {topic}, and topic names are case-sensitive; did you mean {other}?"))
    };
    Some(others.filter_map(warning).collect())
}

/// Warns about each topic of a captured table whose records expire, or will by the `topic.creation.*` keys.
async fn expiring_topics(herder: &Herder, config: &Config) -> Option<Vec<String>> {
    /// The status of the running connector lists all of them.
    const MAX_WARNINGS: usize = 10;
    let worker = herder.config();
    // A reference is not resolved here, so the connector could not log in.
    if Routing::of(config) != Routing::None || config.values().any(|value| worker.secrets.is_reference(value))
    {
        return None;
    }
    let plugin = herder.plugins().find(config.get("connector.class")?)?;
    let tables = plugin.table_topics(&with_defaults(plugin.as_ref(), config)).await;
    let names: Vec<&str> = tables.iter().map(|table| table.name.as_str()).collect();
    let inspector = LogInspector::new(herder.admin.clone(), worker.consumer(None, &Config::new()).ok()?);
    let logs = inspector.describe(&names).await.ok()?;
    let rules = TopicRules::new(config).ok()?;
    let warning = |table: &TableTopic| {
        let cleanup = if table.has_keys { TableCleanup::Compact } else { TableCleanup::KeepAll };
        if let Some(log) = logs.get(&table.name) {
            return log.expires().then(|| expiry_warning(&table.name, cleanup));
        }
        let mut configs = rules.as_ref()?.new_topic(&table.name)?.configs;
        configs.extend(cleanup.defaults(&configs));
        Retention::read(|key| configs.get(key).map(String::as_str)).expires.then(|| {
            format!(
                "the topic.creation keys make the records of topic {} expire, so a later view or sink will lack the \
                 rows that have not changed since. Remove their cleanup.policy and retention settings",
                table.name
            )
        })
    };
    Some(tables.iter().filter_map(warning).take(MAX_WARNINGS).collect())
}
