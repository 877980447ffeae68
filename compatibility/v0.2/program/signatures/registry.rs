//! The public items of `tidemill_registry`, one on each line. Compiled, never called.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::sync::LazyLock;
use tidemill_client::{ConfigError, Properties};
use tidemill_config::Catalog;
use tidemill_http_server::ServeError;
use tidemill_registry::{Registry, RegistryConfig, StartError};

fn keys_static() { let _: &LazyLock<Catalog> = &tidemill_registry::KEYS; }
fn registry_config_new(bootstrap_servers: &str, listen: &str) { let _: Result<RegistryConfig, ConfigError> = <RegistryConfig>::new(bootstrap_servers, listen); }
fn registry_config_from_properties(properties: &Properties) { let _: Result<RegistryConfig, ConfigError> = <RegistryConfig>::from_properties(properties); }
fn registry_config_traits() where RegistryConfig: Send + Sync + Clone {}
fn registry_start(config: RegistryConfig) { let _: Result<Registry, StartError> = <Registry>::start(config); }
fn registry_address(this: &Registry) { let _: SocketAddr = <Registry>::address(this); }
fn registry_url(this: &Registry) { let _: &str = <Registry>::url(this); }
fn registry_traits() where Registry: Send + Sync {}
fn start_error_variants(this: StartError) { match this { StartError::Listen { address, source } => { let _: String = address; let _: std::io::Error = source; } StartError::Topic { reason } => { let _: String = reason; } StartError::Serve(field0) => { let _: ServeError = field0; } _ => {} } }
fn start_error_traits() where StartError: Send + Sync + Debug + Error + Display + From<ServeError> {}
