//! The public items of `tidemill_broker`, one on each line. Compiled, never called.

use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::path::PathBuf;
use std::time::Duration;
use tidemill_client::Properties;
use tidemill_broker::{
    Broker, StartError, BrokerConfig, DataDirError,
};

fn start_error_traits() where StartError: Debug + Error {}
fn start_error_variants(this: StartError) { match this { StartError::DataDir(field0) => { let _: DataDirError = field0; } StartError::Metadata { path, source } => { let _: PathBuf = path; let _: Box<dyn std::error::Error + Send + Sync> = source; } StartError::Partition(field0) => { let _: Box<dyn std::error::Error + Send + Sync> = field0; } StartError::Listen { address, source } => { let _: String = address; let _: io::Error = source; } StartError::Protocol { name, protocol } => { let _: String = name; let _: _ = protocol; } StartError::SeveralLogDirs { found } => { let _: usize = found; } StartError::Threads(field0) => { let _: io::Error = field0; } } }
fn broker_start(config: BrokerConfig) { let _: Result<Broker, StartError> = <Broker>::start(config); }
fn broker_address(this: &Broker) { let _: SocketAddr = this.address(); }
fn broker_http_address(this: &Broker) { let _: Option<SocketAddr> = this.http_address(); }
fn broker_bootstrap_servers(this: &Broker) { let _: String = this.bootstrap_servers(); }
fn broker_shutdown(this: Broker) { let _: () = this.shutdown(); }
fn data_dir_error_traits() where DataDirError: Debug + Error {}
fn data_dir_error_variants(this: DataDirError) { match this { DataDirError::Locked { path } => { let _: PathBuf = path; } DataDirError::Foreign { path, key, found, expected } => { let _: PathBuf = path; let _: &'static str = key; let _: String = found; let _: String = expected; } DataDirError::Meta { path, reason } => { let _: PathBuf = path; let _: String = reason; } DataDirError::Io { action, path, source } => { let _: &'static str = action; let _: PathBuf = path; let _: io::Error = source; } } }
fn broker_config_traits() where BrokerConfig: Debug + Clone + PartialEq + Eq {}
fn broker_config_literal(this: BrokerConfig) -> BrokerConfig { BrokerConfig { node_id: identity::<i32>(this.node_id), rack: identity::<Option<String>>(this.rack), listeners: identity::<Vec<_>>(this.listeners), advertised_listeners: identity::<Vec<_>>(this.advertised_listeners), log_dirs: identity::<Vec<PathBuf>>(this.log_dirs), network: identity::<_>(this.network), topics: identity::<_>(this.topics), http_listener: identity::<Option<String>>(this.http_listener), cluster_id: identity::<Option<String>>(this.cluster_id), groups: identity::<_>(this.groups), transactions: identity::<_>(this.transactions), producer_id_expiration: identity::<Duration>(this.producer_id_expiration), fixed: identity::<Properties>(this.fixed), warnings: identity::<Vec<String>>(this.warnings) } }
fn broker_config_from_properties(fixed: Properties) { let _: Result<BrokerConfig, _> = <BrokerConfig>::from_properties(fixed); }
fn broker_config_for_tests(data_dir: &Path) { let _: BrokerConfig = <BrokerConfig>::for_tests(data_dir); }
