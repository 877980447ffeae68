//! Runs the topologies of SQL statements on the `TopologyTestDriver`, and checks the errors of invalid
//! statements.

use std::collections::BTreeMap;

use bytes::Bytes;
use tidemill_sql::{ExecutedStatement, Session};
use tidemill_streams::serde::{bytes, nullable};
use tidemill_streams::{Emission, Record, TestDriverOptions, TopologyTestDriver};

const CLICKS: &str =
    "CREATE STREAM clicks (page STRING KEY, ms INT) WITH (kafka_topic='clicks', value_format='JSON');";

/// Executes statements, pipes the records `(topic, key, value, timestamp)` into the last query, and returns
/// its output as strings.
fn run(statements: &str, inputs: &[(&str, &str, &str, i64)]) -> Vec<String> {
    let mut session = Session::new(&BTreeMap::new());
    session.execute(statements).unwrap();
    let query = session.queries().unwrap().pop().unwrap();
    let options = TestDriverOptions { emission: Emission::EveryUpdate, ..TestDriverOptions::default() };
    let driver = TopologyTestDriver::with_options(&query.topology, options).unwrap();
    for (topic, key, value, timestamp) in inputs {
        let part = |text: &str| (!text.is_empty()).then(|| Bytes::copy_from_slice(text.as_bytes()));
        let record = Record::new(part(key), part(value), *timestamp);
        driver.input_topic(topic, nullable(bytes()), nullable(bytes())).pipe_queued(vec![record]).unwrap();
    }
    let written =
        driver.output_topic(&query.output, nullable(bytes()), nullable(bytes())).read_records().unwrap();
    let text =
        |bytes: &Option<Bytes>| bytes.as_deref().map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    let line = |record: &Record<Option<Bytes>, Option<Bytes>>| {
        let key = text(&record.key);
        let value = text(&record.value);
        format!("{} {} @{}", key.unwrap_or_default(), value.unwrap_or_default(), record.timestamp)
    };
    written.iter().map(line).collect()
}

fn problem(statements: &str) -> String {
    Session::new(&BTreeMap::new())
        .execute(statements)
        .err()
        .map(|error| error.to_string())
        .unwrap_or_default()
}

