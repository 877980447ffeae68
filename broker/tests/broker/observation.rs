//! Tests of the HTTP metrics and health endpoints.

use tidemill_protocol::messages::fetch::FetchRequest;
use tidemill_testkit::{HttpClient, TestBroker, fetch_request};

use crate::batches::{batch, records};

#[test]
fn metrics_count_produce_and_fetch_traffic() {
    let broker = TestBroker::with(&[("http.listener", "127.0.0.1:0")]);
    let mut wire = broker.connect();
    wire.create_topic("orders", 1, &[]);
    wire.produce("orders", batch(&["a", "b", "c"]), -1);
    assert_eq!(records(&wire.fetch("orders", 0, 0)).len(), 3);
    let http = HttpClient::new(broker.embedded().http_address().unwrap());
    let metrics = http.get("/metrics").body;
    assert!(
        metrics.contains("kafka_server_brokertopicmetrics_messagesin_total{topic=\"orders\"} 3"),
        "{metrics}"
    );
    assert!(
        metrics.contains("kafka_server_brokertopicmetrics_bytesout_total{topic=\"orders\"}"),
        "{metrics}"
    );
    assert!(metrics.contains("kafka_server_socket_server_metrics_connection_count 1"), "{metrics}");
    assert!(metrics.contains("kafka_server_fetchsessioncache_numincrementalfetchsessions 0"), "{metrics}");
    let full = FetchRequest { session_epoch: 0, ..fetch_request("orders", 0, 0) };
    assert!(wire.call(&full, 12).session_id != 0);
    let metrics = http.get("/metrics").body;
    assert!(metrics.contains("kafka_server_fetchsessioncache_numincrementalfetchsessions 1"), "{metrics}");
    assert!(
        metrics.contains("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached 1"),
        "{metrics}"
    );
    assert_eq!(http.get("/health/live").status, 200);
    assert_eq!(http.get("/health/ready").status, 200);
}

#[test]
fn credentials_protect_the_metrics_and_the_details_of_checks() {
    let broker = TestBroker::with(&[
        ("http.listener", "127.0.0.1:0"),
        ("http.basic.auth.user.info", "scraper:secret"),
    ]);
    let anonymous = HttpClient::new(broker.embedded().http_address().unwrap());
    let wrong = anonymous.with_header("Authorization", "Basic c2NyYXBlcjp3cm9uZw==");
    let scraper = anonymous.with_header("Authorization", "Basic c2NyYXBlcjpzZWNyZXQ=");
    assert_eq!([&anonymous, &wrong, &scraper].map(|http| http.get("/metrics").status), [401, 401, 200]);
    assert_eq!([&anonymous, &wrong, &scraper].map(|http| http.get("/health/live").status), [200, 401, 200]);
    assert!(anonymous.get("/health/ready").body.contains("the details need"));
    assert_eq!(scraper.get("/health/live").body, "live\n");
}

#[test]
fn credentials_without_a_password_are_rejected() {
    let properties = tidemill_testkit::properties(&[("http.basic.auth.user.info", "secret")]);
    let error = tidemill_broker::BrokerConfig::from_properties(properties).unwrap_err().to_string();
    assert!(error.contains("user:password") && !error.contains("secret"), "{error}");
}
