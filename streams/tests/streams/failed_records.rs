//! Tests the processing and production exception handlers: only the failing record is skipped and
//! dead-lettered.

use std::collections::{BTreeMap, BTreeSet};

use tidemill_client::NewTopic;
use tidemill_streams::serde::{Presence, Serde, SerdeError, i64, nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, ProcessError, Processor,
    ProcessorContext, Produced, Record, RecordFailureHandler, RecordFailureResponse, StoreBuilder,
    StreamsBuilder, StreamsConfig, TaskError, TestDriverOptions, ThreadFailureHandler, ThreadFailureResponse,
    Topology, TopologyTestDriver,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::{Cluster, Row};

const WORDS: usize = 10;
/// Fits into a request, but exceeds the topic's `max.message.bytes`.
const LONG: usize = 50_000;

fn with_dead_letters() -> RecordFailureResponse {
    RecordFailureResponse::Continue { dead_letter_topic: Some("dead-letters".to_owned()) }
}

fn config(cluster: &Cluster, is_exactly_once: bool) -> StreamsConfig {
    let config = StreamsConfig {
        processing_exceptions: with_dead_letters().into(),
        production_exceptions: with_dead_letters().into(),
        ..cluster.config("leaving-out", &cluster.state_dir("one"))
    };
    if !is_exactly_once {
        return config;
    }
    StreamsConfig { commit_interval: config.commit_interval, ..config.exactly_once() }
}

/// Counts words after a repartition topic, and panics on the word `poison`.
fn counting() -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(nullable(string()), string()))
        .named("check")
        .filter(|_, word| word != "poison" || panic!("{word} is poison"))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .count(Materialized::named("counts"));
    builder.build().unwrap()
}

fn driver(topology: &Topology) -> TopologyTestDriver {
    let options = TestDriverOptions {
        processing_exceptions: with_dead_letters().into(),
        ..TestDriverOptions::default()
    };
    TopologyTestDriver::with_options(topology, options).unwrap()
}

fn poison_among_words(is_exactly_once: bool) {
    let cluster = Cluster::start();
    for topic in ["words", "dead-letters"] {
        cluster.create_topic(topic, 1);
    }
    let mut words: Vec<String> = (0..200 * WORDS).map(|number| format!("word-{}", number % WORDS)).collect();
    words.insert(words.len() / 2, "poison".to_owned());
    cluster.produce("words", words.iter().map(|word| (word.as_str(), 1)));
    let application = cluster.start_application(&counting(), &config(&cluster, is_exactly_once));
    let counts = || {
        assert!(application.failure().is_none(), "{:?}", application.failure());
        let entries = application.key_value_store::<String, i64>("counts").unwrap().all(usize::MAX);
        let entries = entries.unwrap_or_default().into_iter();
        entries.map(|entry| (entry.key, entry.value)).collect::<BTreeMap<String, i64>>()
    };
    let total = 200 * i64::try_from(WORDS).unwrap();
    let reached = wait_for("all counts", counts, |counts| counts.values().sum::<i64>() >= total);
    let expected: BTreeMap<String, i64> = (0..WORDS).map(|word| (format!("word-{word}"), 200)).collect();
    assert_eq!(reached, expected);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    assert_eq!(application.metrics().dropped_records, 1);
    assert_eq!(cluster.read_all("leaving-out-by-word-repartition").len(), 200 * WORDS);
    assert_eq!(cluster.read_all("dead-letters"), [(None, Some(b"poison".to_vec()), 1)]);
}

#[test]
fn poison_record_is_skipped_and_others_count_once_with_transactions() {
    poison_among_words(true);
}

#[test]
fn poison_record_is_skipped_and_others_count_once_without_transactions() {
    poison_among_words(false);
}

#[test]
fn dead_letter_headers_report_source_and_error() {
    let driver = driver(&counting());
    let words = ["ebb", "poison", "ebb"].map(|word| Record::new(None, word.to_owned(), 7)).to_vec();
    driver.input_topic("words", nullable(string()), string()).pipe_queued(words).unwrap();
    let counts = driver.key_value_store::<String, i64>("counts").unwrap();
    assert_eq!(counts.get(&"ebb".to_owned()).unwrap().map(|entry| entry.value), Some(2));

    let letters = driver.output_topic("dead-letters", nullable(string()), string()).read_records().unwrap();
    assert_eq!(letters.len(), 1);
    assert_eq!(
        (letters[0].key.as_deref(), letters[0].value.as_str(), letters[0].timestamp),
        (None, "poison", 7)
    );
    let header = |name: &str| {
        let header = letters[0].headers.last(&format!("__streams.errors.{name}")).unwrap();
        String::from_utf8(header.value.clone().unwrap().to_vec()).unwrap()
    };
    assert_eq!(["topic", "partition", "offset"].map(header), ["words", "0", "1"]);
    assert_eq!(header("message"), "task 0_0, node check: user code panicked: poison is poison");
    assert!(header("exception").ends_with("TaskError"));
}

