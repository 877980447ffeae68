//! The stored views return their stored rows, and apply changes as the released binary did.
//!
//! The views call every function that a stored plan can name. If a function has changed, a new row differs, and the
//! retraction of a stored row misses it. `data/views.sql` has the expression of each column.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tidemill_testkit::{HttpClient, Process, Signal};

use super::frozen::{V0_2, VIEWS_ARCHIVE};
use super::script::{self, Interface};
use super::servers::{eventually_with_pauses, json_client, start_dev};
use super::state_copies::{delete_local_state, purge_changelogs};

#[derive(Deserialize)]
struct Header {
    #[serde(default)]
    query: String,
    #[serde(alias = "columnNames")]
    columns: Vec<String>,
    #[serde(alias = "columnTypes")]
    types: Vec<String>,
}

/// The JSON text of each value. Parsing it would lose the scale and the last digits of decimals.
type Row = Vec<String>;

struct QueryResult {
    header: Header,
    /// Sorted.
    rows: Vec<Row>,
}

/// Parses headers, each followed by its rows.
fn parse_results(text: &str) -> serde_json::Result<Vec<QueryResult>> {
    let mut results: Vec<QueryResult> = Vec::new();
    for line in text.lines() {
        match results.last_mut() {
            Some(result) if line.starts_with('[') => {
                let values: Vec<&RawValue> = serde_json::from_str(line)?;
                result.rows.push(values.iter().map(|value| value.get().to_owned()).collect());
            }
            _ => results.push(QueryResult { header: serde_json::from_str(line)?, rows: Vec::new() }),
        }
    }
    for result in &mut results {
        result.rows.sort();
    }
    Ok(results)
}

/// Compares two values. The order of the fields of a map or struct does not matter.
fn are_equal(actual: &str, frozen: &str) -> bool {
    let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    actual == frozen || (frozen.contains("\":") && parse(actual) == parse(frozen))
}

/// Groups rows by their first column.
fn by_label(rows: &[Row]) -> BTreeMap<&str, Vec<&Row>> {
    let mut groups: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
    for row in rows {
        groups.entry(&row[0]).or_default().push(row);
    }
    groups
}

/// Describes each difference in a line.
fn differences(actual: &QueryResult, frozen: &QueryResult) -> Vec<String> {
    let Header { columns, types, .. } = &frozen.header;
    if actual.header.columns != *columns || actual.header.types != *types {
        return vec![format!("the columns are {:?} {:?}", actual.header.columns, actual.header.types)];
    }
    let mut found = Vec::new();
    let mut actual_groups = by_label(&actual.rows);
    for (label, frozen_rows) in by_label(&frozen.rows) {
        let actual_rows = actual_groups.remove(label).unwrap_or_default();
        if actual_rows.len() != frozen_rows.len() {
            found.push(format!(
                "{} rows start with {label}, expected {}",
                actual_rows.len(),
                frozen_rows.len()
            ));
            continue;
        }
        for (actual_row, frozen_row) in actual_rows.iter().zip(frozen_rows) {
            for (position, column) in columns.iter().enumerate() {
                let value = &actual_row[position];
                let expected = &frozen_row[position];
                if !are_equal(value, expected) {
                    found.push(format!("row {label}: {column} is {value}, expected {expected}"));
                }
            }
        }
    }
    found
        .extend(actual_groups.keys().map(|label| format!("row {label} is unexpected, or was not retracted")));
    found
}

/// Runs the query of a frozen result, which fails while its view is being restored.
fn check_query(sql: &HttpClient, frozen: &QueryResult) -> Result<(), String> {
    let query = &frozen.header.query;
    let response = sql.send_json("POST", "/query-stream", Some(&json!({ "sql": query })));
    let found = match parse_results(&response.body).as_deref() {
        Ok([actual]) => differences(actual, frozen),
        _ => vec![response.body],
    };
    if found.is_empty() { Ok(()) } else { Err(format!("\n{query}\n  {}", found.join("\n  "))) }
}

/// Waits until each query of a file has returned its frozen result. A failure lists the differences of all queries.
fn check_results(dev: &Process, file: &str) {
    let sql = json_client(dev.address("sql")).with_header("Accept", "application/vnd.ksqlapi.delimited.v1");
    let mut pending = parse_results(&V0_2.read(file)).unwrap();
    assert!(!pending.is_empty());
    eventually_with_pauses(|| {
        let mut report = String::new();
        pending.retain(|frozen| check_query(&sql, frozen).inspect_err(|error| report += error).is_err());
        if pending.is_empty() {
            return Ok(());
        }
        Err(format!("{file}{report}\nThe server's log:\n{}", dev.log()))
    });
}

/// The views keep results that have been corrected since, and must tell their users.
fn check_warnings(dev: &Process) {
    let request = json!({ "ksql": "SHOW MATERIALIZED VIEWS;" });
    let response = json_client(dev.address("sql")).send_json("POST", "/ksql", Some(&request));
    for fault in [
        "SIMILAR TO matches",
        "the EPOCH of a time difference",
        "a string such as '1e3'",
        "a string such as '2024-01-01 10:00'",
        "a local time at a daylight-saving transition of America/New_York",
        "cosine_distance rounded differently",
    ] {
        let warning = format!("created by an earlier release, in which {fault}");
        assert!(response.body.contains(&warning), "{warning:?} is not in {}", response.body);
    }
}

fn views_continue(folder: &Path) {
    let mut dev = start_dev(folder);
    check_results(&dev, "data/results-stored.jsonl");
    let changes = script::parse(&V0_2.read("data/changes.txt"), Interface::Rest);
    script::run_steps(&changes, &dev, Interface::Rest);
    check_results(&dev, "data/results-changed.jsonl");
    check_warnings(&dev);
    assert!(dev.stop(Signal::TERM).success(), "{}", dev.log());
}

#[test]
fn views_continue_from_rocksdb_without_changelog_records() {
    let folder = V0_2.unpack(VIEWS_ARCHIVE);
    assert_ne!(purge_changelogs(folder.path()), 0);
    views_continue(folder.path());
}

#[test]
fn views_continue_from_changelogs_without_rocksdb() {
    let folder = V0_2.unpack(VIEWS_ARCHIVE);
    delete_local_state(folder.path());
    views_continue(folder.path());
}
