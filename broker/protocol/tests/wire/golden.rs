//! Golden tests for the newest versions and for messages without another codec, checked against Kafka 4.3.1.
//!
//! Each line of `golden.txt` has a message, a version and bytes. The bytes were generated from the schema,
//! and round-tripped unchanged through Kafka 4.3.1's generated Java classes.

use bytes::Bytes;
use tidemill_protocol_generator::sample::sample;

use super::cases::CASES;
use super::messages::other_codec_of;
use super::round_trip::{messages_of_schemas, noise};

const GOLDEN: &str = include_str!("golden.txt");
const SEEDS: std::ops::Range<usize> = 1..4;
const CHOICES: usize = 160;

/// The lines as the schemas give them, for every (message, version) that has golden lines or no other codec.
fn lines_of_schemas() -> Vec<String> {
    let mut lines = Vec::new();
    for (message, _) in messages_of_schemas(CASES) {
        for version in message.versions.first..=message.versions.last {
            let smallest = Bytes::from(sample(&message, version, &[], false).bytes);
            let has_other_codec =
                other_codec_of(&message).is_some_and(|codec| codec(smallest, version).is_some());
            let line_start = format!("{} {version} ", message.name);
            if has_other_codec && !GOLDEN.lines().any(|line| line.starts_with(&line_start)) {
                continue;
            }
            for seed in SEEDS {
                let bytes = sample(&message, version, &noise(seed, CHOICES), false).bytes;
                let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
                lines.push(format!("{} {version} {digits}", message.name));
            }
        }
    }
    lines
}

#[test]
fn messages_without_another_codec_have_the_bytes_that_kafka_has_confirmed() {
    let expected: Vec<&str> = GOLDEN.lines().collect();
    assert_eq!(lines_of_schemas(), expected);
}
