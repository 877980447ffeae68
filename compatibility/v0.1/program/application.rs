//! An exactly-once Streams application on a broker, with interactive queries and a restart.

use std::net::SocketAddr;
use std::path::Path;

use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_streams::serde::{i64, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, Produced, QueryServer, StreamsBuilder,
    StreamsConfig,
};

use super::{TIMEOUT, create_topics, eventually, properties};

/// Counts words in the store `counts`; calls `while_running` with the address of a query server that has the key `tide`.
pub fn word_count(bootstrap: &str, state_dir: &Path, while_running: impl Fn(SocketAddr)) {
    create_topics(bootstrap, &["lines", "word-counts"], 1);
    let builder = StreamsBuilder::new();
    builder
        .stream("lines", Consumed::with(string(), string()))
        .flat_map_values(|line: String| line.split(' ').map(str::to_owned).collect::<Vec<_>>())
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("words"))
        .count(Materialized::named("counts").value_serde(i64()))
        .to_stream()
        .to("word-counts", Produced::inherited());
    let topology = builder.build().unwrap();
    let config = StreamsConfig::from_properties(&properties(&[
        ("application.id", "word-count"),
        ("bootstrap.servers", bootstrap),
        ("state.dir", state_dir.to_str().unwrap()),
        ("processing.guarantee", "exactly_once_v2"),
    ]));
    let config = config.unwrap();
    let producer = Producer::connect(ProducerConfig::new(bootstrap)).unwrap().blocking();
    for (line, expected) in [("tide mill tide", [2, 1]), ("mill tide", [3, 2])] {
        producer.send(ProducerRecord::new("lines").key("book").value(line)).unwrap().wait().unwrap();
        let application = Application::start(&topology, &config).unwrap();
        assert_eq!(application.wait_until_running(TIMEOUT), ApplicationState::Running);
        let count = |word: &str| {
            let counts = application.key_value_store::<String, i64>("counts").ok()?;
            Some(counts.get(&word.to_owned()).ok()??.value)
        };
        eventually(expected.map(Some), || ["tide", "mill"].map(count));
        let server = QueryServer::start(&application, "127.0.0.1:0").unwrap();
        while_running(server.address());
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    }
}
