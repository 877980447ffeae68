//! Kills workers while their source tasks read Postgres, and checks that the next worker resumes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use tidemill_testkit::rounds;

use super::mortal::{Death, Step};
use super::worker_process::WorkerProgram;
use crate::postgres_source::{Entry, Source};
use crate::postgres_source_snapshot::{fold, rows_of};
use crate::worker::Connect;

/// Kills successive workers, at each [`Step`], while the source changes. Returns the number of kills.
pub(crate) fn kill_workers(
    program: &WorkerProgram,
    connect: &Connect,
    topic: &str,
    mut change: impl FnMut(),
) -> usize {
    let deaths = Step::ALL.repeat(rounds(1, 30));
    for step in &deaths {
        let death = Death { step: *step, topic: topic.to_owned(), min_records: 0 };
        program.start(connect, Some(&death), &[]).wait_for_death(&mut change);
    }
    deaths.len()
}

fn id(entry: &Entry) -> u64 {
    entry.key["id"].as_u64().unwrap()
}

/// Kills workers that capture a table. Returns the number of kills and the row IDs in topic order.
fn read_with_kills(program: &WorkerProgram, exactly_once_support: &str) -> (usize, Vec<u64>) {
    let mut source = Source::start("CREATE TABLE items (id bigserial PRIMARY KEY, value int)");
    let properties = [
        ("exactly.once.source.support", exactly_once_support),
        // As on a busy machine, each offset is committed before the next change arrives.
        ("offset.flush.interval.ms", "0"),
    ];
    source.connect.properties.extend(properties.map(|(key, value)| (key.to_owned(), value.to_owned())));
    source.connect.restart();
    source.create(&json!({
        "snapshot.mode": "no_data", "transaction.boundary": "interval", "transaction.boundary.interval.ms": "50",
    }));
    source.wait_for_changes();
    source.connect.stop();
    let change = || drop(source.server.query("INSERT INTO items (value) SELECT generate_series(1, 20)"));
    let kills = kill_workers(program, &source.connect, "db.public.items", change);
    source.connect.restart();
    let last = source.server.query("INSERT INTO items (value) VALUES (0) RETURNING id");
    let last: u64 = last.trim().parse().unwrap();
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == last);
    (kills, records.iter().map(id).collect())
}

#[test]
fn killed_workers_lose_no_row() {
    let program = WorkerProgram::new();
    let (kills, read) = read_with_kills(&program, "disabled");
    let rows: BTreeSet<u64> = read.iter().copied().collect();
    let last = read[read.len() - 1];
    let missing: Vec<u64> = (1..=last).filter(|id| !rows.contains(id)).collect();
    assert!(missing.is_empty(), "{missing:?} of {last}");
    let repeated = read.len() - rows.len();
    println!("connect: {kills} workers killed, at least once; {last} rows, 0 missing, {repeated} repeated");
}

#[test]
fn killed_workers_write_every_row_once_if_they_write_in_transactions() {
    let program = WorkerProgram::new();
    let (kills, read) = read_with_kills(&program, "enabled");
    let wrong = read.iter().copied().zip(1..).find(|(id, expected)| id != expected);
    assert_eq!(wrong, None, "of {} rows", read.len());
    println!("connect: {kills} workers killed, exactly once; {} rows, 0 missing, 0 duplicated", read.len());
}

#[test]
fn a_snapshot_resumes_after_its_worker_is_killed() {
    let program = WorkerProgram::new();
    // Each row fills a block, so the snapshot reads three block ranges.
    const ROWS: usize = 9_000;
    let mut source = Source::start(&format!(
        "CREATE TABLE items (id int PRIMARY KEY, value text, filler text);
         ALTER TABLE items ALTER filler SET STORAGE PLAIN;
         INSERT INTO items SELECT id, 'old', repeat('x', 6000) FROM generate_series(1, {ROWS}) id"
    ));
    source.connect.stop();
    // Commit the offset after each range before the next range is read.
    source.connect.properties.insert("offset.flush.interval.ms".to_owned(), "0".to_owned());
    let death = Death { step: Step::Read, topic: "db.public.items".to_owned(), min_records: ROWS / 2 };
    let mut worker = program.start(&source.connect, Some(&death), &[]);
    let config = source.config(&json!({ "snapshot.fetch.size": "100", "column.exclude.list": ".*filler" }));
    worker.create("db", &config);
    worker.wait_for_death(|| {});
    source
        .server
        .query("DELETE FROM items WHERE id % 7 = 0; UPDATE items SET value = 'new' WHERE id % 5 = 0");
    source.connect.restart();
    source.wait_for_changes();
    source.server.query("INSERT INTO items VALUES (0, 'end')");
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == 0);
    let mut table = BTreeMap::new();
    fold(&mut table, &records);
    assert_eq!(table, rows_of(&source));
    // Updated rows have moved to other blocks.
    let is_old = |entry: &&Entry| entry.value["op"] == "r" && !id(entry).is_multiple_of(5);
    let read: Vec<u64> = records.iter().filter(is_old).map(id).collect();
    let repeated = read.len() - read.iter().collect::<BTreeSet<_>>().len();
    assert!(repeated < ROWS / 10, "{repeated} rows were read again");
    println!("connect: a snapshot killed halfway through {ROWS} rows; 0 missing, {repeated} read again");
}
