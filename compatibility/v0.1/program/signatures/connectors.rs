//! The public items of `tidemill_connectors`, one on each line. Compiled, never called.

use std::fmt::Debug;
use std::path::Path;
use std::path::PathBuf;
use std::sync::Arc;
use tidemill_connect_api::Connector;
use tidemill_connectors::{
    Datagen, FileSink, FileSource, PostgresSink, PostgresSource, SearchSink, SearchSource, all,
};

fn datagen_traits() where Datagen: Debug + Clone + Copy {}
fn datagen_literal() -> Datagen { Datagen }
fn file_sink_traits() where FileSink: Debug + Clone {}
fn file_sink_new(folder: impl Into<PathBuf>) { let _: FileSink = <FileSink>::new(folder); }
fn file_source_traits() where FileSource: Debug + Clone {}
fn file_source_new(folder: impl Into<PathBuf>) { let _: FileSource = <FileSource>::new(folder); }
fn call_all(files: Option<&Path>) { let _: Vec<Arc<dyn Connector>> = all(files); }
fn postgres_sink_traits() where PostgresSink: Debug + Clone + Copy {}
const fn postgres_sink_with_confluent_keys() { std::mem::forget::<PostgresSink>(<PostgresSink>::with_confluent_keys()); }
const fn postgres_sink_with_debezium_keys() { std::mem::forget::<PostgresSink>(<PostgresSink>::with_debezium_keys()); }
fn postgres_source_traits() where PostgresSource: Debug + Clone + Copy {}
fn postgres_source_literal() -> PostgresSource { PostgresSource }
fn search_sink_traits() where SearchSink: Clone + Copy {}
fn search_sink_elasticsearch() { let _: SearchSink = <SearchSink>::elasticsearch(); }
fn search_sink_opensearch() { let _: SearchSink = <SearchSink>::opensearch(); }
fn search_source_traits() where SearchSource: Debug + Clone + Copy + Default {}
fn search_source_literal() -> SearchSource { SearchSource }
