//! Tests the authorizer that an embedding application passes to the SQL server.

use serde_json::{Value as Json, json};
use tidemill_sql::{Operation, Resource};
use tidemill_testkit::{HttpClient, wait_until};

use crate::cluster::{ACCOUNTANT, Cluster};
use crate::rest::frames;

/// Returns the method and path of every REST route, extracted from the router's source.
fn routes() -> Vec<(&'static str, String)> {
    let routes = include_str!("../../src/rest/mod.rs").split(".route(").skip(1);
    let route = |route: &'static str| {
        let method = if route.contains(" post(") { "POST" } else { "GET" };
        (method, route.split('"').nth(1).unwrap().replace(['{', '}'], ""))
    };
    routes.map(route).collect()
}

#[test]
fn every_route_requires_authorization() {
    let cluster = Cluster::start();
    let server = cluster.server_with_authorizer("a", |_| false);
    let routes = routes();
    assert!(routes.contains(&("POST", "/inserts-stream".to_owned())), "{routes:?}");
    for (method, path) in routes {
        let refused = match method {
            "POST" => server.post_for(&path, "application/json", &json!({})),
            _ => server.get(&path),
        };
        assert_eq!(refused["error_code"], 40_300, "{method} {path}: {refused}");
    }
}

#[test]
fn denied_topic_cannot_be_read_written_or_deleted() {
    let cluster = Cluster::start();
    let server = cluster.server_with_authorizer("a", |access| access.resource != Resource::Topic("payroll"));
    for (name, topic) in [("PAYROLL", "payroll"), ("ORDERS", "orders")] {
        server.execute(&format!(
            "CREATE STREAM {name} (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS=1);"
        ));
    }
    server.execute("INSERT INTO ORDERS VALUES (1, 'x');");
    server.expect("SELECT * FROM ORDERS;", &json!([[1, "x"]]));
    for statement in [
        "INSERT INTO PAYROLL VALUES (1, 'x');",
        "INSERT INTO PAYROLL SELECT * FROM ORDERS;",
        "CREATE STREAM C AS SELECT * FROM PAYROLL;",
        "CREATE STREAM C WITH (KAFKA_TOPIC='payroll') AS SELECT * FROM ORDERS;",
        "CREATE STREAM C AS SELECT * FROM ORDERS; SET 'tidemill.replace.rebuild' = 'true';
         CREATE OR REPLACE STREAM C WITH (KAFKA_TOPIC='payroll') AS SELECT * FROM ORDERS;",
        "DROP STREAM PAYROLL DELETE TOPIC;",
    ] {
        let (status, error) = server.refused(statement);
        assert_eq!((status, &error["error_code"]), (403, &json!(40_301)), "{statement}: {error}");
    }
    for query in [
        "SELECT * FROM PAYROLL;",
        "SELECT * FROM PAYROLL EMIT CHANGES;",
        "SELECT V FROM PAYROLL ORDER BY V;",
        "PRINT 'payroll';",
    ] {
        let (status, body) = server.post("/query-stream", &json!({ "sql": query }));
        assert!(status == 403 && body.contains("40301"), "{query}: {body}");
        let refused = json!({ "error": "Authorization denied to Read on topic(s): [payroll]" });
        assert_eq!(frames(&server, query), [refused], "{query}");
    }
    let inserted = server.post_text("/inserts-stream", "{\"target\":\"PAYROLL\"}\n{\"ID\":1,\"V\":\"x\"}\n");
    assert!(inserted.contains("40301"), "{inserted}");
    assert_eq!(server.execute("SHOW QUERIES;")[0]["queries"], json!([]));
    assert!(cluster.server("b").rows("SELECT * FROM PAYROLL;").is_empty());
}

#[test]
fn forwarded_requests_carry_the_callers_credentials() {
    let cluster = Cluster::start();
    let start =
        |name| cluster.server_with_authorizer(name, |access| access.authorization == Some(ACCOUNTANT));
    let servers = ["one", "other"].map(start);
    servers[0].execute(
        "CREATE STREAM S (ID STRING KEY, V INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=2);
         CREATE TABLE T AS SELECT ID, SUM(V) AS TOTAL FROM S GROUP BY ID;",
    );
    servers[0].execute("INSERT INTO S VALUES ('a', 1);");
    let addresses = servers.each_ref().map(|server| server.address().to_string());
    for server in &servers {
        // One of the servers does not hold the row and must forward the query.
        wait_until("the row is returned", || {
            server.post("/query", &json!({ "ksql": "SELECT * FROM T;" })).1.contains("[\"a\",1]")
        });
        wait_until("both servers are alive", || {
            let hosts = server.get("/clusterStatus")["clusterStatus"].clone();
            addresses.iter().all(|host| hosts[host]["hostAlive"] == true)
        });
    }
}

#[test]
fn a_caller_without_alter_can_close_only_its_own_queries() {
    let cluster = Cluster::start();
    cluster.server("a").execute(
        "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    let server = cluster.server_with_authorizer("b", |access| access.operation != Operation::Alter);
    let mut lines = server.lines("SELECT V FROM S EMIT CHANGES;");
    let head: Json = serde_json::from_str(&lines.next().unwrap()).unwrap();
    let query = json!({ "queryId": head["queryId"] });
    let anonymous = HttpClient::new(server.address());
    assert_eq!(anonymous.send_json("POST", "/close-query", Some(&query)).status, 403);
    assert_eq!(server.post("/close-query", &query).0, 200);
    assert_eq!(lines.count(), 0);
}