#[test]
fn aggregator_panic_preserves_the_aggregate() {
    let builder = StreamsBuilder::new();
    let add =
        |sum: i64, number: &i64| if *number < 0 { panic!("{number} is negative") } else { sum + number };
    builder
        .stream("numbers", Consumed::with(string(), i64()))
        .group_by_key(Grouped::inherited())
        .reduce(add, Materialized::named("sums"));
    let driver = driver(&builder.build().unwrap());
    let numbers = driver.input_topic("numbers", string(), i64());
    for number in [4, -1, 5] {
        numbers.pipe("a".to_owned(), number, 0).unwrap();
    }
    let sums = driver.key_value_store::<String, i64>("sums").unwrap();
    assert_eq!(sums.get(&"a".to_owned()).unwrap().map(|entry| entry.value), Some(9));
    assert_eq!(driver.metrics().dropped_records, 1);
}

/// Forwards the sum of the numbers that are processed together, with the time of the last one.
#[derive(Default)]
struct Sum(Option<Record<String, i64>>);

impl Processor<String, i64, String, i64> for Sum {
    fn process(
        &mut self,
        record: Record<String, i64>,
        _context: &mut ProcessorContext<'_, '_, String, i64>,
    ) -> Result<(), ProcessError> {
        if record.value < 0 {
            return Err(ProcessError::user("it is negative"));
        }
        let sum = record.value + self.0.take().map_or(0, |before| before.value);
        self.0 = Some(record.with_value(sum));
        Ok(())
    }

    fn end_run(&mut self, context: &mut ProcessorContext<'_, '_, String, i64>) -> Result<(), ProcessError> {
        assert_eq!(context.record_metadata(), None);
        self.0.take().into_iter().for_each(|sum| context.forward(sum));
        Ok(())
    }
}

#[test]
fn end_run_forwards_results_and_a_failing_record_is_isolated() {
    let builder = StreamsBuilder::new();
    let numbers = builder.stream("numbers", Consumed::with(string(), i64()));
    numbers.process(Sum::default, &[]).to("sums", Produced::with(string(), i64()));
    let topology = builder.build().unwrap();
    let sums = |driver: &TopologyTestDriver, numbers: [i64; 3]| {
        let records = (0..).zip(numbers).map(|(time, number)| Record::new("a".to_owned(), number, time));
        driver.input_topic("numbers", string(), i64()).pipe_queued(records.collect()).unwrap();
        let sums = driver.output_topic("sums", string(), i64()).read_records().unwrap();
        sums.into_iter().map(|sum| (sum.value, sum.timestamp)).collect::<Vec<_>>()
    };
    assert_eq!(sums(&TopologyTestDriver::new(&topology).unwrap(), [1, 2, 4]), [(7, 2)]);
    assert_eq!(sums(&driver(&topology), [1, -2, 4]), [(1, 0), (4, 2)]);
}

#[test]
fn a_batching_processor_gets_whole_runs_above_a_shared_store() {
    let sums = |forms_batches: bool| {
        let builder = StreamsBuilder::new();
        builder.add_state_store(StoreBuilder::key_value("shared", string(), i64()));
        let numbers = builder.stream("numbers", Consumed::with(string(), i64()));
        let sums = match forms_batches {
            true => numbers.process_in_batches(Sum::default, &[]),
            false => numbers.process(Sum::default, &[]),
        };
        let below = sums.process(Sum::default, &["shared"]).process(Sum::default, &["shared"]);
        below.to("sums", Produced::with(string(), i64()));
        let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
        let records = [1, 2, 4].map(|number| Record::new("a".to_owned(), number, 0));
        driver.input_topic("numbers", string(), i64()).pipe_queued(records.into()).unwrap();
        driver.output_topic("sums", string(), i64()).read_values().unwrap()
    };
    assert_eq!(sums(false), [1, 2, 4]);
    assert_eq!(sums(true), [7]);
}

