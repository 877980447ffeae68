//! Several streams of one topic, which share a source node.

use std::io::{Read, pipe};
use std::sync::Arc;

use tidemill_streams::serde::{json, string};
use tidemill_streams::{Consumed, StreamsBuilder};

/// Returns what is logged when a topic of strings is read a second time.
fn log_of_second_stream(second: Consumed<String, String>) -> String {
    let (mut reader, writer) = pipe().unwrap();
    tracing::subscriber::with_default(
        tracing_subscriber::fmt().with_writer(Arc::new(writer)).finish(),
        || {
            let builder = StreamsBuilder::new();
            builder.stream("words", Consumed::with(string(), string())).for_each(|_, _| {});
            builder.stream("words", second).for_each(|_, _| {});
            builder.build().unwrap();
        },
    );
    let mut log = String::new();
    reader.read_to_string(&mut log).unwrap();
    log
}

#[test]
fn a_second_stream_warns_if_its_serdes_or_extractor_are_ignored() {
    assert_eq!(log_of_second_stream(Consumed::with(string(), string())), "");
    for second in [
        Consumed::with(json(), string()),
        Consumed::with(string(), json()),
        Consumed::with(string(), string()).timestamp_extractor(|_, _| 1),
    ] {
        let log = log_of_second_stream(second);
        assert!(log.contains("words") && log.contains("are ignored"), "{log}");
    }
}
