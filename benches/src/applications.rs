//! The benchmarked Tidemill Streams applications. `kafka-streams/Applications.java` has their Kafka Streams
//! equivalents.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use tidemill_client::Properties;
use tidemill_streams::serde::{bytes, i64, time_windowed};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, JoinWindows, KStream, KTable, Materialized, Produced,
    StreamJoined, StreamsBuilder, StreamsConfig, TimeWindows,
};

use crate::clients::{Job, Ran};
use crate::process::{Mark, spent};
use crate::workload::{spread, timed};
use crate::{clock, tuning};

type Value = bytes::Bytes;

/// One restored key in this many is looked up.
const CHECKED_KEY_STEP: usize = 997;
const POLL: Duration = Duration::from_millis(5);
/// Idle time after which all records, including those of internal topics, count as processed. It exceeds the
/// commit interval, for which the records of an internal topic wait.
const QUIET: Duration = Duration::from_millis(1_500);
const PATIENCE: Duration = Duration::from_secs(100);
/// Time limit for an application that runs until another process finishes.
const FOLLOWED: Duration = Duration::from_secs(900);

/// Counts the records that an application's sources read.
#[derive(Clone, Default)]
struct Sources {
    read: Arc<AtomicU64>,
}

impl Sources {
    fn stream(&self, builder: &StreamsBuilder, topic: &str) -> KStream<i64, Value> {
        let read = Arc::clone(&self.read);
        builder.stream(topic, Consumed::with(i64(), bytes())).peek(move |_, _| {
            read.fetch_add(1, Ordering::Relaxed);
        })
    }

    fn table(&self, builder: &StreamsBuilder, topic: &str) -> KTable<i64, Value> {
        let rows = self.stream(builder, topic).map_values(Some);
        rows.to_table(Materialized::named(&format!("{topic}-table")).value_serde(bytes()))
    }

    fn count(&self) -> u64 {
        self.read.load(Ordering::Relaxed)
    }
}

/// Runs an application until it has processed `records`. The first quarter is excluded, to allow for the
/// peer's JIT warm-up.
pub(crate) fn run(job: Job<'_>) -> anyhow::Result<Ran> {
    let builder = StreamsBuilder::new();
    let sources = Sources::default();
    define(job.name, &builder, &sources)?;
    let mut settings = Vec::from_iter(tuning::pairs(job.settings));
    settings.extend([
        ("bootstrap.servers", job.address),
        ("application.id", job.id),
        ("state.dir", job.state.to_str().context("the folder's name is not UTF-8")?),
        ("processing.guarantee", job.guarantee),
    ]);
    let properties: Properties =
        settings.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let first = Mark::of("self")?;
    let application = Application::start(&builder.build()?, &StreamsConfig::from_properties(&properties)?)?;
    if job.name == "restore" {
        let state = application.wait_until_running(PATIENCE);
        ensure!(state == ApplicationState::Running, "{state:?}: {:?}", application.failure());
        let ran = spent("self", job.records, &[(first, Mark::of("self")?)])?;
        let store = application.key_value_store::<i64, Value>("latest")?;
        for number in (0..job.records).step_by(CHECKED_KEY_STEP) {
            ensure!(store.get(&spread(number).cast_signed())?.is_some(), "key {number} was not restored");
        }
        return Ok(ran);
    }
    if job.name == "follow" {
        wait_for(FOLLOWED, &application, || sources.count() >= job.records)?;
        return spent("self", job.records, &[(first, Mark::of("self")?)]);
    }
    if job.name == "lookups" {
        return lookups(&application, job.records);
    }
    wait(&application, || sources.count() >= job.records / 4)?;
    let before = sources.count();
    let first = Mark::of("self")?;
    wait(&application, || sources.count() >= job.records)?;
    let mut processed = 0;
    let mut last = first;
    wait(&application, || {
        let now = application.metrics().processed_records;
        if now != processed {
            processed = now;
            last = Mark::of("self").unwrap_or(last);
        }
        last.time.elapsed() >= QUIET
    })?;
    // Closing commits the output buffered during the last interval.
    let idle = Mark::of("self")?;
    application.close(PATIENCE);
    spent("self", job.records - before, &[(first, last), (idle, Mark::of("self")?)])
}

