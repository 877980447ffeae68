//! Several streams of one topic, which share a source node.

use std::io::{Read, pipe};
use std::sync::Arc;

use tidemill_streams::serde::{json, nullable, string};
use tidemill_streams::{Consumed, Materialized, StreamsBuilder};

/// Returns what is logged while a topology is defined.
fn log_of(define: impl FnOnce(&StreamsBuilder)) -> String {
    let (mut reader, writer) = pipe().unwrap();
    tracing::subscriber::with_default(
        tracing_subscriber::fmt().with_writer(Arc::new(writer)).finish(),
        || {
            let builder = StreamsBuilder::new();
            define(&builder);
            builder.build().unwrap();
        },
    );
    let mut log = String::new();
    reader.read_to_string(&mut log).unwrap();
    log
}

/// Returns what is logged when a topic of strings is read a second time.
fn log_of_second_stream(second: Consumed<String, String>) -> String {
    log_of(|builder| {
        builder.stream("words", Consumed::with(string(), string())).for_each(|_, _| {});
        builder.stream("words", second).for_each(|_, _| {});
    })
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

#[test]
fn each_stream_that_reuses_the_source_of_a_table_warns() {
    let log = log_of(|builder| {
        builder.table("words", Consumed::with(string(), string()), Materialized::named("words"));
        for _ in 0..2 {
            builder.stream("words", Consumed::with(string(), nullable(json::<String>()))).for_each(|_, _| {});
        }
    });
    assert_eq!(log.matches("are ignored").count(), 2, "{log}");
}
