//! The public items of `tidemill_console`, one on each line. Compiled, never called.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::sync::LazyLock;
use tidemill_client::{ConfigError, Properties};
use tidemill_config::Catalog;
use tidemill_console::{Console, ConsoleConfig, StartError};
use tidemill_http_server::ServeError;

fn console_config_from_properties(properties: &Properties) { let _: Result<ConsoleConfig, ConfigError> = <ConsoleConfig>::from_properties(properties); }
fn console_config_traits() where ConsoleConfig: Send + Sync + Clone {}
fn keys_static() { let _: &LazyLock<Catalog> = &tidemill_console::KEYS; }
fn console_start(config: ConsoleConfig) { let _: Result<Console, StartError> = <Console>::start(config); }
fn console_address(this: &Console) { let _: SocketAddr = <Console>::address(this); }
fn console_url(this: &Console) { let _: &str = <Console>::url(this); }
fn console_traits() where Console: Send + Sync {}
fn start_error_variants(this: StartError) { match this { StartError::Listen { address, source } => { let _: String = address; let _: std::io::Error = source; } StartError::Serve(field0) => { let _: ServeError = field0; } _ => {} } }
fn start_error_traits() where StartError: Send + Sync + Debug + Error + Display + From<ServeError> {}