/// Waits until a table is fully loaded, then looks up a tenth of its keys on all cores.
fn lookups(application: &Application, keys: u64) -> anyhow::Result<Ran> {
    let has = |number: u64| {
        let store = application.key_value_store::<i64, Value>("numbers-table")?;
        anyhow::Ok(store.get(&spread(number).cast_signed())?.is_some())
    };
    // The last key becomes visible once it is committed.
    wait(application, || has(keys - 1).unwrap_or_default())?;
    let threads = std::thread::available_parallelism().map_or(1, usize::from) as u64;
    let ask = |thread: u64| -> anyhow::Result<()> {
        let mut numbers = (thread..keys / 10).step_by(threads as usize);
        numbers.try_for_each(|number| {
            ensure!(has(number * 7 % keys)?, "a key is missing");
            Ok(())
        })
    };
    timed(|| {
        std::thread::scope(|scope| {
            let asking: Vec<_> = (0..threads).map(|thread| scope.spawn(move || ask(thread))).collect();
            let panicked = |_| Err(anyhow!("a thread has panicked"));
            asking.into_iter().try_for_each(|asking| asking.join().unwrap_or_else(panicked))
        })?;
        Ok(keys / 10)
    })
}

fn wait(application: &Application, is_over: impl FnMut() -> bool) -> anyhow::Result<()> {
    wait_for(PATIENCE, application, is_over)
}

fn wait_for(
    limit: Duration,
    application: &Application,
    mut is_over: impl FnMut() -> bool,
) -> anyhow::Result<()> {
    clock::until(limit, POLL, || {
        if let Some(failure) = application.failure() {
            bail!("the application failed: {failure}");
        }
        Ok(is_over().then_some(()))
    })
}

fn define(name: &str, builder: &StreamsBuilder, sources: &Sources) -> anyhow::Result<()> {
    let left = || sources.stream(builder, "left");
    match name {
        "filter-map" => left()
            .filter(|key, _| key % 2 == 0)
            .map(|key, value| (key + 1, value.slice(..50)))
            .to("out", Produced::with(i64(), bytes())),
        "count" => left()
            .group_by_key(Grouped::inherited())
            .count(Materialized::named("counts"))
            .to_stream()
            .to("out", Produced::inherited()),
        "windowed-count" => {
            let size = Duration::from_secs(10);
            left()
                .group_by_key(Grouped::inherited())
                .windowed_by(TimeWindows::of_size(size).advance_by(size / 2))
                .count(Materialized::named("counts"))
                .to_stream()
                .to(
                    "out",
                    Produced::with(time_windowed(i64(), size), tidemill_streams::serde::nullable(i64())),
                );
        }
        "stream-join" => left()
            .join(
                &sources.stream(builder, "right"),
                joined,
                JoinWindows::of_time_difference(Duration::from_secs(10)),
                StreamJoined::inherited(),
            )
            .to("out", Produced::with(i64(), bytes())),
        "table-join" => sources
            .table(builder, "left")
            .join(&sources.table(builder, "right"), joined)
            .to_stream()
            .to("out", Produced::with(i64(), tidemill_streams::serde::nullable(bytes()))),
        "foreign-key-join" => sources
            .table(builder, "left")
            .join_by_foreign_key(
                &sources.table(builder, "right"),
                |_, value| value.first_chunk().map(|key| i64::from_be_bytes(*key)),
                joined,
                Materialized::named("joined").value_serde(bytes()),
            )
            .to_stream()
            .to("out", Produced::inherited()),
        "lookups" => {
            sources.table(builder, "numbers");
        }
        "restore" | "latest" => {
            left()
                .group_by_key(Grouped::inherited())
                .reduce(|_, value| value.clone(), Materialized::named("latest"));
        }
        "follow" => left()
            .group_by_key(Grouped::inherited())
            .reduce(|_, value| value.clone(), Materialized::named("latest"))
            .to_stream()
            .to("out", Produced::inherited()),
        _ => bail!("no application {name}"),
    }
    Ok(())
}

/// Concatenates the first eight bytes of each side.
fn joined(left: &Value, right: &Value) -> Value {
    [&left[..8], &right[..8]].concat().into()
}
