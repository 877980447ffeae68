//! Tests of `ALTER`, `CREATE OR REPLACE`, `DROP` and rebuilds, including their error messages.

use std::collections::BTreeMap;

use super::*;

const ORDERS: &str = "CREATE STREAM orders (id INT KEY, item STRING, amount INT) WITH (kafka_topic='orders', value_format='JSON');
    CREATE TABLE items (id STRING PRIMARY KEY, name STRING) WITH (kafka_topic='items', value_format='JSON');";

fn session(statements: &str) -> Session {
    let mut session = Session::new(&BTreeMap::new());
    session.execute(&format!("{ORDERS} {statements}")).unwrap_or_else(|error| panic!("{error}"));
    session
}

/// Executes `before`, then returns the error of `statement`, or an empty string if it succeeds.
fn problem(before: &str, statement: &str) -> String {
    let mut session = session(before);
    match session.execute(statement) {
        Ok(_) => String::new(),
        Err(error) => error.to_string(),
    }
}

fn schema(session: &Session, name: &str) -> String {
    session.catalog().source(name).unwrap().schema.to_string()
}

#[test]
fn alter_adds_columns_without_changing_running_queries() {
    let mut session = session("CREATE STREAM o AS SELECT * FROM orders;");
    let before = Arc::clone(&session.started()["CSAS_O_2"].query);
    session.execute("ALTER STREAM orders ADD COLUMN price DOUBLE, ADD note STRING;").unwrap();
    assert_eq!(
        schema(&session, "ORDERS"),
        "`ID` INTEGER KEY, `ITEM` STRING, `AMOUNT` INTEGER, `PRICE` DOUBLE, `NOTE` STRING"
    );
    assert!(Arc::ptr_eq(&before, &session.started()["CSAS_O_2"].query));
    session.execute("CREATE OR REPLACE STREAM o AS SELECT * FROM orders;").unwrap();
    assert!(schema(&session, "O").ends_with("`NOTE` STRING"));
}

#[test]
fn alter_errors_match_ksqldb() {
    let others = "CREATE STREAM o AS SELECT * FROM orders;
        CREATE SOURCE STREAM s (a INT) WITH (kafka_topic='s', value_format='JSON');
        CREATE STREAM k (a INT) WITH (kafka_topic='k', value_format='KAFKA');";
    for (statement, expected) in [
        ("ALTER STREAM nothing ADD a INT;", "Source NOTHING does not exist."),
        (
            "ALTER TABLE orders ADD a INT;",
            "Incompatible data source type is STREAM, but statement was ALTER TABLE",
        ),
        ("ALTER STREAM o ADD a INT;", "ALTER command is not supported for CREATE ... AS statements."),
        (
            "ALTER STREAM s ADD b INT;",
            "Cannot alter stream 'S': ALTER operations are not supported on source streams.",
        ),
        (
            "ALTER STREAM orders ADD item INT;",
            "Cannot add column `ITEM` to schema. A column with the same name already exists.",
        ),
        ("ALTER STREAM orders ADD rowtime INT;", "'ROWTIME' is a reserved column name."),
        ("ALTER STREAM k ADD b INT;", "The 'KAFKA' format only supports a single field."),
    ] {
        let problem = problem(others, statement);
        assert!(problem.contains(expected), "{statement}: {problem}");
    }
}

#[test]
fn query_with_compatible_state_is_replaced_in_place() {
    let replaced = [
        (
            "STREAM",
            "SELECT id, item FROM orders",
            "SELECT id, item, amount * 2 AS twice FROM orders WHERE amount > 1",
        ),
        (
            "STREAM",
            "SELECT * FROM orders PARTITION BY item",
            "SELECT * FROM orders WHERE id > 0 PARTITION BY item",
        ),
        (
            "TABLE",
            "SELECT item, COUNT(*) AS n FROM orders GROUP BY item",
            "SELECT item, COUNT(*) AS n, AS_VALUE(item) AS copy FROM orders WHERE amount > 0 GROUP BY item",
        ),
        (
            "TABLE",
            "SELECT id, name AS a FROM items",
            "SELECT id, name AS a, LEN(name) AS b FROM items WHERE name <> ''",
        ),
    ];
    for (kind, first, second) in replaced {
        let mut session = session(&format!("CREATE {kind} o AS {first};"));
        let id = session.started().keys().next().cloned().unwrap();
        let before = Arc::clone(&session.started()[&id].query);
        session
            .execute(&format!("CREATE OR REPLACE {kind} o AS {second};"))
            .unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(session.started().keys().collect::<Vec<_>>(), [&id]);
        assert!(!Arc::ptr_eq(&before, &session.started()[&id].query), "{second}");
    }
}

