//! Tests parsing of Kafka Streams properties and the derived client configurations.

use tidemill_client::{AutoOffsetReset, IsolationLevel, SendError};

use super::*;

fn properties(entries: &[(&str, &str)]) -> Properties {
    entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn streams_keys_are_parsed_and_client_keys_are_passed_through() {
    let given = [
        ("application.id", "flights"),
        ("bootstrap.servers", "localhost:9092"),
        ("num.stream.threads", "2"),
        ("commit.interval.ms", "100"),
        ("consumer.max.poll.records", "7"),
        ("linger.ms", "1"),
    ];
    let config = StreamsConfig::from_properties(&properties(&given)).unwrap();
    assert_eq!((config.threads, config.commit_interval), (2, Duration::from_millis(100)));
    assert_eq!(config.group_consumer("p", 0).unwrap().max_poll_records, 7);
    assert_eq!(config.producer("p", 0).unwrap().linger, Duration::from_millis(1));
}

#[test]
fn exactly_once_enables_transactions_and_shortens_the_default_commit_interval() {
    let mut given = properties(&[
        ("application.id", "a"),
        ("bootstrap.servers", "localhost:9092"),
        ("processing.guarantee", "exactly_once_v2"),
    ]);
    let config = StreamsConfig::from_properties(&given).unwrap();
    assert_eq!(config.commit_interval, Duration::from_millis(100));
    assert_eq!(config.producer("p", 1).unwrap().transactional_id.as_deref(), Some("a-p-2"));
    assert_eq!(config.group_consumer("p", 0).unwrap().isolation_level, IsolationLevel::ReadCommitted);
    given.insert("commit.interval.ms".to_owned(), "7".to_owned());
    let config = StreamsConfig::from_properties(&given).unwrap();
    assert_eq!(config.commit_interval, Duration::from_millis(7));
}

#[test]
fn transaction_timeout_exceeds_commit_interval() {
    let exactly_once = [
        ("application.id", "a"),
        ("bootstrap.servers", "localhost:9092"),
        ("processing.guarantee", "exactly_once_v2"),
    ];
    let timeout = |given: &[(&str, &str)]| {
        let given = properties(&[exactly_once.as_slice(), given].concat());
        let producer = StreamsConfig::from_properties(&given).unwrap().producer("p", 0);
        producer.map(|producer| producer.transaction_timeout.as_millis())
    };
    assert_eq!(timeout(&[]), Ok(10_100));
    assert_eq!(timeout(&[("commit.interval.ms", "30000")]), Ok(40_000));
    assert_eq!(timeout(&[("tidemill.commit.interval.behind.ms", "20000")]), Ok(30_000));
    let given = [("commit.interval.ms", "30000"), ("producer.transaction.timeout.ms", "30000")];
    let refused = timeout(&given).unwrap_err().to_string();
    assert_eq!(refused, "transaction.timeout.ms=30000: expected more than the 30000 ms between two commits");
}

#[test]
fn exception_handlers_accept_kafka_streams_class_names() {
    let package = "org.apache.kafka.streams.errors";
    let response = |name: &str| {
        let name = format!("{package}.{name}ProcessingExceptionHandler");
        let given =
            [("application.id", "a"), (PROCESSING_HANDLER, name.as_str()), (DEAD_LETTER_TOPIC, "dead")];
        let config = StreamsConfig::from_properties(&properties(&given)).unwrap();
        config.processing_exceptions.response_to(&SendError::Closed)
    };
    assert_eq!(response("LogAndFail"), RecordFailureResponse::Fail);
    let dead_letter_topic = Some("dead".to_owned());
    assert_eq!(response("LogAndContinue"), RecordFailureResponse::Continue { dead_letter_topic });
}

#[test]
fn zero_cache_size_emits_every_update() {
    let given = properties(&[("application.id", "a"), ("statestore.cache.max.bytes", "0")]);
    assert_eq!(StreamsConfig::from_properties(&given).unwrap().emission, Emission::EveryUpdate);
}

#[test]
fn the_cache_is_a_part_of_the_memory_for_state() {
    let divided = |given: &[(&str, &str)]| {
        let given = [&[("application.id", "a")], given].concat();
        let config = StreamsConfig::from_properties(&properties(&given)).unwrap();
        [config.overlay_limit_bytes(), config.database_bytes()].map(|bytes| bytes / MIB)
    };
    assert_eq!(divided(&[]), [128, 160]);
    assert_eq!(divided(&[("statestore.cache.max.bytes", "536870912")]), [512, 512]);
    assert_eq!(divided(&[(STATE_MEMORY, "134217728")]), [48, 48]);
    assert_eq!(
        divided(&[(STATE_MEMORY, "268435456"), ("statestore.cache.max.bytes", "33554432")]),
        [32, 160]
    );
    assert_eq!(divided(&[(STATE_MEMORY, "67108864"), ("statestore.cache.max.bytes", "0")]), [24, 24]);
}

#[test]
fn a_wrong_value_names_its_key() {
    for (key, value) in [
        ("num.stream.threads", "0"),
        ("poll.ms", "soon"),
        ("tidemill.emission", "never"),
        ("processing.guarantee", "twice"),
        ("main.consumer.security.protocol", "SASL_TLS"),
        ("default.timestamp.extractor", "WallclockTimestampExtractor"),
        ("processing.exception.handler", "LogAndContinueExceptionHandler"),
    ] {
        let given = properties(&[("application.id", "a"), (key, value)]);
        let message = StreamsConfig::from_properties(&given).unwrap_err().to_string();
        assert!(message.contains(key) && message.contains(value), "{message}");
    }
    assert!(StreamsConfig::from_properties(&Properties::new()).is_err());
}

#[test]
fn prefixes_and_deprecated_names_take_effect() {
    let config = StreamsConfig::from_properties(&properties(&[
        ("application.id", "a"),
        ("bootstrap.servers", "localhost:9092"),
        ("processing.guarantee", "exactly_once "),
        (
            "default.deserialization.exception.handler",
            "org.apache.kafka.streams.errors.LogAndContinueExceptionHandler",
        ),
        ("cache.max.bytes.buffering", "0"),
        ("group.instance.id", "pod-0"),
        ("main.consumer.auto.offset.reset", "latest"),
        ("max.poll.records", "1"),
        ("consumer.max.poll.records", "2"),
        ("restore.consumer.max.poll.records", "3"),
        ("global.consumer.max.poll.records", "4"),
    ]))
    .unwrap();
    assert!(config.is_exactly_once() && config.emission == Emission::EveryUpdate);
    assert_ne!(config.deserialization_exceptions, DeserializationExceptionHandler::LogAndFail);
    let main = config.group_consumer("p", 0).unwrap();
    assert_eq!(
        (main.group_instance_id.as_deref(), main.auto_offset_reset),
        (Some("pod-0-1"), AutoOffsetReset::Latest)
    );
    let consumers = [main, config.restore_consumer().unwrap(), config.global_consumer().unwrap()];
    assert!(consumers.iter().all(|consumer| consumer.warnings.is_empty()));
    assert_eq!(consumers.map(|consumer| consumer.max_poll_records), [2, 3, 4]);
    assert_eq!(config.warnings(), Ok(Vec::new()));
}

#[test]
fn keys_without_effect_are_reported_and_do_not_reach_the_clients() {
    let mut config = StreamsConfig::new("a", "localhost:9092");
    let given =
        [("producer.transactional.id", "t"), ("processing.guarante", "x"), ("num.stream.threads", "2")];
    config.client_properties.extend(properties(&given));
    let warnings = config.warnings().unwrap().join("\n");
    for expected in
        ["transactional.id has no effect", "did you mean processing.guarantee?", "threads has no effect"]
    {
        assert!(warnings.contains(expected), "{warnings}");
    }
    assert_eq!(config.producer("p", 0).unwrap().transactional_id, None);
}

#[test]
fn the_declared_defaults_equal_those_of_new() {
    let read =
        StreamsConfig::from_properties(&properties(&[("application.id", "a"), ("bootstrap.servers", "b:1")]));
    assert_eq!(format!("{:?}", read.unwrap()), format!("{:?}", StreamsConfig::new("a", "b:1")));
}

#[test]
fn configured_waits_replace_the_low_latency_defaults() {
    let required = [("application.id", "a"), ("bootstrap.servers", "localhost:9092")];
    let config = StreamsConfig::from_properties(&properties(&required)).unwrap();
    assert_eq!(config.restore_consumer().unwrap().fetch_max_wait, Duration::from_millis(100));
    assert!(config.sends_when_drained());
    let waits = [("restore.consumer.fetch.max.wait.ms", "700"), ("producer.linger.ms", "100")];
    let config = StreamsConfig::from_properties(&properties(&[required, waits].concat())).unwrap();
    assert_eq!(config.restore_consumer().unwrap().fetch_max_wait, Duration::from_millis(700));
    assert!(!config.sends_when_drained());
}

#[test]
fn fetch_limits_default_to_4_mib_and_are_configurable() {
    let limits = |key: &str, value: &str| {
        let mut config = StreamsConfig::new("counting", "localhost:9092");
        config.client_properties.insert(key.to_owned(), value.to_owned());
        let consumer = config.group_consumer("p", 0).unwrap();
        [u64::from(consumer.fetch_max_bytes), consumer.fetch_buffer_bytes]
    };
    assert_eq!(limits("linger.ms", "1"), [4 << 20; 2]);
    assert_eq!(limits("max.partition.fetch.bytes", "9000000"), [9_000_000; 2]);
    assert_eq!(limits("main.consumer.fetch.max.bytes", "1000"), [1_000; 2]);
    assert_eq!(limits("consumer.tidemill.fetch.buffer.bytes", "1000"), [4 << 20, 1_000]);
}