/// Buffers numbers until a commit, then forwards either the original records or new ones.
struct UntilCommit {
    makes_new: bool,
    held: Vec<Record<String, i64>>,
}

impl Processor<String, i64, String, i64> for UntilCommit {
    fn process(
        &mut self,
        record: Record<String, i64>,
        _context: &mut ProcessorContext<'_, '_, String, i64>,
    ) -> Result<(), ProcessError> {
        let new = self.makes_new.then(|| Record::new(record.key.clone(), record.value, record.timestamp));
        self.held.push(new.unwrap_or(record));
        Ok(())
    }

    fn flush(&mut self, context: &mut ProcessorContext<'_, '_, String, i64>) -> Result<(), ProcessError> {
        self.held.drain(..).for_each(|record| context.forward(record));
        Ok(())
    }
}

#[test]
fn flushed_record_fails_alone_and_dead_letters_only_its_own_source() {
    let builder = StreamsBuilder::new();
    let numbers = builder.stream("numbers", Consumed::with(string(), i64()));
    let held = |makes_new| numbers.process(move || UntilCommit { makes_new, held: Vec::new() }, &[]);
    held(false)
        .merge(&held(true))
        .filter(|_, number| *number >= 0 || panic!("{number} is negative"))
        .to("positive", Produced::with(string(), i64()));
    let driver = driver(&builder.build().unwrap());
    let records = [1, -2, 4].map(|number| Record::new("a".to_owned(), number, 0)).to_vec();
    driver.input_topic("numbers", string(), i64()).pipe_queued(records).unwrap();
    let read = |topic| driver.output_topic(topic, nullable(string()), nullable(i64())).read_values().unwrap();
    assert_eq!(read("positive"), [1, 4, 1, 4].map(Some));
    assert_eq!(read("dead-letters"), [Some(-2), None]);
}

/// Writes words that are not too long.
struct Short;

impl Serde<String> for Short {
    fn serialize(&self, word: &String, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        if word.len() > 4 {
            return Err(SerdeError::Invalid { type_name: "a short word", reason: word.clone() });
        }
        string().serialize(word, output)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<String, SerdeError> {
        string().deserialize(bytes)
    }
}

#[test]
fn unserializable_record_within_a_run_is_dead_lettered_unchanged() {
    let builder = StreamsBuilder::new();
    let words = builder.stream("words", Consumed::with(string(), string()));
    words.map_values(|word| word + "!").to("short", Produced::with(string(), Short));
    let topology = builder.build().unwrap();
    let words = ["ebb", "flood", "sea"].map(|word| Record::new("a".to_owned(), word.to_owned(), 0)).to_vec();
    let handler = RecordFailureHandler::from(with_dead_letters());
    for production_exceptions in [handler.clone(), handler.after_refusal()] {
        let options = TestDriverOptions { production_exceptions, ..TestDriverOptions::default() };
        let driver = TopologyTestDriver::with_options(&topology, options).unwrap();
        driver.input_topic("words", string(), string()).pipe_queued(words.clone()).unwrap();
        let read = |topic| driver.output_topic(topic, string(), string()).read_values().unwrap();
        assert_eq!(read("short"), ["ebb!", "sea!"]);
        assert_eq!(read("dead-letters"), ["flood"]);
    }
}

#[test]
fn failed_async_calls_are_skipped_and_order_is_kept() {
    let builder = StreamsBuilder::new();
    builder
        .stream("questions", Consumed::with(string(), string()))
        .map_values_async(10, |_, question: String| async move {
            assert_ne!(question, "how", "no idea");
            if question == "why" { Err("nobody knows".into()) } else { Ok(question + "!") }
        })
        .to("answers", Produced::with(string(), string()));
    let driver = driver(&builder.build().unwrap());
    let questions = ["who", "why", "when", "how", "where"];
    let questions = questions.map(|text| Record::new(text.to_owned(), text.to_owned(), 0)).to_vec();
    driver.input_topic("questions", string(), string()).pipe_queued(questions).unwrap();
    let read = |topic| driver.output_topic(topic, string(), string()).read_values().unwrap();
    assert_eq!(read("answers"), ["who!", "when!", "where!"]);
    let mut letters = read("dead-letters");
    letters.sort_unstable();
    assert_eq!(letters, ["how", "why"]);
}

#[test]
fn failure_handler_response_can_depend_on_the_error() {
    let handler = RecordFailureHandler::new(|error| match error.downcast_ref() {
        Some(TaskError::Panicked { message, .. }) if message.contains("poison") => with_dead_letters(),
        _ => RecordFailureResponse::Fail,
    });
    let builder = StreamsBuilder::new();
    let words = builder.stream("words", Consumed::with(string(), string()));
    words.for_each(|_, word| panic!("{word}"));
    let options = TestDriverOptions { processing_exceptions: handler, ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(&builder.build().unwrap(), options).unwrap();
    let words = driver.input_topic("words", string(), string());
    words.pipe("a".to_owned(), "poison".to_owned(), 0).unwrap();
    let refused = words.pipe("a".to_owned(), "dose".to_owned(), 0).unwrap_err().to_string();
    assert!(refused.ends_with("user code panicked: dose"), "{refused}");
}

/// Writes words, of which one is `LONG`, into a topic for small records.
fn write_long_word(cluster: &Cluster) -> Topology {
    let small = NewTopic::new("copies", 1).config("max.message.bytes", (LONG / 2).to_string());
    for (_, created) in cluster.admin().create_topics(vec![small]).unwrap() {
        created.unwrap();
    }
    cluster.create_topic("words", 1);
    cluster.create_topic("dead-letters", 1);
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(string(), string()))
        .map_values(|word| if word == "long" { "o".repeat(LONG) } else { word })
        .to("copies", Produced::with(string(), string()));
    cluster.produce_keyed("words", ["ebb", "long", "flow"].map(|word| (Some(word), word, 1)));
    builder.build().unwrap()
}

fn row(key: &str, value: Option<&str>) -> Row {
    (Some(key.into()), value.map(Into::into), 1)
}

fn refused_among_words(is_exactly_once: bool) {
    let cluster = Cluster::start();
    let topology = write_long_word(&cluster);
    let application = cluster.start_application(&topology, &config(&cluster, is_exactly_once));
    wait_for("the letter", || cluster.read_all("dead-letters").len(), |count| *count > 0);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped, "{:?}", application.failure());
    assert_eq!(cluster.read_all("copies"), [row("ebb", Some("ebb")), row("flow", Some("flow"))]);
    // The dead-letter record omits the oversized value.
    assert_eq!(cluster.read_all("dead-letters"), [row("long", None)]);
    assert_eq!(application.metrics().dropped_records, 1);
}

