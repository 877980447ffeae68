//! The public items of `tidemill_registry_client`, one on each line. Compiled, never called.

use std::borrow::Borrow;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::sync::LazyLock;
use tidemill_client::{Deserializer, Serializer};
use tidemill_config::{Catalog, InvalidSetting, Properties};
use tidemill_http::Client;
use tidemill_registry_client::{
    CompatibilityLevel, ParsedSchema, RecordError, RegisteredSchema, RegistryClient, RegistryError,
    SchemaCache, SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side, SubjectNameStrategy,
    SubjectVersion, Version,
};
use tidemill_schemas::{InvalidData, InvalidSchema};

fn wire_header_bytes_constant() { let _: &usize = &tidemill_registry_client::wire::HEADER_BYTES; }
fn call_wire_header(id: i32) { let _: [u8; 5] = tidemill_registry_client::wire::header(id); }
fn call_wire_split(bytes: &[u8]) { let _: Result<(i32, &[u8]), RecordError> = tidemill_registry_client::wire::split(bytes); }
fn call_wire_apparent_id(bytes: &[u8]) { let _: Option<i32> = tidemill_registry_client::wire::apparent_id(bytes); }
fn schema_cache_new<K: Hash + Eq, V: Clone>(capacity: usize) { let _: SchemaCache<K, V> = <SchemaCache<K, V>>::new(capacity); }
fn schema_cache_get<K: Hash + Eq, V: Clone, Q: Hash + Eq + ?Sized>(this: &mut SchemaCache<K, V>, key: &Q) where K: Borrow<Q> { let _: Option<V> = <SchemaCache<K, V>>::get::<Q>(this, key); }
fn schema_cache_insert<K: Hash + Eq, V: Clone>(this: &mut SchemaCache<K, V>, key: K, value: V, text_bytes: usize) { let _: () = <SchemaCache<K, V>>::insert(this, key, value, text_bytes); }
fn schema_cache_debug<K: Debug + Hash + Eq, V: Debug>() { fn check<K: Debug + Hash + Eq, V: Debug, Checked: Debug>() {} check::<K, V, SchemaCache<K, V>>(); }
fn registered_schema_fields(this: RegisteredSchema) { let _: i32 = this.id; let _: ParsedSchema = this.schema; let _: usize = this.text_bytes; }
fn registered_schema_for_writing(this: RegisteredSchema) { let _: Result<RegisteredSchema, RegistryError> = <RegisteredSchema>::for_writing(this); }
fn registered_schema_traits() where RegisteredSchema: Send + Sync + Debug + Clone {}
fn registry_client_from_properties(properties: &Properties) { let _: Result<RegistryClient, InvalidSetting> = <RegistryClient>::from_properties(properties); }
fn registry_client_with_http_client(url: &str, http: Client) { let _: Result<RegistryClient, InvalidSetting> = <RegistryClient>::with_http_client(url, http); }
fn registry_client_subjects(this: &RegistryClient, with_deleted: bool) { let _: Result<Vec<String>, RegistryError> = <RegistryClient>::subjects(this, with_deleted); }
fn registry_client_versions(this: &RegistryClient, subject: &str, with_deleted: bool) { let _: Result<Vec<i32>, RegistryError> = <RegistryClient>::versions(this, subject, with_deleted); }
fn registry_client_version(this: &RegistryClient, subject: &str, version: Version, with_deleted: bool) { let _: Result<SubjectVersion, RegistryError> = <RegistryClient>::version(this, subject, version, with_deleted); }
fn registry_client_definition(this: &RegistryClient, id: i32) { let _: Result<SchemaDefinition, RegistryError> = <RegistryClient>::definition(this, id); }
fn registry_client_register(this: &RegistryClient, subject: &str, schema: &SchemaDefinition, normalize: bool) { let _: Result<i32, RegistryError> = <RegistryClient>::register(this, subject, schema, normalize); }
fn registry_client_lookup(this: &RegistryClient, subject: &str, schema: &SchemaDefinition, normalize: bool) { let _: Result<SubjectVersion, RegistryError> = <RegistryClient>::lookup(this, subject, schema, normalize); }
fn registry_client_check(this: &RegistryClient, subject: &str, schema: &SchemaDefinition) { let _: Result<Vec<String>, RegistryError> = <RegistryClient>::check(this, subject, schema); }
fn registry_client_delete(this: &RegistryClient, subject: &str, version: Option<Version>, permanent: bool) { let _: Result<Vec<i32>, RegistryError> = <RegistryClient>::delete(this, subject, version, permanent); }
fn registry_client_compatibility(this: &RegistryClient, subject: Option<&str>) { let _: Result<CompatibilityLevel, RegistryError> = <RegistryClient>::compatibility(this, subject); }
fn registry_client_set_compatibility(this: &RegistryClient, subject: Option<&str>, level: CompatibilityLevel) { let _: Result<(), RegistryError> = <RegistryClient>::set_compatibility(this, subject, level); }
fn registry_client_parse(this: &RegistryClient, schema: &SchemaDefinition) { let _: Result<ParsedSchema, RegistryError> = <RegistryClient>::parse(this, schema); }
fn registry_client_schema(this: &RegistryClient, id: i32) { let _: Result<RegisteredSchema, RegistryError> = <RegistryClient>::schema(this, id); }
fn registry_client_writer_of<'a>(this: &RegistryClient, bytes: &'a [u8], expected: Option<SchemaType>) { let _: Result<(RegisteredSchema, &'a [u8]), RecordError> = <RegistryClient>::writer_of(this, bytes, expected); }
fn registry_client_traits() where RegistryClient: Send + Sync + Clone + Debug + PartialEq + Eq {}
fn subject_version_fields(this: SubjectVersion) { let _: String = this.subject; let _: i32 = this.version; let _: i32 = this.id; let _: SchemaDefinition = this.definition; }
fn subject_version_traits() where SubjectVersion: Send + Sync + Debug + Clone + PartialEq + Eq + serde::Serialize {}
fn version_variants(this: Version) { match this { Version::Latest => {} Version::Number(field0) => { let _: i32 = field0; } _ => {} } }
fn version_traits() where Version: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Display {}
fn client_keys_static() { let _: &LazyLock<Catalog> = &tidemill_registry_client::CLIENT_KEYS; }
fn serde_keys_static() { let _: &LazyLock<Catalog> = &tidemill_registry_client::SERDE_KEYS; }
fn record_error_variants(this: RecordError) { match this { RecordError::NoHeader { reason } => { let _: String = reason; } RecordError::UnknownId { id } => { let _: i32 = id; } RecordError::WrongType { id, found, expected } => { let _: i32 = id; let _: SchemaType = found; let _: SchemaType = expected; } RecordError::Data(field0) => { let _: InvalidData = field0; } RecordError::Registry(field0) => { let _: RegistryError = field0; } _ => {} } }
fn record_error_is_unavailable(this: &RecordError) { let _: bool = <RecordError>::is_unavailable(this); }
fn record_error_traits() where RecordError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + From<InvalidData> + From<RegistryError> + From<InvalidSchema> {}
fn registry_error_variants(this: RegistryError) { match this { RegistryError::Unavailable { url, reason } => { let _: String = url; let _: String = reason; } RegistryError::Rejected { status, code, message } => { let _: u16 = status; let _: i32 = code; let _: String = message; } RegistryError::InvalidSchema(field0) => { let _: InvalidSchema = field0; } _ => {} } }
fn registry_error_is_not_found(this: &RegistryError) { let _: bool = <RegistryError>::is_not_found(this); }
fn registry_error_is_unavailable(this: &RegistryError) { let _: bool = <RegistryError>::is_unavailable(this); }
fn registry_error_from() { fn check<Checked: From<RegistryError>>() {} check::<RecordError>(); }
fn registry_error_traits() where RegistryError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + From<InvalidSchema> {}
fn call_found<T>(result: Result<T, RegistryError>) { let _: Result<Option<T>, RegistryError> = tidemill_registry_client::found::<T>(result); }
fn serde_config_fields(this: SerdeConfig) { let _: RegistryClient = this.client; let _: bool = this.auto_register; let _: bool = this.normalize; let _: bool = this.use_latest_version; let _: Option<i32> = this.use_schema_id; let _: bool = this.is_strict; let _: SubjectNameStrategy = this.key_strategy; let _: SubjectNameStrategy = this.value_strategy; let _: bool = this.validates_json_input; }
fn serde_config_new(client: RegistryClient) { let _: SerdeConfig = <SerdeConfig>::new(client); }
fn serde_config_for_url(url: &str) { let _: Result<SerdeConfig, InvalidSetting> = <SerdeConfig>::for_url(url); }
fn serde_config_from_properties(properties: &Properties) { let _: Result<SerdeConfig, InvalidSetting> = <SerdeConfig>::from_properties(properties); }
fn serde_config_subject(this: &SerdeConfig, topic: &str, side: Side, record_name: Option<&str>) { let _: Result<String, InvalidSchema> = <SerdeConfig>::subject(this, topic, side, record_name); }
fn serde_config_writer_schema(this: &SerdeConfig, subject: &str, own: &SchemaDefinition) { let _: Result<RegisteredSchema, RegistryError> = <SerdeConfig>::writer_schema(this, subject, own); }
fn serde_config_traits() where SerdeConfig: Send + Sync + Debug + Clone {}
fn side_variants(this: Side) { match this { Side::Key => {} Side::Value => {} _ => {} } }
fn side_subject(this: Side, topic: &str) { let _: String = <Side>::subject(this, topic); }
fn side_traits() where Side: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Display {}
fn subject_name_strategy_variants(this: SubjectNameStrategy) { match this { SubjectNameStrategy::TopicName => {} SubjectNameStrategy::RecordName => {} SubjectNameStrategy::TopicRecordName => {} _ => {} } }
fn subject_name_strategy_traits() where SubjectNameStrategy: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn reexport_compatibility_level() { use tidemill_registry_client::CompatibilityLevel; }
fn reexport_parsed_schema() { use tidemill_registry_client::ParsedSchema; }
fn reexport_reference() { use tidemill_registry_client::Reference; }
fn reexport_schema_definition() { use tidemill_registry_client::SchemaDefinition; }
fn reexport_schema_type() { use tidemill_registry_client::SchemaType; }
fn schema_serde_new<T: serde::Serialize + serde::de::DeserializeOwned>(config: SerdeConfig, side: Side, schema: SchemaDefinition) { let _: Result<SchemaSerde<T>, RegistryError> = <SchemaSerde<T>>::new(config, side, schema); }
fn schema_serde_with_message<T>(this: SchemaSerde<T>, name: &str) { let _: Result<SchemaSerde<T>, RegistryError> = <SchemaSerde<T>>::with_message(this, name); }
fn schema_serde_write<T>(this: &SchemaSerde<T>, topic: &str, value: &T, output: &mut Vec<u8>) { let _: Result<(), RecordError> = <SchemaSerde<T>>::write(this, topic, value, output); }
fn schema_serde_read<T>(this: &SchemaSerde<T>, bytes: &[u8]) { let _: Result<T, RecordError> = <SchemaSerde<T>>::read(this, bytes); }
fn schema_serde_clone<T>() { fn check<T, Checked: Clone>() {} check::<T, SchemaSerde<T>>(); }
fn schema_serde_debug<T>() { fn check<T, Checked: Debug>() {} check::<T, SchemaSerde<T>>(); }
fn schema_serde_serializer<T>() { fn check<T, Checked: Serializer<T>>() {} check::<T, SchemaSerde<T>>(); }
fn schema_serde_deserializer<T>() { fn check<T, Checked: Deserializer<T>>() {} check::<T, SchemaSerde<T>>(); }
