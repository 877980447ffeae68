//! The public items of `tidemill_sql`, one on each line. Compiled, never called.

use std::collections::BTreeMap;
use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use tidemill_client::ConfigError;
use tidemill_client::Properties;
use tidemill_streams::Topology;
use tidemill_sql::{
    ColumnDescription, ExecutedStatement, InsertedRecord, Query, Session, SourceDescription, SqlError,
    ValueCodec, function_reference, sql_reference, statement_help, SqlServer, SqlServerBuilder,
    SqlServerConfig, StartError, Access, Operation, Resource,
};

fn value_codec_encode(this: &ValueCodec, json: &[u8]) { let _: Result<Option<Vec<u8>>, SqlError> = this.encode(json); }
fn value_codec_decode(this: &ValueCodec, bytes: &[u8]) { let _: Result<Option<Vec<u8>>, SqlError> = this.decode(bytes); }
fn inserted_record_traits() where InsertedRecord: Debug + Clone + PartialEq + Eq {}
fn inserted_record_literal(this: InsertedRecord) -> InsertedRecord { InsertedRecord { topic: identity::<String>(this.topic), key: identity::<Option<Vec<u8>>>(this.key), value: identity::<Option<Vec<u8>>>(this.value), timestamp: identity::<Option<i64>>(this.timestamp) } }
fn sql_error_traits() where SqlError: Debug + Clone + PartialEq + Eq + Error {}
fn source_description_traits() where SourceDescription: Debug + Clone + PartialEq + Eq {}
fn source_description_literal(this: SourceDescription) -> SourceDescription { SourceDescription { name: identity::<String>(this.name), is_table: identity::<bool>(this.is_table), schema: identity::<String>(this.schema), columns: identity::<Vec<ColumnDescription>>(this.columns), topic: identity::<String>(this.topic), key_format: identity::<String>(this.key_format), window: identity::<Option<(&'static str, Option<u64>)>>(this.window), value_format: identity::<String>(this.value_format), is_read_only: identity::<bool>(this.is_read_only) } }
fn column_description_traits() where ColumnDescription: Debug + Clone + PartialEq + Eq {}
fn column_description_literal(this: ColumnDescription) -> ColumnDescription { ColumnDescription { name: identity::<String>(this.name), kind: identity::<String>(this.kind), is_key: identity::<bool>(this.is_key) } }
fn query_literal(this: Query) -> Query { Query { id: identity::<String>(this.id), inputs: identity::<Vec<String>>(this.inputs), output: identity::<String>(this.output), topology: identity::<Topology>(this.topology) } }
fn executed_statement_variants(this: ExecutedStatement) { match this { ExecutedStatement::Done => {} ExecutedStatement::Inserted(field0) => { let _: InsertedRecord = field0; } } }
fn session_traits() where Session: Default + Clone {}
fn session_new(properties: &BTreeMap<String, String>) { let _: Session = <Session>::new(properties); }
fn session_execute(this: &mut Session, text: &str) { let _: Result<Vec<ExecutedStatement>, SqlError> = this.execute(text); }
fn session_sources(this: &Session) { let _: Vec<SourceDescription> = this.sources(); }
fn session_value_codec(this: &Session, source: &str) { let _: Result<ValueCodec, SqlError> = this.value_codec(source); }
fn session_queries(this: &Session) { let _: Result<Vec<Query>, SqlError> = this.queries(); }
fn call_statement_help(words: &str) { let _: String = statement_help(words); }
fn call_sql_reference() { let _: String = sql_reference(); }
fn call_function_reference() { let _: String = function_reference(); }
fn sql_server_config_traits() where SqlServerConfig: Debug + Clone {}
fn sql_server_config_fields(this: SqlServerConfig) { let _: String = this.listen; let _: String = this.service_id; }
fn sql_server_config_new(bootstrap: &str) { let _: Result<SqlServerConfig, ConfigError> = <SqlServerConfig>::new(bootstrap); }
fn sql_server_config_from_properties(properties: &Properties) { let _: Result<SqlServerConfig, ConfigError> = <SqlServerConfig>::from_properties(properties); }
fn start_error_traits() where StartError: Debug + Error {}
fn start_error_variants(this: StartError) { match this { StartError::Threads(field0) => { let _: io::Error = field0; } StartError::Listen { address, source } => { let _: String = address; let _: io::Error = source; } StartError::Statements { reason } => { let _: String = reason; } } }
fn sql_server_builder_authorizer(this: SqlServerBuilder, allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) { let _: SqlServerBuilder = this.authorizer(allows); }
fn sql_server_builder_start(this: SqlServerBuilder) { let _: Result<SqlServer, StartError> = this.start(); }
fn sql_server_builder(config: SqlServerConfig) { let _: SqlServerBuilder = <SqlServer>::builder(config); }
fn sql_server_start(config: SqlServerConfig) { let _: Result<SqlServer, StartError> = <SqlServer>::start(config); }
fn sql_server_address(this: &SqlServer) { let _: SocketAddr = this.address(); }
fn sql_server_shutdown(this: SqlServer) { let _: () = this.shutdown(); }