#[test]
fn incompatible_replacement_is_rejected_and_names_the_difference() {
    let cases = [
        (
            "STREAM o AS SELECT id, item, amount FROM orders",
            "STREAM o AS SELECT id, amount FROM orders",
            "(The following columns are changed, missing or reordered: [`ITEM` STRING, `AMOUNT` INTEGER])",
        ),
        (
            "STREAM o AS SELECT * FROM orders",
            "STREAM o AS SELECT * FROM orders PARTITION BY item",
            "Key columns must be identical. The following key columns are changed, missing or reordered: [`ID` INTEGER KEY]",
        ),
        (
            "TABLE o AS SELECT item, COUNT(*) AS n FROM orders GROUP BY item",
            "TABLE o AS SELECT item, COUNT(*) AS n, SUM(amount) AS s FROM orders GROUP BY item",
            "Plan step of type StreamAggregate must have matching aggregate functions.",
        ),
        (
            "TABLE o AS SELECT item, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY item",
            "TABLE o AS SELECT item, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 MINUTE) WHERE id > 0 GROUP BY item",
            "Upgrades not yet supported for StreamWindowedAggregate",
        ),
        (
            "STREAM o AS SELECT o.item, name, amount FROM orders o JOIN items i ON o.item = i.id",
            "STREAM o AS SELECT o.item, name, amount FROM orders o JOIN items i ON o.item = i.id WHERE amount > 0",
            "Upgrades not yet supported for StreamTableJoin",
        ),
        (
            "STREAM o WITH (kafka_topic='a') AS SELECT * FROM orders",
            "STREAM o AS SELECT * FROM orders",
            "DataSource '`O`' has topic = a (keys: KAFKA, values: JSON) which is not upgradeable to O (keys: KAFKA, values: JSON)",
        ),
    ];
    for (first, second, expected) in cases {
        let problem = problem(&format!("CREATE {first};"), &format!("CREATE OR REPLACE {second};"));
        assert!(problem.contains(expected), "{second}: {problem}");
        // Repeating the same statement succeeds.
        assert_eq!(self::problem(&format!("CREATE {first};"), &format!("CREATE OR REPLACE {first};")), "");
    }
    let writers = "CREATE STREAM o AS SELECT * FROM orders; INSERT INTO o SELECT * FROM orders;";
    let problem = problem(writers, "CREATE OR REPLACE STREAM o AS SELECT * FROM orders WHERE id > 0;");
    assert!(
        problem.contains("there are multiple queries writing into it: [CSAS_O_2, INSERTQUERY_3]"),
        "{problem}"
    );
}

#[test]
fn replacement_describes_its_effect_on_queries() {
    let session = session("CREATE STREAM o AS SELECT * FROM orders;");
    let consequence = |text: &str| {
        let (_, statements) = session.parsed(text).unwrap();
        session.consequence(&statements[0].statement).unwrap_or_default()
    };
    let replaced = consequence("CREATE OR REPLACE STREAM o AS SELECT * FROM orders WHERE id > 0;");
    assert!(
        replaced.starts_with("CSAS_O_2 is replaced in place: it resumes from its committed offsets"),
        "{replaced}"
    );
    assert!(consequence("ALTER STREAM orders ADD a INT;").contains("[CSAS_O_2]"));
    assert_eq!(consequence("ALTER TABLE items ADD a INT;"), "");
}

#[test]
fn a_stream_is_not_dropped_while_others_insert_into_it() {
    let made = "CREATE STREAM o AS SELECT * FROM orders;";
    assert_eq!(problem(made, "DROP STREAM o;"), "");
    let inserted = format!("{made} INSERT INTO o SELECT * FROM orders;");
    let problem = |before: &str| problem(before, "DROP STREAM o;");
    assert!(problem(&inserted).contains("write into this source: [INSERTQUERY_3]"), "{}", problem(&inserted));
    assert_eq!(problem(&format!("{inserted} TERMINATE INSERTQUERY_3;")), "");
}

/// Enables rebuilds for subsequent statements.
fn rebuilding(session: Session) -> Session {
    let rebuild = ("ksql.streams.tidemill.replace.rebuild".to_owned(), "true".to_owned());
    session.with_properties(&[rebuild].into())
}

fn ids(session: &Session) -> Vec<&str> {
    session.started().keys().map(|id| &**id).collect()
}

#[test]
fn table_is_rebuilt_alongside_the_old_query_and_cut_over_once() {
    let mut session =
        rebuilding(session("CREATE TABLE o AS SELECT item, COUNT(*) AS n FROM orders GROUP BY item;"));
    session
        .execute("CREATE OR REPLACE TABLE o AS SELECT item, SUM(amount) AS total FROM orders GROUP BY item;")
        .unwrap();
    assert_eq!(ids(&session), ["CTAS_O_2", "CTAS_O_3"]);
    let rebuild = &session.started()["CTAS_O_3"];
    assert_eq!(&*rebuild.query.sink.topic.name, "O_3");
    assert_eq!(rebuild.properties["ksql.streams.auto.offset.reset"], "earliest");
    assert_eq!(schema(&session, "O"), "`ITEM` STRING KEY, `N` BIGINT");
    for text in ["CREATE TABLE p AS SELECT * FROM o;", "CREATE OR REPLACE TABLE o AS SELECT * FROM items;"] {
        let refused = session.execute(text).err().map(|error| error.to_string()).unwrap_or_default();
        assert!(refused.contains("O is being rebuilt by CTAS_O_3"), "{text}: {refused}");
    }
    // Two servers may both request the cutover.
    session.cut_over("CTAS_O_3");
    session.cut_over("CTAS_O_3");
    assert_eq!(ids(&session), ["CTAS_O_3"]);
    assert_eq!(schema(&session, "O"), "`ITEM` STRING KEY, `TOTAL` INTEGER");
    // A later in-place replacement keeps the topic of the rebuild.
    let more = "SELECT item, SUM(amount) AS total, AS_VALUE(item) AS copy FROM orders GROUP BY item";
    session.execute(&format!("CREATE OR REPLACE TABLE o AS {more};")).unwrap();
    assert_eq!(ids(&session), ["CTAS_O_3"]);
    assert_eq!(&*session.catalog().source("O").unwrap().topic.name, "O_3");
}

