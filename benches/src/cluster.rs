//! Three nodes of one system on the loopback interface, each a broker and a voter with default timeouts.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use tidemill_client::{Admin, AdminConfig, BlockingAdmin, NewTopic, PartitionMetadata};

use crate::clock;
use crate::peers::{Durability, Peer, Side, free_port};

/// The node ids.
pub(crate) const IDS: [i32; 3] = [1, 2, 3];
/// The time limit for a node to join and to copy its replicas.
const PATIENCE: Duration = Duration::from_secs(120);

/// A running cluster. Dropping it kills the nodes.
pub(crate) struct Cluster {
    pub(crate) side: Side,
    /// In the order of [`IDS`].
    pub(crate) nodes: Vec<Peer>,
}

impl Cluster {
    /// Starts the nodes in subdirectories of `dir`, and waits until all are active.
    pub(crate) fn start(side: Side, durability: Durability, dir: PathBuf) -> anyhow::Result<Self> {
        let ports = [free_port()?, free_port()?, free_port()?];
        let voters: Vec<String> =
            IDS.iter().zip(ports).map(|(id, port)| format!("{id}@127.0.0.1:{port}")).collect();
        let mut nodes = Vec::new();
        for (id, port) in IDS.into_iter().zip(ports) {
            let properties = |address: &str| {
                vec![
                    format!("node.id={id}"),
                    "process.roles=broker,controller".to_owned(),
                    format!("controller.quorum.voters={}", voters.join(",")),
                    "controller.listener.names=CONTROLLER".to_owned(),
                    format!("listeners=PLAINTEXT://{address},CONTROLLER://127.0.0.1:{port}"),
                    format!("advertised.listeners=PLAINTEXT://{address}"),
                    "min.insync.replicas=2".to_owned(),
                ]
            };
            nodes.push(Peer::create_node(side, durability, dir.join(id.to_string()), properties)?);
        }
        nodes.iter_mut().try_for_each(Peer::launch)?;
        nodes.iter_mut().try_for_each(Peer::wait_until_answering)?;
        let cluster = Self { side, nodes };
        cluster.wait_until_in_sync()?;
        Ok(cluster)
    }

    pub(crate) fn bootstrap(&self) -> String {
        self.nodes.iter().map(Peer::address).collect::<Vec<_>>().join(",")
    }

    pub(crate) fn admin(&self) -> anyhow::Result<BlockingAdmin> {
        Ok(Admin::connect(AdminConfig::new(&self.bootstrap()))?.blocking())
    }

    pub(crate) fn node(&mut self, id: i32) -> anyhow::Result<&mut Peer> {
        self.nodes.get_mut(usize::try_from(id - 1)?).with_context(|| format!("there is no node {id}"))
    }

    /// Creates a topic with a replica on every node, and one partition for each of `leaders`.
    pub(crate) fn create_topic(&self, name: &str, leaders: &[i32]) -> anyhow::Result<()> {
        let replicas =
            |leader: &i32| [*leader].into_iter().chain(IDS.into_iter().filter(|id| id != leader)).collect();
        let assignments = (0..).zip(leaders.iter().map(replicas)).collect();
        for (_, result) in
            self.admin()?.create_topics(vec![NewTopic { assignments, ..NewTopic::new(name, -1) }])?
        {
            result.with_context(|| format!("cannot create topic {name}"))?;
        }
        let has_directory =
            |node: &Peer| node.data_dir().join(format!("{name}-{}", leaders.len() - 1)).exists();
        clock::until(PATIENCE, Duration::from_millis(10), || {
            Ok(self.nodes.iter().all(has_directory).then_some(()))
        })
    }

    /// Returns the partitions of all topics.
    pub(crate) fn partitions(&self) -> anyhow::Result<Vec<PartitionMetadata>> {
        Ok(self.admin()?.list_topics()?.into_iter().flat_map(|topic| topic.partitions).collect())
    }

    /// Waits until all nodes are active and in all ISRs.
    pub(crate) fn wait_until_in_sync(&self) -> anyhow::Result<()> {
        let is_in_sync = || -> anyhow::Result<bool> {
            Ok(self.admin()?.describe_cluster()?.brokers.len() == IDS.len()
                && self.partitions()?.iter().all(|partition| partition.in_sync_replicas.len() == IDS.len()))
        };
        // Requests fail while a node starts.
        clock::until(PATIENCE, Duration::from_millis(200), || Ok(is_in_sync().unwrap_or(false).then_some(())))
            .with_context(|| format!("the nodes of {} are not in sync", self.side.name()))
    }
}
