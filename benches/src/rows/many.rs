//! Broker scalability benchmarks: 10,000 partitions and 5,000 idle connections.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, ensure};
use tidemill_client::{NewTopic, OffsetSpec, TopicPartition};

use super::brokers::KAFKA;
use crate::bench::{Bench, Plan};
use crate::figures::{RESIDENT, Sample, cost, mebibytes};
use crate::peers::{Durability, Peer, Side};
use crate::topics::admin;
use crate::{clock, wire};

const FOLDER: &str = "many";
/// Kafka accepts 10,000 partitions per request, but not both brokers finish within its timeout, so create a
/// tenth at a time.
const TOPICS: i32 = 10;
const PARTITIONS: i32 = 1_000;
const CONNECTIONS: usize = 5_000;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.compare(Plan::new("broker/10,000 partitions", KAFKA), |side| partitions(bench, side));
    bench.compare(Plan::new("broker/5,000 idle connections", KAFKA), |side| connections(bench, side));
    Ok(())
}

fn partitions(bench: &Bench, side: Side) -> anyhow::Result<Sample> {
    let dir = bench.folder(FOLDER);
    let mut peer = Peer::create_started(side, Durability::PageCache, dir.clone())?;
    let begun = clock::now();
    let creator = admin(&peer)?;
    for topic in 0..TOPICS {
        for (name, result) in creator.create_topics(vec![NewTopic::new(name(topic), PARTITIONS)])? {
            result.with_context(|| format!("cannot create {name}"))?;
        }
    }
    all_served(&peer)?;
    let created = begun.elapsed().as_secs_f64();
    let loaded = peer.usage()?;
    peer.stop()?;
    let begun = clock::now();
    peer.start()?;
    all_served(&peer)?;
    let served = begun.elapsed().as_secs_f64();
    let again = peer.usage()?;
    drop(peer);
    std::fs::remove_dir_all(dir)?;
    Ok(vec![
        (cost("creation, s"), created),
        (cost("restart, s"), served),
        (RESIDENT, mebibytes(loaded.resident_bytes.max(again.resident_bytes))),
        (cost("descriptors"), loaded.descriptors.max(again.descriptors) as f64),
    ])
}

fn name(topic: i32) -> String {
    format!("many-{topic}")
}

/// Waits until every partition returns its end offset.
fn all_served(peer: &Peer) -> anyhow::Result<()> {
    let every = |topic: i32| (0..PARTITIONS).map(move |index| TopicPartition::new(name(topic), index));
    let wanted: BTreeMap<TopicPartition, OffsetSpec> =
        (0..TOPICS).flat_map(every).map(|partition| (partition, OffsetSpec::Latest)).collect();
    let admin = admin(peer)?;
    clock::until(Duration::from_secs(180), Duration::from_millis(20), || {
        let Ok(results) = admin.list_offsets(&wanted) else {
            return Ok(None);
        };
        let served = results.len() == wanted.len() && results.iter().all(|(_, result)| result.is_ok());
        Ok(served.then_some(()))
    })
    .context("not all partitions are served")
}

/// Measures the memory per connection, in KiB, of connections that are idle after one request.
fn connections(bench: &Bench, side: Side) -> anyhow::Result<Sample> {
    let dir = bench.folder(FOLDER);
    let peer = Peer::create_started(side, Durability::PageCache, dir.clone())?;
    let address = peer.address();
    let open = |count: usize| -> anyhow::Result<Vec<TcpStream>> {
        (0..count)
            .map(|_| {
                let mut stream = wire::connect(&address)?;
                wire::ask_versions(&mut stream)?;
                Ok(stream)
            })
            .collect()
    };
    // Exclude one-time allocations for the first connections.
    drop(open(100)?);
    let before = peer.usage()?;
    let held = open(CONNECTIONS)?;
    let after = peer.usage()?;
    ensure!(after.descriptors >= CONNECTIONS, "connections were closed: {} descriptors", after.descriptors);
    drop(held);
    drop(peer);
    std::fs::remove_dir_all(dir)?;
    let added_bytes = after.resident_bytes.saturating_sub(before.resident_bytes);
    Ok(vec![(cost("KiB each"), added_bytes as f64 / 1_024.0 / CONNECTIONS as f64)])
}