#[test]
fn rebuild_requires_opt_in_and_no_readers_and_waits_while_paused() {
    let made = "CREATE STREAM o AS SELECT * FROM orders;";
    let replace = "CREATE OR REPLACE STREAM o AS SELECT * FROM orders PARTITION BY item;";
    let refused = problem(made, replace);
    assert!(refused.contains("SET 'tidemill.replace.rebuild' = 'true';"), "{refused}");
    let mut read = rebuilding(session(&format!("{made} CREATE STREAM p AS SELECT * FROM o;")));
    let refused = read.execute(replace).err().map(|error| error.to_string()).unwrap_or_default();
    assert!(refused.contains("would keep reading its old topic: [CSAS_P_3]"), "{refused}");
    let mut paused = rebuilding(session(&format!("{made} PAUSE CSAS_O_2;")));
    paused.execute(replace).unwrap();
    paused.cut_over("CSAS_O_4");
    assert_eq!(ids(&paused), ["CSAS_O_2", "CSAS_O_4"]);
    paused.execute("RESUME ALL;").unwrap();
    paused.cut_over("CSAS_O_4");
    assert_eq!(ids(&paused), ["CSAS_O_4"]);
}

#[test]
fn rebuild_writes_to_an_unused_topic_unless_one_is_specified() {
    let made = "CREATE STREAM o AS SELECT * FROM orders; CREATE STREAM o_4 AS SELECT * FROM orders;";
    let mut session = rebuilding(session(made));
    for (with, column, id, topic) in [
        ("", "item", "CSAS_O_4", "O_4_"),
        ("WITH (kafka_topic='a')", "amount", "CSAS_O_5", "a"),
        // Topic O still holds the original records.
        ("", "item", "CSAS_O_6", "O_6"),
    ] {
        let query = format!("SELECT * FROM orders PARTITION BY {column}");
        session.execute(&format!("CREATE OR REPLACE STREAM o {with} AS {query};")).unwrap();
        session.cut_over(id);
        assert_eq!(&*session.catalog().source("O").unwrap().topic.name, topic);
    }
}

#[test]
fn chain_of_tables_is_rebuilt_through_a_parallel_chain() {
    let chain = "CREATE TABLE a AS SELECT item, COUNT(*) AS n FROM orders GROUP BY item;
        CREATE TABLE b AS SELECT * FROM a; CREATE TABLE c AS SELECT * FROM b;";
    let mut session = rebuilding(session(chain));
    let totals = "SELECT item, SUM(amount) AS total FROM orders GROUP BY item";
    session
        .execute(&format!("CREATE TABLE a_new AS {totals}; CREATE TABLE b_new AS SELECT * FROM a_new;"))
        .unwrap();
    // Point the tables at the new chain from last to first, then back at each other from first to last.
    for (name, query) in [
        ("c", "SELECT * FROM b_new"),
        ("b", "SELECT * FROM a_new"),
        ("a", totals),
        ("b", "SELECT * FROM a"),
        ("c", "SELECT * FROM b"),
    ] {
        session.execute(&format!("CREATE OR REPLACE TABLE {name} AS {query};")).unwrap();
        let id = Arc::clone(session.rebuilds().next().unwrap().0);
        session.cut_over(&id);
    }
    session.execute("DROP TABLE b_new; DROP TABLE a_new;").unwrap();
    assert_eq!(ids(&session), ["CTAS_A_9", "CTAS_B_10", "CTAS_C_11"]);
    assert_eq!(schema(&session, "C"), "`ITEM` STRING KEY, `TOTAL` INTEGER");
}

#[test]
fn a_stored_view_that_read_a_varchar_as_text_is_replayed() {
    let properties = [("tidemill.dialect".to_owned(), "postgres".to_owned())].into();
    let with_table = |kind: &str| {
        let mut session = Session::new(&properties);
        session
            .execute(&format!(
                "CREATE TABLE t (k {kind} PRIMARY KEY, n INT) WITH (kafka_topic='t', format='JSON');"
            ))
            .unwrap();
        session
    };
    let view = "CREATE MATERIALIZED VIEW v AS SELECT * FROM t;";
    let mut earlier = with_table("STRING");
    earlier.execute(view).unwrap();
    let mut replay = with_table("CHARACTER VARYING(4)");
    replay.stored_plan = earlier.plan_of("V").cloned();
    replay.execute_again(view).unwrap();
    assert_eq!(replay.plan_of("V"), earlier.plan_of("V"));
}
