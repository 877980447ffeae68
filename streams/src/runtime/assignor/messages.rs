//! The user data of the group protocol: a [`SubscriptionInfo`] in each subscription and a [`AssignmentInfo`] in each
//! assignment.
//!
//! Integers are big-endian. A string is a u16 length and UTF-8 bytes; a list is a u16 count and its items.
//!
//! ```text
//! header        u8 version = 3 | u8 oldest compatible reader version = 2 | u8 flags (1: all members must stop,
//!               2: the member gets more tasks once their owners have revoked them)
//! subscription  header | string process | string endpoint, may be empty | list of (task, i64 changelog offset sum) | deployment
//! assignment    header | list of standby tasks | list of warm-up tasks | list of hosts | deployment
//! deployment    u64 hash of the task layout | u64 hash of the settings; optional, and absent in version 2
//! host          string endpoint | list of active tasks | list of standby tasks
//! task          u16 sub-topology | i32 partition
//! ```

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};

use super::deployment::Deployment;
use crate::task_id::TaskId;

const VERSION: u8 = 3;
const OLDEST_READER: u8 = 2;
const STOPS_ALL: u8 = 1;
const AWAITS_TASKS: u8 = 2;
const AWAITS_MEMBERS: u8 = 4;
/// Longer lists are truncated: the omitted tasks only lose their stickiness or their host entry.
const MAX_LISTED: usize = 10_000;

/// The subscription user data, sent by each member to the leader.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SubscriptionInfo {
    pub(super) stops_all: bool,
    /// Threads of one process share its state.
    pub(super) process: String,
    /// The query endpoint of the process (`application.server`).
    pub(super) endpoint: String,
    /// The sum of changelog offsets of each task with local state.
    pub(super) positions: BTreeMap<TaskId, i64>,
    pub(super) deployment: Option<Deployment>,
}

/// The assignment user data, sent by the leader to each member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct AssignmentInfo {
    pub(super) stops_all: bool,
    /// Whether the member gets more tasks in the follow-up rebalance, which their owners trigger by revoking
    /// them.
    pub(super) awaits_tasks: bool,
    /// Whether a member that has not requested the shutdown is still in the group.
    pub(super) awaits_members: bool,
    pub(super) standbys: Vec<TaskId>,
    /// Tasks that the member restores in order to take them over.
    pub(super) warm_ups: Vec<TaskId>,
    pub(super) hosts: Vec<StateHost>,
    /// The leader's task layout, and the settings that the member had reported.
    pub(super) deployment: Option<Deployment>,
}

/// An instance of the application that serves interactive queries, and the tasks whose state it holds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StateHost {
    /// Its `application.server`.
    pub endpoint: String,
    /// Its active tasks.
    pub active: Vec<TaskId>,
    /// Its standby and warm-up tasks.
    pub standby: Vec<TaskId>,
}

fn begin(flags: u8) -> Vec<u8> {
    vec![VERSION, OLDEST_READER, flags]
}

fn flag(is_set: bool, flag: u8) -> u8 {
    if is_set { flag } else { 0 }
}

fn put_count(bytes: &mut Vec<u8>, count: usize) {
    bytes.put_u16(u16::try_from(count).expect("lists and strings are truncated to MAX_LISTED"));
}

fn put_text(bytes: &mut Vec<u8>, text: &str) {
    let cut = &text.as_bytes()[..text.len().min(MAX_LISTED)];
    put_count(bytes, cut.len());
    bytes.extend_from_slice(cut);
}

fn put_task(bytes: &mut Vec<u8>, task: TaskId) {
    bytes.put_u16(u16::try_from(task.sub_topology).unwrap_or(u16::MAX));
    bytes.put_i32(task.partition);
}

fn put_tasks(bytes: &mut Vec<u8>, tasks: &[TaskId]) {
    let listed = &tasks[..tasks.len().min(MAX_LISTED)];
    put_count(bytes, listed.len());
    listed.iter().for_each(|task| put_task(bytes, *task));
}

fn put_deployment(bytes: &mut Vec<u8>, deployment: Option<Deployment>) {
    if let Some(Deployment { layout, settings }) = deployment {
        bytes.put_u64(layout);
        bytes.put_u64(settings);
    }
}

fn read_deployment(bytes: &mut &[u8]) -> Option<Deployment> {
    Some(Deployment { layout: bytes.try_get_u64().ok()?, settings: bytes.try_get_u64().ok()? })
}

/// Reads version and flags.
fn read_flags(bytes: &mut &[u8]) -> Option<u8> {
    let _version = bytes.try_get_u8().ok()?;
    let oldest_reader = bytes.try_get_u8().ok()?;
    (oldest_reader <= VERSION).then_some(())?;
    bytes.try_get_u8().ok()
}

