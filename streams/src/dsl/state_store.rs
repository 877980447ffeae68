//! [`StoreBuilder`], which defines state stores for the Processor API.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use tidemill_client::Properties;

use super::options::topic_configs;
use crate::record::Data;
use crate::serde::{Serde, bytes};
use crate::state::{CustomStateStore, CustomStore, SeriesStore, StoreKind, StoreSerdes, TableStore};
use crate::topology::{StoreFactory, StoreSpec};
use crate::windows::saturating_ms;

/// Describes a store for [`StreamsBuilder::add_state_store`](crate::StreamsBuilder::add_state_store).
pub struct StoreBuilder<K, V> {
    name: String,
    kind: StoreKind,
    serdes: StoreSerdes<K, V>,
    window_size_ms: Option<i64>,
    persistent: bool,
    logged: bool,
    changelog_configs: Properties,
    /// The factory of a custom store.
    custom: Option<StoreFactory>,
}

impl StoreBuilder<Bytes, Bytes> {
    /// Describes a persistent, logged [`CustomStore`]. `make` creates an empty instance for each task.
    ///
    /// ```
    /// # use std::collections::BTreeSet;
    /// # use tidemill_streams::{Consumed, CustomChange, CustomStore, ProcessError, Processor, ProcessorContext, Produced};
    /// # use tidemill_streams::{Record, StoreBuilder, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{SerdeError, i64, string};
    /// /// The three highest tides.
    /// #[derive(Default)]
    /// struct Highest {
    ///     levels: BTreeSet<i64>,
    ///     changes: Vec<CustomChange>,
    /// }
    ///
    /// impl Highest {
    ///     fn add(&mut self, level: i64) {
    ///         if self.levels.insert(level) {
    ///             self.changes.push((level.to_be_bytes().into(), Some(Vec::new())));
    ///         }
    ///         if self.levels.len() > 3
    ///             && let Some(lowest) = self.levels.pop_first()
    ///         {
    ///             self.changes.push((lowest.to_be_bytes().into(), None));
    ///         }
    ///     }
    /// }
    ///
    /// impl CustomStore for Highest {
    ///     fn load(&mut self, key: &[u8], _value: &[u8]) -> Result<(), SerdeError> {
    ///         self.levels.extend(key.first_chunk().map(|level| i64::from_be_bytes(*level)));
    ///         Ok(())
    ///     }
    ///
    ///     fn take_changes(&mut self) -> Vec<CustomChange> {
    ///         std::mem::take(&mut self.changes)
    ///     }
    /// }
    ///
    /// struct Rank;
    ///
    /// impl Processor<String, i64, String, i64> for Rank {
    ///     fn process(
    ///         &mut self,
    ///         record: Record<String, i64>,
    ///         context: &mut ProcessorContext<'_, '_, String, i64>,
    ///     ) -> Result<(), ProcessError> {
    ///         let highest = context.custom_store::<Highest>("highest")?;
    ///         highest.add(record.value);
    ///         let third = highest.levels.first().copied().unwrap_or_default();
    ///         context.forward(record.with_value(third));
    ///         Ok(())
    ///     }
    /// }
    ///
    /// let builder = StreamsBuilder::new();
    /// builder.add_state_store(StoreBuilder::custom("highest", Highest::default));
    /// let levels = builder.stream("levels", Consumed::with(string(), i64()));
    /// levels.process(|| Rank, &["highest"]).to("thirds", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), i64());
    /// for level in [4, 9, 2, 7] {
    ///     input.pipe("pier".to_owned(), level, 0)?;
    /// }
    /// assert_eq!(driver.output_topic("thirds", string(), i64()).read_values()?, [4, 4, 2, 4]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn custom<S: CustomStore>(name: &str, make: impl Fn() -> S + Send + Sync + 'static) -> Self {
        let factory: StoreFactory = Arc::new(move |setup| Box::new(CustomStateStore::new(setup, make())));
        Self { custom: Some(factory), ..Self::key_value(name, bytes(), bytes()) }
    }
}

impl<K: Data, V: Data> StoreBuilder<K, V> {
    /// Describes a persistent, logged key-value store.
    pub fn key_value(name: &str, key: impl Serde<K>, value: impl Serde<V>) -> Self {
        let serdes = StoreSerdes { key: Arc::new(key), value: Arc::new(value) };
        let kind = StoreKind::KeyValue;
        let name = name.to_owned();
        Self {
            name,
            kind,
            serdes,
            window_size_ms: None,
            persistent: true,
            logged: true,
            changelog_configs: Properties::new(),
            custom: None,
        }
    }

