//! The warnings that accompany a created, updated or validated connector configuration.

use std::time::Duration;

use tidemill_config::list_elements;
use tidemill_connect_api::Config;

use crate::worker::Herder;

/// A slow cluster costs a warning, not the response.
const METADATA_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the warnings about a configuration. External systems are queried only if it is valid.
pub(super) async fn collect(herder: &Herder, config: &Config, is_valid: bool) -> Vec<String> {
    let mut warnings = herder.plugins().warnings(config);
    if is_valid {
        warnings.extend(herder.plugins().advice(config, &herder.config().secrets).await);
        let similar = tokio::time::timeout(METADATA_TIMEOUT, similar_topics(herder, config)).await;
        warnings.extend(similar.ok().flatten().unwrap_or_default());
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
