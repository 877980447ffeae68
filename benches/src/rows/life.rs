//! The life cycle of a broker: startup, memory when idle and after a gigabyte, shutdown, and restart with data.

use super::brokers::KAFKA;
use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::figures::{cost, mebibytes};
use crate::peers::{Durability, Peer};
use crate::topics::create_topic;

const TOPIC: &str = "lived";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.compare(Plan::new("broker/start and stop", KAFKA), |side| {
        let dir = tempfile::tempdir_in(&bench.programs.scratch)?;
        let mut peer = Peer::create(side, Durability::PageCache, dir.path().join("broker"))?;
        let mut sample = vec![(cost("start, s"), peer.start()?.as_secs_f64())];
        sample.push((cost("idle MiB"), mebibytes(peer.usage()?.resident_bytes)));
        create_topic(&peer, TOPIC, 1)?;
        let address = peer.address();
        let records = bench.settings.records(1_000_000);
        bench.programs.produce(Load { record_bytes: 1_024, records, ..Load::new(&address, TOPIC) })?;
        sample.push((cost("MiB after 1 GB"), mebibytes(peer.usage()?.resident_bytes)));
        sample.push((cost("stop, s"), peer.stop()?.as_secs_f64()));
        sample.push((cost("restart, s"), peer.start()?.as_secs_f64()));
        Ok(sample)
    });
    Ok(())
}
