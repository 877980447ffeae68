//! Tests that a stream self-join gives the same results, in the same order, with and without the single-store
//! optimization.

use std::time::Duration;

use proptest::prelude::{prop_assert_eq, proptest};
use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Consumed, JoinWindows, Produced, Record, RunSize, StreamJoined, StreamsBuilder, TestDriverOptions,
    TopologyTestDriver,
};

/// The retention of the join windows below.
const RETENTION_MS: i64 = 13;

fn joined(builder: StreamsBuilder, records: &[(String, i64, i64)], run: usize) -> Vec<(String, String, i64)> {
    let numbers = builder.stream("numbers", Consumed::with(string(), i64()));
    let windows = JoinWindows::of_time_difference(Duration::from_millis(9)).after(Duration::from_millis(4));
    let joiner = |left: &i64, right: &i64| format!("{left} {right}");
    let pairs = numbers.join(&numbers, joiner, windows, StreamJoined::inherited());
    pairs.to("pairs", Produced::with(string(), string()));
    let options = TestDriverOptions { run_size: RunSize::AtMost(run), ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(&builder.build().unwrap(), options).unwrap();
    let input = driver.input_topic("numbers", nullable(string()), i64());
    let records =
        records.iter().map(|(key, number, timestamp)| Record::new(Some(key.clone()), *number, *timestamp));
    input.pipe_queued(records.collect()).unwrap();
    let pairs = driver.output_topic("pairs", string(), string()).read_records().unwrap();
    pairs.into_iter().map(|record| (record.key, record.value, record.timestamp)).collect()
}

proptest! {
    #[test]
    fn single_store_self_join_matches_two_store_join(
        records in proptest::collection::vec(("[ab]", 0_i64..1_000, 0_i64..40), 1..40),
        run in 1_usize..50,
    ) {
        // With one store, a record exactly at the retention boundary does not join itself, as in Kafka
        // Streams.
        let mut records = records;
        let mut time = 0;
        records.retain(|(_, _, timestamp)| {
            time = time.max(*timestamp);
            *timestamp != time - RETENTION_MS + 1
        });
        let expected = joined(StreamsBuilder::new(), &records, 1);
        prop_assert_eq!(joined(StreamsBuilder::optimized(), &records, run), expected);
    }
}
