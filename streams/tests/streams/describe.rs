//! Tests topology descriptions, Mermaid flowcharts and build errors.

use std::time::Duration;

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Consumed, Grouped, Materialized, Produced, StreamsBuilder, TimeWindows, TopologyError,
};

#[test]
fn a_windowed_count_by_a_new_key_is_two_sub_topologies() {
    let builder = StreamsBuilder::new();
    let words = builder.stream("words", Consumed::with(nullable(string()), string()));
    words.filter(|_, word| word.is_empty()).to("empty-words", Produced::inherited());
    words
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .windowed_by(TimeWindows::of_size(Duration::from_secs(60)))
        .count(Materialized::named("counts"))
        .to_stream()
        .to("word-counts", Produced::inherited());
    insta::assert_snapshot!(builder.build().unwrap().describe(), @r"
    Topologies:
       Sub-topology: 0
        Source: KSTREAM-SOURCE-0000000000 (topics: [words])
          --> by-word, KSTREAM-FILTER-0000000001
        Processor: by-word (stores: [])
          --> by-word-repartition-filter
          <-- KSTREAM-SOURCE-0000000000
        Processor: KSTREAM-FILTER-0000000001 (stores: [])
          --> KSTREAM-SINK-0000000002
          <-- KSTREAM-SOURCE-0000000000
        Processor: by-word-repartition-filter (stores: [])
          --> by-word-repartition-sink
          <-- by-word
        Sink: KSTREAM-SINK-0000000002 (topic: empty-words)
          <-- KSTREAM-FILTER-0000000001
        Sink: by-word-repartition-sink (topic: by-word-repartition)
          <-- by-word-repartition-filter

      Sub-topology: 1
        Source: by-word-repartition-source (topics: [by-word-repartition])
          --> KSTREAM-AGGREGATE-0000000004
        Processor: KSTREAM-AGGREGATE-0000000004 (stores: [counts])
          --> KTABLE-TOSTREAM-0000000008
          <-- by-word-repartition-source
        Processor: KTABLE-TOSTREAM-0000000008 (stores: [])
          --> KSTREAM-SINK-0000000009
          <-- KSTREAM-AGGREGATE-0000000004
        Sink: KSTREAM-SINK-0000000009 (topic: word-counts)
          <-- KTABLE-TOSTREAM-0000000008
    ");
}

#[test]
fn repartition_nodes_of_an_unnamed_store_get_generated_names() {
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(string(), string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()))
        .count(Materialized::default());
    insta::assert_snapshot!(builder.build().unwrap().describe(), @r"
    Topologies:
       Sub-topology: 0
        Source: KSTREAM-SOURCE-0000000000 (topics: [words])
          --> KSTREAM-KEY-SELECT-0000000001
        Processor: KSTREAM-KEY-SELECT-0000000001 (stores: [])
          --> KSTREAM-FILTER-0000000005
          <-- KSTREAM-SOURCE-0000000000
        Processor: KSTREAM-FILTER-0000000005 (stores: [])
          --> KSTREAM-SINK-0000000004
          <-- KSTREAM-KEY-SELECT-0000000001
        Sink: KSTREAM-SINK-0000000004 (topic: KSTREAM-AGGREGATE-STATE-STORE-0000000002-repartition)
          <-- KSTREAM-FILTER-0000000005

      Sub-topology: 1
        Source: KSTREAM-SOURCE-0000000006 (topics: [KSTREAM-AGGREGATE-STATE-STORE-0000000002-repartition])
          --> KSTREAM-AGGREGATE-0000000003
        Processor: KSTREAM-AGGREGATE-0000000003 (stores: [KSTREAM-AGGREGATE-STATE-STORE-0000000002])
          --> none
          <-- KSTREAM-SOURCE-0000000006
    ");
}

#[test]
fn build_reports_topology_errors() {
    let built = |write: &dyn Fn(&StreamsBuilder)| {
        let builder = StreamsBuilder::new();
        write(&builder);
        builder.build().unwrap_err()
    };
    assert_eq!(built(&|_| {}), TopologyError::Empty);
    let twice = built(&|builder| {
        builder.stream("words", Consumed::with(string(), string())).to("one", Produced::inherited());
        builder.stream("words", Consumed::with(string(), i64())).to("two", Produced::inherited());
    });
    assert_eq!(twice, TopologyError::TopicReadTwice { topic: "words".to_owned() });
    let matched = built(&|builder| {
        builder.stream("words", Consumed::with(string(), string())).to("one", Produced::inherited());
        builder.stream_pattern("w.*", Consumed::with(string(), string())).to("two", Produced::inherited());
    });
    assert_eq!(matched, twice);
    let unread = built(&|builder| {
        builder.stream_pattern("w(", Consumed::with(string(), string())).to("one", Produced::inherited());
    });
    assert!(unread.to_string().starts_with("w( is not a valid regular expression: "), "{unread}");
    let no_serde = built(&|builder| {
        let words = builder.stream("words", Consumed::with(string(), string()));
        words.map_values(|word| word.len() as i64).to("lengths", Produced::inherited());
    });
    let message = no_serde.to_string();
    assert!(message.starts_with("node KSTREAM-SINK-0000000002 needs a serde for its values"), "{message}");
    assert!(message.contains("Produced::with"), "{message}");
    let same_store = built(&|builder| {
        let words = builder.stream("words", Consumed::with(string(), string()));
        let grouped = words.group_by_key(Grouped::inherited());
        grouped.count(Materialized::named("counts"));
        grouped.count(Materialized::named("counts"));
    });
    assert_eq!(same_store.to_string(), "two stores are named counts: rename one of them");
    let illegal = built(&|builder| {
        let words = builder.stream("words", Consumed::with(string(), string()));
        words.group_by_key(Grouped::inherited()).count(Materialized::named("all counts"));
    });
    assert_eq!(illegal, TopologyError::InvalidName { name: "all counts".to_owned() });
}

#[test]
fn a_flowchart_shows_topics_nodes_and_stores() {
    let builder = StreamsBuilder::new();
    let words = builder.stream("words", Consumed::with(string(), string()));
    words
        .group_by_key(Grouped::inherited())
        .count(Materialized::named("counts"))
        .to_stream()
        .to("counts", Produced::inherited());
    insta::assert_snapshot!(builder.build().unwrap().mermaid(), @r#"
    flowchart TD
      subgraph sub0["Sub-topology 0"]
        store0[("counts")]
        node0["KSTREAM-SOURCE-0000000000"]
        node1["KSTREAM-AGGREGATE-0000000001"]
        node2["KTABLE-TOSTREAM-0000000002"]
        node3["KSTREAM-SINK-0000000003"]
      end
      topic1(["counts"])
      topic0(["words"])
      topic0 --> node0
      node0 --> node1
      node1 --- store0
      node1 --> node2
      node2 --> node3
      node3 --> topic1
    "#);
}