    /// Describes a persistent, logged store for windows of `size`. A window expires when one that starts
    /// `retention` later is stored.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidemill_streams::{Consumed, ProcessError, Processor, ProcessorContext, Produced, Record, StoreBuilder};
    /// # use tidemill_streams::{StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// /// Forwards a reading with the greatest one of its hour so far.
    /// struct Peaks;
    ///
    /// impl Processor<String, i64, String, i64> for Peaks {
    ///     fn process(
    ///         &mut self,
    ///         record: Record<String, i64>,
    ///         context: &mut ProcessorContext<'_, '_, String, i64>,
    ///     ) -> Result<(), ProcessError> {
    ///         let hour_ms = record.timestamp / 3_600_000 * 3_600_000;
    ///         let mut peaks = context.window_store::<String, i64>("peaks")?;
    ///         let peak = peaks.get(&record.key, hour_ms)?.map_or(record.value, |peak| peak.max(record.value));
    ///         peaks.put(&record.key, hour_ms, peak, record.timestamp)?;
    ///         context.forward(record.with_value(peak));
    ///         Ok(())
    ///     }
    /// }
    ///
    /// let hour = Duration::from_secs(3600);
    /// let builder = StreamsBuilder::new();
    /// builder.add_state_store(StoreBuilder::window("peaks", string(), i64(), hour, hour * 24));
    /// let levels = builder.stream("levels", Consumed::with(string(), i64()));
    /// levels.process(|| Peaks, &["peaks"]).to("peaks", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), i64());
    /// for (level, timestamp) in [(4, 0), (9, 1), (2, 2), (3, 3_600_000)] {
    ///     input.pipe("pier".to_owned(), level, timestamp)?;
    /// }
    /// assert_eq!(driver.output_topic("peaks", string(), i64()).read_values()?, [4, 9, 9, 3]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn window(
        name: &str,
        key: impl Serde<K>,
        value: impl Serde<V>,
        size: Duration,
        retention: Duration,
    ) -> Self {
        let kind = StoreKind::Window { retention_ms: saturating_ms(retention.max(size)) };
        Self { kind, window_size_ms: Some(saturating_ms(size)), ..Self::key_value(name, key, value) }
    }

    /// Describes a persistent, logged session store. A session expires when one that ends `retention` later
    /// is stored.
    pub fn session(name: &str, key: impl Serde<K>, value: impl Serde<V>, retention: Duration) -> Self {
        let kind = StoreKind::Session { retention_ms: saturating_ms(retention) };
        Self { kind, ..Self::key_value(name, key, value) }
    }

    /// Describes a persistent, logged versioned store with a history retention of `history`.
    pub fn versioned(name: &str, key: impl Serde<K>, value: impl Serde<V>, history: Duration) -> Self {
        let kind = StoreKind::Versioned { history_ms: saturating_ms(history) };
        Self { kind, ..Self::key_value(name, key, value) }
    }

    /// Keeps the store in memory; every restart fully restores it from the changelog.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Self { persistent: false, ..self }
    }

    /// Enables the changelog and creates it with these topic settings, such as `("max.message.bytes",
    /// "5000000")`.
    #[must_use]
    pub fn logging_enabled(self, configs: &[(&str, &str)]) -> Self {
        Self { logged: true, changelog_configs: topic_configs(configs), ..self }
    }

    /// Disables the changelog, so the state is lost if the local disk is lost or the task moves.
    #[must_use]
    pub fn logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }

    /// Returns the name.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether other threads can read the store while it is written, as a global store requires.
    pub(super) fn can_be_shared(&self) -> bool {
        self.kind == StoreKind::KeyValue && self.custom.is_none()
    }

    pub(super) fn build(self) -> StoreSpec {
        // Its updates are never forwarded.
        let spec = match self.kind {
            StoreKind::Window { .. } | StoreKind::Session { .. } => {
                StoreSpec::new(self.name, self.kind, self.serdes, SeriesStore::new)
            }
            _ => StoreSpec::new(self.name, self.kind, self.serdes, TableStore::new),
        };
        let persistent = self.persistent;
        let logged = self.logged;
        let window_size_ms = self.window_size_ms;
        let factory = self.custom.unwrap_or_else(|| Arc::clone(&spec.factory));
        StoreSpec {
            persistent,
            logged,
            changelog_configs: self.changelog_configs,
            window_size_ms,
            factory,
            is_for_processors: true,
            ..spec
        }
    }
}
