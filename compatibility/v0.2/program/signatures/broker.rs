//! The new public items of `tidemill_broker`, one on each line. Compiled, never called.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::path::Path;
use std::time::Duration;
use tidemill_broker::{Broker, DataDirError, StartError};

fn call_storage_random_cluster_id() { let _: String = tidemill_broker::storage::random_cluster_id(); }
fn call_storage_recover_quorum(data_dir: &Path) { let _: Result<i32, StartError> = tidemill_broker::storage::recover_quorum(data_dir); }
fn broker_wait_until_ready(this: &Broker, timeout: Duration) { let _: Result<bool, StartError> = <Broker>::wait_until_ready(this, timeout); }
fn broker_has_broker_role(this: &Broker) { let _: bool = <Broker>::has_broker_role(this); }
fn start_error_traits() where StartError: Send + Sync + Debug + Error + Display + From<DataDirError> {}
fn data_dir_error_traits() where DataDirError: Send + Sync + Debug + Error + Display {}
fn full_disk_bytes_constant() { let _: &i64 = &tidemill_broker::FULL_DISK_BYTES; }