#[test]
fn rejected_record_is_skipped_with_transactions() {
    refused_among_words(true);
}

#[test]
fn rejected_record_is_skipped_without_transactions() {
    refused_among_words(false);
}

#[test]
fn deferred_handler_skips_the_rejected_record() {
    for is_exactly_once in [false, true] {
        let cluster = Cluster::start();
        let topology = write_long_word(&cluster);
        let config = StreamsConfig {
            production_exceptions: RecordFailureHandler::from(with_dead_letters()).after_refusal(),
            thread_failures: ThreadFailureHandler::new(|_| ThreadFailureResponse::ReplaceThread),
            ..config(&cluster, is_exactly_once)
        };
        let application = cluster.start_application(&topology, &config);
        wait_for("the letter", || cluster.read_all("dead-letters").len(), |count| *count > 0);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped, "{:?}", application.failure());
        // Without transactions, the failed thread's output is duplicated.
        let copies: BTreeSet<Row> = cluster.read_all("copies").into_iter().collect();
        assert_eq!(copies, BTreeSet::from([row("ebb", Some("ebb")), row("flow", Some("flow"))]));
        assert_eq!(application.metrics().dropped_records, 1);
    }
}

#[test]
fn oversized_record_fails_the_application_unless_skipped() {
    let cluster = Cluster::start();
    let topology = write_long_word(&cluster);
    let mut config = config(&cluster, false);
    config.client_properties.insert("producer.max.request.size".to_owned(), (LONG / 2).to_string());
    let strict = StreamsConfig { production_exceptions: RecordFailureHandler::default(), ..config.clone() };
    let application = Application::start(&topology, &strict).unwrap();
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let failure = application.failure().unwrap().to_string();
    assert!(failure.contains("cannot send a record") && failure.contains("max.request.size"), "{failure}");
    drop(application);

    let application = cluster.start_application(&topology, &config);
    wait_for("the letter", || cluster.read_all("dead-letters").len(), |count| *count > 0);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped, "{:?}", application.failure());
    assert_eq!(cluster.read_all("dead-letters"), [row("long", None)]);
}
