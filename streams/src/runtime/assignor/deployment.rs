//! Hashes of everything in a process that its assignment depends on.
//!
//! A static member that restarts gets its previous assignment back without a rebalance (KIP-345), whatever it has changed.
//! Each assignment therefore names the deployment that it was computed for. The hashed text must stay the same in later
//! releases, or a rolling upgrade would count as a change of the topology.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::runtime::config::StreamsConfig;
use crate::runtime::topics::internal::TopicPlan;
use crate::topology::{SubTopology, Topology};

/// The identity of a deployed version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Deployment {
    /// The inputs and stores of each sub-topology. Task ids have the same meaning only within one layout.
    pub(super) layout: u64,
    /// The layout, the partition counts, the endpoint and the standby settings.
    pub(super) settings: u64,
}

impl Deployment {
    pub(crate) fn new(topology: &Topology, plan: &TopicPlan, config: &StreamsConfig) -> Self {
        let parts = topology.sub_topologies().iter().enumerate().filter(|(_, part)| !part.is_global);
        let layout = hash(&parts.map(|(number, part)| describe(topology, number, part)).collect());
        let settings = json!([
            layout,
            plan.source_partitions,
            config.application_server,
            config.standby_replicas,
            config.max_warm_ups,
            config.acceptable_recovery_lag,
        ]);
        Self { layout, settings: hash(&settings) }
    }
}

fn describe(topology: &Topology, number: usize, part: &SubTopology) -> Value {
    let mut inputs = BTreeSet::new();
    for role in part.sources.iter().map(|source| &topology.nodes()[*source].role) {
        inputs.extend(role.topics().iter().map(ToString::to_string));
        inputs.extend(role.pattern().map(ToString::to_string));
    }
    let stores: BTreeSet<&str> = part.stores.iter().map(|store| &*topology.stores()[*store].name).collect();
    json!([number, inputs, stores])
}

fn hash(value: &Value) -> u64 {
    murmur3::murmur3_x64_128(&mut value.to_string().as_bytes(), 0).expect("reading a slice cannot fail")
        as u64
}
