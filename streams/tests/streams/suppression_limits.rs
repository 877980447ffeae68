//! The byte limit of a suppression buffer covers its values.

use std::time::Duration;

use tidemill_streams::serde::{nullable, string};
use tidemill_streams::{BufferConfig, Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};

#[test]
fn large_values_are_emitted_early_also_if_they_replace_small_ones() {
    for sizes in [&[10_000][..], &[1, 10_000]] {
        let builder = StreamsBuilder::new();
        let buffer = BufferConfig::unbounded().max_bytes(100_000).emit_early_when_full();
        builder
            .table("in", Consumed::with(string(), string()), Materialized::named("table"))
            .suppress_until_time_limit(Duration::from_secs(3_600), buffer)
            .to_stream()
            .to("out", Produced::with(string(), nullable(string())));
        let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
        for key in 0..100 {
            for size in sizes {
                driver
                    .input_topic("in", string(), string())
                    .pipe(key.to_string(), "x".repeat(*size), key)
                    .unwrap();
            }
        }
        // Nine values fit, as in Kafka Streams.
        assert_eq!(
            driver.output_topic("out", string(), string()).read_values().unwrap().len(),
            91,
            "{sizes:?}"
        );
    }
}
