//! The entry points of the `sql`, `sql-planning`, `json-rows` and `postgres-messages` targets of `make fuzz`. They are not part of the public API.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};

use datafusion::common::TableReference;
use datafusion::datasource::empty::EmptyTable;
use datafusion::execution::memory_pool::GreedyMemoryPool;
use datafusion::logical_expr::LogicalPlan;
use futures_util::FutureExt as _;
use serde::de::IgnoredAny;
use tidemill_sql_core::Dialect;
use tidemill_sql_core::formats::{self, FormatOptions, RowFormat};
use tidemill_sql_core::schema::{Column, Needed, SqlType};
use tidemill_sql_core::value::Value;
use tidemill_sql_ksql::ast::{Query, Statement};
use tidemill_sql_ksql::parser::{parse, substitute};
use tidemill_sql_standard::{
    BatchScope, PlanningBudget, QueryResources, QuerySettings, StandardQuery, plan_query, session_context,
    source_columns, source_schema,
};
use tidemill_streams::THREAD_STACK_BYTES;

pub use crate::postgres::fuzzing::check_postgres_message;
use crate::session::Session;

/// Has a column of every type. The JSON name `s` matches two of them.
const STREAM: &str = "CREATE STREAM typed (b BOOLEAN, i INT, l BIGINT, d DOUBLE, m DECIMAL(20, 2), s STRING, \
    `s` STRING, y BYTES, t TIME, e DATE, z TIMESTAMP, a ARRAY<INT>, p MAP<STRING, ARRAY<DOUBLE>>, \
    r STRUCT<i INT, `É` STRING>);";

static COLUMNS: LazyLock<Vec<Column>> = LazyLock::new(|| {
    let statement = parse(STREAM, &|_| None).expect("the statement is valid").remove(0).statement;
    let Statement::CreateSource(stream) = statement else { unreachable!("the statement creates a stream") };
    stream.columns.into_iter().map(|column| Column::value(column.name, column.kind)).collect()
});

/// Substitutes variables and parses statements.
///
/// # Panics
/// If the statements' texts do not parse again, or a printed query does not parse to the same query.
pub fn check_sql(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    let statements = match substitute(text, &HashMap::new()).and_then(|text| parse(&text, &|_| None)) {
        Ok(statements) => statements,
        Err(error) => return assert!(error.to_string().contains('^')),
    };
    let texts: Vec<&str> = statements.iter().map(|parsed| &*parsed.text).collect();
    let reparsed = parse(&texts.concat(), &|_| None).unwrap_or_else(|error| panic!("{error}"));
    assert!(reparsed.iter().map(|parsed| &*parsed.text).eq(texts));
    for parsed in &statements {
        match &parsed.statement {
            Statement::Query(query) | Statement::InsertInto { query, .. } => check_printed(query),
            Statement::CreateSourceAs(create) => check_printed(&create.query),
            _ => {}
        }
    }
}

fn check_printed(query: &Query) {
    let printed = format!("{query};");
    match parse(&printed, &|_| None).as_deref() {
        Ok([parsed]) => {
            let Statement::Query(reparsed) = &parsed.statement else { panic!("not a query: {printed}") };
            assert_eq!(format!("{reparsed};"), printed);
            assert_eq!((&reparsed.filter, &reparsed.group_by), (&query.filter, &query.group_by), "{printed}");
        }
        Ok(_) => panic!("not a single statement: {printed}"),
        // Printing adds parentheses, which count towards the nesting limit.
        Err(error) => assert!(error.message.contains("too large"), "{error}"),
    }
}

