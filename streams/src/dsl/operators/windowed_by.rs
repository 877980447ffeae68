//! `windowed_by` and its variants: apply time, sliding or session windows to a grouped stream.

use crate::dsl::grouped::TimeOrSliding;
use crate::dsl::{EmitStrategy, KGroupedStream, SessionWindowedKStream, TimeWindowedKStream};
use crate::record::Data;
use crate::windows::{SessionWindows, SlidingWindows, TimeWindows};

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Groups the records of each key by tumbling or hopping windows of event time.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::{TimeWindows, serde::{i64, string, time_windowed}};
    /// let minute = Duration::from_secs(60);
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("clicks", Consumed::with(string(), string()))
    ///     .group_by_key(Grouped::inherited())
    ///     .windowed_by(TimeWindows::of_size(minute))
    ///     .count(Materialized::named("clicks-a-minute"))
    ///     .to_stream()
    ///     .to("counts", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("clicks", string(), string());
    /// for timestamp in [0, 59_999, 60_000] {
    ///     input.pipe("ada".to_owned(), "/".to_owned(), timestamp)?;
    /// }
    /// let counts = driver.output_topic("counts", time_windowed(string(), minute), i64()).read_key_values()?;
    /// let lines: Vec<String> = counts.iter().map(|(key, count)| format!("{key} {count}")).collect();
    /// assert_eq!(lines, ["[ada@0/60000] 1", "[ada@0/60000] 2", "[ada@60000/120000] 1"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn windowed_by(&self, windows: TimeWindows) -> TimeWindowedKStream<K, V> {
        let windows = TimeOrSliding::Time(windows);
        TimeWindowedKStream { grouped: self.clone(), windows, emit: EmitStrategy::default() }
    }

    /// Groups the records of each key by sliding windows (Java: `windowedBy(SlidingWindows)`).
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, SlidingWindows, StreamsBuilder};
    /// # use tidemill_streams::{TopologyTestDriver, serde::{i64, string, time_windowed}};
    /// let ten = Duration::from_millis(10);
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("clicks", Consumed::with(string(), string()))
    ///     .group_by_key(Grouped::inherited())
    ///     .windowed_by_sliding(SlidingWindows::of_time_difference(ten))
    ///     .count(Materialized::named("close-clicks"))
    ///     .to_stream()
    ///     .to("counts", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("clicks", string(), string());
    /// for timestamp in [100, 107] {
    ///     input.pipe("ada".to_owned(), "/".to_owned(), timestamp)?;
    /// }
    /// let counts = driver.output_topic("counts", time_windowed(string(), ten), i64()).read_key_values()?;
    /// let lines: Vec<String> = counts.iter().map(|(key, count)| format!("{key} {count}")).collect();
    /// assert_eq!(lines, ["[ada@90/100] 1", "[ada@101/111] 1", "[ada@97/107] 2"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn windowed_by_sliding(&self, windows: SlidingWindows) -> TimeWindowedKStream<K, V> {
        let windows = TimeOrSliding::Sliding(windows);
        TimeWindowedKStream { grouped: self.clone(), windows, emit: EmitStrategy::default() }
    }

    /// Groups the records of each key by sessions (Java: `windowedBy(SessionWindows)`).
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, SessionWindows, StreamsBuilder};
    /// # use tidemill_streams::{TopologyTestDriver, serde::{i64, nullable, session_windowed, string}};
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("clicks", Consumed::with(string(), string()))
    ///     .group_by_key(Grouped::inherited())
    ///     .windowed_by_session(SessionWindows::with_gap(Duration::from_millis(5)))
    ///     .count(Materialized::named("visits"))
    ///     .to_stream()
    ///     .to("counts", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("clicks", string(), string());
    /// for timestamp in [1, 4, 20] {
    ///     input.pipe("ada".to_owned(), "/".to_owned(), timestamp)?;
    /// }
    /// let counts = driver.output_topic("counts", session_windowed(string()), nullable(i64())).read_key_values()?;
    /// let lines: Vec<String> = counts.iter().map(|(key, count)| format!("{key} {count:?}")).collect();
    /// assert_eq!(lines, ["[ada@1/1] Some(1)", "[ada@1/1] None", "[ada@1/4] Some(2)", "[ada@20/20] Some(1)"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn windowed_by_session(&self, windows: SessionWindows) -> SessionWindowedKStream<K, V> {
        SessionWindowedKStream { grouped: self.clone(), windows, emit: EmitStrategy::default() }
    }
}

impl<K, V> TimeWindowedKStream<K, V> {
    /// Sets when the following aggregation emits its results.
    pub fn emit_strategy(self, emit: EmitStrategy) -> Self {
        Self { emit, ..self }
    }
}

impl<K, V> SessionWindowedKStream<K, V> {
    /// Sets when the following aggregation emits its results.
    pub fn emit_strategy(self, emit: EmitStrategy) -> Self {
        Self { emit, ..self }
    }
}
