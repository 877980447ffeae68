//! Consumer groups: their members, their lag and their offsets.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::future::join_all;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tidemill_client::{Admin, GroupDescription, GroupListing, OffsetAndMetadata, OffsetSpec, TopicPartition};

use super::offsets::{self, Offsets};
use crate::error::{ApiError, ApiResult, changed, ok, only, parse};
use crate::session::Session;

/// The groups whose offsets are requested at once.
const CONCURRENT_GROUPS: usize = 32;

/// A group with the committed offset of each partition that it has committed or is assigned.
struct Group {
    description: GroupDescription,
    committed: BTreeMap<TopicPartition, Option<i64>>,
}

impl Group {
    async fn read(admin: &Admin, description: GroupDescription) -> ApiResult<Self> {
        let assigned = description.members.iter().flat_map(|member| &member.assignment);
        let mut committed: BTreeMap<_, _> = assigned.map(|partition| (partition.clone(), None)).collect();
        let offsets = admin.list_group_offsets(&description.group_id, None).await?;
        committed
            .extend(offsets.into_iter().map(|(partition, committed)| (partition, Some(committed.offset))));
        Ok(Self { description, committed })
    }

    fn topics(&self) -> BTreeSet<&str> {
        self.committed.keys().map(|partition| &*partition.topic).collect()
    }
}

/// Returns the partitions of the topics that some groups read. Their offsets may outlive a topic.
async fn partitions_of(admin: &Admin, groups: &[Group]) -> ApiResult<Vec<TopicPartition>> {
    let read: BTreeSet<&str> = groups.iter().flat_map(Group::topics).collect();
    Ok(offsets::online(admin.list_topics().await?.iter().filter(|topic| read.contains(&*topic.name))))
}

fn lag(partition: &TopicPartition, committed: Option<i64>, ends: &Offsets) -> Option<i64> {
    Some((ends.get(partition)? - committed?).max(0))
}

pub(super) async fn list(Session(user): Session) -> ApiResult {
    let admin = &user.admin;
    let mut groups = Vec::new();
    let listed = admin.list_groups().await?;
    for listed in listed.chunks(CONCURRENT_GROUPS) {
        let described =
            admin.describe_groups(&Vec::from_iter(listed.iter().map(|group| &*group.group_id))).await?;
        let read = described.into_iter().filter_map(|(_, found)| Some(Group::read(admin, found.ok()?)));
        groups.extend(join_all(read).await.into_iter().collect::<ApiResult<Vec<_>>>()?);
    }
    let ends = offsets::list(admin, &partitions_of(admin, &groups).await?, OffsetSpec::Latest).await?;
    let groups: BTreeMap<_, _> = groups.iter().map(|group| (&group.description.group_id, group)).collect();
    // A share group has no description, and a user may be allowed to list more groups than to describe.
    let summary = |listing: &GroupListing| {
        let group = groups.get(&listing.group_id);
        let committed = group.into_iter().flat_map(|group| &group.committed);
        let lags = committed.filter_map(|(partition, offset)| lag(partition, *offset, &ends));
        json!({
            "name": listing.group_id, "protocol": listing.protocol_type,
            "state": group.map_or(&listing.state, |group| &group.description.state),
            "members": group.map(|group| group.description.members.len()),
            "lag": lags.map(i128::from).reduce(|sum, lag| sum + lag).map(|sum| sum.to_string()),
            "topics": group.map(|group| group.topics()).unwrap_or_default(),
        })
    };
    ok(&listed.iter().map(summary).collect())
}

pub(super) async fn describe(Session(user): Session, Path(name): Path<String>) -> ApiResult {
    let groups = [Group::read(&user.admin, only(user.admin.describe_groups(&[&name]).await?)?).await?];
    let all = partitions_of(&user.admin, &groups).await?;
    let (starts, ends) = offsets::bounds(&user.admin, &all).await?;
    let [Group { description, mut committed }] = groups;
    // A reset must also cover the partitions without a committed offset.
    for partition in all {
        committed.entry(partition).or_default();
    }
    if description.state == "Dead" && committed.is_empty() {
        return Err(ApiError::new(StatusCode::NOT_FOUND, format_args!("group {name} does not exist")));
    }
    let members = description.members.iter().map(|member| {
        json!({
            "id": member.member_id, "clientId": member.client_id, "host": member.client_host,
            "partitions": member.assignment.iter().map(ToString::to_string).collect::<Vec<_>>(),
        })
    });
    let partitions = committed.iter().map(|(partition, offset)| {
        let text = |offset: Option<i64>| offset.map(|offset| offset.to_string());
        json!({
            "topic": partition.topic, "partition": partition.partition, "committed": text(*offset),
            "start": text(starts.get(partition).copied()), "end": text(ends.get(partition).copied()),
            "lag": text(lag(partition, *offset, &ends)),
        })
    });
    ok(&json!({
        "state": description.state, "assignor": description.assignor,
        "members": members.collect::<Json>(), "partitions": partitions.collect::<Json>(),
    }))
}

#[derive(Deserialize)]
struct NewOffset {
    topic: String,
    partition: i32,
    offset: String,
}

/// Commits exactly the offsets that the page has shown in its preview.
pub(super) async fn commit(Session(user): Session, Path(name): Path<String>, body: Bytes) -> ApiResult {
    let entry = |NewOffset { topic, partition, offset }| {
        let parsed = offset.parse().ok().filter(|offset| *offset >= 0);
        let parsed = parsed.ok_or_else(|| ApiError::invalid(format_args!("{offset:?} is not an offset")))?;
        Ok((TopicPartition::new(topic, partition), OffsetAndMetadata::new(parsed)))
    };
    let offsets = parse::<Vec<NewOffset>>(&body)?.into_iter().map(entry).collect::<ApiResult<_>>()?;
    changed(user.admin.alter_group_offsets(&name, &offsets).await?)
}

pub(super) async fn delete(Session(user): Session, Path(name): Path<String>) -> ApiResult {
    changed(user.admin.delete_groups(&[&name]).await?)
}
