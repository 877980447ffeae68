//! Seeded topologies give the same output with `map_values_async` as with `map_values`.

use std::time::Duration;

use tidemill_environment::{Random, SeededRandom};
use tidemill_streams::serde::string;
use tidemill_streams::{
    Consumed, Grouped, JoinWindows, Joined, KStream, Materialized, ProcessError, Processor, ProcessorContext,
    Produced, PunctuationId, PunctuationType, Record, RunSize, StreamJoined, StreamsBuilder,
    TestDriverOptions, Topology, TopologyTestDriver,
};

type Stream = KStream<String, String>;
type Context<'a, 'b> = ProcessorContext<'a, 'b, String, String>;

const INPUTS: [&str; 3] = ["left", "right", "table"];
const OUTPUTS: [&str; 2] = ["first", "second"];

/// Adds everything that a processor can observe to each value.
#[derive(Default)]
struct Observer {
    /// Whether some records replace the punctuation. Otherwise it is scheduled once, at the start.
    has_timers: bool,
    /// Whether a punctuation forwards a record.
    emits: bool,
    punctuation: Option<PunctuationId>,
    punctuation_times_ms: i64,
}

impl Observer {
    fn schedule(&mut self, interval_ms: u64, context: &mut Context<'_, '_>) {
        self.punctuation.inspect(|punctuation| context.cancel(*punctuation));
        self.punctuation =
            Some(context.schedule(Duration::from_millis(interval_ms), PunctuationType::StreamTime));
    }
}

impl Processor<String, String, String, String> for Observer {
    fn init(&mut self, context: &mut Context<'_, '_>) -> Result<(), ProcessError> {
        if !self.has_timers {
            self.schedule(70, context);
        }
        Ok(())
    }

    fn process(
        &mut self,
        mut record: Record<String, String>,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        if self.has_timers && checksum(&record.value).is_multiple_of(4) {
            self.schedule(5 + checksum(&record.value) % 40, context);
        }
        record.value += &format!(
            " {} {} {:?}",
            self.punctuation_times_ms,
            context.current_stream_time_ms(),
            context.record_metadata()
        );
        context.forward(record);
        Ok(())
    }

    fn punctuate(
        &mut self,
        _: PunctuationId,
        time_ms: i64,
        context: &mut Context<'_, '_>,
    ) -> Result<(), ProcessError> {
        self.punctuation_times_ms += time_ms;
        if self.emits {
            context.forward(Record::new("timer".to_owned(), time_ms.to_string(), time_ms));
        }
        Ok(())
    }
}

fn checksum(value: &str) -> u64 {
    value.bytes().map(u64::from).sum()
}

fn mapped(stream: &Stream, is_async: bool) -> Stream {
    if !is_async {
        return stream.map_values(|value| value + "!");
    }
    stream.map_values_async(4, |_, value| async move {
        if checksum(&value).is_multiple_of(5) {
            tokio::time::sleep(Duration::from_micros(1)).await;
        }
        Ok(value + "!")
    })
}

/// A punctuation that a record schedules first fires at the end of its run, so seeds with longer runs have none.
fn run_size(seed: u64) -> usize {
    if seed.is_multiple_of(3) { 5 } else { 1 }
}

fn topology(seed: u64, is_async: bool) -> Topology {
    let has_timers = run_size(seed) == 1;
    let mut random = SeededRandom::new(seed);
    let builder = StreamsBuilder::new();
    let consumed = || Consumed::with(string(), string());
    let mut streams = vec![builder.stream("left", consumed()), builder.stream("right", consumed())];
    let table = builder.table("table", consumed(), Materialized::named("table"));
    for step in 0..7 {
        let one = &streams[streams.len() - 1 - random.below(2) as usize];
        let other = &streams[random.below(streams.len() as u64) as usize];
        let next = match random.below(11) {
            0 => one.left_join_table(&table, |value, row| format!("{value} {row:?}"), Joined::inherited()),
            1 => one.outer_join(
                other,
                |left, right| format!("{:?}", [left, right].map(|side| side.map(|side| checksum(side)))),
                JoinWindows::of_time_difference(Duration::from_millis(5)),
                StreamJoined::with(string(), string(), string()),
            ),
            2 | 3 => one.merge(other),
            4 | 7 => one.process_values(move || Observer { has_timers, ..Observer::default() }, &[]),
            5 => one.filter(|_, value| checksum(value).is_multiple_of(2)),
            6 => one
                .group_by_key(Grouped::with(string(), string()))
                .count(Materialized::named(&format!("counts-{step}")))
                .to_stream()
                .map_values(|count| format!("{count:?}")),
            _ => mapped(one, is_async),
        };
        streams.push(next);
    }
    for stream in streams.iter().rev().take(3) {
        let emitting = move || Observer { has_timers, emits: true, ..Observer::default() };
        let stream = if random.below(3) == 0 { &stream.process(emitting, &[]) } else { stream };
        stream.to(OUTPUTS[random.below(2) as usize], Produced::with(string(), string()));
    }
    builder.build().unwrap()
}

fn output(seed: u64, is_async: bool) -> [Vec<(String, String)>; 2] {
    let options =
        TestDriverOptions { run_size: RunSize::AtMost(run_size(seed)), ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(&topology(seed, is_async), options).unwrap();
    let mut random = SeededRandom::new(seed);
    for number in 0..60 {
        let timestamp = 4 * number + random.below(8) as i64;
        let record = Record::new(random.below(5).to_string(), number.to_string(), timestamp);
        driver
            .input_topic(INPUTS[random.below(3) as usize], string(), string())
            .enqueue(vec![record])
            .unwrap();
    }
    driver.commit().unwrap();
    OUTPUTS.map(|topic| driver.output_topic(topic, string(), string()).read_key_values().unwrap())
}

#[test]
fn asynchronous_operators_give_the_results_of_synchronous_ones() {
    let mut records = 0;
    for seed in 0..150 {
        let expected = output(seed, false);
        let description = || topology(seed, true).describe();
        assert_eq!(output(seed, true), expected, "seed {seed}: {}", description());
        records += expected.concat().len();
    }
    assert!(records > 5_000, "{records} records");
}
