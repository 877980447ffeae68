//! A topology as a Mermaid flowchart: topics, the nodes of each sub-topology, stores.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use super::Topology;
use super::node::NodeRole;

/// Writes the flowchart of `topology`.
pub(super) fn mermaid(topology: &Topology) -> String {
    let mut text = String::from("flowchart TD\n");
    write(&mut text, topology).expect("writing to a string cannot fail");
    text
}

fn write(text: &mut String, topology: &Topology) -> fmt::Result {
    let nodes = topology.nodes();
    let mut topics: BTreeMap<String, usize> = BTreeMap::new();
    let mut edges = String::new();
    for (number, sub_topology) in topology.sub_topologies().iter().enumerate() {
        writeln!(text, "  subgraph sub{number}[\"Sub-topology {number}\"]")?;
        for store in &sub_topology.stores {
            writeln!(text, "    store{store}[(\"{}\")]", topology.stores()[*store].name)?;
        }
        for position in &sub_topology.nodes {
            let node = &nodes[*position];
            writeln!(text, "    node{position}[\"{}\"]", node.name)?;
            let mut topic = |name: String| {
                let next = topics.len();
                *topics.entry(name).or_insert(next)
            };
            match &node.role {
                NodeRole::Source { topics: read, pattern, .. } => {
                    let pattern = pattern.iter().map(ToString::to_string);
                    for name in read.iter().map(ToString::to_string).chain(pattern) {
                        writeln!(edges, "  topic{} --> node{position}", topic(name))?;
                    }
                }
                NodeRole::Sink { topic: written, .. } => {
                    let name =
                        written.as_ref().map_or("chosen by each record".to_owned(), ToString::to_string);
                    writeln!(edges, "  node{position} --> topic{}", topic(name))?;
                }
                NodeRole::Processor { stores, .. } => {
                    stores
                        .iter()
                        .try_for_each(|store| writeln!(edges, "  node{position} --- store{store}"))?;
                }
            }
            node.children.iter().try_for_each(|child| writeln!(edges, "  node{position} --> node{child}"))?;
        }
        writeln!(text, "  end")?;
    }
    for (name, number) in &topics {
        writeln!(text, "  topic{number}([\"{name}\"])")?;
    }
    text.push_str(&edges);
    Ok(())
}
