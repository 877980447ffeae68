//! Checks that persistent queries survive an upgrade. Each golden file in `sql/tests/plans` records one query
//! as an earlier version ran it.
//!
//! Plans are not stored. Only the statement is, in the command topic, along with the state stores, changelogs
//! and repartition topics whose names derive from it. A later version must therefore derive the same names
//! and write the same bytes.
//!
//! `TIDEMILL_WRITE_PLANS=1 cargo test -p tidemill-sql --lib golden_plans::` writes the files of new cases. It never
//! overwrites existing files, because they record earlier versions.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tidemill_sql_ksql::engine::{Problems, queryable_topology};
use tidemill_sql_ksql::plan::{Aggregation, Join, JoinMethod, Node, Step};
use tidemill_streams::serde::{bytes, nullable};
use tidemill_streams::{Emission, Record, TestDriverOptions, TopologyTestDriver};

use crate::session::Session;

const SOURCES: &str = "CREATE STREAM clicks (page STRING KEY, ms INT, who STRING, tags ARRAY<STRING>) WITH (kafka_topic='clicks', \
     value_format='JSON'); CREATE STREAM visits (page STRING KEY, city STRING) WITH (kafka_topic='visits', value_format='JSON'); \
     CREATE TABLE pages (id STRING PRIMARY KEY, title STRING, section STRING) WITH (kafka_topic='pages', value_format='JSON'); \
     CREATE TABLE sections (id STRING PRIMARY KEY, name STRING) WITH (kafka_topic='sections', value_format='JSON');";

/// The names of the golden files, and their queries.
const CASES: [(&str, &str); 22] = [
    ("filter", "CREATE STREAM o AS SELECT page, ms FROM clicks WHERE ms > 5;"),
    (
        "projection",
        "CREATE STREAM o AS SELECT page, UCASE(who) AS who, ms / 2 AS half, tags[1] AS tag FROM clicks;",
    ),
    ("new-key", "CREATE STREAM o AS SELECT who, page, ms FROM clicks PARTITION BY who;"),
    ("no-key", "CREATE STREAM o AS SELECT page, ms FROM clicks PARTITION BY NULL;"),
    ("table-function", "CREATE STREAM o AS SELECT page, EXPLODE(tags) AS tag FROM clicks;"),
    ("delimited", "CREATE STREAM o WITH (value_format='DELIMITED') AS SELECT page, ms, who FROM clicks;"),
    ("count", "CREATE TABLE o AS SELECT page, COUNT(*) AS n, SUM(ms) AS total FROM clicks GROUP BY page;"),
    (
        "count-by-another-column",
        "CREATE TABLE o AS SELECT who, COUNT(*) AS n, MAX(ms) AS most FROM clicks GROUP BY who HAVING COUNT(*) > 1;",
    ),
    (
        "states-of-functions",
        "CREATE TABLE o AS SELECT page, AVG(ms) AS mean, STDDEV_SAMPLE(ms) AS spread, COLLECT_LIST(ms) AS all_ms, TOPK(ms, 2) AS top, \
         HISTOGRAM(who) AS people, COUNT_DISTINCT(who) AS persons, LATEST_BY_OFFSET(who) AS last, ATTR(who) AS only FROM clicks \
         GROUP BY page;",
    ),
    (
        "tumbling-window",
        "CREATE TABLE o AS SELECT page, COUNT(*) AS n FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY page;",
    ),
    (
        "hopping-window",
        "CREATE TABLE o AS SELECT who, SUM(ms) AS total, WINDOWSTART AS begun FROM clicks \
         WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 1 MINUTE, GRACE PERIOD 1 HOUR) GROUP BY who;",
    ),
    (
        "session-window",
        "CREATE TABLE o AS SELECT page, COUNT(*) AS n FROM clicks WINDOW SESSION (90 SECONDS) GROUP BY page;",
    ),
    (
        "final-window",
        "CREATE TABLE o AS SELECT page, COUNT(*) AS n FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) \
         GROUP BY page EMIT FINAL;",
    ),
    ("table", "CREATE TABLE o AS SELECT id, UCASE(title) AS title FROM pages WHERE section = 'docs';"),
    ("count-of-a-table", "CREATE TABLE o AS SELECT section, COUNT(*) AS n FROM pages GROUP BY section;"),
    (
        "kept-table",
        "CREATE SOURCE TABLE o (id STRING PRIMARY KEY, name STRING) WITH (kafka_topic='sections', value_format='JSON');",
    ),
    (
        "stream-stream-join",
        "CREATE STREAM o AS SELECT c.page, c.who, v.city FROM clicks c LEFT JOIN visits v WITHIN 5 SECONDS GRACE PERIOD 1 SECOND \
         ON c.page = v.page;",
    ),
    (
        "stream-table-join",
        "CREATE STREAM o AS SELECT c.page, c.ms, p.title FROM clicks c LEFT JOIN pages p ON c.page = p.id;",
    ),
    (
        "table-table-join",
        "CREATE TABLE o AS SELECT p.id, p.title, s.name FROM pages p LEFT JOIN sections s ON p.id = s.id;",
    ),
    (
        "outer-join",
        "CREATE TABLE o AS SELECT ROWKEY, p.title, s.name FROM pages p FULL OUTER JOIN sections s ON p.id = s.id;",
    ),
    (
        "foreign-key-join",
        "CREATE TABLE o AS SELECT p.id, p.title, s.name FROM pages p JOIN sections s ON p.section = s.id;",
    ),
    (
        "insert-into",
        "CREATE STREAM o (page STRING KEY, ms INT) WITH (kafka_topic='o', value_format='JSON'); \
         INSERT INTO o SELECT page, ms FROM clicks WHERE ms < 10;",
    ),
];