#[test]
fn rows_are_filtered_and_projected_and_failed_expressions_are_null() {
    let statements = format!(
        "{CLICKS} CREATE STREAM o AS SELECT page, 100 / ms AS part FROM clicks WHERE page LIKE 'a%';"
    );
    let inputs = [
        ("clicks", "a", r#"{"ms":7}"#, 1),
        ("clicks", "b", r#"{"ms":7}"#, 2),
        ("clicks", "a", r#"{"MS":0}"#, 3),
        ("clicks", "a", "no json", 4),
        ("clicks", "ab", "", 5),
    ];
    assert_eq!(run(&statements, &inputs), [r#"a {"PART":14} @1"#, r#"a {"PART":null} @3"#]);
}

#[test]
fn an_invalid_record_is_skipped_even_if_the_query_does_not_use_the_invalid_field() {
    let statements = "CREATE STREAM bids (bid STRUCT<price INT, tags ARRAY<INT>>, happened TIMESTAMP) WITH (kafka_topic='bids', \
         value_format='JSON', timestamp='happened'); CREATE STREAM o AS SELECT bid->price AS price FROM bids WHERE bid IS NOT NULL;";
    let inputs = [
        ("bids", "", r#"{"bid":{"price":1,"tags":[2]},"happened":5}"#, 0),
        ("bids", "", r#"{"bid":{"price":2,"tags":["x"]},"happened":6}"#, 0),
        ("bids", "", r#"{"bid":null,"happened":7}"#, 0),
        ("bids", "", r#"{"bid":{"tags":null},"happened":8}"#, 0),
    ];
    assert_eq!(run(statements, &inputs), [r#" {"PRICE":1} @5"#, r#" {"PRICE":null} @8"#]);
}

#[test]
fn groups_are_counted_in_their_windows() {
    let statements = format!(
        "{CLICKS} CREATE TABLE o WITH (value_format='DELIMITED') AS SELECT ms, COUNT(*) AS n, MAX(page) AS last FROM clicks \
         WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY ms HAVING COUNT(*) > 1;"
    );
    let inputs = [
        ("clicks", "a", r#"{"ms":1}"#, 0),
        ("clicks", "b", r#"{"ms":1}"#, 999),
        ("clicks", "c", r#"{"ms":1}"#, 1000),
    ];
    let written = run(&statements, &inputs);
    assert_eq!(written.len(), 1);
    assert!(written[0].ends_with(" 2,b @999"), "{written:?}");
}

#[test]
fn a_stream_joins_a_table_by_key() {
    let statements = format!(
        "{CLICKS} CREATE TABLE pages (id STRING PRIMARY KEY, title STRING) WITH (kafka_topic='pages', value_format='JSON'); \
         CREATE STREAM o AS SELECT c.page, title, ms FROM clicks c LEFT JOIN pages p ON c.page = p.id EMIT CHANGES;"
    );
    let inputs = [
        ("clicks", "a", r#"{"ms":1}"#, 0),
        ("pages", "a", r#"{"title":"Home"}"#, 1),
        ("clicks", "a", r#"{"ms":2}"#, 2),
    ];
    assert_eq!(
        run(&statements, &inputs),
        [r#"a {"TITLE":null,"MS":1} @0"#, r#"a {"TITLE":"Home","MS":2} @2"#]
    );
}

#[test]
fn values_are_inserted_in_the_format_of_the_stream() {
    let mut session = Session::new(&BTreeMap::new());
    let executed = session
        .execute(&format!("{CLICKS} INSERT INTO clicks (rowtime, page, ms) VALUES (5, 'a', 2 + 3);"))
        .unwrap();
    let Some(ExecutedStatement::Inserted(record)) = executed.last() else { panic!("nothing was inserted") };
    assert_eq!((record.topic.as_str(), record.timestamp), ("clicks", Some(5)));
    assert_eq!(
        (record.key.as_deref(), record.value.as_deref()),
        (Some(&b"a"[..]), Some(&br#"{"MS":5}"#[..]))
    );
}

#[test]
fn invalid_statements_report_the_position_and_the_reason() {
    let cases = [
        ("SELECT FROM x;", "Syntax Error"),
        (
            "CREATE STREAM o AS SELECT pagge FROM clicks;",
            "SELECT column 'PAGGE' cannot be resolved. Did you mean PAGE?",
        ),
        (
            "CREATE STREAM o AS SELECT page, ms FROM clicks WHERE ms > 'x';",
            "Cannot compare MS (INTEGER) to 'x' (STRING)",
        ),
        ("CREATE STREAM o AS SELECT ms FROM clicks;", "must include the key column PAGE in its projection"),
        ("CREATE TABLE o AS SELECT page, ms FROM clicks;", "Please use CREATE STREAM AS SELECT"),
        (
            "CREATE STREAM o AS SELECT page, COUNTT(ms) FROM clicks;",
            "Can't find any functions with the name 'COUNTT'. Did you mean COUNT?",
        ),
        ("DROP STREAM nothing;", "Stream NOTHING does not exist."),
        ("DROP STREAM click;", "Col: 110: Stream CLICK does not exist. Did you mean CLICKS?"),
        ("SELCT * FROM clicks;", "Unknown statement 'SELCT'. Did you mean SELECT?"),
        ("CREATE STREAM o AS SELECT * FROM clickss;", "CLICKSS does not exist. Did you mean CLICKS?"),
        ("CREATE STREAM o WITH (valu_format='JSON') AS SELECT * FROM clicks;", "Did you mean VALUE_FORMAT?"),
        ("CREATE STREAM o (a VARCAR) WITH (kafka_topic='o');", "unknown type: VARCAR. Did you mean VARCHAR?"),
        ("CREATE TABLE clicks AS SELECT * FROM clicks;", "A stream with the same name already exists"),
        (
            "CREATE TYPE a AS INT; CREATE TYPE a AS STRING;",
            "'A' since it is already registered with type: INTEGER",
        ),
        ("DROP TYPE a;", "Type A does not exist."),
        (
            "INSERT INTO clicks (page, mss) VALUES ('a', 1);",
            "Column name `MSS` does not exist. Did you mean MS?",
        ),
        (
            "INSERT INTO clicks VALUES ('a', 3000000000);",
            "Expected type INTEGER for field `MS` but got BIGINT",
        ),
        (
            "INSERT INTO clicks VALUES ('a', 1.5);",
            "Expected type INTEGER for field `MS` but got DECIMAL(1.5)",
        ),
        (
            "INSERT INTO clicks VALUES ('a', UNIX_DATE(PARSE_DATE('soon', 'yyyy-MM-dd')));",
            "'soon' does not match the pattern",
        ),
    ];
    for (statement, expected) in cases {
        let problem = problem(&format!("{CLICKS} {statement}"));
        assert!(problem.contains(expected), "{statement}: {problem}");
    }
}

#[test]
fn errors_have_the_positions_marked_in_the_mistakes_file() {
    let (sources, mistakes) = include_str!("../mistakes.txt").split_once("---\n").unwrap();
    let mut session = Session::new(&BTreeMap::new());
    session.execute(sources).unwrap();
    for case in mistakes.lines().collect::<Vec<_>>().chunks(2) {
        let [statement, marked] = case else {
            panic!("{case:?} is not a statement followed by a caret line")
        };
        let (before, words) = marked.split_once("^ ").unwrap();
        let expected = format!("Line: 1, Col: {}: {words}", before.len() + 1);
        let problem = session.execute(statement).err().map(|error| error.to_string()).unwrap_or_default();
        assert!(problem.starts_with(&expected), "{statement}: {problem}\nexpected: {expected}");
    }
}

#[test]
fn a_null_in_lambda_arithmetic_makes_the_whole_call_null() {
    let statements =
        "CREATE STREAM lists (id STRING KEY, n ARRAY<INT>) WITH (kafka_topic='lists', value_format='JSON');
         CREATE STREAM o AS SELECT id, TRANSFORM(n, x => x + 1) AS more, n[2] + 1 AS second FROM lists;";
    let inputs = [("lists", "a", r#"{"N":[1,2]}"#, 0), ("lists", "b", r#"{"N":[1,null]}"#, 0)];
    let expected = [r#"a {"MORE":[2,3],"SECOND":3} @0"#, r#"b {"MORE":null,"SECOND":null} @0"#];
    assert_eq!(run(statements, &inputs), expected);
}

#[test]
fn a_join_requires_equal_partition_counts() {
    let statement = |partitions| {
        format!(
            "CREATE STREAM a (id INT KEY, v INT) WITH (kafka_topic='a', value_format='JSON', partitions=2);
             CREATE TABLE b (id INT PRIMARY KEY, w INT) WITH (kafka_topic='b', value_format='JSON', partitions={partitions});
             CREATE STREAM o AS SELECT a.id, v, w FROM a JOIN b ON a.id = b.id;"
        )
    };
    assert_eq!(problem(&statement(2)), "");
    let problem = problem(&statement(3));
    assert!(problem.contains("`A` partitions = 2; `B` partitions = 3"), "{problem}");
}

#[test]
fn a_stream_that_is_read_is_not_dropped() {
    let problem =
        problem(&format!("{CLICKS} CREATE STREAM o AS SELECT page, ms FROM clicks; DROP STREAM clicks;"));
    assert!(problem.contains("The following queries read from this source: [CSAS_O_1]"), "{problem}");
}
