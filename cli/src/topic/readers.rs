//! Finds the queries, connectors and other consumer groups that are reading each topic.

use std::collections::{BTreeMap, BTreeSet};

use tidemill_client::{AdminError, BlockingAdmin};

/// Returns a description of each group that has a partition of a topic assigned.
pub(super) fn by_topic(admin: &BlockingAdmin) -> Result<BTreeMap<String, Vec<String>>, AdminError> {
    let listed = admin.list_groups()?;
    let names: Vec<&str> = listed.iter().map(|group| group.group_id.as_str()).collect();
    let mut readers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for group in admin.describe_groups(&names)?.into_iter().filter_map(|(_, group)| group.ok()) {
        let partitions = group.members.iter().flat_map(|member| &member.assignment);
        let topics: BTreeSet<&str> = partitions.map(|partition| &*partition.topic).collect();
        for topic in topics {
            readers.entry(topic.to_owned()).or_default().push(describe(&group.group_id));
        }
    }
    Ok(readers)
}

fn describe(group: &str) -> String {
    if let Some((_, query)) = group.strip_prefix("_tidemill-sql-").and_then(|rest| rest.split_once("-query-"))
    {
        return format!("query {query}");
    }
    group
        .strip_prefix("connect-")
        .map_or_else(|| format!("group {group}"), |name| format!("connector {name}"))
}
