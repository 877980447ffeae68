//! The public items of `tidemill_streams` (except the DSL), one on each line. Compiled, never called.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::fmt;
use std::hash::Hash;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tidemill_client::AdminError;
use tidemill_client::BatchError;
use tidemill_client::CommitError;
use tidemill_client::ConfigError;
use tidemill_client::DeliveryError;
use tidemill_client::PollError;
use tidemill_client::Properties;
use tidemill_client::SendError;
use tidemill_client::TopicPartition;
use tidemill_client::TransactionError;
use tidemill_streams::serde::Nullable;
use tidemill_streams::serde::Parsed;
use tidemill_streams::serde::Presence;
use tidemill_streams::serde::RawBytes;
use tidemill_streams::serde::Serde;
use tidemill_streams::serde::SerdeError;
use tidemill_streams::serde::SessionWindowed;
use tidemill_streams::serde::Text;
use tidemill_streams::serde::TimeWindowed;
use tidemill_streams::serde::bytes;
use tidemill_streams::serde::i32;
use tidemill_streams::serde::i64;
use tidemill_streams::serde::nullable;
use tidemill_streams::serde::parsed;
use tidemill_streams::serde::session_windowed;
use tidemill_streams::serde::string;
use tidemill_streams::serde::time_windowed;
use tidemill_streams::{
    BranchedKStream, BufferConfig, CogroupedKStream, Consumed, EmitStrategy, GlobalKTable, Grouped, Joined,
    KGroupedStream, KGroupedTable, KStream, KTable, Materialized, Processor, ProcessorContext, Produced,
    RecordMetadata, Repartitioned, SessionWindowedCogroupedKStream, SessionWindowedKStream, StoreBuilder,
    StreamJoined, StreamsBuilder, TimeWindowedCogroupedKStream, TimeWindowedKStream, KeyLocation, QueryError,
    QueryServer, SharedKeyValueStore, SharedSessionStore, SharedWindowStore, Data, Header, Headers, Record,
    Application, ApplicationState, DeserializationExceptionHandler, ProcessError, ProcessingGuarantee,
    PunctuationId, PunctuationType, RecordFailureHandler, RecordFailureResponse, RestoreProgress,
    SharedRuntime, StartError, StateHost, StreamsConfig, TaskError, TaskMetrics, ThreadError,
    ThreadFailureHandler, ThreadFailureResponse, CustomChange, CustomStore, Emission, KeyValueStore,
    ReadOnlyKeyValueStore, ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore, SessionStore,
    StateError, StateMemory, StoreEntry, StoreScan, VersionedKeyValueStore, WindowStore, CommitRule, RunSize,
    TestDriverError, TestDriverOptions, TestInputTopic, TestOutputTopic, TopologyTestDriver, Optimization,
    TaskId, Topology, TopologyError, JoinWindows, SessionWindows, SlidingWindows, TimeWindows, Window,
    Windowed,
};

