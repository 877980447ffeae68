//! Compares the `late_departures` topology with a direct count over the January flights.

use std::collections::{BTreeMap, BTreeSet};

use tidemill_examples::late_departures::{AIRLINES, FLIGHTS, LATE_DEPARTURES, PLANES, topology};
use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{Record, TopologyTestDriver};

use super::batch::january;

/// Those that are in the table of airlines.
const NAMES: [(&str, &str); 2] = [("DL", "Delta Air Lines Inc."), ("UA", "United Air Lines Inc.")];

/// Makes up who made a plane. Those whose number ends with a letter are not in the table of planes.
fn maker(tail_number: &str) -> Option<&'static str> {
    match tail_number.bytes().last()? {
        b'0'..=b'4' => Some("AIRBUS"),
        b'5'..=b'9' => Some("BOEING"),
        _ => None,
    }
}

#[test]
fn late_departures_count_for_the_airline_and_the_maker_of_the_plane() -> anyhow::Result<()> {
    let text = january()?;
    let mut planes = BTreeSet::new();
    let mut expected = BTreeMap::new();
    for columns in text.lines().map(|line| line.split(',').collect::<Vec<&str>>()) {
        let minutes = columns[5].parse::<i64>();
        let airline = columns[9];
        let plane = columns[11];
        let Some(maker) = maker(plane) else { continue };
        planes.insert((plane, maker));
        let name = NAMES.iter().find(|(code, _)| *code == airline).map(|(_, name)| name);
        if let (Ok(16..), Some(name)) = (minutes, name) {
            *expected.entry(format!("{name}, {maker}")).or_insert(0_i64) += 1;
        }
    }
    assert_eq!(expected.len(), 4, "{expected:?}");

    let driver = TopologyTestDriver::new(&topology()?)?;
    let row = |(key, value): (&str, &str)| Record::new(key.to_owned(), value.to_owned(), 0);
    let airlines = driver.input_topic(AIRLINES, string(), string());
    airlines.pipe_queued(NAMES.into_iter().map(row).collect())?;
    driver.input_topic(PLANES, string(), string()).pipe_queued(planes.into_iter().map(row).collect())?;
    let flights = text.lines().map(|line| Record::new(None, line.to_owned(), 0)).collect();
    driver.input_topic(FLIGHTS, nullable(string()), string()).pipe_queued(flights)?;
    let counts = driver.output_topic(LATE_DEPARTURES, string(), i64()).read_key_values()?;
    assert_eq!(counts.into_iter().collect::<BTreeMap<String, i64>>(), expected);
    Ok(())
}
