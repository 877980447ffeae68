//! Functions that an embedding program registers, in a materialized view on the `TopologyTestDriver`.

use std::collections::BTreeMap;

use tidemill_sql::{Session, SqlValue, UserFunction};
use tidemill_streams::serde::{nullable, string};
use tidemill_streams::{Record, TopologyTestDriver};

fn text(value: &SqlValue) -> Result<&str, String> {
    if let SqlValue::String(text) = value { Ok(text) } else { Err("expected text".to_owned()) }
}

#[test]
fn a_view_calls_scalar_and_aggregate_functions_and_retracts_their_results() {
    let initial = UserFunction::scalar("initial", &["STRING"], "STRING", |arguments| {
        Ok(SqlValue::String(text(&arguments[0])?[..1].to_owned()))
    });
    let longest = UserFunction::aggregate("longest", &["STRING"], "STRING", |rows| {
        Ok(rows
            .iter()
            .map(|row| &row[0])
            .max_by_key(|word| text(word).map_or(0, str::len))
            .cloned()
            .unwrap_or(SqlValue::Null))
    });
    let mut session =
        Session::new(&BTreeMap::new()).with_function(initial.unwrap()).with_function(longest.unwrap());
    let statements = "CREATE TABLE words (id STRING PRIMARY KEY, word STRING) WITH (kafka_topic='words', value_format='JSON'); \
        CREATE MATERIALIZED VIEW o AS SELECT initial(word) AS i, longest(word) AS w FROM words GROUP BY 1;";
    session.execute(statements).unwrap();
    let query = session.queries().unwrap().pop().unwrap();
    let driver = TopologyTestDriver::new(&query.topology).unwrap();
    let pipe = |id: &str, word: Option<&str>| {
        let record = Record::new(id.to_owned(), word.map(|word| format!(r#"{{"word":"{word}"}}"#)), 0);
        driver.input_topic("words", string(), nullable(string())).pipe_queued(vec![record]).unwrap();
        let written =
            driver.output_topic(&query.output, string(), nullable(string())).read_records().unwrap();
        written
            .into_iter()
            .map(|record| format!("{} {}", record.key, record.value.unwrap_or_default()))
            .collect::<Vec<_>>()
    };
    assert_eq!(pipe("1", Some("tea")), [r#"{"I":"t"} {"I":"t","W":"tea"}"#]);
    assert_eq!(pipe("2", Some("toast")), [r#"{"I":"t"} {"I":"t","W":"toast"}"#]);
    assert_eq!(pipe("2", None), [r#"{"I":"t"} {"I":"t","W":"tea"}"#]);
    // The scalar function panics on an empty word, which makes its result null.
    assert_eq!(pipe("3", Some("")), [r#"{"I":null} {"I":null,"W":""}"#]);
}

#[test]
fn a_built_in_function_cannot_be_replaced() {
    let error = UserFunction::scalar("ucase", &["STRING"], "STRING", |_| Ok(SqlValue::Null)).unwrap_err();
    assert_eq!(error.to_string(), "cannot define the function ucase: a built-in function has that name");
}
