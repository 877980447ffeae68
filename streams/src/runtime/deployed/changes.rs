//! Compares the state of a topology with that of the deployed one. Whether any data exists is left to `check`.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::description::{DeployedState, DeployedTopology, StateStorage};
use crate::serde::StoredFormat;

/// How the new topology treats the data of a deployed store or repartition topic.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum DataChange {
    /// The data would get another meaning. The text states the difference.
    Misread(String),
    /// It has a changelog that lacks its rows on disk, so the next restore would lose them.
    LoggingEnabled,
    /// It continues with its rows on disk, and nothing reads its changelog.
    LoggingDisabled,
    /// These fields of its values are no longer read.
    DroppedFields(Vec<String>),
    /// Its tasks get other ids, and so other directories.
    Renumbered,
    /// A repartition topic before it was added or removed, which suggests other keys.
    Regrouped,
    /// Nothing reads the data.
    Orphaned,
}

impl DataChange {
    pub(super) fn is_rejected(&self) -> bool {
        matches!(self, Self::Misread(_) | Self::LoggingEnabled)
    }
}

/// Returns the change of `old`, which is part of `deployed`.
pub(super) fn change_of(
    old: &DeployedState,
    deployed: &DeployedTopology,
    topology: &DeployedTopology,
) -> Option<DataChange> {
    let Some(new) = topology.state.iter().find(|new| new.shares_data_with(old)) else {
        // The successor of an orphan was compared with it when it was deployed.
        let has_successor = deployed.state.iter().any(|state| state.takes_over(old));
        let successor = topology.state.iter().find(|new| new.takes_over(old));
        return Some(match successor {
            Some(new) if !has_successor => change_of_logging(old, new),
            Some(new) if new.storage == StateStorage::LocalDisk && old.topic.is_some() => {
                DataChange::LoggingDisabled
            }
            _ => renamed_join(old, deployed, topology).map_or(DataChange::Orphaned, DataChange::Misread),
        });
    };
    let difference = format_difference(old, new)
        .or_else(|| input_difference(old, new))
        .or_else(|| table_operator_difference(old, new))
        .or_else(|| shifted_name(old, new, deployed, topology));
    if let Some(difference) = difference {
        return Some(DataChange::Misread(difference));
    }
    if old.storage == StateStorage::LocalDisk && old.sub_topology != new.sub_topology {
        return Some(DataChange::Renumbered);
    }
    if old.is_repartitioned.is_some() && old.is_repartitioned != new.is_repartitioned {
        return Some(DataChange::Regrouped);
    }
    let dropped = dropped_fields(old.value.as_ref()?, new.value.as_ref()?);
    (!dropped.is_empty()).then_some(DataChange::DroppedFields(dropped))
}

/// A store that changes its logging keeps its name, and so reopens its rows on disk.
fn change_of_logging(old: &DeployedState, new: &DeployedState) -> DataChange {
    if let Some(difference) = format_difference(old, new).or_else(|| input_difference(old, new)) {
        return DataChange::Misread(difference);
    }
    match (old.storage, new.storage) {
        (_, StateStorage::Changelog) => DataChange::LoggingEnabled,
        (StateStorage::Changelog, StateStorage::LocalDisk) => DataChange::LoggingDisabled,
        _ => DataChange::Orphaned,
    }
}

/// A foreign-key join under a new name has no subscriptions, so its existing results would never follow the right table.
fn renamed_join(
    old: &DeployedState,
    deployed: &DeployedTopology,
    topology: &DeployedTopology,
) -> Option<String> {
    if !old.is_subscription_store() || !deployed.state.contains(old) {
        return None;
    }
    let is_added = |new: &DeployedState| deployed.state.iter().all(|known| known.name != new.name);
    let new = topology
        .state
        .iter()
        .find(|new| new.is_subscription_store() && new.inputs == old.inputs && is_added(new))?;
    Some(format!(
        "its join now uses the empty store {}, and would ignore updates of the right table",
        new.name
    ))
}

/// A table operator emits only the rows that change, so the others would keep the result of the old operators. An aggregate
/// would also subtract rows that it has never added.
fn table_operator_difference(old: &DeployedState, new: &DeployedState) -> Option<String> {
    let joins = |state: &DeployedState| {
        if state.table_joins.is_empty() { "none".to_owned() } else { state.table_joins.join(", ") }
    };
    if old.table_joins != new.table_joins {
        return Some(format!("the table joins before it changed from {} to {}", joins(old), joins(new)));
    }
    match new.table_filters?.cmp(&old.table_filters?) {
        Ordering::Greater => Some("a table filter before it was added".to_owned()),
        Ordering::Less => Some("a table filter before it was removed".to_owned()),
        Ordering::Equal => None,
    }
}

