//! The reference computation: aggregates the whole file in memory, and shares no code with the topology.

use std::collections::BTreeMap;
use std::fmt;

use super::flights_file::Flight;

/// The grouping key: an airport and an hour.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Window {
    /// The scheduled hour, in RFC 3339 and UTC.
    pub(crate) hour: String,
    /// The airport of departure.
    pub(crate) airport: String,
}

impl fmt::Display for Window {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.airport, self.hour)
    }
}

/// The aggregate of one airport and hour.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Departures {
    /// Number of scheduled flights.
    pub(crate) scheduled: i64,
    /// Number of flights that departed.
    pub(crate) departed: i64,
    /// Sum of the departure delays, in minutes. Early departures count as negative.
    pub(crate) total_delay: i64,
}

impl fmt::Display for Departures {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { scheduled, departed, total_delay } = self;
        write!(formatter, "{scheduled} scheduled, {departed} departed, {total_delay} minutes late")
    }
}

/// Aggregates all flights by window.
pub(crate) fn compute(flights: &[Flight]) -> BTreeMap<Window, Departures> {
    let mut windows: BTreeMap<Window, Departures> = BTreeMap::new();
    for flight in flights {
        let window = Window { hour: flight.time_hour.clone(), airport: flight.origin.clone() };
        let window = windows.entry(window).or_default();
        window.scheduled += 1;
        if let Some(delay) = flight.dep_delay {
            window.departed += 1;
            window.total_delay += delay;
        }
    }
    windows
}

/// Describes each window on which the two computations disagree.
pub(crate) fn differences(
    expected: &BTreeMap<Window, Departures>,
    found: &BTreeMap<Window, Departures>,
) -> Vec<String> {
    let missing_or_other = expected.iter().filter_map(|(window, expected)| match found.get(window) {
        Some(found) if found == expected => None,
        Some(found) => Some(format!("{window}: expected {expected}, but the topology computed {found}")),
        None => Some(format!("{window}: expected {expected}, but the topology has no such window")),
    });
    let extra = found
        .iter()
        .filter(|(window, _)| !expected.contains_key(*window))
        .map(|(window, found)| format!("{window}: expected no flights, but the topology computed {found}"));
    missing_or_other.chain(extra).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flight(origin: &str, hour: &str, dep_delay: Option<i64>) -> Flight {
        Flight { line: String::new(), origin: origin.into(), time_hour: hour.into(), dep_delay }
    }

    #[test]
    fn a_flight_without_delay_was_scheduled_and_did_not_depart() {
        let windows = compute(&[
            flight("EWR", "10", Some(-3)),
            flight("EWR", "10", None),
            flight("JFK", "10", Some(5)),
        ]);
        let newark = windows[&Window { hour: "10".to_owned(), airport: "EWR".to_owned() }];
        assert_eq!(newark, Departures { scheduled: 2, departed: 1, total_delay: -3 });
        assert_eq!(windows.len(), 2);
    }

    #[test]
    fn each_kind_of_difference_is_found() {
        let expected = compute(&[flight("EWR", "10", Some(1)), flight("JFK", "10", Some(1))]);
        assert!(differences(&expected, &expected).is_empty());
        let found = compute(&[flight("EWR", "10", Some(2)), flight("LGA", "10", Some(1))]);
        let differences = differences(&expected, &found);
        assert_eq!(differences.len(), 3, "{differences:?}");
    }
}
