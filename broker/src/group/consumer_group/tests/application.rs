//! The processes of an application that share one group and may use different protocols.

use std::time::Duration;

use tidemill_protocol::ErrorCode;

use super::classic_client::{ClassicClient, Phase};
use super::harness::{Client, Coordinator, changed, client};
use crate::group::consumer_group::member::Partitions;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Consumer,
    /// The classic protocol with an eager assignor.
    Eager,
    /// The classic protocol with a cooperative assignor.
    Cooperative,
}

pub(super) enum Process {
    Consumer(Client),
    Classic(ClassicClient),
}

impl Process {
    pub(super) fn owned(&self) -> &Partitions {
        match self {
            Self::Consumer(client) => &client.owned,
            Self::Classic(client) => &client.owned,
        }
    }
}

/// After every step, no partition may have two owners.
pub(super) struct Application {
    pub(super) coordinator: Coordinator,
    pub(super) processes: Vec<Process>,
    /// The errors with which processes have lost their partitions.
    pub(super) errors: Vec<ErrorCode>,
    /// Identifies the test case in a failed assertion.
    label: String,
    started: usize,
}

impl Application {
    pub(super) fn new(coordinator: Coordinator, label: String) -> Self {
        Self { coordinator, processes: Vec::new(), errors: Vec::new(), label, started: 0 }
    }

    /// Adds a process, which has not sent a request yet.
    pub(super) fn start(&mut self, protocol: Protocol, instance_id: Option<&str>) {
        self.started += 1;
        self.processes.push(match protocol {
            Protocol::Consumer => {
                let dynamic = client(&format!("member-{}", self.started));
                Process::Consumer(changed(&dynamic, |request| {
                    request.instance_id = instance_id.map(str::to_owned)
                }))
            }
            _ => Process::Classic(ClassicClient::new(protocol == Protocol::Cooperative, instance_id)),
        });
    }

    /// Closes a process and returns its instance id. A static classic member sends no request.
    pub(super) fn stop(&mut self, index: usize) -> Option<String> {
        match self.processes.remove(index) {
            Process::Consumer(client) => {
                let epoch = if client.request.instance_id.is_some() { -2 } else { -1 };
                self.coordinator.send(&changed(&client, |request| request.member_epoch = epoch));
                client.request.instance_id
            }
            Process::Classic(client) => {
                if client.request.group_instance_id.is_none() {
                    self.coordinator.remove(&client.request.member_id, None);
                }
                client.request.group_instance_id
            }
        }
    }

    pub(super) fn restart(&mut self, index: usize, protocol: Protocol) {
        let instance_id = self.stop(index);
        self.start(protocol, instance_id.as_deref());
        self.processes[index..].rotate_right(1);
    }

    pub(super) fn classic(&mut self, index: usize) -> &mut ClassicClient {
        let Process::Classic(client) = &mut self.processes[index] else {
            panic!("process {index} is not classic")
        };
        client
    }

    pub(super) fn step(&mut self, index: usize) {
        let errors = match &mut self.processes[index] {
            Process::Consumer(client) => vec![self.coordinator.beat(client)],
            Process::Classic(client) => {
                client.step(&mut self.coordinator);
                std::mem::take(&mut client.errors)
            }
        };
        self.errors.extend(errors.into_iter().filter(|error| *error != ErrorCode::None));
        let owned: Vec<_> = self.processes.iter().flat_map(Process::owned).collect();
        let distinct: Partitions = owned.iter().copied().copied().collect();
        assert_eq!(distinct.len(), owned.len(), "{}: a partition has two owners", self.label);
    }

    pub(super) fn lose_response(&mut self, index: usize) {
        match &mut self.processes[index] {
            Process::Consumer(client) => drop(self.coordinator.send(client)),
            Process::Classic(client) if matches!(client.phase, Phase::Await(_)) => client.phase = Phase::Join,
            Process::Classic(client) => drop(client.heartbeat(&mut self.coordinator)),
        }
    }

    /// Lets every process take one step in each second.
    pub(super) fn run_for_seconds(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.coordinator.wait(Duration::from_secs(1));
            (0..self.processes.len()).for_each(|index| self.step(index));
        }
    }

    /// Runs until every subscribed partition has an owner, and the group has the type that its members need.
    pub(super) fn settle(&mut self) {
        self.run_for_seconds(30);
        let wants_b = self.processes.iter().any(|process| {
            matches!(process, Process::Consumer(client) if client.request.subscribed_topic_regex.as_deref() == Some("[bc]"))
        });
        let topics = self.coordinator.image.topics().filter(|topic| &*topic.name == "a" || wants_b);
        let expected: usize = topics.map(|topic| topic.partitions.len()).sum();
        assert_eq!(self.sizes().iter().sum::<usize>(), expected, "{}", self.label);
        let is_classic = self.processes.iter().all(|process| matches!(process, Process::Classic(_)));
        let group_type = if is_classic { "Classic" } else { "Consumer" };
        assert_eq!(self.coordinator.group_type().unwrap(), group_type, "{}", self.label);
    }

    pub(super) fn sizes(&self) -> Vec<usize> {
        self.processes.iter().map(|process| process.owned().len()).collect()
    }
}
