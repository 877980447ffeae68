//! `ORDER BY` moves a query to the batch engine and changes neither values, types nor column names, apart from the documented exceptions.

use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, Server};

const SETUP: &str = "
    CREATE STREAM e (id INT KEY, i INT, b BIGINT, x DOUBLE, d DECIMAL(6, 2), s STRING, f BOOLEAN, y BYTES, ts TIMESTAMP, dt DATE, tm TIME,
        a ARRAY<INT>, sa ARRAY<STRING>, m MAP<STRING, INT>, st STRUCT<g INT, h STRING>, j STRING)
        WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1);
    INSERT INTO e VALUES (1, 7, 3, -2.5, 12.55, 'hello world', TRUE, TO_BYTES('abcd', 'utf8'), '2023-11-14T22:13:20', '2024-05-06', '07:08:09',
        ARRAY[3, 1, 3], ARRAY['b', 'a'], MAP('k' := 1), STRUCT(g := 4, h := 'x'), '{\"a\":[1,2]}');
    INSERT INTO e VALUES (2, -2, 0, 0.0, -0.05, 'http://h:1/p?q=é', FALSE, TO_BYTES('', 'utf8'), '1969-12-31T23:59:59.999', '1970-01-01', '00:00:00',
        ARRAY[0], ARRAY[''], MAP('' := 0), STRUCT(g := 0, h := ''), '[1,\"b\"]');";

/// Returns the schema and rows of a query, or its error response.
fn answer(server: &Server, query: &str) -> Result<Vec<Json>, String> {
    let (status, body) = server.post("/query", &json!({ "ksql": query }));
    if status != 200 {
        return Err(body);
    }
    let parts: Vec<Json> = serde_json::from_str(&body).unwrap();
    let kept = |part: &Json| {
        ["/header/schema", "/row/columns", "/errorMessage"]
            .iter()
            .find_map(|path| part.pointer(path).cloned())
    };
    Ok(parts.iter().filter_map(kept).collect())
}

/// Returns the differences between both engines.
fn differences(server: &Server, expressions: &[String]) -> Vec<String> {
    let both = |list: &str| {
        ["", " ORDER BY id"].map(|order| answer(server, &format!("SELECT {list} FROM e{order};")))
    };
    let is_same = |[plain, ordered]: &[Result<Vec<Json>, String>; 2]| plain.is_ok() && plain == ordered;
    let mut found = Vec::new();
    for chunk in expressions.chunks(20).filter(|chunk| !is_same(&both(&chunk.join(", ")))) {
        let answers = chunk
            .iter()
            .map(|expression| (expression, both(expression)))
            .filter(|(_, answers)| !is_same(answers));
        let before = found.len();
        found.extend(answers.map(|(expression, answers)| format!("{expression}: {answers:?}")));
        if found.len() == before {
            found.push(format!("together: {:?}", both(&chunk.join(", "))));
        }
    }
    found
}

fn argument(function: &str, parameter: &Json, position: usize) -> String {
    let name = parameter["name"].as_str().unwrap();
    let kind = parameter["type"].as_str().unwrap();
    if let Some(inputs) = kind.strip_prefix("LAMBDA (") {
        let names = ["p", "q", "r"][..=inputs.split(')').next().unwrap().matches(',').count()].join(", ");
        return format!("({names}) => {}", if kind.ends_with("BOOLEAN") { "p IS NOT NULL" } else { "p" });
    }
    let is_encoding = position > 0 && ["ENCODE", "TO_BYTES", "FROM_BYTES"].contains(&function);
    match (name, kind) {
        _ if is_encoding => ["'utf8'", "'hex'"][position - 1],
        ("pattern" | "regexp", _) if function.starts_with("REGEXP") => "'(l+)'",
        ("pattern", _) if function.ends_with("_TIME") => "'HH'",
        ("pattern", _) => "'yyyy'",
        ("timeZone" | "fromTimeZone" | "toTimeZone", _) => "'Europe/Berlin'",
        ("byteOrder", _) => "'LITTLE_ENDIAN'",
        ("path", _) => "'$.a'",
        (_, "INTERVAL UNIT") => "HOURS",
        (_, "VARCHAR") if function.contains("JSON") => "j",
        (_, "VARCHAR" | "K") => "s",
        (_, "INT") if position > 0 => "2",
        (_, "INT" | "T" | "S" | "V" | "ANY") => "i",
        (_, "BIGINT") => "b",
        (_, "DOUBLE") => "x",
        (_, "DECIMAL") => "d",
        (_, "BOOLEAN") => "f",
        (_, "BYTES") => "y",
        (_, "TIMESTAMP") => "ts",
        (_, "DATE") => "dt",
        (_, "TIME") => "tm",
        (_, "ARRAY<VARCHAR>") => "sa",
        _ if kind.starts_with("ARRAY") => "a",
        _ if kind.starts_with("MAP") => "m",
        _ => panic!("{function} has a parameter of type {kind}"),
    }
    .to_owned()
}

#[test]
fn every_function_returns_the_same_in_both_engines() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    let mut calls = Vec::new();
    for function in server.execute("SHOW FUNCTIONS;")[0]["functions"].as_array().unwrap() {
        let name = function["name"].as_str().unwrap();
        let described = server.execute(&format!("DESCRIBE FUNCTION `{name}`;"));
        for overload in
            described[0]["functions"].as_array().unwrap().iter().filter(|_| function["type"] == "SCALAR")
        {
            let parameters = overload["arguments"].as_array().unwrap().iter().enumerate();
            let arguments: Vec<String> =
                parameters.map(|(position, parameter)| argument(name, parameter, position)).collect();
            let call = format!("{name}({})", arguments.join(", "));
            // Without arguments, the result is random or the time.
            calls.push(if arguments.is_empty() { format!("{call} IS NULL") } else { call });
        }
    }
    assert!(calls.len() > 200, "{calls:?}");
    assert_eq!(differences(&server, &calls), [""; 0]);
}

