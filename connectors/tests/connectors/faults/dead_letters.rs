//! Records that fail at different stages of a sink reach the dead letter queue exactly once; all others are
//! indexed.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use tidemill_testkit::{eventually, rounds};

use crate::configs::sink;
use crate::faulty_search_server::FaultySearchServer;
use crate::search_faults::SOUND;
use crate::topics::consume_until;
use crate::worker::Connect;

/// Returns a record's key and value, and the stage at which it fails. Every tenth record fails.
fn record(number: usize) -> (String, String, Option<&'static str>) {
    let key = number.to_string();
    let value = json!({ "n": number }).to_string();
    match number % 30 {
        3 => (key, "{".to_owned(), Some("VALUE_CONVERTER")),
        13 => (format!("no number {number}"), value, Some("TRANSFORMATION")),
        23 => (key, json!("no document").to_string(), Some("TASK_PUT")),
        _ => (key, value, None),
    }
}

#[test]
fn each_record_that_cannot_be_written_is_in_the_dead_letter_queue_once() {
    let count: usize = rounds(600, 30_000);
    let server = FaultySearchServer::start(SOUND, 1);
    let mut connect = Connect::start();
    let mut config = sink(&server.url(), "mixed");
    let keys = json!({
        "transforms": "number", "transforms.number.type": "org.apache.kafka.connect.transforms.Cast$Key",
        "transforms.number.spec": "int64", "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
        "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true",
    });
    config.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    connect.create("search", &config);
    let mut poison = BTreeMap::new();
    let mut documents = json!({});
    for half in [0..count / 2, count / 2..count] {
        let records: Vec<_> = half.map(record).collect();
        let sent: Vec<(&str, &str)> = records.iter().map(|(key, value, _)| (&**key, &**value)).collect();
        connect.send("mixed", &sent);
        for (key, value, stage) in &records {
            match stage {
                Some(stage) => drop(poison.insert(key.clone(), (*stage).to_owned())),
                None => documents[key] = serde_json::from_str(value).unwrap(),
            }
        }
        // Restart while these records are being processed.
        connect.restart();
    }
    eventually(|| {
        let found = server.documents();
        let expected = &documents;
        let count = |documents: &Json| documents.as_object().map_or(0, serde_json::Map::len);
        if found == *expected { Ok(()) } else { Err(format!("{} of {}", count(&found), count(expected))) }
    });
    connect.send("mixed", &[("last", "{")]);
    let letters = consume_until(&connect, "dead", |read| read.last().is_some_and(|last| last.key == "last"));
    let letters = &letters[..letters.len() - 1];
    assert_eq!(letters.len(), poison.len(), "dead-letter records are duplicated or missing");
    let stage = |headers: &[(String, String)]| {
        headers.iter().find(|(name, _)| name == "__connect.errors.stage").map(|(_, stage)| stage.clone())
    };
    let found = letters.iter().map(|letter| (letter.key.clone(), stage(&letter.headers).unwrap()));
    assert_eq!(found.collect::<BTreeMap<_, _>>(), poison);
    println!(
        "connect: {count} records; {} dead letters, each once, and {} documents",
        poison.len(),
        count - poison.len()
    );
}
