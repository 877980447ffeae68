//! Kills workers while their source tasks read Elasticsearch, and checks that the next worker resumes.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use super::search_source::{put, source};
use crate::faults::worker_kills::kill_workers;
use crate::faults::worker_process::WorkerProgram;
use crate::topics::{Read, consume, consume_until};
use crate::worker::Connect;

#[test]
fn the_elasticsearch_source_misses_no_document_after_worker_kills() {
    const TOPIC: &str = "es_killed";
    let program = WorkerProgram::new();
    let mut connect = Connect::start();
    let mut config = source("killed");
    config["incrementing.field.name"] = "n".into();
    config["incrementing.field.overlap"] = "10".into();
    let mut count = 0_u64;
    let mut write = || {
        put("killed", &count.to_string(), &json!({ "n": count }));
        count += 1;
    };
    write();
    connect.create("read", &config);
    consume(&connect, TOPIC, 1);
    connect.stop();
    let kills = kill_workers(&program, &connect, TOPIC, &mut write);
    connect.restart();
    write();
    let number = |read: &Read| serde_json::from_str::<Json>(&read.value).unwrap()["n"].as_u64().unwrap();
    let is_last = |read: &Read| number(read) == count - 1;
    let read = consume_until(&connect, TOPIC, |read| read.last().is_some_and(is_last));
    let documents: BTreeSet<u64> = read.iter().map(number).collect();
    assert!(documents.iter().copied().eq(0..count), "{documents:?} of {count}");
    let repeated = read.len() - documents.len();
    println!(
        "connect: {kills} workers killed, search source; {count} documents, 0 missing, {repeated} repeated"
    );
}
