//! The new public items of `tidemill_streams`, one on each line. Compiled, never called.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::path::Path;
use std::str::FromStr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tidemill_client::ConfigError;
use tidemill_config::Catalog;
use tidemill_recovery::Recoverable;
use tidemill_registry_client::SchemaSerde;
use tidemill_streams::serde::{Double, Integer, Json, Long, RawBytes, Registered, Serde, SerdeError, Text};
use tidemill_streams::{
    Application, ApplicationState, Consumed, CustomChange, Data, DroppedRecord, KStream, Materialized,
    Optimization, ProcessError, ProcessorContext, Produced, QueryError, ReadOnlyKeyValueStore,
    ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore, RecordFailureHandler,
    RecordFailureResponse, SharedRuntime, StartError, StateError, StoreBuilder, StreamJoined, StreamsConfig,
    TaskError, TaskId, TestDriverError, TestDriverOptions, ThreadError, ThreadFailureHandler, TopicRecords,
    Topology, TopologyError,
};

fn json_clone<T>() { fn check<T, Checked: Clone>() {} check::<T, Json<T>>(); }
fn json_copy<T>() { fn check<T, Checked: Copy>() {} check::<T, Json<T>>(); }
fn json_debug<T>() { fn check<T, Checked: Debug>() {} check::<T, Json<T>>(); }
fn json_serde<T: serde::Serialize + serde::de::DeserializeOwned + 'static>() { fn check<T: serde::Serialize + serde::de::DeserializeOwned + 'static, Checked: Serde<T>>() {} check::<T, Json<T>>(); }
fn call_json<T>() { let _: Json<T> = tidemill_streams::serde::json::<T>(); }
fn double_literal(this: Double) { let _ = Double {  }; }
fn double_traits() where Double: Send + Sync + Debug + Clone + Copy + Default + Serde<f64> {}
fn integer_literal(this: Integer) { let _ = Integer {  }; }
fn integer_traits() where Integer: Send + Sync + Debug + Clone + Copy + Default + Serde<i32> {}
fn long_literal(this: Long) { let _ = Long {  }; }
fn long_traits() where Long: Send + Sync + Debug + Clone + Copy + Default + Serde<i64> {}
fn call_f64() { let _: Double = tidemill_streams::serde::f64(); }
fn call_i32() { let _: Integer = tidemill_streams::serde::i32(); }
fn call_i64() { let _: Long = tidemill_streams::serde::i64(); }
fn registered_debug<T: Debug>() { fn check<T: Debug, Checked: Debug>() {} check::<T, Registered<T>>(); }
fn registered_clone<T>() { fn check<T, Checked: Clone>() {} check::<T, Registered<T>>(); }
fn registered_serde<T: 'static>() { fn check<T: 'static, Checked: Serde<T>>() {} check::<T, Registered<T>>(); }
fn call_registered<T>(serde: SchemaSerde<T>, topic: &str) { let _: Registered<T> = tidemill_streams::serde::registered::<T>(serde, topic); }
fn raw_bytes_traits() where RawBytes: Send + Sync + Debug + Clone + Copy + Default + Serde<Bytes> {}
fn text_traits() where Text: Send + Sync + Debug + Clone + Copy + Default + Serde<String> {}
fn serde_error_unavailable(reason: impl ToString) { let _: SerdeError = <SerdeError>::unavailable(reason); }
fn serde_error_is_unavailable(this: &SerdeError) { let _: bool = <SerdeError>::is_unavailable(this); }
fn serde_error_traits() where SerdeError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn consumed_keyless<V: Data>(value: impl Serde<V>) { let _: Consumed<(), V> = <Consumed<(), V>>::keyless(value); }
fn kstream_to_dynamic<K: Data, V: Data, F>(this: &KStream<K, V>, chooser: F, produced: Produced<K, V>) where F: Fn(&K, &V) -> String + Send + Sync + 'static { let _: () = <KStream<K, V>>::to_dynamic::<F>(this, chooser, produced); }
fn materialized_logging_enabled<V: Data>(this: Materialized<V>, configs: &[(&str, &str)]) { let _: Materialized<V> = <Materialized<V>>::logging_enabled(this, configs); }
fn processor_context_is_caught_up<'a, 'b, K2: Data, V2: Data>(this: &ProcessorContext<'a, 'b, K2, V2>) { let _: bool = <ProcessorContext<'a, 'b, K2, V2>>::is_caught_up(this); }
fn store_builder_logging_enabled<K: Data, V: Data>(this: StoreBuilder<K, V>, configs: &[(&str, &str)]) { let _: StoreBuilder<K, V> = <StoreBuilder<K, V>>::logging_enabled(this, configs); }
fn stream_joined_logging_enabled<K: Data, V: Data, V2: Data>(this: StreamJoined<K, V, V2>, configs: &[(&str, &str)]) { let _: StreamJoined<K, V, V2> = <StreamJoined<K, V, V2>>::logging_enabled(this, configs); }
fn dropped_record_fields(this: DroppedRecord) { let _: Option<Arc<str>> = this.topic; let _: i32 = this.partition; let _: Option<i64> = this.offset; let _: bool = this.is_late; let _: String = this.reason; }
fn dropped_record_traits() where DroppedRecord: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn process_error_traits() where ProcessError: Send + Sync + Debug + Error + Display + From<StateError> {}
fn record_failure_handler_traits() where RecordFailureHandler: Send + Sync + Clone + Default + From<RecordFailureResponse> + Debug {}
fn task_error_traits() where TaskError: Send + Sync + Debug + Error + Display + Recoverable {}
fn query_error_traits() where QueryError: Send + Sync + Debug + Error + Display + From<StateError> + Recoverable {}
fn thread_stack_bytes_constant() { let _: &usize = &tidemill_streams::THREAD_STACK_BYTES; }
fn application_standby_lags(this: &Application, store: &str) { let _: BTreeMap<i32, i64> = <Application>::standby_lags(this, store); }
async fn application_stopped(this: &Application) { let _: ApplicationState = <Application>::stopped(this).await; }
async fn application_close_async(this: &Application, timeout: Duration) { let _: ApplicationState = <Application>::close_async(this, timeout).await; }
fn application_topic_records(this: &Application) { let _: TopicRecords = <Application>::topic_records(this); }
fn config_keys_static() { let _: &LazyLock<Catalog> = &tidemill_streams::CONFIG_KEYS; }
fn shared_runtime_traits() where SharedRuntime: Send + Sync + Clone + Debug {}
fn start_error_traits() where StartError: Send + Sync + Debug + Error + Display + Recoverable {}
fn streams_config_from_file(path: impl AsRef<Path>) { let _: Result<StreamsConfig, ConfigError> = <StreamsConfig>::from_file(path); }
fn streams_config_warnings(this: &StreamsConfig) { let _: Result<Vec<String>, ConfigError> = <StreamsConfig>::warnings(this); }
fn thread_error_traits() where ThreadError: Send + Sync + Debug + Error + Display + Recoverable {}
fn thread_failure_handler_traits() where ThreadFailureHandler: Send + Sync + Clone + Default + Debug {}
fn topic_records_fields(this: TopicRecords) { let _: u64 = this.read; let _: u64 = this.written; }
fn topic_records_traits() where TopicRecords: Send + Sync + Clone + Copy + Debug + Default + PartialEq + Eq {}
fn custom_change_alias(this: CustomChange) { let _: (Vec<u8>, Option<Vec<u8>>) = this; }
fn read_only_key_value_store_with_stale_stores<K: Data, V: Data>(this: ReadOnlyKeyValueStore<K, V>) { let _: ReadOnlyKeyValueStore<K, V> = <ReadOnlyKeyValueStore<K, V>>::with_stale_stores(this); }
fn read_only_session_store_with_stale_stores<K: Data, V: Data>(this: ReadOnlySessionStore<K, V>) { let _: ReadOnlySessionStore<K, V> = <ReadOnlySessionStore<K, V>>::with_stale_stores(this); }
fn read_only_versioned_store_with_stale_stores<K: Data, V: Data>(this: ReadOnlyVersionedStore<K, V>) { let _: ReadOnlyVersionedStore<K, V> = <ReadOnlyVersionedStore<K, V>>::with_stale_stores(this); }
fn read_only_window_store_with_stale_stores<K: Data, V: Data>(this: ReadOnlyWindowStore<K, V>) { let _: ReadOnlyWindowStore<K, V> = <ReadOnlyWindowStore<K, V>>::with_stale_stores(this); }
fn state_error_traits() where StateError: Send + Sync + Debug + Error + Display + Recoverable {}
fn task_id_traits() where TaskId: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Hash + PartialOrd + Ord + Display + FromStr {}
fn test_driver_error_traits() where TestDriverError: Send + Sync + Debug + Error + Display + From<TaskError> + From<StateError> + From<TopologyError> {}
fn test_driver_options_traits() where TestDriverOptions: Send + Sync + Debug + Clone + Default {}
fn optimization_all() { let _: Optimization = <Optimization>::ALL; }
fn optimization_traits() where Optimization: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Default + FromStr {}
fn topology_on_dropped_record(this: Topology, listener: impl Fn(&DroppedRecord) + Send + Sync + 'static) { let _: Topology = <Topology>::on_dropped_record(this, listener); }
fn topology_traits() where Topology: Send + Sync + Clone + Debug {}
fn topology_error_traits() where TopologyError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + Recoverable {}
