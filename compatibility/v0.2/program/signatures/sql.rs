//! The new public items of `tidemill_sql`, one on each line. Compiled, never called.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::sync::LazyLock;
use tidemill_config::Catalog;
use tidemill_sql::{
    Session, SqlError, SqlServer, SqlServerBuilder, SqlServerConfig, SqlValue, StartError, UserFunction,
};

fn user_function_traits() where UserFunction: Send + Sync + Clone + Debug + PartialEq {}
fn session_with_function(this: Session, function: UserFunction) { let _: Session = <Session>::with_function(this, function); }
fn sql_error_traits() where SqlError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn config_keys_static() { let _: &LazyLock<Catalog> = &tidemill_sql::CONFIG_KEYS; }
fn sql_server_postgres_address(this: &SqlServer) { let _: Option<SocketAddr> = <SqlServer>::postgres_address(this); }
fn sql_server_url(this: &SqlServer) { let _: String = <SqlServer>::url(this); }
fn sql_server_builder_function(this: SqlServerBuilder, function: UserFunction) { let _: SqlServerBuilder = <SqlServerBuilder>::function(this, function); }
fn sql_server_config_warnings(this: &SqlServerConfig) { let _: &[String] = <SqlServerConfig>::warnings(this); }
fn start_error_traits() where StartError: Send + Sync + Debug + Error + Display {}
fn reexport_access() { use tidemill_sql::Access; }
fn reexport_operation() { use tidemill_sql::Operation; }
fn reexport_resource() { use tidemill_sql::Resource; }
fn sql_value_variants(this: SqlValue) { match this { SqlValue::Null => {} SqlValue::Boolean(field0) => { let _: bool = field0; } SqlValue::Integer(field0) => { let _: i32 = field0; } SqlValue::Bigint(field0) => { let _: i64 = field0; } SqlValue::Double(field0) => { let _: f64 = field0; } SqlValue::Decimal { unscaled, scale } => { let _: i128 = unscaled; let _: u32 = scale; } SqlValue::String(field0) => { let _: String = field0; } SqlValue::Bytes(field0) => { let _: Vec<u8> = field0; } SqlValue::Time(field0) => { let _: i32 = field0; } SqlValue::Date(field0) => { let _: i32 = field0; } SqlValue::Timestamp(field0) => { let _: i64 = field0; } SqlValue::Array(field0) => { let _: Vec<SqlValue> = field0; } SqlValue::Map(field0) => { let _: Vec<(SqlValue, SqlValue)> = field0; } SqlValue::Struct(field0) => { let _: Vec<SqlValue> = field0; } _ => {} } }
fn sql_value_traits() where SqlValue: Send + Sync + Debug + Clone + PartialEq {}
fn user_function_scalar(name: &str, parameters: &[&str], returned: &str, body: impl Fn(&[SqlValue]) -> Result<SqlValue, String> + Send + Sync + 'static) { let _: Result<UserFunction, SqlError> = <UserFunction>::scalar(name, parameters, returned, body); }
fn user_function_aggregate(name: &str, parameters: &[&str], returned: &str, body: impl Fn(&[Vec<SqlValue>]) -> Result<SqlValue, String> + Send + Sync + 'static) { let _: Result<UserFunction, SqlError> = <UserFunction>::aggregate(name, parameters, returned, body); }
