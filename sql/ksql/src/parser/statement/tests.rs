//! Tests statement parsing, and that errors have ksqlDB's text and the right position.

use std::time::Duration;

use tidemill_sql_core::schema::SqlType;

use super::*;
use crate::ast::{Emit, JoinKind, Query, SelectItem, WindowKind};

fn parsed(text: &str) -> Vec<ParsedStatement> {
    parse(text, &|name| (name == "KNOWN").then_some(SqlType::Bytes)).unwrap_or_else(|error| panic!("{error}"))
}

fn only(text: &str) -> Statement {
    let mut statements = parsed(text);
    assert_eq!(statements.len(), 1, "{text}");
    statements.remove(0).statement
}

fn query(text: &str) -> Query {
    match only(text) {
        Statement::Query(query) => query,
        other => panic!("{other:?} is not a query"),
    }
}

fn error(text: &str) -> String {
    parse(text, &|_| None).unwrap_err().to_string()
}

#[test]
fn each_statement_has_its_text() {
    let text = " SHOW TABLES; -- all\n/* ; */ select ';' from a;\n";
    let texts: Vec<String> = parsed(text).iter().map(|parsed| parsed.text.to_string()).collect();
    assert_eq!(texts, ["SHOW TABLES;", "select ';' from a;"]);
}

#[test]
fn a_query_has_all_its_clauses() {
    let text = "select a.*, s->*, b c, d as `e` from x a left join y partition within (1 day, 2 hours) grace period 3 seconds \
                on a.id = partition.id window w hopping (size 1 minute, advance by 500 milliseconds, retention 2 days, \
                grace period 0 seconds) where a.b > 1 group by (a.c, d) partition by (d is null) having count(*) > 1 \
                emit final limit 5;";
    let query = query(text);
    assert_eq!(query.select.len(), 4);
    assert!(matches!(&query.select[0], SelectItem::All { source: Some(source), .. } if &**source == "A"));
    assert!(matches!(&query.select[1], SelectItem::AllFields(_)));
    assert_eq!((&*query.from.name, &*query.from.alias), ("X", "A"));
    assert_eq!((query.joins[0].kind, &*query.joins[0].source.alias), (JoinKind::Left, "PARTITION"));
    let window = query.window.unwrap();
    let size = Duration::from_mins(1);
    let advance = Duration::from_millis(500);
    assert_eq!((window.kind, window.grace), (WindowKind::Hopping { size, advance }, Some(Duration::ZERO)));
    assert_eq!((query.group_by.len(), query.partition_by.len()), (2, 1));
    assert_eq!((query.emit, query.limit), (Some(Emit::Final), Some(5)));
    let expected = "SELECT\n  A.*,\n  S->*,\n  B C,\n  D `e`\nFROM X A\n\
                    LEFT OUTER JOIN Y PARTITION WITHIN (1 DAYS, 2 HOURS) GRACE PERIOD 3 SECONDS ON ((A.ID = PARTITION.ID))\n\
                    WINDOW HOPPING ( SIZE 1 MINUTES , ADVANCE BY 500 MILLISECONDS , RETENTION 2 DAYS , GRACE PERIOD 0 MILLISECONDS )\n\
                    WHERE (A.B > 1)\nGROUP BY A.C, D\nPARTITION BY (D IS NULL)\nHAVING (COUNT(*) > 1)\nEMIT FINAL\nLIMIT 5";
    assert_eq!(query.to_string(), expected);
}

#[test]
fn clause_keywords_are_accepted_as_identifiers() {
    let aliased = query("select emit emit from partition emit emit changes;");
    assert_eq!(
        (&*aliased.from.name, &*aliased.from.alias, aliased.emit),
        ("PARTITION", "EMIT", Some(Emit::Changes))
    );
    assert_eq!(only("explain explain;"), Statement::ExplainQuery("EXPLAIN".into()));
    assert_eq!(query("select a from b group by (c + 1) * d, e;").group_by.len(), 2);
    assert!(matches!(only("explain select a from b;"), Statement::Explain(_)));
    assert!(
        matches!(only("alter table a add column int;"), Statement::AlterSource { columns, .. } if &*columns[0].0 == "COLUMN")
    );
    assert!(
        matches!(only("alter table a add column b int, add c int;"), Statement::AlterSource { columns, .. } if columns.len() == 2)
    );
}

#[test]
fn statements_that_make_sources_print_as_ksqldb_describes_them() {
    let texts = [
        (
            "create or replace source table if not exists `t` (id int primary key, `v` struct<f double>, h bytes header('x')) \
             with (value_format='JSON', 'kafka_topic'='t');",
            "CREATE OR REPLACE SOURCE TABLE IF NOT EXISTS `t` (ID INTEGER PRIMARY KEY, `v` STRUCT<F DOUBLE>, \
             H BYTES HEADER('x')) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON');",
        ),
        (
            "create stream s (h bytes header('it''s')) with (kafka_topic='t');",
            "CREATE STREAM S (H BYTES HEADER('it''s')) WITH (KAFKA_TOPIC='t');",
        ),
        (
            "create stream a with (partitions=2) as select * from b where c;",
            "CREATE STREAM A WITH (PARTITIONS=2) AS SELECT *\nFROM B B\nWHERE C\nEMIT CHANGES",
        ),
    ];
    for (text, expected) in texts {
        let printed = match only(text) {
            Statement::CreateSource(create) => create.to_string(),
            Statement::CreateSourceAs(create) => create.to_string(),
            other => panic!("{other:?}"),
        };
        assert_eq!(printed, expected);
    }
}