/// Topic, key, value and timestamp. An empty value stands for null.
const INPUTS: [(&str, &str, &str, i64); 15] = [
    ("pages", "home", r#"{"TITLE":"Home","SECTION":"main"}"#, 0),
    ("pages", "help", r#"{"TITLE":"Help","SECTION":"docs"}"#, 0),
    ("sections", "main", r#"{"NAME":"Main"}"#, 0),
    ("sections", "docs", r#"{"NAME":"Documents"}"#, 0),
    ("clicks", "home", r#"{"MS":7,"WHO":"ada","TAGS":["a","b"]}"#, 1_000),
    ("visits", "home", r#"{"CITY":"Turin"}"#, 1_500),
    ("clicks", "help", r#"{"MS":3,"WHO":"bob","TAGS":["b"]}"#, 2_000),
    ("clicks", "home", r#"{"MS":12,"WHO":"bob","TAGS":[]}"#, 61_000),
    ("clicks", "home", r#"{"MS":null,"WHO":"ada","TAGS":null}"#, 62_000),
    ("pages", "help", "", 63_000),
    ("clicks", "help", r#"{"MS":5,"WHO":"ada","TAGS":["a"]}"#, 64_000),
    ("pages", "home", r#"{"TITLE":"Start","SECTION":"docs"}"#, 65_000),
    ("sections", "home", r#"{"NAME":"Home"}"#, 66_000),
    ("visits", "help", r#"{"CITY":"Oslo"}"#, 67_000),
    ("clicks", "home", r#"{"MS":1,"WHO":"ada","TAGS":["c"]}"#, 200_000_000),
];

/// All kinds of steps, as named by `steps`.
const STEPS: [&str; 12] = [
    "aggregation",
    "aggregation in windows",
    "aggregation with final results",
    "filter",
    "flat map",
    "join by a foreign key",
    "join of a stream and a table",
    "join of streams",
    "join of tables",
    "select",
    "select key",
    "source",
];

/// A golden file. Keys and values are stored as text, or in hexadecimal if they are binary.
#[derive(Serialize, Deserialize)]
struct GoldenPlan {
    statements: String,
    /// The topics and stores of each sub-topology, with its number, which is part of state directory names.
    layout: BTreeSet<String>,
    inputs: Vec<TopicRecord>,
    /// The output records, and the last record of each key in the changelogs.
    outputs: Vec<TopicRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct TopicRecord {
    topic: String,
    timestamp: i64,
    key: Option<String>,
    value: Option<String>,
}

fn text(bytes: Option<Bytes>) -> Option<String> {
    let hexadecimal = |bytes: &Bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let is_text = |text: &&str| !text.contains(|character: char| character.is_control());
    bytes.map(|bytes| {
        let text = std::str::from_utf8(&bytes).ok().filter(is_text);
        text.map_or_else(|| hexadecimal(&bytes), str::to_owned)
    })
}

/// Extracts the topics and stores from a topology description.
fn layout(description: &str) -> BTreeSet<String> {
    let mut number = "";
    let mut found = BTreeSet::new();
    for line in description.lines() {
        if let Some((_, rest)) = line.split_once("Sub-topology: ") {
            number = rest;
        } else if let Some((_, rest)) = line.split_once(" (").filter(|(_, rest)| !rest.ends_with("[])")) {
            found.insert(format!("{number}: {}", rest.trim_end_matches(')')));
        }
    }
    found
}

/// Collects the kinds of this step and all steps below it.
fn steps(node: &Node, found: &mut BTreeSet<&'static str>) {
    let (kind, inputs): (_, Vec<&Node>) = match &node.step {
        Step::Source(_) => ("source", Vec::new()),
        Step::View(_) => ("view", Vec::new()),
        Step::Filter { input, .. } => ("filter", vec![input]),
        Step::Select { input, .. } => ("select", vec![input]),
        Step::SelectKey { input, .. } => ("select key", vec![input]),
        Step::FlatMap { input, .. } => ("flat map", vec![input]),
        Step::Aggregate(Aggregation { input, is_final: true, .. }) => {
            ("aggregation with final results", vec![input])
        }
        Step::Aggregate(Aggregation { input, window: Some(_), .. }) => {
            ("aggregation in windows", vec![input])
        }
        Step::Aggregate(Aggregation { input, .. }) => ("aggregation", vec![input]),
        Step::Join(Join { left, right, method, .. }) => {
            let kind = match method {
                JoinMethod::Streams(_) => "join of streams",
                JoinMethod::StreamTable => "join of a stream and a table",
                JoinMethod::Tables => "join of tables",
                JoinMethod::ForeignKey(_) => "join by a foreign key",
            };
            (kind, vec![left, right])
        }
    };
    found.insert(kind);
    inputs.into_iter().for_each(|input| steps(input, found));
}

/// Plans the statements with the current version, and runs the last query on `inputs`.
fn planned(statements: String, inputs: Vec<TopicRecord>, found: &mut BTreeSet<&'static str>) -> GoldenPlan {
    let mut session = Session::new(&BTreeMap::new());
    session.execute(&statements).unwrap();
    let (id, started) = session.started().iter().max_by_key(|(_, started)| started.order).unwrap();
    steps(&started.query.plan, found);
    let (topology, _) =
        queryable_topology(Problems::of(id), &started.query, started.only_materializes, None).unwrap();
    let options = TestDriverOptions { emission: Emission::EveryUpdate, ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(&topology, options).unwrap();
    let read = |topic: &str| -> Vec<TopicRecord> {
        let records =
            driver.output_topic(topic, nullable(bytes()), nullable(bytes())).read_records().unwrap();
        let record = |Record { key, value, timestamp, .. }| TopicRecord {
            topic: topic.to_owned(),
            timestamp,
            key: text(key),
            value: text(value),
        };
        records.into_iter().map(record).collect()
    };
    let topics = started.query.plan.topics();
    let mut outputs = Vec::new();
    for TopicRecord { topic, timestamp, key, value } in &inputs {
        if topics.contains(&topic.as_str()) {
            let record =
                Record::new(key.clone().map(Bytes::from), value.clone().map(Bytes::from), *timestamp);
            let input = driver.input_topic(topic, nullable(bytes()), nullable(bytes()));
            input.pipe_queued(vec![record]).unwrap();
            // The outputs for one input record have no defined order.
            let mut changes = read(&started.query.sink.topic.name);
            changes.sort();
            outputs.extend(changes);
        }
    }
    let layout = layout(&topology.describe());
    let stores = layout.iter().filter_map(|part| Some(part.split_once("stores: [")?.1.trim_end_matches(']')));
    for store in stores.flat_map(|stores| stores.split(", ")).collect::<BTreeSet<_>>() {
        let changes = read(&format!("{}-{store}-changelog", TestDriverOptions::default().application_id));
        let last: BTreeMap<_, _> = changes.into_iter().map(|record| (record.key.clone(), record)).collect();
        outputs.extend(last.into_values());
    }
    GoldenPlan { statements, layout, inputs, outputs }
}

fn write_missing(folder: &Path) {
    std::fs::create_dir_all(folder).unwrap();
    let input = |(topic, key, value, timestamp): &(&str, &str, &str, i64)| TopicRecord {
        topic: (*topic).to_owned(),
        timestamp: *timestamp,
        key: Some((*key).to_owned()),
        value: Some((*value).to_owned()).filter(|value| !value.is_empty()),
    };
    for (name, query) in CASES {
        let path = folder.join(format!("{name}.json"));
        if !path.exists() {
            let inputs = INPUTS.iter().map(input).collect();
            let plan = planned(format!("{SOURCES} {query}"), inputs, &mut BTreeSet::new());
            std::fs::write(path, serde_json::to_string_pretty(&plan).unwrap() + "\n").unwrap();
        }
    }
}

#[test]
fn queries_started_by_earlier_versions_stay_compatible() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/plans");
    if std::env::var_os("TIDEMILL_WRITE_PLANS").is_some() {
        write_missing(&folder);
    }
    for (name, _) in CASES {
        let path = folder.join(format!("{name}.json"));
        assert!(path.exists(), "{} is missing: TIDEMILL_WRITE_PLANS=1 writes it", path.display());
    }
    let mut found = BTreeSet::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let GoldenPlan { statements, layout, inputs, outputs } =
            serde_json::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
        let now = planned(statements, inputs, &mut found);
        assert_eq!(now.layout, layout, "{}: names", path.display());
        assert_eq!(now.outputs, outputs, "{}: records", path.display());
        assert!(!outputs.is_empty(), "{}", path.display());
    }
    assert_eq!(found.into_iter().collect::<Vec<_>>(), STEPS, "each kind of step is in some plan");
}
