//! The new public items of `tidemill_connectors`, one on each line. Compiled, never called.

use std::fmt::Debug;
use tidemill_connect_api::Connector;
use tidemill_connectors::{
    Datagen, FileSink, FileSource, PostgresSink, PostgresSource, SearchSink, SearchSource,
};

fn datagen_traits() where Datagen: Send + Sync + Debug + Clone + Copy + Connector {}
fn search_sink_traits() where SearchSink: Send + Sync + Clone + Copy + Connector {}
fn search_source_traits() where SearchSource: Send + Sync + Debug + Clone + Copy + Default + Connector {}
fn file_sink_traits() where FileSink: Send + Sync + Debug + Clone + Connector {}
fn file_source_traits() where FileSource: Send + Sync + Debug + Clone + Connector {}
fn postgres_sink_with_confluent_keys() { let _: PostgresSink = <PostgresSink>::with_confluent_keys(); }
fn postgres_sink_with_debezium_keys() { let _: PostgresSink = <PostgresSink>::with_debezium_keys(); }
fn postgres_sink_traits() where PostgresSink: Send + Sync + Debug + Clone + Copy + Connector {}
fn postgres_source_traits() where PostgresSource: Send + Sync + Debug + Clone + Copy + Connector {}
