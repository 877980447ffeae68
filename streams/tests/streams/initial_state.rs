//! A test driver that starts with entries continues like one that has processed their records.

use std::time::Duration;

use tidemill_streams::prelude::*;
use tidemill_streams::{TestDriverOptions, TestState, Window};

const MINUTE: Duration = Duration::from_secs(60);

fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let visits = builder.stream("visits", Consumed::with(string(), string()));
    let by_key = visits.group_by_key(Grouped::inherited());
    by_key.windowed_by(TimeWindows::of_size(MINUTE)).count(Materialized::named("windows"));
    by_key.windowed_by_session(SessionWindows::with_gap(MINUTE)).count(Materialized::named("sessions"));
    let names = builder.table(
        "names",
        Consumed::with(string(), string()),
        Materialized::named("names").versioned(MINUTE),
    );
    let pages =
        builder.global_table("pages", Consumed::with(string(), string()), Materialized::named("pages"));
    visits
        .join_global(&pages, |_, page| page.clone(), |_, title| title.clone())
        .join_table(&names, |title, name| format!("{name} reads {title}"), Joined::inherited())
        .to("reads", Produced::with(string(), string()));
    builder.build().unwrap()
}

#[test]
fn every_kind_of_store_can_start_with_entries() {
    let ada = "ada".to_owned();
    let window = |start_ms, end_ms| Windowed { key: ada.clone(), window: Window { start_ms, end_ms } };
    let mut state = TestState::new(&topology());
    state.put_window("windows", &window(0, 60_000), &2_i64, 20).unwrap();
    state.put_window("sessions", &window(10, 20), &2_i64, 20).unwrap();
    state.put("names", &ada, &"Ada".to_owned(), 5).unwrap();
    state.put("names", &ada, &"Ada King".to_owned(), 50).unwrap();
    state.put("pages", &"/".to_owned(), &"Home".to_owned(), 0).unwrap();
    assert!(state.put("names", &ada, &1_i64, 0).is_err());
    assert!(state.put("windows", &ada, &1_i64, 0).is_err());

    let driver = TopologyTestDriver::with_state(state, TestDriverOptions::default()).unwrap();
    driver.input_topic("visits", string(), string()).pipe(ada.clone(), "/".to_owned(), 30).unwrap();
    assert_eq!(driver.output_topic("reads", string(), string()).read_values().unwrap(), ["Ada reads Home"]);
    let windows = driver.window_store::<String, i64>("windows").unwrap().all(9).unwrap();
    let sessions = driver.session_store::<String, i64>("sessions").unwrap().all(9).unwrap();
    let counts = windows.into_iter().chain(sessions).map(|entry| (entry.key, entry.value));
    assert_eq!(Vec::from_iter(counts), [(window(0, 60_000), 3), (window(10, 30), 3)]);
}
