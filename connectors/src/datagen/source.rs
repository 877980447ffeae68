//! The datagen connector. Each task generates its own sequence and resumes from its source offset.
//!
//! ```text
//! partition {"task.id":0}    offset {"current.iteration":1234}   the next sequence number
//! ```

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, ConfigProblem, ConfigType, Connector, ConnectorError, OffsetMap, Settings,
    SourceBatch, SourceOffset, SourceTask, StoredOffsets, Task, TaskContext,
};
use tidemill_schemas::limits::MAX_SCHEMA_BYTES;
use tokio::time::{Interval, interval, sleep};

use super::custom::CustomSchema;
use super::kind::{DataSet, Generator, KINDS, QuickstartDefinition};
use super::random::Random;

/// Maximum time that a poll blocks without returning a record.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum batch frequency when `rate` is set.
const BATCHES_PER_SECOND: usize = 100;
/// Batch size when generation is not throttled.
const MAX_BATCH: usize = 1_000;

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("kafka.topic", ConfigType::String, "The topic to write to."),
    ConfigKey::new("quickstart", ConfigType::String, "The built-in data set: orders, users or pageviews.")
        .or("orders"),
    ConfigKey::new(
        "schema.keyfield",
        ConfigType::String,
        "Record key field. Defaults to the data set's own.",
    )
    .optional(),
    ConfigKey::new(
        "rate",
        ConfigType::Int,
        "Records per second for each task. If unset, max.interval applies.",
    )
    .optional()
    .at_least(1),
    ConfigKey::new(
        "max.interval",
        ConfigType::Long,
        "Maximum delay between records, in milliseconds. 0 disables the delay.",
    )
    .or("500")
    .at_least(0),
    ConfigKey::new(
        "iterations",
        ConfigType::Long,
        "Number of records that each task generates. Unlimited if less than 1.",
    )
    .or("-1"),
    ConfigKey::new(
        "random.seed",
        ConfigType::Long,
        "Seed of the generated records. Defaults to a hash of the connector name.",
    )
    .optional(),
    ConfigKey::new(
        "schema.string",
        ConfigType::String,
        "An Avro schema with arg.properties, to use instead of a quickstart.",
    )
    .optional(),
    ConfigKey::new(
        "schema.filename",
        ConfigType::String,
        "The worker's .avsc, .avro or .json file with such a schema.",
    )
    .optional(),
];

/// A source that generates sample records, compatible with Confluent's `DatagenConnector`.
#[derive(Debug, Clone, Copy)]
pub struct Datagen;

impl Connector for Datagen {
    fn class(&self) -> &'static str {
        "io.confluent.kafka.connect.datagen.DatagenConnector"
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        KEYS
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        Box::pin(std::future::ready(Vec::from_iter(generator(settings, 0).err())))
    }

    fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> {
        vec![config.clone(); max_tasks]
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(DatagenTask { sequence: None }))
    }
}

fn generator(settings: &Settings, seed: i64) -> Result<Generator, ConfigProblem> {
    const KEY: &str = "schema.keyfield";
    let name = settings.text("quickstart").trim();
    let kind: &QuickstartDefinition = KINDS.iter().find(|kind| kind.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let message = format!(
            "Invalid value {name} for configuration quickstart: String must be one of: orders, users, pageviews. For \
             other data, set schema.filename to its Avro schema"
        );
        ConfigProblem::new("quickstart", message)
    })?;
    let custom = custom_schema(settings)?;
    let owner = if custom.is_some() { "the schema".to_owned() } else { format!("quickstart {}", kind.name) };
    let data = custom.map_or(DataSet::Quickstart(kind), DataSet::Custom);
    let generator = Generator::new(data, settings.text(KEY), settings.text("kafka.topic"), seed);
    generator.ok_or_else(|| ConfigProblem::new(KEY, format!("{owner} has no field {}", settings.text(KEY))))
}

fn custom_schema(settings: &Settings) -> Result<Option<CustomSchema>, ConfigProblem> {
    const TEXT: &str = "schema.string";
    const FILE: &str = "schema.filename";
    match (settings.text(TEXT).trim(), settings.text(FILE).trim()) {
        ("", "") => Ok(None),
        (text, "") => {
            CustomSchema::parse(text).map(Some).map_err(|error| ConfigProblem::new(TEXT, error.to_string()))
        }
        ("", file) => schema_file(Path::new(file))
            .map(Some)
            .map_err(|reason| ConfigProblem::new(FILE, format!("{file}: {reason}"))),
        _ => Err(ConfigProblem::new(FILE, format!("set either {TEXT} or {FILE}"))),
    }
}