/// Plans a query over the stream `s` as a view and as a batch query. The fuzzer limits the time and the memory.
///
/// # Panics
/// If a planner does.
pub fn check_planning(query: &str) {
    static SESSION: LazyLock<Session> = LazyLock::new(|| {
        let mut session = Session::new(&BTreeMap::new());
        let stream = "CREATE STREAM s (k STRING KEY, v INT, a ARRAY<INT>) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON');";
        session.execute(stream).expect("the statement is valid");
        session
    });
    let plan = || {
        drop(SESSION.clone().execute(&format!("CREATE MATERIALIZED VIEW w AS {query};")));
        for dialect in [Dialect::Ksqldb, Dialect::Postgres] {
            if let Ok(query) =
                StandardQuery::read(&format!("{query};"), QuerySettings { dialect, time_zone: None })
            {
                drop(optimize_without_data(query, &SESSION));
            }
        }
    };
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(THREAD_STACK_BYTES);
        thread.spawn_scoped(scope, plan).expect("a thread can start");
    });
}

fn optimize_without_data(query: StandardQuery, session: &Session) -> datafusion::error::Result<LogicalPlan> {
    let catalog = session.catalog();
    let resources = QueryResources::new(Arc::new(GreedyMemoryPool::new(256 << 20)), Arc::default());
    let context = session_context(Arc::default(), &resources, session.functions(), None)?;
    for source in query.sources.iter().filter_map(|name| catalog.source(name)) {
        let table = EmptyTable::new(source_schema(&source_columns(source, &query)));
        context.register_table(TableReference::bare(&*source.name), Arc::new(table))?;
    }
    let budget = PlanningBudget::start(None);
    let plan = plan_query(&context, query, catalog, &resources, Some(BatchScope::default()))
        .now_or_never()
        .expect("planning does no I/O")?;
    budget.optimize(plan.into_plan()?, &context.state())
}

/// Decodes a record value in the `JSON` format.
///
/// # Panics
/// If the result differs from `serde_json`'s, depends on the cached field names or the needed columns, or does not
/// survive encoding.
pub fn check_json_row(input: &[u8]) {
    check_json_string(input);
    let mut format = json_format(&COLUMNS);
    let read = |format: &dyn RowFormat, bytes| format.read(Some(bytes)).map_err(|error| error.to_string());
    let row = read(&*format, input);
    // Compared as text, because NaN is not equal to itself.
    let expected = format!("{row:?}");
    assert_eq!(format!("{:?}", read(&*format, input)), expected, "the second read uses the cached names");
    let mut encoded = Vec::new();
    if let Ok(Some(values)) = &row {
        format.write(values, &mut encoded).expect("decoded values have their columns' types");
        serde_json::from_slice::<IgnoredAny>(&encoded).expect("the encoder writes JSON");
        assert_eq!(format!("{:?}", read(&*format, &encoded)), expected);
    }
    format.need_only(&Needed::default());
    assert_eq!(read(&*format, input).err(), row.err(), "unneeded columns are validated too");
}

/// Compares with `serde_json` on a `STRING` column, which accepts every JSON value.
fn check_json_string(input: &[u8]) {
    let row = json_format(&[Column::value("s", SqlType::String)]).read(Some(input));
    if row.is_ok() {
        // The decoder skips a byte order mark, and ignores any text after the object.
        let json = input.strip_prefix("\u{feff}".as_bytes()).unwrap_or(input).trim_ascii();
        let first = serde_json::Deserializer::from_slice(json).into_iter::<IgnoredAny>().next();
        assert!(matches!(first, Some(Ok(_))), "accepted invalid JSON");
    }
    let Ok(serde_json::Value::Object(object)) = serde_json::from_slice(input) else { return };
    let values = row.expect("the object is valid").expect("an object is not a tombstone");
    match object.get("s") {
        None | Some(serde_json::Value::Null) => assert_eq!(values, [Value::Null]),
        Some(serde_json::Value::String(text)) => assert_eq!(values, [Value::text(text.as_str())]),
        Some(nested @ serde_json::Value::Object(_)) => {
            let [Value::String(text)] = &values[..] else { panic!("not a string: {values:?}") };
            assert_eq!(serde_json::from_str::<serde_json::Value>(text).ok().as_ref(), Some(nested));
        }
        Some(_) => {}
    }
}

fn json_format(columns: &[Column]) -> Box<dyn RowFormat> {
    let format = formats::find("JSON").expect("the format exists");
    (format.make)(columns, &FormatOptions::default()).expect("JSON supports the columns' types")
}
