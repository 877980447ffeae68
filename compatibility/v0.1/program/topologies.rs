//! DSL operators, the Processor API and state stores under the test driver.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_streams::serde::{Presence, Serde, SerdeError, i64, nullable, string};
use tidemill_streams::{
    BufferConfig, Consumed, Grouped, JoinWindows, Joined, KStream, KTable, Materialized, ProcessError,
    Processor, ProcessorContext, Produced, PunctuationId, PunctuationType, Record, Repartitioned,
    SessionWindows, SlidingWindows, StoreBuilder, StreamJoined, StreamsBuilder, TimeWindows,
    TopologyTestDriver, Window, Windowed,
};

const TEN_MS: Duration = Duration::from_millis(10);
const HOUR: Duration = Duration::from_secs(3600);

type Stream = KStream<String, i64>;

/// Serialises an integer as decimal digits.
struct Digits;

impl Serde<i64> for Digits {
    fn serialize(&self, value: &i64, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        output.extend(value.to_string().bytes());
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<i64, SerdeError> {
        let digits = String::from_utf8_lossy(bytes.ok_or(SerdeError::Null { type_name: "digits" })?);
        digits.parse().map_err(|_| SerdeError::Invalid { type_name: "digits", reason: digits.to_string() })
    }
}

fn stream(builder: &StreamsBuilder, topic: &str) -> Stream {
    builder.stream(topic, Consumed::with(string(), Digits))
}

fn table(builder: &StreamsBuilder, topic: &str) -> KTable<String, i64> {
    builder.table(topic, Consumed::with(string(), Digits), Materialized::named(topic))
}

fn updates(table: KTable<String, i64>) -> Stream {
    table.to_stream().flat_map_values(|value| value)
}

/// Formats the keys of a windowed table as `key@start-end`.
fn windows(table: KTable<Windowed<String>, i64>) -> Stream {
    table.to_stream().flat_map(|Windowed { key, window: Window { start_ms, end_ms } }, value| {
        value.map(|value| (format!("{key}@{start_ms}-{end_ms}"), value))
    })
}

/// Pipes `(topic, key, value, timestamp)` through a topology and returns its output as `key=value` words.
fn output(input: &[(&str, &str, i64, i64)], define: impl FnOnce(&StreamsBuilder) -> Stream) -> String {
    let builder = StreamsBuilder::new();
    define(&builder).to("out", Produced::with(string(), i64()));
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    for (topic, key, value, timestamp) in input {
        driver.input_topic(topic, string(), Digits).pipe(key.to_string(), *value, *timestamp).unwrap();
    }
    let records = driver.output_topic("out", string(), i64()).read_key_values().unwrap();
    records.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
}

pub fn stateless_operators() {
    let input = [("in", "a", 1, 0), ("in", "b", 2, 1), ("in", "c", 3, 2), ("in", "d", 4, 3)];
    let filtered = output(&input, |builder| {
        let kept = stream(builder, "in").filter(|_, value| *value > 1).filter_not(|key, _| key == "c");
        kept.peek(|_, _| {}).map_values(|value| value * 10).flat_map_values(|value| [value, value + 1])
    });
    assert_eq!(filtered, "b=20 b=21 d=40 d=41");
    let merged = output(&input, |builder| {
        let branches = stream(builder, "in").split().branch(|_, value| value % 2 == 0).default_branch();
        let even = branches[0].map(|key, value| (key.to_uppercase(), -value));
        let odd = branches[1].select_key(|key, _| key.repeat(2));
        even.merge(&odd).repartition(Repartitioned::with(string(), i64()).named("merged"))
    });
    assert_eq!(merged, "aa=1 B=-2 cc=3 D=-4");
}

pub fn aggregations() {
    let input = [("in", "a", 1, 10), ("in", "b", 2, 11), ("in", "a", 4, 15), ("in", "a", 8, 40)];
    let grouped = |builder: &StreamsBuilder| stream(builder, "in").group_by_key(Grouped::inherited());
    let (stored, add) = (|| Materialized::with(i64()), |sum: i64, value: &i64| sum + value);
    assert_eq!(output(&input, |b| updates(grouped(b).count(stored()))), "a=1 b=1 a=2 a=3");
    assert_eq!(output(&input, |b| updates(grouped(b).reduce(add, stored()))), "a=1 b=2 a=5 a=13");
    let regrouped = output(&input, |builder| {
        let all = stream(builder, "in").group_by(|_, _| "all".to_owned(), Grouped::with(string(), i64()));
        updates(all.aggregate(|| 100, |_, value, rest| rest - value, stored()))
    });
    assert_eq!(regrouped, "all=99 all=97 all=93 all=85");
    let cogrouped = output(&[("in", "a", 5, 0), ("refunds", "a", 2, 1)], |builder| {
        let refunds = stream(builder, "refunds").group_by_key(Grouped::inherited());
        let both = grouped(builder).cogroup(|_, value, sum: i64| sum + value);
        updates(both.cogroup(&refunds, |_, value, sum| sum - value).aggregate(|| 0, stored()))
    });
    assert_eq!(cogrouped, "a=5 a=3");
    let retracted = output(&[("in", "a", 1, 0), ("in", "b", 1, 1), ("in", "a", 2, 2)], |builder| {
        let by_value = |_: &String, value: &i64| (value.to_string(), *value);
        let counts = table(builder, "in").group_by(by_value, Grouped::with(string(), i64())).count(stored());
        updates(counts.filter(|key, _| key == "1"))
    });
    assert_eq!(retracted, "1=1 1=2 1=1");

    let tumbling =
        |b: &StreamsBuilder| grouped(b).windowed_by(TimeWindows::of_size(TEN_MS)).reduce(add, stored());
    assert_eq!(output(&input, |b| windows(tumbling(b))), "a@10-20=1 b@10-20=2 a@10-20=5 a@40-50=8");
    let closed =
        output(&input, |b| windows(tumbling(b).suppress_until_window_closes(BufferConfig::unbounded())));
    assert_eq!(closed, "a@10-20=5 b@10-20=2");
    let sessions = output(&input, |builder| {
        windows(grouped(builder).windowed_by_session(SessionWindows::with_gap(TEN_MS)).count(stored()))
    });
    assert_eq!(sessions, "a@10-10=1 b@11-11=1 a@10-15=2 a@40-40=1");
    let sliding = output(&input[2..3], |builder| {
        windows(
            grouped(builder).windowed_by_sliding(SlidingWindows::of_time_difference(TEN_MS)).count(stored()),
        )
    });
    assert_eq!(sliding, "a@5-15=1");
}

pub fn joins() {
    let input = [("right", "a", 10, 0), ("left", "a", 1, 5), ("left", "b", 2, 6), ("left", "a", 3, 50)];
    let add = |left: &i64, right: &i64| left + right;
    let add_if_present = |left: &i64, right: Option<&i64>| left + right.unwrap_or(&0);
    let windowed = output(&input, |b| {
        let within = JoinWindows::of_time_difference(TEN_MS);
        stream(b, "left").join(&stream(b, "right"), add, within, StreamJoined::inherited())
    });
    assert_eq!(windowed, "a=11");
    let inner =
        output(&input, |b| stream(b, "left").join_table(&table(b, "right"), add, Joined::inherited()));
    assert_eq!(inner, "a=11 a=13");
    let left = output(&input, |b| {
        stream(b, "left").left_join_table(&table(b, "right"), add_if_present, Joined::inherited())
    });
    assert_eq!(left, "a=11 b=2 a=13");
    let global = output(&input, |b| {
        let right = b.global_table("right", Consumed::with(string(), Digits), Materialized::named("right"));
        stream(b, "left").join_global(&right, |_, _| "a".to_owned(), add)
    });
    assert_eq!(global, "a=11 b=12 a=13");
    assert_eq!(output(&input, |b| updates(table(b, "left").join(&table(b, "right"), add))), "a=11 a=13");
    let foreign = output(&input, |b| {
        let (to_a, stored) = (|_: &String, _: &i64| Some("a".to_owned()), Materialized::with(i64()));
        updates(table(b, "left").join_by_foreign_key(&table(b, "right"), to_a, add, stored))
    });
    assert_eq!(foreign, "a=11 b=12 a=13");
}

/// Writes each record to four kinds of store, and forwards the sums every hour of wall-clock time.
struct Sums;

type Context<'a, 'b> = ProcessorContext<'a, 'b, String, i64>;

impl Processor<String, i64, String, i64> for Sums {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        context.schedule(HOUR, PunctuationType::WallClockTime);
        Ok(())
    }