/// Reads a schema. Callers of the REST API choose the path, so errors must not quote the worker's other files.
fn schema_file(path: &Path) -> Result<CustomSchema, String> {
    let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
    if !["avsc", "avro", "json"].contains(&extension) {
        return Err("the name must end in .avsc, .avro or .json".to_owned());
    }
    let found = std::fs::metadata(path).map_err(|error| error.to_string())?;
    if !found.is_file() || found.len() > MAX_SCHEMA_BYTES as u64 {
        return Err(format!("it is not a file of at most {MAX_SCHEMA_BYTES} bytes"));
    }
    let text = tidemill_config::read_text(path).map_err(|error| error.to_string())?;
    CustomSchema::parse(&text).map_err(|error| match extension {
        "json" => "it is not a usable Avro schema; rename it to .avsc to see the reason".to_owned(),
        _ => error.to_string(),
    })
}

struct DatagenTask {
    /// Set by `start`.
    sequence: Option<RecordSequence>,
}

struct RecordSequence {
    generator: Generator,
    pace: Pace,
    partition: Arc<OffsetMap>,
    next: u64,
    end: u64,
}

enum Pace {
    /// A fixed number of records per tick.
    Even(Interval, usize),
    /// One record after a random delay of up to `max`, of which `left` remains.
    Random { max: Duration, left: Duration },
}

impl SourceTask for DatagenTask {
    fn start(
        &mut self,
        context: TaskContext,
        offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let TaskContext { id, settings, .. } = context;
            let (name, number) = id.rsplit_once('-').unwrap_or((&id, "0"));
            let number: i64 = number.parse().unwrap_or_default();
            let seed = settings.optional_integer("random.seed").unwrap_or_else(|| seed_of(name));
            let generator = generator(&settings, seed.wrapping_add(number));
            let partition = OffsetMap::from_iter([("task.id".to_owned(), number.into())]);
            let stored = offsets.get(&partition).and_then(|offset| offset.get("current.iteration")?.as_u64());
            self.sequence = Some(RecordSequence {
                generator: generator
                    .map_err(|problem| ConnectorError::failed("generate records", problem))?,
                pace: Pace::new(&settings),
                partition: Arc::new(partition),
                next: stored.unwrap_or_default(),
                end: u64::try_from(settings.integer("iterations"))
                    .ok()
                    .filter(|end| *end > 0)
                    .unwrap_or(u64::MAX),
            });
            Ok(())
        })
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            match &mut self.sequence {
                Some(sequence) => sequence.poll().await,
                None => Ok(SourceBatch::default()),
            }
        })
    }
}

fn seed_of(name: &str) -> i64 {
    name.bytes().fold(0, |seed: i64, byte| seed.wrapping_mul(31).wrapping_add(byte.into()))
}

impl Pace {
    fn new(settings: &Settings) -> Self {
        match settings.optional_integer("rate").and_then(|rate| usize::try_from(rate).ok()) {
            Some(rate) => {
                let count = rate.div_ceil(BATCHES_PER_SECOND);
                Self::Even(interval(Duration::from_secs_f64(count as f64 / rate as f64)), count)
            }
            None => Self::Random { max: settings.milliseconds("max.interval"), left: Duration::ZERO },
        }
    }

    /// Sleeps, then returns the number of records that are due.
    async fn wait(&mut self, random: &mut Random) -> usize {
        match self {
            Self::Even(interval, count) => {
                interval.tick().await;
                *count
            }
            Self::Random { max: Duration::ZERO, .. } => MAX_BATCH,
            Self::Random { max, left } => {
                if left.is_zero() {
                    *left = max.mul_f64(random.fraction());
                }
                let pause = POLL_TIMEOUT.min(*left);
                sleep(pause).await;
                *left -= pause;
                usize::from(left.is_zero())
            }
        }
    }
}

impl RecordSequence {
    async fn poll(&mut self) -> Result<SourceBatch, ConnectorError> {
        if self.next >= self.end {
            sleep(POLL_TIMEOUT).await;
            return Ok(SourceBatch::default());
        }
        let due = self.pace.wait(&mut Random::at(0, self.next)).await;
        let places = self.next..self.next.saturating_add(due as u64).min(self.end);
        if places.is_empty() {
            return Ok(SourceBatch::default());
        }
        self.next = places.end;
        let offset = OffsetMap::from_iter([("current.iteration".to_owned(), self.next.into())]);
        let records = places.map(|place| self.generator.record(place)).collect::<Result<_, _>>();
        Ok(SourceBatch {
            records: records.map_err(|error| ConnectorError::failed("generate records", error))?,
            offsets: vec![SourceOffset { partition: Arc::clone(&self.partition), offset }],
        })
    }
}
