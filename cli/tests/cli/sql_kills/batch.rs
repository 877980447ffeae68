//! The reference computation: derives the expected query outputs directly from the input file.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::Path;

use serde_json::{Value, json};
use tidemill_examples::flights::Flight;

/// What is in a topic in the end: of a stream how often each row is there, of a table the last row of each key.
pub(super) type Contents = BTreeMap<String, String>;

const HOUR_MS: i64 = 3_600_000;
/// The airline that no table knows.
const UNKNOWN: &str = "F9";

/// Reads the lines of the file without its header.
pub(super) fn january() -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/flights/flights-2013-01.csv.gz");
    let file = std::fs::read(path).unwrap();
    let mut text = String::new();
    flate2::read::GzDecoder::new(file.as_slice()).read_to_string(&mut text).unwrap();
    text.lines().skip(1).map(str::to_owned).collect()
}

fn name(carrier: &str) -> Option<String> {
    (carrier != UNKNOWN).then(|| format!("airline {carrier}"))
}

/// Returns the statements that fill the table of airlines, with times before all flights.
pub(super) fn airlines(lines: &[String]) -> String {
    let carriers: BTreeSet<&str> = lines.iter().filter_map(|line| line.split(',').nth(9)).collect();
    let insert = |carrier: &&str| {
        let name = name(carrier)?;
        Some(format!("INSERT INTO airlines (rowtime, carrier, name) VALUES (0, '{carrier}', '{name}');"))
    };
    carriers.iter().filter_map(insert).collect()
}

/// Returns what is in each topic in the end.
pub(super) fn outputs(lines: &[String]) -> BTreeMap<&'static str, Contents> {
    let mut late = BTreeMap::new();
    let mut named = BTreeMap::new();
    let mut carriers = BTreeMap::new();
    let mut busy = BTreeMap::new();
    let count = |rows: &mut BTreeMap<String, u64>, row: String| *rows.entry(row).or_default() += 1;
    for line in lines {
        let cells: Vec<&str> = line.split(',').collect();
        let [delay, carrier, flight, tailnum, origin, distance, time_hour] =
            [5, 9, 10, 11, 12, 15, 18].map(|column| cells[column]);
        let flight: i64 = flight.parse().unwrap();
        if let Some(delay) = delay.parse::<i64>().ok().filter(|delay| *delay > 60) {
            let row = json!({ "FLIGHT": flight, "TAILNUM": tailnum, "DELAY": delay, "TIME_HOUR": time_hour });
            count(&mut late, row_text("", &row));
        }
        let row = json!({ "FLIGHT": flight, "TIME_HOUR": time_hour, "NAME": name(carrier) });
        count(&mut named, row_text(carrier, &row));
        let total: &mut (u64, i64) = carriers.entry(carrier).or_default();
        *total = (total.0 + 1, total.1 + distance.parse::<i64>().unwrap());
        let hour = Flight::from_csv(line).unwrap().scheduled_hour_ms;
        for start in [hour - HOUR_MS, hour] {
            count(&mut busy, format!("{origin} {start}"));
        }
    }
    let times = |rows: BTreeMap<String, u64>| rows.into_iter().map(|(row, count)| (row, count.to_string()));
    let miles = |(carrier, (flights, miles)): (&&str, &(u64, i64))| {
        ((*carrier).to_owned(), json!({ "FLIGHTS": flights, "MILES": miles }).to_string())
    };
    let total = |(carrier, (flights, _)): (&&str, &(u64, i64))| {
        let row = json!({ "FLIGHTS": flights, "NAME": name(carrier)? });
        Some(((*carrier).to_owned(), row.to_string()))
    };
    let windows =
        busy.into_iter().map(|(window, flights)| (window, json!({ "FLIGHTS": flights }).to_string()));
    BTreeMap::from([
        ("LATE", times(late).collect()),
        ("NAMED", times(named).collect()),
        ("CARRIERS", carriers.iter().map(miles).collect()),
        ("TOTALS", carriers.iter().filter_map(total).collect()),
        ("BUSY", windows.collect()),
    ])
}

/// Returns a row of a stream as a text; fields are in the order of their names.
pub(super) fn row_text(key: &str, row: &Value) -> String {
    format!("{key} {row}")
}
