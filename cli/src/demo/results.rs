//! The latest result of each window, read from the topology's output topic or from the view.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};
use serde::Deserialize;

use super::batch::{Departures, Window};
use crate::timestamp;

/// Size of the key suffix that holds the window start: big-endian milliseconds, as in Kafka Streams.
const WINDOW_START_BYTES: usize = 8;

/// The value of an output record.
#[derive(Debug, Deserialize)]
struct Summary {
    scheduled: i64,
    departed: i64,
    delay_minutes: i64,
}

/// A row of the view, with the columns in the order of the query.
#[derive(Debug, Deserialize)]
struct ViewRow {
    origin: String,
    time_hour: String,
    scheduled: i64,
    departed: i64,
    delay_minutes: i64,
}

/// The latest result of each window.
#[derive(Debug, Default)]
pub(super) struct Results {
    windows: BTreeMap<Window, Departures>,
    scheduled: i64,
}

impl Results {
    /// Collects the rows of the view, which are JSON arrays.
    pub(super) fn of_view(rows: &[String]) -> anyhow::Result<Self> {
        let mut results = Self::default();
        for row in rows {
            let row: ViewRow =
                serde_json::from_str(row).with_context(|| format!("the view has an invalid row: {row}"))?;
            let window = Window { hour: row.time_hour, airport: row.origin };
            ensure!(!results.windows.contains_key(&window), "the view has two rows for {window}");
            let departures = Departures {
                scheduled: row.scheduled,
                departed: row.departed,
                total_delay: row.delay_minutes,
            };
            results.replace(window, departures);
        }
        Ok(results)
    }

    /// Adds an output record of the topology, replacing the previous result of its window.
    pub(super) fn add(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) -> anyhow::Result<()> {
        let window = window(key.context("an output record has no key")?)?;
        let summary: Summary = serde_json::from_slice(value.context("an output record has no value")?)
            .context("an output record is not a valid hourly summary")?;
        let departures = Departures {
            scheduled: summary.scheduled,
            departed: summary.departed,
            total_delay: summary.delay_minutes,
        };
        self.replace(window, departures);
        Ok(())
    }

    fn replace(&mut self, window: Window, departures: Departures) {
        let before = self.windows.insert(window, departures).unwrap_or_default();
        self.scheduled += departures.scheduled - before.scheduled;
    }

    /// Returns the number of flights counted so far.
    pub(super) fn scheduled(&self) -> u64 {
        u64::try_from(self.scheduled).unwrap_or(0)
    }

    /// Returns the current results.
    pub(super) fn windows(&self) -> &BTreeMap<Window, Departures> {
        &self.windows
    }
}

fn window(key: &[u8]) -> anyhow::Result<Window> {
    ensure!(
        key.len() > WINDOW_START_BYTES,
        "an output key of {} bytes is too short for a windowed key",
        key.len()
    );
    let (airport, start) = key.split_at(key.len() - WINDOW_START_BYTES);
    let airport = std::str::from_utf8(airport).context("the airport in an output key is not UTF-8")?;
    let start = i64::from_be_bytes(start.try_into().expect("the length was checked"));
    Ok(Window { hour: timestamp::format(start), airport: airport.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(airport: &str, start_ms: i64) -> Vec<u8> {
        [airport.as_bytes(), &start_ms.to_be_bytes()].concat()
    }

    #[test]
    fn a_later_result_replaces_the_earlier_one() {
        let mut results = Results::default();
        let first = br#"{"scheduled":1,"departed":1,"delay_minutes":2}"#;
        let second = br#"{"scheduled":2,"departed":1,"delay_minutes":2}"#;
        results.add(Some(&key("EWR", 1_357_034_400_000)), Some(first)).unwrap();
        results.add(Some(&key("JFK", 1_357_034_400_000)), Some(first)).unwrap();
        results.add(Some(&key("EWR", 1_357_034_400_000)), Some(second)).unwrap();
        assert_eq!(results.scheduled(), 3);
        let window = Window { hour: "2013-01-01T10:00:00Z".to_owned(), airport: "EWR".to_owned() };
        assert_eq!(results.windows()[&window], Departures { scheduled: 2, departed: 1, total_delay: 2 });
    }

    #[test]
    fn view_rows_must_be_complete_and_unique() {
        let row = r#"["EWR","2013-01-01T10:00:00Z",2,1,-3]"#.to_owned();
        assert_eq!(Results::of_view(std::slice::from_ref(&row)).unwrap().scheduled(), 2);
        assert!(Results::of_view(&[row.replace("-3", "null")]).is_err());
        assert!(Results::of_view(&[row.clone(), row]).is_err());
    }

    #[test]
    fn malformed_output_records_are_rejected() {
        let mut results = Results::default();
        assert!(results.add(None, Some(b"{}")).is_err());
        assert!(results.add(Some(b"short"), Some(b"{}")).is_err());
        assert!(results.add(Some(&key("EWR", 0)), None).is_err());
        assert!(results.add(Some(&key("EWR", 0)), Some(b"{}")).is_err());
    }
}
