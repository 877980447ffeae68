//! The examples in `docs/connectors` work as written. Only the server addresses are replaced.
//!
//! `external::search_manual` tests the pages of the Elasticsearch connectors.

use serde_json::{Value as Json, json};

use crate::postgres_server::PostgresServer;
use crate::postgres_sink::wait_for_rows;
use crate::topics::consume;
use crate::worker::Connect;

/// The text of a page in `docs/connectors`.
pub(crate) struct Page(pub(crate) String);

impl Page {
    pub(crate) fn read(name: &str) -> Self {
        let path = format!("{}/../docs/connectors/{name}.md", env!("CARGO_MANIFEST_DIR"));
        Self(std::fs::read_to_string(path).unwrap())
    }

    fn with_postgres(self, server: &PostgresServer) -> Self {
        assert!(self.0.contains("5432"));
        Self(self.0.replace("5432", &server.port().to_string()))
    }

    /// Returns each passage between `start` and the next `end`.
    pub(crate) fn passages(&self, start: &str, end: &str) -> Vec<&str> {
        self.0.split(start).skip(1).map(|rest| rest.split_once(end).unwrap().0).collect()
    }

    /// Returns the shell here-documents, which hold the example's input.
    pub(crate) fn inputs(&self) -> Vec<&str> {
        self.passages("<<'EOF'\n", "EOF\n")
    }

    /// Validates and creates the connector of every JSON block.
    pub(crate) fn apply(&self, connect: &Connect) {
        let blocks = self.passages("```json\n", "```");
        assert!(!blocks.is_empty(), "the page has no connector");
        // Other blocks are schemas or records.
        for connector in blocks.into_iter().map(parse).filter(|block| block.get("type").is_none()) {
            let mut config = connector["config"].clone();
            config["name"] = connector["name"].clone();
            let class = config["connector.class"].as_str().unwrap();
            let path = format!("/connector-plugins/{class}/config/validate");
            let (status, report) = connect.send_config("PUT", &path, &config);
            assert_eq!(status, 200, "{report}");
            assert_eq!(report["error_count"], 0, "{report}");
            let (status, body) = connect.send_config("POST", "/connectors", &connector);
            assert_eq!(status, 201, "{body}");
        }
    }
}

pub(crate) fn parse(text: &str) -> Json {
    serde_json::from_str(text).unwrap()
}

/// Runs the Postgres source example and waits for its snapshot.
fn capture_customers(connect: &Connect, server: &PostgresServer) {
    let page = Page::read("postgres-source").with_postgres(server);
    server.query(page.inputs()[0]);
    server.demand_passwords("cdc");
    page.apply(connect);
    consume(connect, "shop.public.customers", 2);
}

#[test]
fn postgres_source_example_emits_snapshot_and_update() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    capture_customers(&connect, &server);
    server.query("UPDATE customers SET name = 'Acme GmbH' WHERE id = 1");
    let events: Vec<Json> = consume(&connect, "shop.public.customers", 3)
        .iter()
        .map(|record| parse(&record.value))
        .map(|event| json!([event["payload"]["op"], event["payload"]["after"]["name"]]))
        .collect();
    assert_eq!(events, [json!(["r", "Acme"]), json!(["r", "Globex"]), json!(["u", "Acme GmbH"])]);
}

#[test]
fn postgres_sink_examples_write_json_records_and_change_events() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    capture_customers(&connect, &server);
    let page = Page::read("postgres-sink").with_postgres(&server);
    let inputs = page.inputs();
    server.query(inputs[0]);
    let records: Vec<(&str, &str)> = inputs[1].lines().map(|line| ("", line)).collect();
    connect.send("payments", &records);
    page.apply(&connect);
    wait_for_rows(&connect, &server, "SELECT id, amount FROM payments ORDER BY id", "1|10.50\n2|19.99");
    let copy = "SELECT id, name FROM customers_copy ORDER BY id";
    wait_for_rows(&connect, &server, copy, "1|Acme\n2|Globex");
    server.query("UPDATE customers SET name = 'Acme GmbH' WHERE id = 1; DELETE FROM customers WHERE id = 2");
    wait_for_rows(&connect, &server, copy, "1|Acme GmbH");
}

#[test]
fn file_example_copies_lines() {
    let connect = Connect::start();
    let page = Page::read("file");
    let lines = page.inputs()[0];
    std::fs::write(connect.dir.path().join("in.txt"), lines).unwrap();
    page.apply(&connect);
    connect.wait_for_text("out.txt", lines);
}

#[test]
fn datagen_example_generates_users_keyed_by_id() {
    let connect = Connect::start();
    Page::read("datagen").apply(&connect);
    for record in consume(&connect, "users", 3) {
        assert!(record.key.starts_with("User_"), "{record:?}");
        assert_eq!(parse(&record.value)["userid"], record.key);
    }
}