#[test]
fn custom_types_from_earlier_statements_resolve() {
    let statements =
        parsed("create type point as struct<x int>; create stream a (p point, k known); drop type point;");
    let Statement::CreateSource(create) = &statements[1].statement else { panic!("it is a stream") };
    assert_eq!(
        (create.columns[0].kind.to_string(), &create.columns[1].kind),
        ("STRUCT<`X` INTEGER>".into(), &SqlType::Bytes)
    );
    assert!(
        error("create type a as int; drop type a; create stream b (c a);")
            .contains("Cannot resolve unknown type: A")
    );
}

#[test]
fn other_statements_are_read() {
    let text = "list all topics extended; show connector plugins; describe a extended; describe tables; describe function len; \
                print Orders from beginning sample 2 limit 3; set 'a'='b'; unset 'a'; define Table='x'; undefine Table; \
                insert into a (b, c) values (1, 'x' || 'y'); insert into a with (query_id='q') select * from b; \
                drop stream if exists a delete topic; terminate all; pause q; resume all; drop connector if exists c; \
                create sink connector if not exists c with ('connector.class'='X', \"topics\"='t'); alter system 'a'='b'; \
                assert not exists topic a with (partitions=1) timeout 10 seconds; assert schema subject 's' id 3;";
    let statements: Vec<Statement> = parsed(text).into_iter().map(|parsed| parsed.statement).collect();
    assert_eq!(statements.len(), 21);
    assert_eq!(statements[0], Statement::Show { what: Shown::AllTopics, is_extended: true });
    let print = PrintTopic { topic: "Orders".into(), from_beginning: true, interval: 2, limit: Some(3) };
    assert_eq!(statements[5], Statement::Print(print));
    assert_eq!(statements[8], Statement::DefineVariable { name: "Table".into(), value: "x".into() });
    assert!(
        matches!(&statements[17], Statement::CreateConnector { properties, .. } if &*properties[0].0 == "connector.class")
    );
}

#[test]
fn errors_show_the_position() {
    assert_eq!(
        error("SHOW TABLES;\nSELECT a FROM s ORDER BY a;"),
        "line 2:23: Syntax Error\n\nStatement: SELECT a FROM s ORDER BY a;\n                                 ^ expected the end of the statement"
    );
    assert_eq!(
        error("CREATE STREAM s (k INT (KEY));"),
        "line 1:25: Syntax Error\nExpecting {'STRING', INTEGER_VALUE}\nStatement: CREATE STREAM s (k INT (KEY));\n\
         \u{20}                                  ^ expected 'STRING' or INTEGER_VALUE"
    );
}

#[test]
fn error_messages_match_ksqldb() {
    let texts = [
        ("RUN SCRIPT 'a';", "line 1:1: Syntax Error\nUnknown statement 'RUN'"),
        ("ASSERT VALUES a (b) VALUES (1);", "Syntax error at or near 'VALUES' at line 1:8"),
        ("SELECT a FROM b GROUP BY c, (d, e);", "missing ')' at ','"),
        ("SELECT a FROM b LIMIT c;", "line 1:23: Syntax Error"),
        ("SELECT a FROM b LIMIT 1.5;", "Value must be integer for command: LIMIT"),
        ("SELECT c.a FROM b;", "Failed to prepare statement: 'C' is not a valid stream/table name or alias."),
        ("INSERT INTO a VALUES (a.b);", "'A' is not a valid stream/table name or alias."),
        (
            "CREATE STREAM a AS SELECT * FROM b LIMIT 1;",
            "CREATE STREAM AS SELECT statements don't support LIMIT clause.",
        ),
        (
            "CREATE TABLE a (b INT KEY);",
            "Line: 1, Col: 17: Column `B` is a 'KEY' column: please use 'PRIMARY KEY' for tables.",
        ),
        ("CREATE STREAM a (b INT, b INT);", "Duplicate column names: `B`"),
        (
            "CREATE STREAM a (b INT HEADERS);",
            "Invalid type for HEADERS column: expected ARRAY<STRUCT<`KEY` STRING, `VALUE` BYTES>>, got INTEGER",
        ),
        ("CREATE STREAM a (b DECIMAL(2, 3));", "DECIMAL precision must be >= scale: DECIMAL(2,3)"),
        (
            "CREATE STREAM `a b` (b INT);",
            "Source names may only contain alphanumeric values, '_' or '-'. Got: 'a b'",
        ),
        (
            "CREATE STREAM table (b INT);",
            "\"table\" is a reserved keyword and it can't be used as an identifier.",
        ),
        ("SELECT ${a} FROM b;", "Illegal argument at Line: 1, Col: 8. Got: '${a}'"),
        ("SHOW TABLES", "missing ';' at '<EOF>'"),
        ("SELECT 'a FROM b;", "Syntax error at or near ''' at line 1:8"),
    ];
    for (text, expected) in texts {
        assert!(error(text).contains(expected), "{}", error(text));
    }
}

#[test]
fn oversized_input_is_rejected() {
    assert!(error(&" ".repeat(MAX_TEXT_BYTES + 1)).contains("is longer than"));
}

#[test]
fn error_caret_is_aligned_in_a_very_long_line() {
    let indent = " ".repeat(70_000);
    assert!(error(&format!("{indent}?")).contains(&format!("\n{indent}           ^")));
}
