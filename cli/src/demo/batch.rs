//! The reference computation: aggregates the whole file in memory, and shares no code with the topology or the view.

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

/// Describes each window on which the results of `source` differ from the expected ones.
pub(crate) fn differences(
    source: &str,
    expected: &BTreeMap<Window, Departures>,
    found: &BTreeMap<Window, Departures>,
) -> BTreeMap<Window, String> {
    let mut differences = BTreeMap::new();
    for window in expected.keys().chain(found.keys()) {
        let difference = match (expected.get(window), found.get(window)) {
            (Some(expected), Some(found)) if expected != found => {
                format!("expected {expected}, but the {source} computed {found}")
            }
            (Some(expected), None) => format!("expected {expected}, but the {source} has no such window"),
            (None, Some(found)) => format!("expected no flights, but the {source} computed {found}"),
            _ => continue,
        };
        differences.insert(window.clone(), difference);
    }
    differences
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
        assert!(differences("view", &expected, &expected).is_empty());
        let found = compute(&[flight("EWR", "10", Some(2)), flight("LGA", "10", Some(1))]);
        let differences = differences("view", &expected, &found);
        assert_eq!(differences.len(), 3, "{differences:?}");
    }
}
