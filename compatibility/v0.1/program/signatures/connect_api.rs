//! The public items of `tidemill_connect_api`, one on each line. Compiled, never called.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tidemill_connect_api::{
    Config, ConfigKey, ConfigProblem, ConfigType, DefaultValue, Importance, Settings, BoxFuture, Connector,
    ConnectorError, Gauges, Task, TaskContext, Converter, DataError, Predicate, Transform, decimal_scale,
    decimal_text, Header, Origin, Record, TopicPartition, DATE, DECIMAL, Field, Schema, SchemaKind, TIME,
    TIMESTAMP, ErrantRecords, SafeOffsets, SinkTask, OffsetMap, SourceBatch, SourceOffset, SourceTask,
    StoredOffsets, nearest, Datum, SchemaMismatch, Value,
};

fn config_type_traits() where ConfigType: Debug + Clone + Copy + PartialEq + Eq {}
fn config_type_variants(this: ConfigType) { match this { ConfigType::String => {} ConfigType::Short => {} ConfigType::Int => {} ConfigType::Long => {} ConfigType::Double => {} ConfigType::Boolean => {} ConfigType::List => {} ConfigType::Class => {} ConfigType::Password => {} } }
fn importance_traits() where Importance: Debug + Clone + Copy + PartialEq + Eq {}
fn importance_variants(this: Importance) { match this { Importance::High => {} Importance::Medium => {} Importance::Low => {} } }
fn default_value_traits() where DefaultValue: Debug + Clone + Copy + PartialEq + Eq {}
fn default_value_variants(this: DefaultValue) { match this { DefaultValue::Required => {} DefaultValue::None => {} DefaultValue::Text(field0) => { let _: &'static str = field0; } } }
fn config_key_traits() where ConfigKey: Debug + Clone + Copy + PartialEq + Eq {}
fn config_key_literal(this: ConfigKey) -> ConfigKey { ConfigKey { name: identity::<&'static str>(this.name), kind: identity::<ConfigType>(this.kind), documentation: identity::<&'static str>(this.documentation), default: identity::<DefaultValue>(this.default), importance: identity::<Importance>(this.importance), group: identity::<&'static str>(this.group), allowed: identity::<&'static [&'static str]>(this.allowed), min: identity::<Option<i64>>(this.min) } }
fn config_problem_traits() where ConfigProblem: Debug + Clone + PartialEq + Eq + Error {}
fn config_problem_literal(this: ConfigProblem) -> ConfigProblem { ConfigProblem { key: identity::<String>(this.key), message: identity::<String>(this.message) } }
fn config_problem_new(key: &str, message: impl Into<String>) { let _: ConfigProblem = <ConfigProblem>::new(key, message); }
const fn config_key_new(name: &'static str, kind: ConfigType, documentation: &'static str) { std::mem::forget::<ConfigKey>(<ConfigKey>::new(name, kind, documentation)); }
const fn config_key_or(this: ConfigKey, default: &'static str) { std::mem::forget::<ConfigKey>(this.or(default)); }
const fn config_key_optional(this: ConfigKey) { std::mem::forget::<ConfigKey>(this.optional()); }
const fn config_key_group(this: ConfigKey, group: &'static str) { std::mem::forget::<ConfigKey>(this.group(group)); }
const fn config_key_one_of(this: ConfigKey, allowed: &'static [&'static str]) { std::mem::forget::<ConfigKey>(this.one_of(allowed)); }
const fn config_key_at_least(this: ConfigKey, min: i64) { std::mem::forget::<ConfigKey>(this.at_least(min)); }
fn config_key_text<'a>(this: &ConfigKey, config: &'a Config) { let _: Option<&'a str> = this.text(config); }
fn config_key_covers(this: &ConfigKey, name: &str) { let _: bool = this.covers(name); }
fn settings_traits() where Settings: Clone + PartialEq {}
fn settings_read(keys: &[ConfigKey], config: &Config) { let _: Result<Settings, Vec<ConfigProblem>> = <Settings>::read(keys, config); }
fn settings_text(this: &Settings, key: &str) { let _: &str = this.text(key); }
fn settings_list(this: &Settings, key: &str) { let _: &[String] = this.list(key); }
fn settings_several(this: &Settings, key: &str) { let _: &Config = this.several(key); }
fn settings_optional_integer(this: &Settings, key: &str) { let _: Option<i64> = this.optional_integer(key); }
fn settings_integer(this: &Settings, key: &str) { let _: i64 = this.integer(key); }
fn settings_count(this: &Settings, key: &str) { let _: usize = this.count(key); }
fn settings_milliseconds(this: &Settings, key: &str) { let _: Duration = this.milliseconds(key); }
fn settings_decimal(this: &Settings, key: &str) { let _: f64 = this.decimal(key); }
fn settings_is_set(this: &Settings, key: &str) { let _: bool = this.is_set(key); }
fn connector_error_traits() where ConnectorError: Debug + Error {}
fn connector_error_variants(this: ConnectorError) { match this { ConnectorError::Retriable { action, source } => { let _: String = action; let _: Box<dyn Error + Send + Sync> = source; } ConnectorError::Failed { action, source } => { let _: String = action; let _: Box<dyn Error + Send + Sync> = source; } } }
fn connector_error_retriable(action: impl Into<String>, source: impl Into<Box<dyn Error + Send + Sync>>) { let _: ConnectorError = <ConnectorError>::retriable(action, source); }
fn connector_error_failed(action: impl Into<String>, source: impl Into<Box<dyn Error + Send + Sync>>) { let _: ConnectorError = <ConnectorError>::failed(action, source); }
fn task_variants(this: Task) { match this { Task::Source(field0) => { let _: Box<dyn SourceTask> = field0; } Task::Sink(field0) => { let _: Box<dyn SinkTask> = field0; } } }
#[derive(Debug)] struct MinimalConnector; impl Connector for MinimalConnector { fn class(&self) -> &'static str { unreachable!() } fn version(&self) -> &'static str { unreachable!() } fn keys(&self) -> &'static [ConfigKey] { unreachable!() } fn new_task(&self) -> Task { unreachable!() } }
#[derive(Debug)] struct FullConnector; impl Connector for FullConnector { fn class(&self) -> &'static str { unreachable!() } fn aliases(&self) -> &'static [&'static str] { unreachable!() } fn version(&self) -> &'static str { unreachable!() } fn keys(&self) -> &'static [ConfigKey] { unreachable!() } fn validate<'a>(&'a self, _settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> { unreachable!() } fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> { unreachable!() } fn new_task(&self) -> Task { unreachable!() } fn alter_offsets<'a>(&'a self, _context: &'a TaskContext, _offsets: &'a BTreeMap<TopicPartition, Option<i64>>) -> BoxFuture<'a, Result<(), ConnectorError>> { unreachable!() } fn preview_task(&self, _max_records: usize) -> Task { unreachable!() } }
#[derive(Debug)] struct FullGauges; impl Gauges for FullGauges { fn set(&self, name: &'static str, value: f64) { unreachable!() } }
fn task_context_traits() where TaskContext: Clone {}
fn task_context_literal(this: TaskContext) -> TaskContext { TaskContext { id: identity::<String>(this.id), cluster_id: identity::<String>(this.cluster_id), settings: identity::<Settings>(this.settings), gauges: identity::<Arc<dyn Gauges>>(this.gauges) } }
fn data_error_traits() where DataError: Debug + Clone + PartialEq + Eq + Error {}
fn data_error_variants(this: DataError) { match this { DataError::Mismatch(field0) => { let _: SchemaMismatch = field0; } DataError::Unfit { what, expected, found } => { let _: &'static str = what; let _: &'static str = expected; let _: String = found; } DataError::MissingField { field } => { let _: String = field; } DataError::Unreadable { value, expected } => { let _: String = value; let _: String = expected; } } }
#[derive(Debug)] struct FullTransform; impl Transform for FullTransform { fn apply(&mut self, record: Record) -> Result<Option<Record>, DataError> { unreachable!() } }
#[derive(Debug)] struct FullPredicate; impl Predicate for FullPredicate { fn test(&self, record: &Record) -> bool { unreachable!() } }
#[derive(Debug)] struct FullConverter; impl Converter for FullConverter { fn read(&mut self, topic: &str, bytes: Option<&[u8]>) -> Result<Datum, DataError> { unreachable!() } fn write(&mut self, topic: &str, datum: &Datum) -> Result<Option<Bytes>, DataError> { unreachable!() } }
fn call_decimal_scale(schema: &Schema) { let _: i32 = decimal_scale(schema); }
fn call_decimal_text(bytes: &[u8], scale: i32) { let _: String = decimal_text(bytes, scale); }
fn header_traits() where Header: Debug + Clone + PartialEq {}
fn header_literal(this: Header) -> Header { Header { key: identity::<String>(this.key), datum: identity::<Datum>(this.datum) } }
fn topic_partition_traits() where TopicPartition: Debug + Clone + PartialEq + Eq + PartialOrd + Ord + Hash {}
fn topic_partition_literal(this: TopicPartition) -> TopicPartition { TopicPartition { topic: identity::<Arc<str>>(this.topic), partition: identity::<i32>(this.partition) } }
fn origin_traits() where Origin: Debug + Clone + PartialEq + Eq {}
fn origin_literal(this: Origin) -> Origin { Origin { partition: identity::<TopicPartition>(this.partition), offset: identity::<i64>(this.offset) } }
fn record_traits() where Record: Debug + Clone + PartialEq {}
fn record_literal(this: Record) -> Record { Record { topic: identity::<Arc<str>>(this.topic), partition: identity::<Option<i32>>(this.partition), key: identity::<Datum>(this.key), value: identity::<Datum>(this.value), headers: identity::<Vec<Header>>(this.headers), timestamp: identity::<Option<i64>>(this.timestamp), origin: identity::<Option<Origin>>(this.origin) } }
fn record_new(topic: Arc<str>, value: Datum) { let _: Record = <Record>::new(topic, value); }
fn schema_kind_traits() where SchemaKind: Debug + Clone + PartialEq {}
fn schema_kind_variants(this: SchemaKind) { match this { SchemaKind::Boolean => {} SchemaKind::Int8 => {} SchemaKind::Int16 => {} SchemaKind::Int32 => {} SchemaKind::Int64 => {} SchemaKind::Float32 => {} SchemaKind::Float64 => {} SchemaKind::String => {} SchemaKind::Bytes => {} SchemaKind::Array(field0) => { let _: Arc<Schema> = field0; } SchemaKind::Map(field0, field1) => { let _: Arc<Schema> = field0; let _: Arc<Schema> = field1; } SchemaKind::Struct(field0) => { let _: Vec<Field> = field0; } } }
fn schema_kind_name(this: &SchemaKind) { let _: &'static str = this.name(); }
fn field_traits() where Field: Debug + Clone + PartialEq {}
fn field_literal(this: Field) -> Field { Field { name: identity::<Arc<str>>(this.name), schema: identity::<Arc<Schema>>(this.schema) } }
fn field_new(name: &str, schema: Schema) { let _: Field = <Field>::new(name, schema); }
fn schema_traits() where Schema: Debug + Clone + PartialEq {}
fn schema_literal(this: Schema) -> Schema { Schema { kind: identity::<SchemaKind>(this.kind), is_optional: identity::<bool>(this.is_optional), name: identity::<Option<Arc<str>>>(this.name), version: identity::<Option<i32>>(this.version), doc: identity::<Option<Arc<str>>>(this.doc), parameters: identity::<BTreeMap<String, String>>(this.parameters), default: identity::<Option<Value>>(this.default) } }
fn schema_new(kind: SchemaKind) { let _: Schema = <Schema>::new(kind); }
fn schema_of_fields<const N: usize>(fields: [(&str, Schema); N]) { let _: Schema = <Schema>::of_fields::<N>(fields); }
fn schema_optional(this: Schema) { let _: Schema = this.optional(); }
fn schema_named(this: Schema, name: &str) { let _: Schema = this.named(name); }
fn schema_versioned(this: Schema, version: i32) { let _: Schema = this.versioned(version); }
fn schema_parameter(this: Schema, name: &str, value: impl ToString) { let _: Schema = this.parameter(name, value); }
fn schema_fields(this: &Schema) { let _: &[Field] = this.fields(); }
fn schema_position(this: &Schema, field: &str) { let _: Option<usize> = this.position(field); }
fn schema_is_named(this: &Schema, name: &str) { let _: bool = this.is_named(name); }
fn safe_offsets_traits() where SafeOffsets: Debug + Clone + PartialEq + Eq {}
fn safe_offsets_variants(this: SafeOffsets) { match this { SafeOffsets::All => {} SafeOffsets::Before(field0) => { let _: BTreeMap<TopicPartition, i64> = field0; } } }
#[derive(Debug)] struct FullErrantRecords; impl ErrantRecords for FullErrantRecords { fn report(&self, record: Origin, error: ConnectorError) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } }
#[derive(Debug)] struct MinimalSinkTask; impl SinkTask for MinimalSinkTask { fn start(&mut self, context: TaskContext, errant: Arc<dyn ErrantRecords>) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> { unreachable!() } }
#[derive(Debug)] struct FullSinkTask; impl SinkTask for FullSinkTask { fn start(&mut self, context: TaskContext, errant: Arc<dyn ErrantRecords>) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } fn open<'a>(&'a mut self, _partitions: &'a [TopicPartition]) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, i64>, ConnectorError>> { unreachable!() } fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> { unreachable!() } fn close<'a>(&'a mut self, _partitions: &'a [TopicPartition]) -> BoxFuture<'a, Result<(), ConnectorError>> { unreachable!() } fn stop(&mut self) -> BoxFuture<'_, ()> { unreachable!() } }
fn source_offset_traits() where SourceOffset: Debug + Clone + PartialEq {}
fn source_offset_literal(this: SourceOffset) -> SourceOffset { SourceOffset { partition: identity::<Arc<OffsetMap>>(this.partition), offset: identity::<OffsetMap>(this.offset) } }
fn source_batch_traits() where SourceBatch: Debug + Clone + Default + PartialEq {}
fn source_batch_literal(this: SourceBatch) -> SourceBatch { SourceBatch { records: identity::<Vec<Record>>(this.records), offsets: identity::<Vec<SourceOffset>>(this.offsets) } }
#[derive(Debug)] struct FullStoredOffsets; impl StoredOffsets for FullStoredOffsets { fn get(&self, partition: &OffsetMap) -> Option<OffsetMap> { unreachable!() } }
#[derive(Debug)] struct MinimalSourceTask; impl SourceTask for MinimalSourceTask { fn start(&mut self, context: TaskContext, offsets: Arc<dyn StoredOffsets>) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> { unreachable!() } }
#[derive(Debug)] struct FullSourceTask; impl SourceTask for FullSourceTask { fn start(&mut self, context: TaskContext, offsets: Arc<dyn StoredOffsets>) -> BoxFuture<'_, Result<(), ConnectorError>> { unreachable!() } fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> { unreachable!() } fn committed<'a>(&'a mut self, _offsets: &'a [SourceOffset]) -> BoxFuture<'a, Result<(), ConnectorError>> { unreachable!() } fn stop(&mut self) -> BoxFuture<'_, ()> { unreachable!() } }
fn value_traits() where Value: Debug + Clone + PartialEq {}
fn value_variants(this: Value) { match this { Value::Null => {} Value::Boolean(field0) => { let _: bool = field0; } Value::Int8(field0) => { let _: i8 = field0; } Value::Int16(field0) => { let _: i16 = field0; } Value::Int32(field0) => { let _: i32 = field0; } Value::Int64(field0) => { let _: i64 = field0; } Value::Float32(field0) => { let _: f32 = field0; } Value::Float64(field0) => { let _: f64 = field0; } Value::String(field0) => { let _: Arc<str> = field0; } Value::Bytes(field0) => { let _: Bytes = field0; } Value::Array(field0) => { let _: Vec<Value> = field0; } Value::Map(field0) => { let _: Vec<(Value, Value)> = field0; } Value::Struct(field0) => { let _: Vec<Value> = field0; } } }
fn schema_mismatch_traits() where SchemaMismatch: Debug + Clone + PartialEq + Eq + Error {}
fn schema_mismatch_literal(this: SchemaMismatch) -> SchemaMismatch { SchemaMismatch { expected: identity::<&'static str>(this.expected), found: identity::<&'static str>(this.found), path: identity::<Vec<String>>(this.path) } }
fn value_kind_name(this: &Value) { let _: &'static str = this.kind_name(); }
fn value_is_null(this: &Value) { let _: bool = this.is_null(); }
fn value_as_text(this: &Value) { let _: Option<&str> = this.as_text(); }
fn value_as_integer(this: &Value) { let _: Option<i64> = this.as_integer(); }
fn value_check(this: &Value, schema: &Schema) { let _: Result<(), SchemaMismatch> = this.check(schema); }
fn datum_traits() where Datum: Debug + Clone + PartialEq {}
fn datum_literal(this: Datum) -> Datum { Datum { schema: identity::<Option<Arc<Schema>>>(this.schema), value: identity::<Value>(this.value) } }
fn datum_new(schema: Arc<Schema>, value: Value) { let _: Datum = <Datum>::new(schema, value); }
fn datum_schemaless(value: Value) { let _: Datum = <Datum>::schemaless(value); }
fn datum_field(this: &Datum, name: &str) { let _: Option<&Value> = this.field(name); }
fn call_nearest<T>(given: &str, known: impl IntoIterator<Item = T>, name: impl for<'a> Fn(&'a T) -> &'a str) { let _: Option<T> = nearest::<T>(given, known, name); }
