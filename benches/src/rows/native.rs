//! Compares the native client's CPU time per 100 B record with librdkafka's, on the same broker.

use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::figures::cost;
use crate::peers::Side;
use crate::topics::create_topic;

const TOPIC: &str = "native";
const RECORDS: u64 = 3_000_000;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.compare(Plan::new("client/100 B records", "librdkafka"), |side| {
        bench.with_broker(|broker, _| {
            create_topic(broker, TOPIC, 1)?;
            let program =
                if side == Side::Tidemill { &bench.programs.native } else { &bench.programs.librdkafka };
            let address = broker.address();
            let records = bench.settings.records(RECORDS);
            let load = Load { record_bytes: 100, records, ..Load::new(&address, TOPIC) };
            let produced = bench.programs.work(program, "produce", load)?;
            let consumed = bench.programs.work(program, "consume", load)?;
            Ok(vec![
                (cost("CPU µs to produce"), produced.cpu_seconds() * 1e6 / produced.records as f64),
                (cost("user CPU µs to consume"), consumed.user_seconds * 1e6 / consumed.records as f64),
            ])
        })
    });
    Ok(())
}
