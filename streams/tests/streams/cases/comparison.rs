//! Replays cases on the test driver, one record at a time, and compares the output after each.

use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tidemill_streams::{CommitRule, StreamsBuilder, TestDriverError, TestDriverOptions, TopologyTestDriver};

use super::case::{Case, Outcome, Params, TextRecord, read};
use super::exceptions::{has_counterpart, reason_to_differ};
use super::shorthand::texts;

/// How many cases a failure shows beyond their names.
const SHOWN_CASES: usize = 10;
/// How many differences it shows of each.
const SHOWN_DIFFERENCES: usize = 3;

/// Adds the named topology, or returns false if the name is unknown.
pub(super) type Build = fn(&str, &Params, &StreamsBuilder) -> bool;

/// The name of a case and its differences.
type Failure<'a> = (&'a str, Vec<String>);

/// Replays all cases of a file and fails if any output differs from that of Kafka Streams.
pub(super) fn assert_same_output(area: &str, build: Build) {
    let cases = read(area);
    let (compared, skipped): (Vec<&Case>, Vec<&Case>) =
        cases.iter().partition(|case| has_counterpart(&case.name));
    println!("{area}.json: {} cases, {} more skipped without counterpart", compared.len(), skipped.len());
    let written = cases.iter().flat_map(|case| &case.expected).flatten().flatten();
    let topics: BTreeSet<&str> = written.map(|record| record.topic.as_str()).chain(["output"]).collect();
    let mut failures: Vec<Failure<'_>> = Vec::new();
    for case in &compared {
        // A panic fails only this case.
        let replayed = catch_unwind(AssertUnwindSafe(|| differences(case, build, &topics)));
        let found = replayed.unwrap_or_else(|_| vec!["it panicked".to_owned()]);
        match (reason_to_differ(&case.name), found.is_empty()) {
            (None, true) | (Some(_), false) => {}
            (None, false) => failures.push((&case.name, found)),
            (Some(reason), true) => {
                failures.push((&case.name, vec![format!("it agrees, but is listed as different: {reason}")]));
            }
        }
    }
    assert!(failures.is_empty(), "{area}.json, {} cases: {}", compared.len(), summary(&failures));
}

fn summary(failures: &[Failure<'_>]) -> String {
    let mut text = format!("{} differ from Kafka Streams", failures.len());
    for (case, differences) in failures {
        let _ = write!(text, "\n  {case} ({})", differences.len());
    }
    for (case, differences) in failures.iter().take(SHOWN_CASES) {
        let shown = &differences[..differences.len().min(SHOWN_DIFFERENCES)];
        let _ = write!(text, "\n\n{case}\n  {}", shown.join("\n  "));
    }
    text
}

/// Returns the differences, record by record.
fn differences(case: &Case, build: Build, topics: &BTreeSet<&str>) -> Vec<String> {
    let driver = match drive(case, build) {
        Ok(driver) => driver,
        Err(error) => return vec![format!("it cannot be driven: {error}")],
    };
    let mut differences = Vec::new();
    for (number, (record, expected)) in case.input.iter().zip(&case.expected).enumerate() {
        let got = pipe(&driver, record, topics).map_err(|error| error.to_string());
        let is_same = match (expected, &got) {
            (Ok(expected), Ok(got)) => expected == got,
            (Err(_), Err(_)) => true,
            _ => false,
        };
        if !is_same {
            let expected = shown(expected);
            let got = shown(&got);
            differences
                .push(format!("record {number}, {record}\n    expected {expected}\n    got      {got}"));
        }
        if got.is_err() {
            break;
        }
    }
    differences
}

fn drive(case: &Case, build: Build) -> Result<TopologyTestDriver, Box<dyn Error>> {
    let is_optimized = case.params.is("optimization", "all");
    let builder = if is_optimized { StreamsBuilder::optimized() } else { StreamsBuilder::new() };
    if !build(&case.topology, &case.params, &builder) {
        return Err(format!("unknown topology {}", case.topology).into());
    }
    let options = TestDriverOptions {
        emission: case.emission,
        commit: CommitRule::EveryPipe,
        wall_clock_ms: 0,
        ..TestDriverOptions::default()
    };
    Ok(TopologyTestDriver::with_options(&builder.build()?, options)?)
}

/// Pipes a record and returns the output, topic by topic.
fn pipe(
    driver: &TopologyTestDriver,
    record: &TextRecord,
    topics: &BTreeSet<&str>,
) -> Result<Vec<TextRecord>, TestDriverError> {
    let input = driver.input_topic(&record.topic, texts(), texts());
    input.pipe(record.key.clone(), record.value.clone(), record.timestamp)?;
    let mut written = Vec::new();
    for topic in topics {
        let records = driver.output_topic(topic, texts(), texts()).read_records()?;
        written.extend(records.into_iter().map(|record| TextRecord {
            topic: (*topic).to_owned(),
            key: record.key,
            value: record.value,
            timestamp: record.timestamp,
        }));
    }
    Ok(written)
}

fn shown(answer: &Outcome) -> String {
    match answer {
        Ok(records) if records.is_empty() => "nothing".to_owned(),
        Ok(records) => records.iter().map(ToString::to_string).collect::<Vec<String>>().join(" "),
        Err(failure) => format!("a failure: {failure}"),
    }
}
