//! The new public items of `tidemill_connect`, one on each line. Compiled, never called.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::sync::LazyLock;
use tidemill_config::Catalog;
use tidemill_connect::{StartError, Worker};
use tidemill_http::Client;

fn config_keys_static() { let _: &LazyLock<Catalog> = &tidemill_connect::CONFIG_KEYS; }
fn start_error_traits() where StartError: Send + Sync + Debug + Error + Display {}
fn worker_url(this: &Worker) { let _: String = <Worker>::url(this); }
fn worker_local_client(this: &Worker) { let _: &Client = <Worker>::local_client(this); }
fn reexport_access() { use tidemill_connect::Access; }
fn reexport_operation() { use tidemill_connect::Operation; }
fn reexport_resource() { use tidemill_connect::Resource; }
