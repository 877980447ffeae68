//! Tests window, session and versioned stores in the Processor API, within one commit and across several.

use std::time::Duration;

use tidemill_streams::serde::{i64, string};
use tidemill_streams::{
    CommitRule, Consumed, ProcessError, Processor, ProcessorContext, Produced, Record, StoreBuilder,
    StreamsBuilder, TestDriverOptions, TopologyTestDriver, Window, Windowed,
};

/// Readings closer to each other than this are one session.
const GAP_MS: i64 = 5;

/// Stores each reading in a 10 ms window, a session and a version, and forwards a summary of the three
/// stores.
struct Keeper;

impl Processor<String, i64, String, String> for Keeper {
    fn process(
        &mut self,
        record: Record<String, i64>,
        context: &mut ProcessorContext<'_, '_, String, String>,
    ) -> Result<(), ProcessError> {
        let key = &record.key;
        let time = record.timestamp;
        let value = record.value;
        let mut windows = context.window_store::<String, i64>("windows")?;
        let is_live = windows.put(key, time / 10 * 10, value, time)?;
        let windows = windows.fetch_all(0, i64::MAX).collect::<Result<Vec<_>, _>>()?.len();

        let mut sessions = context.session_store::<String, i64>("sessions")?;
        let mut window = Window { start_ms: time, end_ms: time };
        let mut sum = value;
        let near: Vec<_> = sessions.find_sessions(key, time - GAP_MS, time + GAP_MS)?.collect();
        for session in near {
            window.start_ms = window.start_ms.min(session.key.window.start_ms);
            window.end_ms = window.end_ms.max(session.key.window.end_ms);
            sum += session.value;
            sessions.remove(&session.key, time)?;
        }
        sessions.put(&Windowed { key: key.clone(), window }, sum, time)?;
        let sessions = sessions.all().collect::<Result<Vec<_>, _>>()?.len();

        let mut versions = context.versioned_store::<String, i64>("versions")?;
        versions.put(key, value, time)?;
        let before = versions.get_as_of(key, time - 1)?.map(|(value, _)| value);
        context.forward(record.with_value(format!("{is_live} {windows} {sessions} {before:?}")));
        Ok(())
    }
}

#[test]
fn processors_keep_windows_sessions_and_versions() {
    let hundred = Duration::from_millis(100);
    let builder = StreamsBuilder::new();
    builder.add_state_store(StoreBuilder::window("windows", string(), i64(), hundred / 10, hundred));
    builder.add_state_store(StoreBuilder::session("sessions", string(), i64(), hundred));
    builder.add_state_store(StoreBuilder::versioned("versions", string(), i64(), hundred));
    builder
        .stream("readings", Consumed::with(string(), i64()))
        .process(|| Keeper, &["windows", "sessions", "versions"])
        .to("known", Produced::with(string(), string()));
    let topology = builder.build().unwrap();

    for commit in [CommitRule::EveryPipe, CommitRule::Interval(Duration::MAX)] {
        let options = TestDriverOptions { commit, ..TestDriverOptions::default() };
        let driver = TopologyTestDriver::with_options(&topology, options).unwrap();
        let input = driver.input_topic("readings", string(), i64());
        let readings = [("pier", 1, 3), ("pier", 2, 8), ("quay", 5, 11), ("pier", 4, 25), ("pier", 8, 14)];
        for (key, value, time) in readings.into_iter().chain([("pier", 16, 140), ("pier", 32, 39)]) {
            input.pipe(key.to_owned(), value, time).unwrap();
        }
        let known = driver.output_topic("known", string(), string()).read_values().unwrap();
        let expected = [
            "true 1 1 None",
            "true 1 1 Some(1)",
            "true 2 2 None",
            "true 3 3 Some(2)",
            // Out of order, and too far from the first two readings to join their session.
            "true 4 4 Some(2)",
            "true 1 1 Some(4)",
            "false 1 1 None",
        ];
        assert_eq!(known, expected, "{commit:?}");

        driver.commit().unwrap();
        let key = "pier".to_owned();
        let windows = driver.window_store::<String, i64>("windows").unwrap().fetch(&key, 0, 200, 9).unwrap();
        assert_eq!(windows.iter().map(|entry| entry.value).collect::<Vec<_>>(), [16]);
        let sessions = driver.session_store::<String, i64>("sessions").unwrap();
        let entries = sessions.fetch(&key, 9).unwrap();
        assert_eq!(entries.iter().map(|entry| entry.key.to_string()).collect::<Vec<_>>(), ["[pier@140/140]"]);
        assert_eq!(sessions.all(9).unwrap(), entries);
        let versions = driver.versioned_store::<String, i64>("versions").unwrap();
        let as_of = |time| versions.get_as_of(&key, time).unwrap().map(|entry| entry.value);
        assert_eq!([as_of(60), as_of(140)], [Some(4), Some(16)]);
        assert_eq!(versions.get(&key).unwrap().unwrap().timestamp, 140);
    }
}