const EXPRESSIONS: &str = "SUBSTRING(s, -3); SUBSTRING(s, 0, 3); 2/3.0; FLOOR(i)/2; ROUND(x); CEIL(d); TRIM(s); 1; -1; 1.50; 1e3; 3000000000; 'a'; TRUE;
    i/2; i%3; i/b; b/0; b+i; d*d; d/3; d+1; x/0; x*d; -d; -x; s + s; s || s; COALESCE(i/0, 5); COALESCE(d, 0);
    CAST('1' AS BOOLEAN); CAST(ts AS STRING); CAST(s AS INT); CAST('2024-05-06T07:08:09.000000Z' AS TIMESTAMP); CAST(x AS STRING); CAST(d AS INT);
    CAST(x AS DECIMAL(3, 0)); CAST(a AS STRING); CAST(m AS MAP<STRING, STRING>); CAST(a AS ARRAY<DOUBLE>); CAST(NULL AS INT); CAST(dt AS TIMESTAMP);
    st->g; st; a[1]; a[-1]; a[0]; a[9]; m['k']; m['none']; SPLIT(s, ' ')[2]; STRUCT(u := i, v := UCASE(s))->v; STRUCT(u := 1); MAP('a' := 1); MAP(s := d);
    ARRAY[1, 2]; ARRAY[i, b]; ARRAY[d, 1]; TRANSFORM(a, v => v * i); FILTER(a, v => v > 1); REDUCE(a, 0, (t, v) => t + v + st->g);
    CASE WHEN f THEN 1 ELSE 2 END; CASE WHEN f THEN d ELSE 0.0 END; CASE i WHEN 7 THEN 'a' END; s LIKE 'h%d'; s LIKE 'h\\%'; s LIKE 'h!%' ESCAPE '!';
    s NOT LIKE '_ello%'; i IN (7, 3); i BETWEEN 0 AND 7; x/0 > 1; x = 0; ts > '2020'; dt = '2024-05-06'; d > 12.5; s < 'i'; NOT f; f AND i > 0; i IS NULL;
    INSTR(s, 'o', 6); ENCODE(s, 'utf8', 'hex'); TIMESTAMPADD(HOURS, 2, ts); SUBSTRING(s, i - 5, 2); ABS(i/2); ROUND(d/7, 2)";

#[test]
fn operators_casts_and_constructors_return_the_same_in_both_engines() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    let expressions: Vec<String> =
        EXPRESSIONS.split(';').map(|expression| expression.trim().to_owned()).collect();
    assert_eq!(differences(&server, &expressions), [""; 0]);
    // In a batch query, an integer branch widens the precision of a decimal result.
    assert_eq!(
        server.rows("SELECT CASE WHEN f THEN d ELSE 1000000 END FROM e ORDER BY id;"),
        [json!([12.55]), json!([1_000_000.0])]
    );
    assert_eq!(
        server.rows("SELECT i * 1000000000 FROM e ORDER BY id;"),
        [json!([7_000_000_000_i64]), json!([-2_000_000_000])]
    );
    assert_eq!(
        server.rows("SELECT UCASE(s) + '!' AS k, COUNT(*) FROM e WHERE f GROUP BY UCASE(s);"),
        [json!(["HELLO WORLD!", 1])]
    );
    assert_eq!(
        server.rows("SELECT EXPLODE(sa) AS t FROM e ORDER BY id DESC, t;"),
        [json!([""]), json!(["a"]), json!(["b"])]
    );
    let standard = "SELECT CAST(ts + INTERVAL '1 day' AS DATE), LPAD('a', 2), COALESCE(COUNT(*) OVER (), 0) FROM e WHERE id = 1 ORDER BY id;";
    assert_eq!(server.rows(standard), [json!(["2023-11-15", " a", 1])]);
}

#[test]
fn aggregates_agree_between_a_table_and_a_batch_query() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    let select = "SELECT 1 AS k, COUNT(s) AS c, SUM(d) AS sd, SUM(x) AS sx, AVG(d / 7) AS ad, AVG(i) AS ai, MIN(ts) AS least, MAX(s) AS most,
        STDDEV_SAMPLE(i) AS deviation, TOPK(i, 1) AS top, COLLECT_LIST(i) AS collected, COUNT_DISTINCT(s) AS distinct_count FROM e GROUP BY 1";
    server.execute(&format!("CREATE TABLE t AS {select};"));
    server.expect("SELECT * FROM t;", &Json::Array(server.rows(&format!("{select};"))));
}

#[test]
fn an_error_names_the_real_mistake_and_a_typo_does_not_switch_engines() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SETUP);
    for (query, expected) in [
        ("SELECT nope FROM e ORDER BY id;", "unknown column NOPE"),
        ("SELECT id FROM nope ORDER BY id;", "NOPE does not exist"),
        ("SELECT id FROM e WHERE i > ORDER BY id;", "line 1:"),
        ("WITH q AS (SELECT id FROM e) SELCT * FROM q;", "line 1:30: Syntax Error"),
        ("SELECT s, FROM e;", "line 1:11: Syntax Error"),
        ("SELECT s FROM e WHERE id == 1;", "line 1:27: Syntax Error"),
        ("SELECT REGEXP_EXTRACT('(', s) FROM e ORDER BY id;", "Argument 1 of REGEXP_EXTRACT is invalid"),
    ] {
        let error = server.query_error(query);
        assert!(error.starts_with(expected) && !error.contains("As a batch query"), "{query}: {error}");
    }
}
