//! Tests the REST API's protocols, response formats, limits, status endpoints and headless mode.

use std::io::Read;
use std::net::TcpStream;
use std::time::Duration;

use axum::http::Request;
use bytes::Bytes;
use h2::client::ResponseFuture;
use h2::{RecvStream, SendStream};
use serde_json::{Value as Json, json};
use tidemill_testkit::wait_until;
use tokio::runtime::Runtime;
use tungstenite::Message;

use crate::cluster::{Cluster, Server};

const STREAM: &str =
    "CREATE STREAM S (ID INT KEY, V STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);";

/// A full-duplex HTTP/2 request, whose body is sent while the response is read.
struct OpenRequest {
    runtime: Runtime,
    request: SendStream<Bytes>,
    begins: Option<ResponseFuture>,
    answer: Option<RecvStream>,
}

impl OpenRequest {
    fn post(server: &Server, path: &str) -> Self {
        let runtime = Runtime::new().unwrap();
        let address = server.address();
        let (begins, request) = runtime.block_on(async {
            let stream = tokio::net::TcpStream::connect(address).await.unwrap();
            let (mut requests, connection) = h2::client::handshake(stream).await.unwrap();
            tokio::spawn(async move { drop(connection.await) });
            let request = Request::post(format!("http://{address}{path}")).body(()).unwrap();
            requests.send_request(request, false).unwrap()
        });
        Self { runtime, request, begins: Some(begins), answer: None }
    }

    fn send(&mut self, part: &str, is_last: bool) {
        self.request.send_data(Bytes::copy_from_slice(part.as_bytes()), is_last).unwrap();
    }

    /// Returns the next data frame of the response, or `None` at its end.
    fn next(&mut self) -> Option<String> {
        let Self { runtime, begins, answer, .. } = self;
        runtime.block_on(async {
            if let Some(begins) = begins.take() {
                let response = begins.await.unwrap();
                assert_eq!(response.status().as_u16(), 200);
                *answer = Some(response.into_body());
            }
            loop {
                let part = answer.as_mut().unwrap().data().await?.unwrap();
                // The last frame may be empty and carry only `END_STREAM`.
                if !part.is_empty() {
                    return Some(String::from_utf8(part.to_vec()).unwrap());
                }
            }
        })
    }
}

#[test]
fn inserts_are_acknowledged_while_the_request_is_open() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(STREAM);
    let mut inserts = OpenRequest::post(&server, "/inserts-stream");
    inserts.send("{\"target\":\"S\"}\n", false);
    for number in 0..3 {
        inserts.send(&format!("{{\"ID\":{number},\"V\":"), false);
        inserts.send("\"x\"}\n", false);
        let acknowledged: Json = serde_json::from_str(&inserts.next().unwrap()).unwrap();
        assert_eq!(acknowledged, json!({ "status": "ok", "seq": number }));
    }
    inserts.send("", true);
    assert_eq!(inserts.next(), None);
    server.expect("SELECT * FROM S;", &json!([[0, "x"], [1, "x"], [2, "x"]]));
}

#[test]
fn each_row_has_a_frame_of_its_own_in_http_2() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(STREAM);
    server.execute("INSERT INTO S VALUES (1, 'x'); INSERT INTO S VALUES (2, 'y');");
    let mut query = OpenRequest::post(&server, "/query-stream");
    query.send(&json!({ "sql": "SELECT * FROM S EMIT CHANGES LIMIT 2;" }).to_string(), true);
    assert!(query.next().unwrap().contains("\"columnNames\":[\"ID\",\"V\"]"));
    assert_eq!(query.next().as_deref(), Some("[1,\"x\"]\n"));
    assert_eq!(query.next().as_deref(), Some("[2,\"y\"]\n"));
    assert_eq!(query.next(), None);
}

/// Runs a query over a WebSocket, and returns its text frames.
pub(crate) fn frames(server: &Server, statement: &str) -> Vec<Json> {
    let request = json!({ "ksql": statement }).to_string();
    let query = form_urlencoded::Serializer::new(String::new()).append_pair("request", &request).finish();
    let (mut socket, _) =
        tungstenite::connect(format!("ws://{}/ws/query?{query}", server.address())).unwrap();
    let mut frames = Vec::new();
    while let Message::Text(text) = socket.read().unwrap() {
        frames.push(serde_json::from_str(&text).unwrap());
    }
    frames
}

