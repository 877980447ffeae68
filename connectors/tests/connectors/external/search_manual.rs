//! The Elasticsearch examples in `docs/connectors` work as written. Only the server address is replaced.

use serde_json::json;

use super::search_server::SearchServer;
use super::search_sink::wait_for_documents;
use crate::manual::{Page, parse};
use crate::topics::consume;
use crate::worker::Connect;

impl Page {
    fn with_elasticsearch(self) -> Self {
        assert!(self.0.contains("9200"));
        let url = SearchServer::shared().url();
        let (host, port) = url.trim_start_matches("http://").split_once(':').unwrap();
        Self(self.0.replace("9200", port).replace("127.0.0.1", host))
    }
}

#[test]
fn elasticsearch_sink_example_indexes_and_deletes_documents() {
    let connect = Connect::start();
    let page = Page::read("elasticsearch-sink").with_elasticsearch();
    let records: Vec<(&str, &str)> =
        page.inputs()[0].lines().map(|line| line.split_once('|').unwrap()).collect();
    connect.send("products", &records);
    page.apply(&connect);
    let pen = json!({ "name": "pen", "price": 1.5 });
    wait_for_documents(&connect, "products", &json!({ "p1": pen, "p2": { "name": "ink", "price": 4.25 } }));
    connect.send("products", &[("p2", "")]);
    wait_for_documents(&connect, "products", &json!({ "p1": pen }));
}

#[test]
fn elasticsearch_source_example_emits_the_documented_record() {
    let connect = Connect::start();
    let page = Page::read("elasticsearch-source").with_elasticsearch();
    SearchServer::shared().ask("PUT", "/tickets/_doc/t1?refresh=true", &parse(page.inputs()[0]));
    page.apply(&connect);
    let records = consume(&connect, "es_tickets", 1);
    assert_eq!(parse(&records[0].value), parse(page.passages("```text\n", "```")[0]));
}