fn application_key_value_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<ReadOnlyKeyValueStore<K, V>, StateError> = this.key_value_store::<K, V>(name); }
fn application_shared_key_value_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<SharedKeyValueStore<K, V>, StateError> = this.shared_key_value_store::<K, V>(name); }
fn application_shared_window_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<SharedWindowStore<K, V>, StateError> = this.shared_window_store::<K, V>(name); }
fn application_shared_session_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<SharedSessionStore<K, V>, StateError> = this.shared_session_store::<K, V>(name); }
fn application_copy_lags(this: &Application, store: &str) { let _: BTreeMap<i32, i64> = this.copy_lags(store); }
fn application_open_partitions(this: &Application, store: &str) { let _: Vec<i32> = this.open_partitions(store); }
fn application_hosts(this: &Application) { let _: Vec<StateHost> = this.hosts(); }
fn application_store_locations(this: &Application, store: &str) { let _: Result<Vec<KeyLocation>, StateError> = this.store_locations(store); }
fn application_window_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<ReadOnlyWindowStore<K, V>, StateError> = this.window_store::<K, V>(name); }
fn application_session_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<ReadOnlySessionStore<K, V>, StateError> = this.session_store::<K, V>(name); }
fn application_versioned_store<K: Data, V: Data>(this: &Application, name: &str) { let _: Result<ReadOnlyVersionedStore<K, V>, StateError> = this.versioned_store::<K, V>(name); }
fn query_error_traits() where QueryError: Debug + Error {}
fn query_error_variants(this: QueryError) { match this { QueryError::State(field0) => { let _: StateError = field0; } QueryError::NoHost { store, partition } => { let _: String = store; let _: i32 = partition; } QueryError::Remote { host, store, reason } => { let _: String = host; let _: String = store; let _: String = reason; } } }
fn key_location_traits() where KeyLocation: Debug + Clone + PartialEq + Eq {}
fn key_location_literal(this: KeyLocation) -> KeyLocation { KeyLocation { partition: identity::<i32>(this.partition), host: identity::<Option<String>>(this.host), standby_hosts: identity::<Vec<String>>(this.standby_hosts) } }
fn query_server_start(application: &Application, listen: &str) { let _: io::Result<QueryServer> = <QueryServer>::start(application, listen); }
fn query_server_address(this: &QueryServer) { let _: SocketAddr = this.address(); }
fn shared_key_value_store_locate<K: Data, V: Data>(this: &SharedKeyValueStore<K, V>, key: &K) { let _: Result<KeyLocation, QueryError> = this.locate(key); }
fn shared_key_value_store_get<K: Data, V: Data>(this: &SharedKeyValueStore<K, V>, key: &K) { let _: Result<Option<StoreEntry<K, V>>, QueryError> = this.get(key); }
fn shared_window_store_locate<K: Data, V: Data>(this: &SharedWindowStore<K, V>, key: &K) { let _: Result<KeyLocation, QueryError> = this.locate(key); }
fn shared_window_store_fetch<K: Data, V: Data>(this: &SharedWindowStore<K, V>, key: &K, min_start_ms: i64, last_start_ms: i64, limit: usize) { let _: Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError> = this.fetch(key, min_start_ms, last_start_ms, limit); }
fn shared_session_store_locate<K: Data, V: Data>(this: &SharedSessionStore<K, V>, key: &K) { let _: Result<KeyLocation, QueryError> = this.locate(key); }
fn shared_session_store_fetch<K: Data, V: Data>(this: &SharedSessionStore<K, V>, key: &K, min_end_ms: i64, last_end_ms: i64, limit: usize) { let _: Result<Vec<StoreEntry<Windowed<K>, V>>, QueryError> = this.fetch(key, min_end_ms, last_end_ms, limit); }
fn record_fields<K, V>(this: Record<K, V>) { let _: K = this.key; let _: V = this.value; let _: i64 = this.timestamp; let _: Headers = this.headers; }
fn record_new<K, V>(key: K, value: V, timestamp: i64) { let _: Record<K, V> = <Record<K, V>>::new(key, value, timestamp); }
fn record_with_key<K, V, K2>(this: Record<K, V>, key: K2) { let _: Record<K2, V> = this.with_key::<K2>(key); }
fn record_with_value<K, V, V2>(this: Record<K, V>, value: V2) { let _: Record<K, V2> = this.with_value::<V2>(value); }
fn record_with_timestamp<K, V>(this: Record<K, V>, timestamp: i64) { let _: Record<K, V> = this.with_timestamp(timestamp); }
fn record_with_headers<K, V>(this: Record<K, V>, headers: Headers) { let _: Record<K, V> = this.with_headers(headers); }
fn header_traits() where Header: Debug + Clone + PartialEq + Eq {}
fn header_literal(this: Header) -> Header { Header { key: identity::<String>(this.key), value: identity::<Option<Bytes>>(this.value) } }
fn headers_traits() where Headers: Debug + Clone + Default + PartialEq + Eq {}
fn headers_from_list(list: Vec<Header>) { let _: Headers = <Headers>::from_list(list); }
fn headers_as_slice(this: &Headers) { let _: &[Header] = this.as_slice(); }
fn headers_last(this: &Headers, key: &str) { let _: Option<&Header> = this.last(key); }
fn headers_with(this: &Headers, key: &str, value: impl Into<Bytes>) { let _: Headers = this.with(key, value); }
fn application_start(topology: &Topology, config: &StreamsConfig) { let _: Result<Application, StartError> = <Application>::start(topology, config); }
fn application_add_stream_thread(this: &Application) { let _: Result<(), StartError> = this.add_stream_thread(); }
fn application_remove_stream_thread(this: &Application) { let _: bool = this.remove_stream_thread(); }
fn application_state(this: &Application) { let _: ApplicationState = this.state(); }
fn application_failure(this: &Application) { let _: Option<Arc<ThreadError>> = this.failure(); }
fn application_is_failing(this: &Application) { let _: bool = this.is_failing(); }
fn application_wait_until_running(this: &Application, timeout: Duration) { let _: ApplicationState = this.wait_until_running(timeout); }
fn application_wait_until_stopped(this: &Application, timeout: Duration) { let _: ApplicationState = this.wait_until_stopped(timeout); }
fn application_pause(this: &Application) { let _: () = this.pause(); }
fn application_resume(this: &Application) { let _: () = this.resume(); }
fn application_is_paused(this: &Application) { let _: bool = this.is_paused(); }
fn application_clean_up(config: &StreamsConfig) { let _: Result<(), StateError> = <Application>::clean_up(config); }
fn application_close(this: &Application, timeout: Duration) { let _: ApplicationState = this.close(timeout); }
fn application_metrics(this: &Application) { let _: TaskMetrics = this.metrics(); }
fn application_node_records(this: &Application, label: &str) { let _: Option<[u64; 2]> = this.node_records(label); }
fn application_changelog_lags(this: &Application) { let _: Result<BTreeMap<TaskId, i64>, StartError> = this.changelog_lags(); }
fn application_restore_progress(this: &Application) { let _: RestoreProgress = this.restore_progress(); }
fn application_prometheus_metrics(this: &Application) { let _: Result<String, fmt::Error> = this.prometheus_metrics(); }
fn state_host_traits() where StateHost: Debug + Clone + Default + PartialEq + Eq {}
fn state_host_literal(this: StateHost) -> StateHost { StateHost { endpoint: identity::<String>(this.endpoint), active: identity::<Vec<TaskId>>(this.active), standby: identity::<Vec<TaskId>>(this.standby) } }
fn deserialization_exception_handler_traits() where DeserializationExceptionHandler: Debug + Clone + PartialEq + Eq + Default {}
fn deserialization_exception_handler_variants(this: DeserializationExceptionHandler) { match this { DeserializationExceptionHandler::LogAndFail => {} DeserializationExceptionHandler::LogAndContinue { dead_letter_topic } => { let _: Option<String> = dead_letter_topic; } } }
fn processing_guarantee_traits() where ProcessingGuarantee: Debug + Clone + Copy + PartialEq + Eq + Default {}
fn processing_guarantee_variants(this: ProcessingGuarantee) { match this { ProcessingGuarantee::AtLeastOnce => {} ProcessingGuarantee::ExactlyOnce => {} } }
fn streams_config_traits() where StreamsConfig: Debug + Clone {}
fn streams_config_literal(this: StreamsConfig) -> StreamsConfig { StreamsConfig { application_id: identity::<String>(this.application_id), state_dir: identity::<PathBuf>(this.state_dir), threads: identity::<usize>(this.threads), guarantee: identity::<ProcessingGuarantee>(this.guarantee), commit_interval: identity::<Duration>(this.commit_interval), behind_commit_interval: identity::<Duration>(this.behind_commit_interval), max_task_idle: identity::<Option<Duration>>(this.max_task_idle), buffered_records: identity::<usize>(this.buffered_records), purge_interval: identity::<Duration>(this.purge_interval), deserialization_exceptions: identity::<DeserializationExceptionHandler>(this.deserialization_exceptions), processing_exceptions: identity::<RecordFailureHandler>(this.processing_exceptions), production_exceptions: identity::<RecordFailureHandler>(this.production_exceptions), thread_failures: identity::<ThreadFailureHandler>(this.thread_failures), standby_replicas: identity::<usize>(this.standby_replicas), max_warm_ups: identity::<usize>(this.max_warm_ups), acceptable_recovery_lag: identity::<i64>(this.acceptable_recovery_lag), application_server: identity::<Option<String>>(this.application_server), poll: identity::<Duration>(this.poll), max_run_records: identity::<usize>(this.max_run_records), emission: identity::<Emission>(this.emission), state_memory_bytes: identity::<usize>(this.state_memory_bytes), overlay_bytes: identity::<usize>(this.overlay_bytes), explicit_names: identity::<bool>(this.explicit_names), replication_factor: identity::<i16>(this.replication_factor), static_membership: identity::<bool>(this.static_membership), runtime: identity::<Option<SharedRuntime>>(this.runtime), client_properties: identity::<Properties>(this.client_properties) } }
fn streams_config_new(application_id: &str, bootstrap: &str) { let _: StreamsConfig = <StreamsConfig>::new(application_id, bootstrap); }
fn streams_config_exactly_once(this: StreamsConfig) { let _: StreamsConfig = this.exactly_once(); }
fn streams_config_from_properties(properties: &Properties) { let _: Result<StreamsConfig, ConfigError> = <StreamsConfig>::from_properties(properties); }
fn process_error_traits() where ProcessError: Debug + Error {}
fn process_error_variants(this: ProcessError) { match this { ProcessError::Serialize { part, source } => { let _: &'static str = part; let _: SerdeError = source; } ProcessError::State(field0) => { let _: StateError = field0; } ProcessError::BufferFull { records, bytes } => { let _: usize = records; let _: usize = bytes; } ProcessError::UnknownChild { child } => { let _: String = child; } ProcessError::User(field0) => { let _: Box<dyn std::error::Error + Send + Sync> = field0; } } }
fn process_error_user(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) { let _: ProcessError = <ProcessError>::user(error); }
fn task_error_traits() where TaskError: Debug + Error {}
fn task_error_variants(this: TaskError) { match this { TaskError::Deserialize { task, topic, partition, offset, source } => { let _: TaskId = task; let _: String = topic; let _: i32 = partition; let _: i64 = offset; let _: SerdeError = source; } TaskError::InvalidTimestamp { task, topic, partition, offset, timestamp } => { let _: TaskId = task; let _: String = topic; let _: i32 = partition; let _: i64 = offset; let _: i64 = timestamp; } TaskError::Process { task, node, source } => { let _: TaskId = task; let _: String = node; let _: ProcessError = source; } TaskError::Panicked { task, node, message } => { let _: TaskId = task; let _: String = node; let _: String = message; } TaskError::State { task, source } => { let _: TaskId = task; let _: StateError = source; } } }
fn start_error_traits() where StartError: Debug + Error {}
fn start_error_variants(this: StartError) { match this { StartError::Config(field0) => { let _: ConfigError = field0; } StartError::State(field0) => { let _: StateError = field0; } StartError::MissingTopics { topics } => { let _: Vec<String> = topics; } StartError::Topology(field0) => { let _: TopologyError = field0; } StartError::NotCopartitioned { topics } => { let _: Vec<(String, i32)> = topics; } StartError::GeneratedNames { names } => { let _: Vec<String> = names; } StartError::InternalTopic { topic, mismatch } => { let _: String = topic; let _: String = mismatch; } StartError::ShortRetention { topic, found_ms, needed_ms } => { let _: String = topic; let _: i64 = found_ms; let _: i64 = needed_ms; } StartError::Admin { action, source } => { let _: &'static str = action; let _: Box<AdminError> = source; } StartError::Global(field0) => { let _: Arc<ThreadError> = field0; } StartError::Stopped => {} StartError::Thread { source } => { let _: io::Error = source; } } }
fn thread_error_traits() where ThreadError: Debug + Error {}
fn thread_error_variants(this: ThreadError) { match this { ThreadError::Task(field0) => { let _: TaskError = field0; } ThreadError::Open { task, source } => { let _: TaskId = task; let _: StateError = source; } ThreadError::Poll(field0) => { let _: PollError = field0; } ThreadError::Batch { partition, source } => { let _: TopicPartition = partition; let _: BatchError = source; } ThreadError::Consumer { action, reason } => { let _: &'static str = action; let _: String = reason; } ThreadError::Send(field0) => { let _: SendError = field0; } ThreadError::Delivery(field0) => { let _: DeliveryError = field0; } ThreadError::Transaction(field0) => { let _: TransactionError = field0; } ThreadError::Producer(field0) => { let _: ConfigError = field0; } ThreadError::Commit(field0) => { let _: CommitError = field0; } ThreadError::Changelog(field0) => { let _: AdminError = field0; } ThreadError::NewPartition(field0) => { let _: TopicPartition = field0; } ThreadError::Sources(field0) => { let _: Box<StartError> = field0; } ThreadError::StoppedByGroup => {} ThreadError::Panicked => {} } }
fn record_failure_response_traits() where RecordFailureResponse: Debug + Clone + PartialEq + Eq + Default {}
fn record_failure_response_variants(this: RecordFailureResponse) { match this { RecordFailureResponse::Fail => {} RecordFailureResponse::Continue { dead_letter_topic } => { let _: Option<String> = dead_letter_topic; } } }
fn record_failure_handler_traits() where RecordFailureHandler: Clone + Default {}
fn record_failure_handler_new(respond: impl Fn(&(dyn Error + 'static)) -> RecordFailureResponse + Send + Sync + 'static) { let _: RecordFailureHandler = <RecordFailureHandler>::new(respond); }
fn record_failure_handler_after_refusal(this: RecordFailureHandler) { let _: RecordFailureHandler = this.after_refusal(); }
fn record_failure_handler_is_set(this: &RecordFailureHandler) { let _: bool = this.is_set(); }
fn task_metrics_traits() where TaskMetrics: Debug + Clone + Copy + Default + PartialEq + Eq {}
fn task_metrics_literal(this: TaskMetrics) -> TaskMetrics { TaskMetrics { processed_records: identity::<u64>(this.processed_records), dropped_records: identity::<u64>(this.dropped_records), late_records: identity::<u64>(this.late_records), window_time_ms: identity::<Option<i64>>(this.window_time_ms), commits: identity::<u64>(this.commits), punctuations: identity::<u64>(this.punctuations) } }
fn task_metrics_add(this: &mut TaskMetrics, other: &TaskMetrics) { let _: () = this.add(other); }
fn punctuation_type_traits() where PunctuationType: Debug + Clone + Copy + PartialEq + Eq + Hash {}
fn punctuation_type_variants(this: PunctuationType) { match this { PunctuationType::StreamTime => {} PunctuationType::WallClockTime => {} } }
fn punctuation_id_traits() where PunctuationId: Debug + Clone + Copy + PartialEq + Eq + Hash {}
fn restore_progress_traits() where RestoreProgress: Debug + Clone + Copy + Default + PartialEq + Eq {}
fn restore_progress_literal(this: RestoreProgress) -> RestoreProgress { RestoreProgress { tasks: identity::<usize>(this.tasks), restored_records: identity::<u64>(this.restored_records), restored_bytes: identity::<u64>(this.restored_bytes), remaining_records: identity::<u64>(this.remaining_records), records_per_second: identity::<u64>(this.records_per_second), time_left: identity::<Option<Duration>>(this.time_left) } }
fn thread_error_is_refused_record(this: &ThreadError) { let _: bool = this.is_refused_record(); }
fn shared_runtime_traits() where SharedRuntime: Clone {}
fn shared_runtime_new(max_threads: usize, state_memory_bytes: usize) { let _: SharedRuntime = <SharedRuntime>::new(max_threads, state_memory_bytes); }
fn application_state_traits() where ApplicationState: Debug + Clone + Copy + PartialEq + Eq {}
fn application_state_variants(this: ApplicationState) { match this { ApplicationState::Starting => {} ApplicationState::Running => {} ApplicationState::Stopping => {} ApplicationState::Stopped => {} ApplicationState::Failed => {} } }
fn thread_failure_response_traits() where ThreadFailureResponse: Debug + Clone + Copy + PartialEq + Eq + Default {}
fn thread_failure_response_variants(this: ThreadFailureResponse) { match this { ThreadFailureResponse::ReplaceThread => {} ThreadFailureResponse::ShutDownClient => {} ThreadFailureResponse::ShutDownApplication => {} } }
fn thread_failure_handler_traits() where ThreadFailureHandler: Clone {}
fn thread_failure_handler_new(respond: impl Fn(&ThreadError) -> ThreadFailureResponse + Send + Sync + 'static) { let _: ThreadFailureHandler = <ThreadFailureHandler>::new(respond); }
fn presence_traits() where Presence: Debug + Clone + Copy + PartialEq + Eq {}
fn presence_variants(this: Presence) { match this { Presence::Present => {} Presence::Null => {} } }
#[derive(Debug)] struct MinimalSerde; impl<T> Serde<T> for MinimalSerde { fn serialize(&self, value: &T, output: &mut Vec<u8>) -> Result<Presence, SerdeError> { unreachable!() } fn deserialize(&self, bytes: Option<&[u8]>) -> Result<T, SerdeError> { unreachable!() } }
#[derive(Debug)] struct FullSerde; impl<T> Serde<T> for FullSerde { fn serialize(&self, value: &T, output: &mut Vec<u8>) -> Result<Presence, SerdeError> { unreachable!() } fn deserialize(&self, bytes: Option<&[u8]>) -> Result<T, SerdeError> { unreachable!() } fn is_null(&self, _value: &T) -> bool { unreachable!() } fn owned_bytes(&self, _value: &T, serialized_bytes: usize) -> usize { unreachable!() } fn partitioning_part<'a>(&self, serialized: &'a [u8]) -> &'a [u8] { unreachable!() } }
fn serde_error_traits() where SerdeError: Debug + Clone + PartialEq + Eq + Error {}
fn serde_error_variants(this: SerdeError) { match this { SerdeError::Null { type_name } => { let _: &'static str = type_name; } SerdeError::Invalid { type_name, reason } => { let _: &'static str = type_name; let _: String = reason; } } }
fn call_nullable<S>(serde: S) { let _: Nullable<S> = nullable::<S>(serde); }
fn call_parsed<T>() { let _: Parsed<T> = parsed::<T>(); }
fn text_traits() where Text: Debug + Clone + Copy + Default {}
fn text_literal() -> Text { Text }
fn call_string() { let _: Text = string(); }
fn raw_bytes_traits() where RawBytes: Debug + Clone + Copy + Default {}
fn raw_bytes_literal() -> RawBytes { RawBytes }
fn call_bytes() { let _: RawBytes = bytes(); }
fn call_time_windowed<S>(serde: S, size: Duration) { let _: TimeWindowed<S> = time_windowed::<S>(serde, size); }
fn call_session_windowed<S>(serde: S) { let _: SessionWindowed<S> = session_windowed::<S>(serde); }
#[derive(Debug)] struct FullCustomStore; impl CustomStore for FullCustomStore { fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), SerdeError> { unreachable!() } fn take_changes(&mut self) -> Vec<CustomChange> { unreachable!() } }
fn state_error_traits() where StateError: Debug + Error {}
fn state_error_variants(this: StateError) { match this { StateError::Locked { path } => { let _: PathBuf = path; } StateError::Directory { action, path, source } => { let _: &'static str = action; let _: PathBuf = path; let _: io::Error = source; } StateError::Format { path, found, readable } => { let _: PathBuf = path; let _: String = found; let _: u32 = readable; } StateError::ChangedStore { path, difference } => { let _: PathBuf = path; let _: String = difference; } StateError::DiskFull { action } => { let _: String = action; } StateError::RocksDb { action, store, source } => { let _: &'static str = action; let _: String = store; let _: _ = source; } StateError::Corrupt { store, reason } => { let _: String = store; let _: String = reason; } StateError::Serde { store, source } => { let _: String = store; let _: SerdeError = source; } StateError::NullKey { store } => { let _: String = store; } StateError::ReadOnly { store } => { let _: String = store; } StateError::UnknownStore { store, kind } => { let _: String = store; let _: &'static str = kind; } StateError::WrongType { store, asked } => { let _: String = store; let _: &'static str = asked; } StateError::NotOpen { store } => { let _: String = store; } } }
fn key_value_store_get<K: Data, V: Data>(this: &mut KeyValueStore<K, V>, key: &K) { let _: Result<Option<V>, StateError> = this.get(key); }
fn key_value_store_get_with_timestamp<K: Data, V: Data>(this: &mut KeyValueStore<K, V>, key: &K) { let _: Result<Option<(V, i64)>, StateError> = this.get_with_timestamp(key); }
fn key_value_store_put<K: Data, V: Data>(this: &mut KeyValueStore<K, V>, key: &K, value: V, timestamp: i64) { let _: Result<(), StateError> = this.put(key, value, timestamp); }
fn key_value_store_delete<K: Data, V: Data>(this: &mut KeyValueStore<K, V>, key: &K, timestamp: i64) { let _: Result<Option<V>, StateError> = this.delete(key, timestamp); }
fn key_value_store_all<K: Data, V: Data>(this: &mut KeyValueStore<K, V>) { let _: _ = this.all(); }
fn key_value_store_range<K: Data, V: Data>(this: &mut KeyValueStore<K, V>, min: &K, last: &K) { let _: _ = this.range(min, last); }
fn key_value_store_prefix_scan<K: Data, V: Data>(this: &mut KeyValueStore<K, V>, prefix: &[u8]) { let _: _ = this.prefix_scan(prefix); }
fn read_only_key_value_store_with_copies<K: Data, V: Data>(this: ReadOnlyKeyValueStore<K, V>) { let _: ReadOnlyKeyValueStore<K, V> = this.with_copies(); }
fn read_only_key_value_store_with_partition<K: Data, V: Data>(this: ReadOnlyKeyValueStore<K, V>, partition: i32) { let _: ReadOnlyKeyValueStore<K, V> = this.with_partition(partition); }
fn read_only_key_value_store_get<K: Data, V: Data>(this: &ReadOnlyKeyValueStore<K, V>, key: &K) { let _: Result<Option<StoreEntry<K, V>>, StateError> = this.get(key); }
fn read_only_key_value_store_all<K: Data, V: Data>(this: &ReadOnlyKeyValueStore<K, V>, limit: usize) { let _: Result<Vec<StoreEntry<K, V>>, StateError> = this.all(limit); }
fn read_only_key_value_store_range<K: Data, V: Data>(this: &ReadOnlyKeyValueStore<K, V>, min: &K, last: &K, limit: usize) { let _: Result<Vec<StoreEntry<K, V>>, StateError> = this.range(min, last, limit); }
fn read_only_key_value_store_prefix_scan<K: Data, V: Data>(this: &ReadOnlyKeyValueStore<K, V>, prefix: &[u8], limit: usize) { let _: Result<Vec<StoreEntry<K, V>>, StateError> = this.prefix_scan(prefix, limit); }
fn read_only_key_value_store_scan<K: Data, V: Data>(this: &ReadOnlyKeyValueStore<K, V>, min: &[u8], end: Option<&[u8]>) { let _: Result<StoreScan<StoreEntry<K, V>>, StateError> = this.scan(min, end); }
fn store_entry_literal<K, V>(this: StoreEntry<K, V>) -> StoreEntry<K, V> { StoreEntry { key: identity::<K>(this.key), value: identity::<V>(this.value), timestamp: identity::<i64>(this.timestamp) } }
fn read_only_session_store_with_copies<K: Data, V: Data>(this: ReadOnlySessionStore<K, V>) { let _: ReadOnlySessionStore<K, V> = this.with_copies(); }
fn read_only_session_store_with_partition<K: Data, V: Data>(this: ReadOnlySessionStore<K, V>, partition: i32) { let _: ReadOnlySessionStore<K, V> = this.with_partition(partition); }
fn read_only_session_store_fetch<K: Data, V: Data>(this: &ReadOnlySessionStore<K, V>, key: &K, limit: usize) { let _: Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> = this.fetch(key, limit); }
fn read_only_session_store_all<K: Data, V: Data>(this: &ReadOnlySessionStore<K, V>, limit: usize) { let _: Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> = this.all(limit); }
fn read_only_session_store_scan<K: Data, V: Data>(this: &ReadOnlySessionStore<K, V>, min: &[u8], end: Option<&[u8]>) { let _: Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> = this.scan(min, end); }
fn read_only_session_store_scan_key<K: Data, V: Data>(this: &ReadOnlySessionStore<K, V>, key: &K) { let _: Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> = this.scan_key(key); }
fn read_only_versioned_store_with_copies<K: Data, V: Data>(this: ReadOnlyVersionedStore<K, V>) { let _: ReadOnlyVersionedStore<K, V> = this.with_copies(); }
fn read_only_versioned_store_with_partition<K: Data, V: Data>(this: ReadOnlyVersionedStore<K, V>, partition: i32) { let _: ReadOnlyVersionedStore<K, V> = this.with_partition(partition); }
fn read_only_versioned_store_get<K: Data, V: Data>(this: &ReadOnlyVersionedStore<K, V>, key: &K) { let _: Result<Option<StoreEntry<K, V>>, StateError> = this.get(key); }
fn read_only_versioned_store_get_as_of<K: Data, V: Data>(this: &ReadOnlyVersionedStore<K, V>, key: &K, as_of_ms: i64) { let _: Result<Option<StoreEntry<K, V>>, StateError> = this.get_as_of(key, as_of_ms); }
fn read_only_window_store_with_copies<K: Data, V: Data>(this: ReadOnlyWindowStore<K, V>) { let _: ReadOnlyWindowStore<K, V> = this.with_copies(); }
fn read_only_window_store_with_partition<K: Data, V: Data>(this: ReadOnlyWindowStore<K, V>, partition: i32) { let _: ReadOnlyWindowStore<K, V> = this.with_partition(partition); }
fn read_only_window_store_fetch<K: Data, V: Data>(this: &ReadOnlyWindowStore<K, V>, key: &K, min_start_ms: i64, last_start_ms: i64, limit: usize) { let _: Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> = this.fetch(key, min_start_ms, last_start_ms, limit); }
fn read_only_window_store_all<K: Data, V: Data>(this: &ReadOnlyWindowStore<K, V>, limit: usize) { let _: Result<Vec<StoreEntry<Windowed<K>, V>>, StateError> = this.all(limit); }
fn read_only_window_store_scan<K: Data, V: Data>(this: &ReadOnlyWindowStore<K, V>, min: &[u8], end: Option<&[u8]>) { let _: Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> = this.scan(min, end); }
fn read_only_window_store_scan_key<K: Data, V: Data>(this: &ReadOnlyWindowStore<K, V>, key: &K, min_start_ms: i64, last_start_ms: i64) { let _: Result<StoreScan<StoreEntry<Windowed<K>, V>>, StateError> = this.scan_key(key, min_start_ms, last_start_ms); }
fn state_memory_traits() where StateMemory: Clone {}
fn state_memory_new(limit_bytes: usize) { let _: StateMemory = <StateMemory>::new(limit_bytes); }
fn session_store_get<'a, K: Data, V: Data>(this: &mut SessionStore<'a, K, V>, session: &Windowed<K>) { let _: Result<Option<V>, StateError> = this.get(session); }
fn session_store_find_sessions<'a, K: Data, V: Data>(this: &mut SessionStore<'a, K, V>, key: &K, min_end_ms: i64, last_start_ms: i64) { let _: _ = this.find_sessions(key, min_end_ms, last_start_ms); }
fn session_store_all<'a, K: Data, V: Data>(this: &mut SessionStore<'a, K, V>) { let _: _ = this.all(); }
fn session_store_put<'a, K: Data, V: Data>(this: &mut SessionStore<'a, K, V>, session: &Windowed<K>, value: V, timestamp: i64) { let _: Result<bool, StateError> = this.put(session, value, timestamp); }
fn session_store_remove<'a, K: Data, V: Data>(this: &mut SessionStore<'a, K, V>, session: &Windowed<K>, timestamp: i64) { let _: Result<(), StateError> = this.remove(session, timestamp); }
fn emission_traits() where Emission: Debug + Clone + Copy + PartialEq + Eq + Default {}
fn emission_variants(this: Emission) { match this { Emission::Coalesced => {} Emission::EveryUpdate => {} } }
fn versioned_key_value_store_get<'a, K: Data, V: Data>(this: &mut VersionedKeyValueStore<'a, K, V>, key: &K) { let _: Result<Option<(V, i64)>, StateError> = this.get(key); }
fn versioned_key_value_store_get_as_of<'a, K: Data, V: Data>(this: &mut VersionedKeyValueStore<'a, K, V>, key: &K, as_of_ms: i64) { let _: Result<Option<(V, i64)>, StateError> = this.get_as_of(key, as_of_ms); }
fn versioned_key_value_store_put<'a, K: Data, V: Data>(this: &mut VersionedKeyValueStore<'a, K, V>, key: &K, value: V, timestamp: i64) { let _: Result<bool, StateError> = this.put(key, value, timestamp); }
fn versioned_key_value_store_delete<'a, K: Data, V: Data>(this: &mut VersionedKeyValueStore<'a, K, V>, key: &K, timestamp: i64) { let _: Result<bool, StateError> = this.delete(key, timestamp); }
fn window_store_get<'a, K: Data, V: Data>(this: &mut WindowStore<'a, K, V>, key: &K, start_ms: i64) { let _: Result<Option<V>, StateError> = this.get(key, start_ms); }
fn window_store_fetch<'a, K: Data, V: Data>(this: &mut WindowStore<'a, K, V>, key: &K, min_start_ms: i64, last_start_ms: i64) { let _: _ = this.fetch(key, min_start_ms, last_start_ms); }
fn window_store_fetch_all<'a, K: Data, V: Data>(this: &mut WindowStore<'a, K, V>, min_start_ms: i64, last_start_ms: i64) { let _: _ = this.fetch_all(min_start_ms, last_start_ms); }
fn window_store_put<'a, K: Data, V: Data>(this: &mut WindowStore<'a, K, V>, key: &K, start_ms: i64, value: V, timestamp: i64) { let _: Result<bool, StateError> = this.put(key, start_ms, value, timestamp); }
fn window_store_delete<'a, K: Data, V: Data>(this: &mut WindowStore<'a, K, V>, key: &K, start_ms: i64, timestamp: i64) { let _: Result<(), StateError> = this.delete(key, start_ms, timestamp); }
fn commit_rule_traits() where CommitRule: Debug + Clone + Copy + PartialEq + Eq + Default {}
fn commit_rule_variants(this: CommitRule) { match this { CommitRule::EveryPipe => {} CommitRule::Interval(field0) => { let _: Duration = field0; } } }
fn run_size_traits() where RunSize: Debug + Clone + Copy + PartialEq + Eq {}
fn run_size_variants(this: RunSize) { match this { RunSize::AtMost(field0) => { let _: usize = field0; } RunSize::Random(field0) => { let _: u64 = field0; } } }
fn test_driver_options_traits() where TestDriverOptions: Debug + Clone {}
fn test_driver_options_literal(this: TestDriverOptions) -> TestDriverOptions { TestDriverOptions { application_id: identity::<String>(this.application_id), emission: identity::<Emission>(this.emission), run_size: identity::<RunSize>(this.run_size), commit: identity::<CommitRule>(this.commit), wall_clock_ms: identity::<i64>(this.wall_clock_ms), processing_exceptions: identity::<RecordFailureHandler>(this.processing_exceptions), production_exceptions: identity::<RecordFailureHandler>(this.production_exceptions) } }
fn test_driver_error_traits() where TestDriverError: Debug + Error {}
fn test_driver_error_variants(this: TestDriverError) { match this { TestDriverError::Task(field0) => { let _: TaskError = field0; } TestDriverError::State(field0) => { let _: StateError = field0; } TestDriverError::Topology(field0) => { let _: TopologyError = field0; } TestDriverError::Serde { topic, source } => { let _: String = topic; let _: SerdeError = source; } TestDriverError::UnknownTopic { topic } => { let _: String = topic; } TestDriverError::Endless => {} } }
fn topology_test_driver_traits() where TopologyTestDriver: Clone {}
fn topology_test_driver_new(topology: &Topology) { let _: Result<TopologyTestDriver, TestDriverError> = <TopologyTestDriver>::new(topology); }
fn topology_test_driver_with_options(topology: &Topology, options: TestDriverOptions) { let _: Result<TopologyTestDriver, TestDriverError> = <TopologyTestDriver>::with_options(topology, options); }
fn topology_test_driver_input_topic<K: Data, V: Data>(this: &TopologyTestDriver, topic: &str, key: impl Serde<K>, value: impl Serde<V>) { let _: TestInputTopic<K, V> = this.input_topic::<K, V>(topic, key, value); }
fn topology_test_driver_output_topic<K: Data, V: Data>(this: &TopologyTestDriver, topic: &str, key: impl Serde<K>, value: impl Serde<V>) { let _: TestOutputTopic<K, V> = this.output_topic::<K, V>(topic, key, value); }
fn topology_test_driver_advance_wall_clock(this: &TopologyTestDriver, step: Duration) { let _: Result<(), TestDriverError> = this.advance_wall_clock(step); }
fn topology_test_driver_commit(this: &TopologyTestDriver) { let _: Result<(), TestDriverError> = this.commit(); }
fn topology_test_driver_key_value_store<K: Data, V: Data>(this: &TopologyTestDriver, name: &str) { let _: Result<ReadOnlyKeyValueStore<K, V>, TestDriverError> = this.key_value_store::<K, V>(name); }
fn topology_test_driver_window_store<K: Data, V: Data>(this: &TopologyTestDriver, name: &str) { let _: Result<ReadOnlyWindowStore<K, V>, TestDriverError> = this.window_store::<K, V>(name); }
fn topology_test_driver_session_store<K: Data, V: Data>(this: &TopologyTestDriver, name: &str) { let _: Result<ReadOnlySessionStore<K, V>, TestDriverError> = this.session_store::<K, V>(name); }
fn topology_test_driver_versioned_store<K: Data, V: Data>(this: &TopologyTestDriver, name: &str) { let _: Result<ReadOnlyVersionedStore<K, V>, TestDriverError> = this.versioned_store::<K, V>(name); }
fn topology_test_driver_metrics(this: &TopologyTestDriver) { let _: TaskMetrics = this.metrics(); }
fn test_input_topic_pipe<K: Data, V: Data>(this: &TestInputTopic<K, V>, key: K, value: V, timestamp: i64) { let _: Result<(), TestDriverError> = this.pipe(key, value, timestamp); }
fn test_input_topic_pipe_queued<K: Data, V: Data>(this: &TestInputTopic<K, V>, records: Vec<Record<K, V>>) { let _: Result<(), TestDriverError> = this.pipe_queued(records); }
fn test_output_topic_read_records<K: Data, V: Data>(this: &TestOutputTopic<K, V>) { let _: Result<Vec<Record<K, V>>, TestDriverError> = this.read_records(); }
fn test_output_topic_read_key_values<K: Data, V: Data>(this: &TestOutputTopic<K, V>) { let _: Result<Vec<(K, V)>, TestDriverError> = this.read_key_values(); }
fn test_output_topic_read_values<K: Data, V: Data>(this: &TestOutputTopic<K, V>) { let _: Result<Vec<V>, TestDriverError> = this.read_values(); }
fn topology_error_traits() where TopologyError: Debug + Clone + PartialEq + Eq + Error {}
fn topology_error_variants(this: TopologyError) { match this { TopologyError::DuplicateName { kind, name } => { let _: &'static str = kind; let _: String = name; } TopologyError::InvalidName { name } => { let _: String = name; } TopologyError::TopicReadTwice { topic } => { let _: String = topic; } TopologyError::InvalidPattern { pattern, reason } => { let _: String = pattern; let _: String = reason; } TopologyError::NoSerde { node, part } => { let _: String = node; let _: &'static str = part; } TopologyError::GraceWithoutVersions { node } => { let _: String = node; } TopologyError::NoWindows { node } => { let _: String = node; } TopologyError::UnknownStore { node, store } => { let _: String = node; let _: String = store; } TopologyError::NotGlobal { store } => { let _: String = store; } TopologyError::Empty => {} } }
fn optimization_traits() where Optimization: Debug + Clone + Copy + PartialEq + Eq + Default {}
fn optimization_literal(this: Optimization) -> Optimization { Optimization { reuse_source_topics: identity::<bool>(this.reuse_source_topics), merge_repartition_topics: identity::<bool>(this.merge_repartition_topics), single_store_self_join: identity::<bool>(this.single_store_self_join) } }
fn topology_traits() where Topology: Clone {}
fn topology_describe(this: &Topology) { let _: String = this.describe(); }
fn topology_mermaid(this: &Topology) { let _: String = this.mermaid(); }
fn task_id_traits() where TaskId: Debug + Clone + Copy + PartialEq + Eq + Hash + PartialOrd + Ord {}
fn task_id_literal(this: TaskId) -> TaskId { TaskId { sub_topology: identity::<usize>(this.sub_topology), partition: identity::<i32>(this.partition) } }
fn join_windows_traits() where JoinWindows: Debug + Clone + Copy + PartialEq + Eq {}
fn join_windows_of_time_difference(difference: Duration) { let _: JoinWindows = <JoinWindows>::of_time_difference(difference); }
fn join_windows_before(this: JoinWindows, difference: Duration) { let _: JoinWindows = this.before(difference); }
fn join_windows_after(this: JoinWindows, difference: Duration) { let _: JoinWindows = this.after(difference); }
fn join_windows_later_by_at_least(this: JoinWindows, difference: Duration) { let _: JoinWindows = this.later_by_at_least(difference); }
fn join_windows_earlier_by_at_least(this: JoinWindows, difference: Duration) { let _: JoinWindows = this.earlier_by_at_least(difference); }
fn join_windows_grace(this: JoinWindows, grace: Duration) { let _: JoinWindows = this.grace(grace); }
fn join_windows_eager(this: JoinWindows) { let _: JoinWindows = this.eager(); }
fn join_windows_is_eager(this: &JoinWindows) { let _: bool = this.is_eager(); }
fn join_windows_before_ms(this: &JoinWindows) { let _: i64 = this.before_ms(); }
fn join_windows_after_ms(this: &JoinWindows) { let _: i64 = this.after_ms(); }
fn join_windows_grace_ms(this: &JoinWindows) { let _: i64 = this.grace_ms(); }
fn join_windows_retention_ms(this: &JoinWindows) { let _: i64 = this.retention_ms(); }
fn session_windows_traits() where SessionWindows: Debug + Clone + Copy + PartialEq + Eq {}
fn session_windows_with_gap(gap: Duration) { let _: SessionWindows = <SessionWindows>::with_gap(gap); }
fn session_windows_grace(this: SessionWindows, grace: Duration) { let _: SessionWindows = this.grace(grace); }
fn session_windows_gap_ms(this: &SessionWindows) { let _: i64 = this.gap_ms(); }
fn session_windows_grace_ms(this: &SessionWindows) { let _: i64 = this.grace_ms(); }
fn session_windows_retention_ms(this: &SessionWindows) { let _: i64 = this.retention_ms(); }
fn sliding_windows_traits() where SlidingWindows: Debug + Clone + Copy + PartialEq + Eq {}
fn sliding_windows_of_time_difference(difference: Duration) { let _: SlidingWindows = <SlidingWindows>::of_time_difference(difference); }
fn sliding_windows_grace(this: SlidingWindows, grace: Duration) { let _: SlidingWindows = this.grace(grace); }
fn sliding_windows_difference_ms(this: &SlidingWindows) { let _: i64 = this.difference_ms(); }
fn sliding_windows_grace_ms(this: &SlidingWindows) { let _: i64 = this.grace_ms(); }
fn sliding_windows_retention_ms(this: &SlidingWindows) { let _: i64 = this.retention_ms(); }
fn time_windows_traits() where TimeWindows: Debug + Clone + Copy + PartialEq + Eq {}
fn time_windows_of_size(size: Duration) { let _: TimeWindows = <TimeWindows>::of_size(size); }
fn time_windows_unlimited() { let _: TimeWindows = <TimeWindows>::unlimited(); }
fn time_windows_grace(this: TimeWindows, grace: Duration) { let _: TimeWindows = this.grace(grace); }
fn time_windows_advance_by(this: TimeWindows, advance: Duration) { let _: TimeWindows = this.advance_by(advance); }
fn time_windows_size_ms(this: &TimeWindows) { let _: i64 = this.size_ms(); }
fn time_windows_grace_ms(this: &TimeWindows) { let _: i64 = this.grace_ms(); }
fn time_windows_retention_ms(this: &TimeWindows) { let _: i64 = this.retention_ms(); }
fn time_windows_windows_for(this: &TimeWindows, timestamp: i64) { let _: _ = this.windows_for(timestamp); }
fn window_traits() where Window: Debug + Clone + Copy + PartialEq + Eq + Hash + PartialOrd + Ord {}
fn window_literal(this: Window) -> Window { Window { start_ms: identity::<i64>(this.start_ms), end_ms: identity::<i64>(this.end_ms) } }
fn windowed_literal<K>(this: Windowed<K>) -> Windowed<K> { Windowed { key: identity::<K>(this.key), window: identity::<Window>(this.window) } }