#[test]
fn a_web_socket_sends_the_schema_and_then_the_rows() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(STREAM);
    server.execute("INSERT INTO S VALUES (1, 'x');");
    let found = frames(&server, "SELECT V FROM S EMIT CHANGES LIMIT 1;");
    let kind = json!({ "type": "STRING", "fields": null, "memberSchema": null });
    let schema = json!([{ "name": "V", "schema": kind }]);
    assert_eq!(found, [schema, json!({ "row": { "columns": ["x"] } }), json!({ "error": "done" })]);
    let refused = frames(&server, "SELECT V FROM NOWHERE EMIT CHANGES;");
    assert!(refused.len() == 1 && refused[0]["error"].as_str().unwrap().contains("NOWHERE"), "{refused:?}");
}

#[test]
fn rows_are_encoded_as_protobuf_on_request() {
    const FORM: &str = "application/vnd.ksql.v1+protobuf";
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let other = cluster.server("other");
    one.execute(
        "CREATE STREAM S (ID STRING KEY, V INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=2);
         CREATE TABLE T AS SELECT ID, SUM(V) AS TOTAL FROM S GROUP BY ID;",
    );
    one.execute("INSERT INTO S VALUES ('a', 1);");
    let body = json!({ "sql": "SELECT * FROM T;" });
    // Either server returns the row, wherever it is stored. The message has the fields 1: "a" and 2: 1.
    let row = json!({ "row": { "protobufBytes": "CgFhEAE=" } });
    for server in [&one, &other] {
        wait_until("the row is returned", || server.post_for("/query-stream", FORM, &body)[1] == row);
    }
    let answer = one.post_for("/query-stream", FORM, &body);
    let declared =
        "syntax = \"proto3\";\n\nmessage ConnectDefault1 {\n  string ID = 1;\n  int32 TOTAL = 2;\n}\n";
    assert_eq!(answer[0]["header"]["protoSchema"], declared);
}

#[test]
fn a_disconnect_closes_a_push_query_and_frees_its_slot() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("ksql.max.push.queries", "1")]);
    server.execute(STREAM);
    server.execute("INSERT INTO S VALUES (1, 'x');");
    let mut lines = server.lines("SELECT V FROM S EMIT CHANGES;");
    assert_eq!(lines.nth(1).as_deref(), Some("[\"x\"]"));
    let other = json!({ "ksql": "SELECT V FROM S EMIT CHANGES LIMIT 1;" });
    let (status, body) = server.post("/query", &other);
    assert!(status == 400 && body.contains("40003"), "{body}");
    drop(lines);
    wait_until("another push query can start", || server.post("/query", &other).0 == 200);
    wait_until("no query is running", || server.execute("SHOW QUERIES;")[0]["queries"] == json!([]));
}

#[test]
fn a_truncated_result_ends_with_an_error() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(STREAM);
    server.execute("CREATE TABLE T AS SELECT ID, COUNT(*) AS N FROM S GROUP BY ID;");
    server.execute(&(0..30).map(|id| format!("INSERT INTO S VALUES ({id}, 'x');")).collect::<String>());
    wait_until("all rows are there", || server.rows("SELECT * FROM T;").len() == 30);
    // The rows exceed the socket buffers.
    let mut lines = server.lines("SELECT ID, RPAD('x', 1000000, 'x') AS PADDED FROM T;");
    let head: Json = serde_json::from_str(&lines.next().unwrap()).unwrap();
    assert_eq!(server.post("/close-query", &json!({ "queryId": head["queryId"] })).0, 200);
    let last = lines.last().unwrap();
    assert!(last.contains("closed before its last row"), "{} bytes", last.len());
}

#[test]
fn an_idle_connection_is_closed() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("ksql.idle.connection.timeout.seconds", "1")]);
    let mut connection = TcpStream::connect(server.address()).unwrap();
    connection.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    assert_eq!(connection.read(&mut [0]).unwrap(), 0);
}

#[test]
fn a_server_reports_its_cluster_ids_and_its_peers() {
    let cluster = Cluster::start();
    let one = cluster.server("one");
    let other = cluster.server("other");
    let id = one.get("/v1/metadata/id");
    assert_eq!(id["scope"]["clusters"]["ksql-cluster"], "default_");
    assert_eq!(one.get("/v1/metadata")["clusterId"], id);
    one.execute(&STREAM.replace("PARTITIONS=1", "PARTITIONS=2"));
    one.execute("CREATE TABLE T AS SELECT ID, COUNT(*) AS N FROM S GROUP BY ID;");
    let both = [&one, &other].map(|server| server.address().to_string());
    wait_until("both servers are alive", || {
        let hosts = one.get("/clusterStatus")["clusterStatus"].clone();
        both.iter().all(|host| hosts[host]["hostAlive"] == true)
    });
}

