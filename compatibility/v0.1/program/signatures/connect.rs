//! The public items of `tidemill_connect`, one on each line. Compiled, never called.

use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tidemill_client::ConfigError;
use tidemill_client::Properties;
use tidemill_connect_api::Connector;
use tidemill_connect::{
    WorkerConfig, Plugins, StartError, Worker, WorkerBuilder, Access, Operation, Resource,
};

fn worker_config_traits() where WorkerConfig: Debug + Clone {}
fn worker_config_fields(this: WorkerConfig) { let _: String = this.listen; let _: String = this.key_converter; let _: String = this.value_converter; let _: Duration = this.offset_flush_interval; let _: Duration = this.call_timeout; let _: Duration = this.shutdown_timeout; let _: Vec<String> = this.warnings; }
fn worker_config_new(bootstrap: &str) { let _: Result<WorkerConfig, ConfigError> = <WorkerConfig>::new(bootstrap); }
fn worker_config_from_properties(properties: &Properties) { let _: Result<WorkerConfig, ConfigError> = <WorkerConfig>::from_properties(properties); }
fn worker_config_standalone(properties: &Properties) { let _: Result<WorkerConfig, ConfigError> = <WorkerConfig>::standalone(properties); }
fn plugins_traits() where Plugins: Clone {}
fn plugins_new(connectors: Vec<Arc<dyn Connector>>) { let _: Plugins = <Plugins>::new(connectors); }
fn start_error_traits() where StartError: Debug + Error {}
fn start_error_variants(this: StartError) { match this { StartError::Threads(field0) => { let _: io::Error = field0; } StartError::Listen { address, source } => { let _: String = address; let _: io::Error = source; } StartError::Advertise { address } => { let _: SocketAddr = address; } StartError::Storage { reason } => { let _: String = reason; } } }
fn worker_builder_plugin(this: WorkerBuilder, connector: impl Connector + 'static) { let _: WorkerBuilder = this.plugin(connector); }
fn worker_builder_plugins(this: WorkerBuilder, connectors: impl IntoIterator<Item = Arc<dyn Connector>>) { let _: WorkerBuilder = this.plugins(connectors); }
fn worker_builder_log_filter(this: WorkerBuilder, filter: impl Fn(&str) + Send + Sync + 'static) { let _: WorkerBuilder = this.log_filter(filter); }
fn worker_builder_authorizer(this: WorkerBuilder, allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) { let _: WorkerBuilder = this.authorizer(allows); }
fn worker_builder_start(this: WorkerBuilder) { let _: Result<Worker, StartError> = this.start(); }
fn worker_builder(config: WorkerConfig) { let _: WorkerBuilder = <Worker>::builder(config); }
fn worker_start(config: WorkerConfig, plugins: Plugins) { let _: Result<Worker, StartError> = <Worker>::start(config, plugins); }
fn worker_address(this: &Worker) { let _: SocketAddr = this.address(); }
fn worker_shutdown(this: Worker) { let _: () = this.shutdown(); }
fn access_literal<'a>(this: Access<'a>) -> Access<'a> { Access { authorization: identity::<Option<&'a str>>(this.authorization), operation: identity::<Operation>(this.operation), resource: identity::<Resource<'a>>(this.resource) } }
fn operation_traits() where Operation: Debug + Clone + Copy + PartialEq + Eq {}
fn operation_variants(this: Operation) { match this { Operation::Describe => {} Operation::Read => {} Operation::Write => {} Operation::Alter => {} } }
fn resource_variants<'a>(this: Resource<'a>) { match this { Resource::Server => {} Resource::Connector(field0) => { let _: &'a str = field0; } Resource::Topic(field0) => { let _: &'a str = field0; } } }
