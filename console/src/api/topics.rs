//! Lists, creates, configures and deletes topics.

use std::collections::BTreeMap;

use axum::extract::Path;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tidemill_client::{
    AlterOperation, ConfigAlteration, ConfigResource, ConfigSource, NewPartitions, NewTopic, OffsetSpec,
    TopicMetadata, TopicPartition,
};

use super::offsets::{self, Offsets, online};
use crate::error::{ApiResult, changed, ok, only, parse};
use crate::session::Session;

pub(super) async fn list(Session(user): Session) -> ApiResult {
    let topics = user.admin.list_topics().await?;
    let (starts, ends) = offsets::bounds(&user.admin, &online(&topics)).await?;
    let summary = |topic: &TopicMetadata| {
        let sum = |offsets: &Offsets| -> i128 {
            online([topic]).iter().filter_map(|one| offsets.get(one)).map(|offset| i128::from(*offset)).sum()
        };
        let partitions = &topic.partitions;
        json!({
            "name": topic.name, "isInternal": topic.is_internal, "partitions": partitions.len(),
            "replicas": partitions.first().map_or(0, |first| first.replicas.len()),
            "underReplicated": partitions.iter().filter(|one| one.in_sync_replicas.len() < one.replicas.len()).count(),
            "offline": partitions.iter().filter(|one| one.leader.is_none()).count(),
            "records": (sum(&ends) - sum(&starts)).to_string(), "end": sum(&ends).to_string(),
        })
    };
    ok(&topics.iter().map(summary).collect())
}

pub(super) async fn describe(Session(user): Session, Path(name): Path<String>) -> ApiResult {
    let topic = only(user.admin.describe_topics(&[&name]).await?)?;
    let (starts, ends) = offsets::bounds(&user.admin, &online([&topic])).await?;
    let mut partitions: Vec<_> = topic.partitions.iter().collect();
    partitions.sort_by_key(|one| one.partition);
    let partitions = partitions.into_iter().map(|one| {
        let offset = |offsets: &Offsets| offsets.get(&TopicPartition::new(&*name, one.partition)).map(i64::to_string);
        json!({
            "partition": one.partition, "leader": one.leader, "replicas": one.replicas, "isr": one.in_sync_replicas,
            "start": offset(&starts), "end": offset(&ends),
        })
    });
    ok(&partitions.collect())
}

/// Returns the first offset at or after a time, for each partition that has one.
pub(super) async fn offsets_at(
    Session(user): Session,
    Path((name, time_ms)): Path<(String, i64)>,
) -> ApiResult {
    let topic = only(user.admin.describe_topics(&[&name]).await?)?;
    let found = offsets::list(&user.admin, &online([&topic]), OffsetSpec::AtOrAfter(time_ms.max(0))).await?;
    ok(&found
        .iter()
        .map(|(partition, offset)| (partition.partition.to_string(), offset.to_string()))
        .collect())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Creation {
    name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    config: BTreeMap<String, String>,
}

pub(super) async fn create(Session(user): Session, body: Bytes) -> ApiResult {
    let Creation { name, partitions, replicas, config } = parse(&body)?;
    let topic = NewTopic::new(name, partitions.unwrap_or(-1)).replication_factor(replicas.unwrap_or(-1));
    let topic = config.into_iter().fold(topic, |topic, (key, value)| topic.config(key, value));
    changed(user.admin.create_topics(vec![topic]).await?)
}

pub(super) async fn delete(Session(user): Session, Path(name): Path<String>) -> ApiResult {
    changed(user.admin.delete_topics(&[&name]).await?)
}

/// The body is the new number of partitions.
pub(super) async fn add_partitions(
    Session(user): Session,
    Path(name): Path<String>,
    body: Bytes,
) -> ApiResult {
    let partitions = NewPartitions { total: parse(&body)?, assignments: Vec::new() };
    changed(user.admin.create_partitions(&[(&name, partitions)]).await?)
}

pub(super) async fn config(Session(user): Session, Path(name): Path<String>) -> ApiResult {
    let described = only(user.admin.describe_configs(&[ConfigResource::topic(name)]).await?)?;
    let entries = described.entries.iter().map(|entry| {
        json!({ "name": entry.name, "value": entry.value, "isSet": entry.source == ConfigSource::Topic, "help": entry.documentation })
    });
    ok(&entries.collect::<Json>())
}

/// The body maps keys to their values, or to null for the default.
pub(super) async fn configure(Session(user): Session, Path(name): Path<String>, body: Bytes) -> ApiResult {
    let values: BTreeMap<String, Option<String>> = parse(&body)?;
    let alterations = values.into_iter().map(|(name, value)| {
        let operation = if value.is_some() { AlterOperation::Set } else { AlterOperation::Delete };
        ConfigAlteration { name, operation, value }
    });
    changed(
        user.admin.incremental_alter_configs(&[(ConfigResource::topic(name), alterations.collect())]).await?,
    )
}