#[test]
fn a_server_reports_its_health_and_command_statuses() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(STREAM);
    for path in ["/", "/info"] {
        assert_eq!(server.get(path)["KsqlServerInfo"]["serverStatus"], "RUNNING", "{path}");
    }
    assert_eq!(server.get("/healthcheck")["details"]["kafka"]["isHealthy"], true);
    assert_eq!(server.get("/status")["commandStatuses"], json!({ "stream/S/create": "SUCCESS" }));
    let created = server.execute("CREATE STREAM COPY AS SELECT * FROM S;");
    let status = json!({ "status": "SUCCESS", "message": "Created query with ID CSAS_COPY_1", "queryId": "CSAS_COPY_1" });
    assert_eq!(created[0]["commandStatus"], status);
    assert_eq!(server.get("/status/stream/COPY/create"), status);
    assert_eq!(server.get("/is_valid_property/auto.offset.reset"), json!(true));
    assert_eq!(server.get("/is_valid_property/auto.ofset.reset")["error_code"], 40_000);
    assert_eq!(server.get("/chc/ready"), json!({}));
    assert_eq!(server.get("/nowhere")["error_code"], 40_400);
}

#[test]
fn a_terminated_service_starts_empty() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(STREAM);
    server.execute("CREATE STREAM KEPT AS SELECT * FROM S; CREATE STREAM GONE AS SELECT * FROM S;");
    let patterns = json!({ "deleteTopicList": ["GO.*", "s", "KEP", "EPT"] });
    let (status, body) = server.post("/ksql/terminate", &patterns);
    assert_eq!(status, 200, "{body}");
    let found = server.execute("SHOW STREAMS; SHOW QUERIES; SHOW TOPICS;");
    assert_eq!((&found[0]["streams"], &found[1]["queries"]), (&json!([]), &json!([])));
    let topics = found[2]["topics"].as_array().unwrap().iter();
    let mut names: Vec<&str> = topics.filter_map(|topic| topic["name"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(
        names,
        ["KEPT", "default_ksql_processing_log", "s"],
        "only sink topics are deleted, and only if a pattern matches the whole name"
    );
    server.execute(STREAM);
}

#[test]
fn a_headless_server_rejects_statements_and_resumes_after_a_restart() {
    let cluster = Cluster::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let totals = "CREATE STREAM TOTALS (ID INT KEY, N BIGINT) WITH (KAFKA_TOPIC='totals', VALUE_FORMAT='JSON', PARTITIONS=1);";
    let query = "CREATE TABLE T WITH (KAFKA_TOPIC='totals') AS SELECT ID, COUNT(*) AS N FROM S GROUP BY ID;";
    std::fs::write(file.path(), format!("{STREAM}\n{query}")).unwrap();
    let path = file.path().display().to_string();
    let watching = cluster.server_with("watching", &[("ksql.service.id", "watching")]);
    watching.execute(&format!("{STREAM} {totals}"));
    // With `latest`, a query that restarted from scratch would miss the earlier record.
    let config = [("ksql.queries.file", path.as_str()), ("ksql.streams.auto.offset.reset", "latest")];
    for count in 1..=3 {
        let server = cluster.server_with("a", &config);
        assert_eq!(server.post("/ksql", &json!({ "ksql": "SHOW STREAMS;" })).0, 404);
        assert_eq!(server.get("/healthcheck")["isHealthy"], true);
        if count == 1 {
            watching.execute("INSERT INTO S VALUES (7, 'x');");
        }
        wait_until("the count has increased", || {
            watching.rows("SELECT * FROM TOTALS;").last() == Some(&json!([7, count]))
        });
        server.stop();
        watching.execute("INSERT INTO S VALUES (7, 'x');");
        if count == 2 {
            cluster.broker.expire_groups();
        }
    }
}

#[test]
fn a_queries_file_with_unsupported_statements_a_rebuild_or_no_query_is_rejected() {
    const TABLE: &str = "CREATE TABLE T AS SELECT ID, COUNT(*) AS N FROM S GROUP BY ID;";
    let cluster = Cluster::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().display().to_string();
    let replace = TABLE.replace("CREATE", "CREATE OR REPLACE").replace("COUNT(*)", "MAX(V) AS W, COUNT(*)");
    for (statements, expected) in [
        (format!("{TABLE} DROP TABLE T;"), "Unsupported statement"),
        (String::new(), "does not contain any persistent queries"),
        (format!("{TABLE} SET 'tidemill.replace.rebuild' = 'true'; {replace}"), "does not support rebuilds"),
    ] {
        std::fs::write(file.path(), format!("{STREAM} {statements}")).unwrap();
        let reason = cluster.refusal(&[("ksql.queries.file", &path)]);
        assert!(reason.contains(expected), "{statements}: {reason}");
    }
}
