//! The topology for Kafka's `StreamsSmokeTest`: minimum, maximum, sum, count and average per key.

use std::time::Duration;

use tidemill_streams::serde::{f64, i32, i64, nullable, string};
use tidemill_streams::{
    BufferConfig, Consumed, Grouped, KTable, Materialized, Produced, StreamsBuilder, TimeWindows, Topology,
    Windowed,
};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The end marker of a driver that runs until it is stopped.
const END: i32 = i32::MAX;

/// Writes a windowed table with its keys formatted as strings.
fn write_windows(table: &KTable<Windowed<String>, i32>, topic: &str) {
    table
        .to_stream()
        .filter_not(|window, _| window.key == "flush")
        .map(|window, value| (window.to_string(), value))
        .to(topic, Produced::with(string(), nullable(i32())));
}

pub(crate) fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let source = builder.stream("data", Consumed::with(string(), i32()));
    source.filter_not(|key, _| key == "flush").to("echo", Produced::with(string(), i32()));
    let data = source.filter(|_, value| *value != END).group_by_key(Grouped::with(string(), i32()));

    let minima = data.windowed_by(TimeWindows::of_size(DAY).grace(Duration::from_secs(60))).aggregate(
        || i32::MAX,
        |_, value, least| *value.min(&least),
        Materialized::named("uwin-min").value_serde(i32()).retention(DAY + DAY / 24),
    );
    write_windows(&minima, "min-raw");
    write_windows(&minima.suppress_until_window_closes(BufferConfig::unbounded()), "min-suppressed");
    let unwindowed = minima.to_stream().select_key(|window, _| window.key.clone());
    unwindowed.filter_not(|key, _| key == "flush").to("min", Produced::with(string(), nullable(i32())));

    let size = Duration::from_secs(2);
    let sums = data
        .windowed_by(TimeWindows::of_size(size).grace(size * 15).advance_by(size / 2))
        .reduce(|sum, value| sum + value, Materialized::default());
    write_windows(&sums, "sws-raw");
    write_windows(&sums.suppress_until_window_closes(BufferConfig::unbounded()), "sws-suppressed");

    let long = || data.windowed_by(TimeWindows::of_size(DAY * 2));
    let maxima = long().aggregate(
        || i32::MIN,
        |_, value, greatest| *value.max(&greatest),
        Materialized::named("uwin-max").value_serde(i32()),
    );
    let unwindowed = maxima.to_stream().select_key(|window, _| window.key.clone());
    unwindowed.filter_not(|key, _| key == "flush").to("max", Produced::with(string(), nullable(i32())));
    let sums = long().aggregate(
        || 0_i64,
        |_, value, sum| sum + i64::from(*value),
        Materialized::named("win-sum").value_serde(i64()),
    );
    let unwindowed = sums.to_stream().select_key(|window, _| window.key.clone());
    unwindowed.filter_not(|key, _| key == "flush").to("sum", Produced::with(string(), nullable(i64())));
    let counts = long().count(Materialized::named("uwin-cnt")).to_stream();
    let unwindowed = counts.select_key(|window, _| window.key.clone());
    unwindowed.filter_not(|key, _| key == "flush").to("cnt", Produced::with(string(), nullable(i64())));

    let ints = |topic: &str, store: &str| {
        builder.table(topic, Consumed::with(string(), i32()), Materialized::named(store))
    };
    let longs = |topic: &str, store: &str| {
        builder.table(topic, Consumed::with(string(), i64()), Materialized::named(store))
    };
    let min = ints("min", "minStoreName");
    let max = ints("max", "maxStoreName");
    let sum = longs("sum", "sumStoreName");
    let count = longs("cnt", "cntStoreName");
    max.join(&min, |max, min| max - min)
        .to_stream()
        .filter_not(|key, _| key == "flush")
        .to("dif", Produced::with(string(), nullable(i32())));
    sum.join(&count, |sum, count| *sum as f64 / *count as f64)
        .to_stream()
        .filter_not(|key, _| key == "flush")
        .to("avg", Produced::with(string(), nullable(f64())));
    count
        .group_by(|_, count| (count.to_string(), 1), Grouped::with(string(), i64()))
        .aggregate(
            || 0_i64,
            |_, value, sum| sum + value,
            |_, value, sum| sum - value,
            Materialized::named("cntByCnt").in_memory().value_serde(i64()),
        )
        .to_stream()
        .to("tagg", Produced::with(string(), nullable(i64())));
    builder.build().unwrap()
}
