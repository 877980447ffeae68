//! Security behaviour that only the Rust API shows. `tests/system/kafka/security` covers the mechanisms against Apache Kafka.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tidemill_client::{
    Admin, AdminConfig, Consumer, ConsumerConfig, ErrorCode, OAuthToken, PollError, Producer, ProducerConfig,
    ProducerRecord, Properties, Recoverable, Recovery, SharedConnections, register_token_callback,
};

/// The test broker has no SASL listener, so it rejects every client of these tests.
fn properties(password: &str, more: &[(&str, &str)]) -> Properties {
    let bootstrap = crate::cluster::bootstrap();
    let pairs = [
        ("bootstrap.servers", &*bootstrap),
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.username", "user"),
        ("sasl.password", password),
    ];
    pairs.iter().chain(more).map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn a_rejected_client_fails_without_retrying() {
    let producer =
        Producer::connect(ProducerConfig::from_properties(&properties("a", &[])).unwrap()).unwrap();
    let error = producer.blocking().send(ProducerRecord::new("topic").value("v")).map(drop).unwrap_err();
    assert!(error.to_string().contains("does not use SASL"), "{error}");
    assert_eq!(error.recovery(), Recovery::Fatal);

    let config = ConsumerConfig::from_properties(&properties("a", &[("group.id", "rejected")])).unwrap();
    let consumer = Consumer::connect(config).unwrap().blocking();
    consumer.subscribe(&["topic"]).unwrap();
    let error = consumer.poll(Duration::from_secs(60)).map(drop).unwrap_err();
    assert!(matches!(error, PollError::Group { code: ErrorCode::SaslAuthenticationFailed, .. }), "{error}");
}

#[test]
fn connections_are_not_shared_across_credentials() {
    let shared = SharedConnections::default();
    let mut anonymous = AdminConfig::new(&crate::cluster::bootstrap());
    anonymous.connection.share(Some(shared.clone()));
    let anonymous = Admin::connect(anonymous).unwrap().blocking();
    anonymous.describe_cluster().unwrap();

    let secured = |password: &str| {
        let mut config = AdminConfig::from_properties(&properties(password, &[])).unwrap();
        config.connection.share(Some(shared.clone()));
        config
    };
    assert_eq!(secured("a").connection, secured("a").connection);
    assert_ne!(secured("a").connection, secured("b").connection);
    let error = Admin::connect(secured("a")).unwrap().blocking().describe_cluster().unwrap_err();
    assert_eq!(error.recovery(), Recovery::Fatal, "{error}");
}

#[test]
fn discarding_the_credentials_is_an_error_and_debug_hides_them() {
    let mut config = AdminConfig::from_properties(&properties("canary", &[])).unwrap();
    assert!(!format!("{config:?}").contains("canary"));
    config.connection.shared = Some(SharedConnections::default());
    assert!(Admin::connect(config).unwrap_err().to_string().contains("needs security.protocol"));
}

#[test]
fn a_registered_callback_supplies_the_tokens() {
    let oauth =
        [("sasl.mechanism", "OAUTHBEARER"), ("sasl.login.callback.handler.class", "com.example.Cloud")];
    let error = AdminConfig::from_properties(&properties("a", &oauth)).unwrap_err();
    assert!(error.to_string().contains("register_token_callback"), "{error}");

    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    register_token_callback("com.example.Cloud", move || match counted.fetch_add(1, Ordering::Relaxed) {
        0 => Err("the signer is not ready".into()),
        _ => Ok(OAuthToken::new("token", Duration::from_secs(600))),
    });
    let admin =
        Admin::connect(AdminConfig::from_properties(&properties("a", &oauth)).unwrap()).unwrap().blocking();
    for _ in 0..2 {
        assert_eq!(admin.describe_cluster().unwrap_err().recovery(), Recovery::Fatal);
    }
    assert_eq!(calls.load(Ordering::Relaxed), 2, "the failure is retried, and the token is cached");
}