fn read_text(bytes: &mut &[u8]) -> Option<String> {
    let length = usize::from(bytes.try_get_u16().ok()?);
    let (text, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    String::from_utf8(text.to_vec()).ok()
}

fn read_task(bytes: &mut &[u8]) -> Option<TaskId> {
    let sub_topology = usize::from(bytes.try_get_u16().ok()?);
    Some(TaskId { sub_topology, partition: bytes.try_get_i32().ok()? })
}

fn read_list<T>(bytes: &mut &[u8], read: impl Fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    let count = bytes.try_get_u16().ok()?;
    (0..count).map(|_| read(bytes)).collect()
}

impl SubscriptionInfo {
    pub(super) fn encode(&self) -> Bytes {
        let mut bytes = begin(flag(self.stops_all, STOPS_ALL));
        put_text(&mut bytes, &self.process);
        put_text(&mut bytes, &self.endpoint);
        put_count(&mut bytes, self.positions.len().min(MAX_LISTED));
        for (task, position) in self.positions.iter().take(MAX_LISTED) {
            put_task(&mut bytes, *task);
            bytes.put_i64(*position);
        }
        put_deployment(&mut bytes, self.deployment);
        bytes.into()
    }

    /// Returns `None` if the bytes are corrupt or of a newer format. The member is then assumed to have no
    /// state.
    pub(super) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let bytes = &mut bytes;
        let stops_all = read_flags(bytes)? & STOPS_ALL != 0;
        let process = read_text(bytes)?;
        let endpoint = read_text(bytes)?;
        let positions = read_list(bytes, |bytes| Some((read_task(bytes)?, bytes.try_get_i64().ok()?)))?;
        Some(Self {
            stops_all,
            process,
            endpoint,
            positions: positions.into_iter().collect(),
            deployment: read_deployment(bytes),
        })
    }
}

impl AssignmentInfo {
    pub(super) fn encode(&self) -> Bytes {
        let mut bytes = begin(
            flag(self.stops_all, STOPS_ALL)
                | flag(self.awaits_tasks, AWAITS_TASKS)
                | flag(self.awaits_members, AWAITS_MEMBERS),
        );
        put_tasks(&mut bytes, &self.standbys);
        put_tasks(&mut bytes, &self.warm_ups);
        let hosts = &self.hosts[..self.hosts.len().min(MAX_LISTED)];
        put_count(&mut bytes, hosts.len());
        for host in hosts {
            put_text(&mut bytes, &host.endpoint);
            put_tasks(&mut bytes, &host.active);
            put_tasks(&mut bytes, &host.standby);
        }
        put_deployment(&mut bytes, self.deployment);
        bytes.into()
    }

    /// Returns `None` if the bytes are corrupt or of a newer format.
    pub(super) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let bytes = &mut bytes;
        let flags = read_flags(bytes)?;
        let standbys = read_list(bytes, read_task)?;
        let warm_ups = read_list(bytes, read_task)?;
        let host = |bytes: &mut &[u8]| {
            let endpoint = read_text(bytes)?;
            Some(StateHost {
                endpoint,
                active: read_list(bytes, read_task)?,
                standby: read_list(bytes, read_task)?,
            })
        };
        Some(Self {
            stops_all: flags & STOPS_ALL != 0,
            awaits_tasks: flags & AWAITS_TASKS != 0,
            awaits_members: flags & AWAITS_MEMBERS != 0,
            standbys,
            warm_ups,
            hosts: read_list(bytes, host)?,
            deployment: read_deployment(bytes),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TASK: TaskId = TaskId { sub_topology: 1, partition: 2 };

    #[test]
    fn report_encoding_is_stable_and_corrupt_input_is_ignored() {
        let report = SubscriptionInfo {
            stops_all: true,
            process: "p".to_owned(),
            endpoint: String::new(),
            positions: BTreeMap::from([(TASK, 258)]),
            deployment: None,
        };
        let bytes = report.encode();
        let version_2 = [2, 2, 1, 0, 1, b'p', 0, 0, 0, 1, 0, 1, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 1, 2];
        assert_eq!(SubscriptionInfo::decode(&version_2).as_ref(), Some(&report));
        let report = SubscriptionInfo { deployment: Some(Deployment { layout: 7, settings: 9 }), ..report };
        let version_3 = [&[3], &version_2[1..], &7_u64.to_be_bytes(), &9_u64.to_be_bytes()].concat();
        assert_eq!(report.encode(), version_3);
        assert_eq!(SubscriptionInfo::decode(&version_3), Some(report));
        (0..bytes.len()).for_each(|length| assert_eq!(SubscriptionInfo::decode(&bytes[..length]), None));
        assert_eq!(SubscriptionInfo::decode(&[4, 4, 0, 0, 0, 0, 0, 0, 0]), None, "of a later format");
    }

    #[test]
    fn a_notice_reads_back_as_written() {
        let host = StateHost { endpoint: "a:1".to_owned(), active: vec![TASK], standby: Vec::new() };
        let notice = AssignmentInfo {
            awaits_tasks: true,
            awaits_members: true,
            warm_ups: vec![TASK],
            hosts: vec![host],
            ..AssignmentInfo::default()
        };
        let bytes = notice.encode();
        assert_eq!(AssignmentInfo::decode(&bytes), Some(notice));
        (0..bytes.len()).for_each(|length| assert_eq!(AssignmentInfo::decode(&bytes[..length]), None));
    }
}