    fn process(
        &mut self,
        record: Record<String, i64>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let Record { key, value, timestamp, .. } = record;
        let sums = context.key_value_store::<String, i64>("sums")?;
        let sum = sums.get(&key)?.unwrap_or(0) + value;
        sums.put(&key, sum, timestamp)?;
        context.window_store::<String, i64>("windows")?.put(&key, timestamp / 10 * 10, value, timestamp)?;
        context.versioned_store::<String, i64>("versions")?.put(&key, value, timestamp)?;
        let session = Windowed { key, window: Window { start_ms: timestamp, end_ms: timestamp } };
        context.session_store::<String, i64>("sessions")?.put(&session, value, timestamp)?;
        Ok(())
    }

    fn punctuate(
        &mut self,
        _: PunctuationId,
        now: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        let entries: Result<Vec<_>, _> = context.key_value_store::<String, i64>("sums")?.all().collect();
        for entry in entries? {
            context.forward(Record::new(entry.key, entry.value, now));
        }
        Ok(())
    }
}

pub fn processor_and_stores() {
    let builder = StreamsBuilder::new();
    builder.add_state_store(StoreBuilder::key_value("sums", string(), i64()));
    builder.add_state_store(StoreBuilder::window("windows", string(), i64(), TEN_MS, HOUR).in_memory());
    builder.add_state_store(StoreBuilder::session("sessions", string(), i64(), HOUR).logging_disabled());
    builder.add_state_store(StoreBuilder::versioned("versions", string(), i64(), HOUR));
    let sums = stream(&builder, "in").process(|| Sums, &["sums", "windows", "sessions", "versions"]);
    sums.to("out", Produced::with(string(), i64()));
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    let (a, b) = ("a".to_owned(), "b".to_owned());
    let records =
        [(&a, 1, 10), (&b, 2, 11), (&a, 4, 25)].map(|(key, value, at)| Record::new(key.clone(), value, at));
    driver.input_topic("in", string(), Digits).pipe_queued(records.into()).unwrap();
    driver.advance_wall_clock(HOUR).unwrap();

    let forwarded = driver.output_topic("out", string(), nullable(i64())).read_key_values().unwrap();
    assert_eq!(BTreeMap::from_iter(forwarded), BTreeMap::from([(a.clone(), Some(5)), (b, Some(2))]));
    let sum = driver.key_value_store::<String, i64>("sums").unwrap().get(&a).unwrap().unwrap();
    assert_eq!((sum.value, sum.timestamp), (5, 25));
    let windows = driver.window_store::<String, i64>("windows").unwrap().fetch(&a, 0, 100, 10).unwrap();
    let windows: Vec<_> = windows.iter().map(|entry| (entry.key.window.start_ms, entry.value)).collect();
    assert_eq!(windows, [(10, 1), (20, 4)]);
    assert_eq!(driver.session_store::<String, i64>("sessions").unwrap().fetch(&a, 10).unwrap().len(), 2);
    let versions = driver.versioned_store::<String, i64>("versions").unwrap();
    assert_eq!(versions.get_as_of(&a, 20).unwrap().unwrap().value, 1);
    assert_eq!(driver.metrics().processed_records, 3);
}