fn format_difference(old: &DeployedState, new: &DeployedState) -> Option<String> {
    let differs = |what: &str, old: &str, new: &str| {
        (old != new).then(|| format!("its {what} changed from {old} to {new}"))
    };
    // Both kinds log each key's latest value.
    let is_table = |state: &DeployedState| matches!(state.kind.as_str(), "key-value" | "versioned");
    if old.kind != new.kind && !(is_table(old) && is_table(new)) {
        return differs("kind", &old.kind, &new.kind);
    }
    let windows = || differs("windows", old.windows.as_ref()?, new.windows.as_ref()?);
    // Keys are compared by their bytes, which every field affects.
    let keys = || differs("keys", &key_text(old.key.as_ref()?), &key_text(new.key.as_ref()?));
    let values = || differs("values", &old.value.as_ref()?.name, &new.value.as_ref()?.name);
    windows()
        .or_else(keys)
        .or_else(values)
        .or_else(|| json_type_difference(old.value.as_ref()?, new.value.as_ref()?))
        .or_else(|| renamed_fields(old.value.as_ref()?, new.value.as_ref()?))
}

/// A float reads an integer, and a list or struct reads a tuple. No other JSON type reads a different one.
fn json_type_difference(old: &StoredFormat, new: &StoredFormat) -> Option<String> {
    let old = old.json_type()?;
    let new = new.json_type()?;
    let is_widened = (old == "integer" && new == "float")
        || (old.starts_with("tuple") && matches!(new, "list" | "struct"));
    (old != new && !is_widened).then(|| format!("its values changed from JSON ({old}) to JSON ({new})"))
}

fn key_text(format: &StoredFormat) -> String {
    let details = Vec::from_iter(format.shape.iter().chain(&format.fields).map(String::as_str));
    if details.is_empty() {
        return format.name.clone();
    }
    format!("{} ({})", format.name, details.join(", "))
}

fn dropped_fields(old: &StoredFormat, new: &StoredFormat) -> Vec<String> {
    let is_dropped = |field: &&String| !new.fields.is_empty() && !new.fields.contains(field);
    old.fields.iter().filter(is_dropped).cloned().collect()
}

/// A field that goes while another comes may have been renamed. A warning would be too late, because updates erase the old one.
fn renamed_fields(old: &StoredFormat, new: &StoredFormat) -> Option<String> {
    let dropped = dropped_fields(old, new);
    let added = dropped_fields(new, old);
    (!dropped.is_empty() && !added.is_empty()).then(|| {
        format!(
            "its values lose the fields {} and gain {}; a renamed field needs its old name as an alias",
            dropped.join(", "),
            added.join(", ")
        )
    })
}

/// State that keeps none of its inputs would mix unrelated records. A pattern may match any topic.
fn input_difference(old: &DeployedState, new: &DeployedState) -> Option<String> {
    let has_pattern = old.inputs.iter().chain(&new.inputs).any(|input| input.starts_with('/'));
    (!has_pattern && old.inputs.is_disjoint(&new.inputs))
        .then(|| format!("it has data from {}, but now reads {}", listed(&old.inputs), listed(&new.inputs)))
}

/// A generated name has moved to another operator if it feeds none of its outputs, and either another name has taken those
/// over, or it has taken over those of another name.
fn shifted_name(
    old: &DeployedState,
    new: &DeployedState,
    deployed: &DeployedTopology,
    topology: &DeployedTopology,
) -> Option<String> {
    if !old.has_generated_name || !old.outputs.is_disjoint(&new.outputs) || old.outputs == new.outputs {
        return None;
    }
    let has_moved = |outputs: &BTreeSet<String>| {
        let before = names_feeding(deployed, &old.kind, outputs);
        let after = names_feeding(topology, &old.kind, outputs);
        !outputs.is_empty() && !before.is_subset(&after) && !after.is_subset(&before)
    };
    let outputs = [&old.outputs, &new.outputs].into_iter().find(|outputs| has_moved(outputs))?;
    Some(format!(
        "its generated name has moved to another operator: the one that writes {} had the name {}",
        listed(outputs),
        listed(&names_feeding(deployed, &old.kind, outputs))
    ))
}

fn names_feeding(topology: &DeployedTopology, kind: &str, outputs: &BTreeSet<String>) -> BTreeSet<String> {
    let feeding = topology.state.iter().filter(|state| state.kind == kind && state.outputs == *outputs);
    feeding.map(|state| state.name.clone()).collect()
}

pub(super) fn listed(topics: &BTreeSet<String>) -> String {
    Vec::from_iter(topics.iter().map(String::as_str)).join(", ")
}
