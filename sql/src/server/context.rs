//! The configuration and Kafka clients that all components of a server use.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tidemill_access::{Authorizer, Identity};
use tidemill_client::retention::BlockingLogInspector;
use tidemill_client::{Admin, AdminConfig, BlockingAdmin, BlockingProducer, Producer};
use tidemill_cuts::CutFollower;
use tidemill_registry_client::SchemaGuard;
use tidemill_sql_ksql::engine::SharedRows;
use tidemill_streams::SharedRuntime;

use super::access::AccessControl;
use super::commands::log::CommandLogError;
use super::config::SqlServerConfig;
use super::processing_log::ProcessingLog;

/// The timeout of admin requests for details that a response can omit.
const SHORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The resources that the queries of a server share.
pub(crate) struct SharedResources {
    /// Threads, connections, fetches and memory for state.
    pub(crate) runtime: SharedRuntime,
    pub(crate) rows: Arc<SharedRows>,
}

impl SharedResources {
    pub(crate) fn new(config: &SqlServerConfig) -> Self {
        let runtime = SharedRuntime::new(config.query_threads, config.state_memory_bytes);
        Self { runtime, rows: Arc::default() }
    }
}

/// The resources that every component of a server shares.
pub(crate) struct ServerContext {
    pub(crate) config: SqlServerConfig,
    pub(crate) access: AccessControl,
    pub(crate) admin: BlockingAdmin,
    /// Has a short timeout, for details that a response can omit.
    pub(crate) short_timeout_admin: BlockingAdmin,
    pub(crate) inspector: BlockingLogInspector,
    pub(crate) cuts: Arc<CutFollower>,
    pub(crate) producer: BlockingProducer,
    /// Receives the failures of single records.
    pub(crate) problems: ProcessingLog,
    /// The threads and memory that all queries share.
    pub(crate) shared: SharedResources,
    pub(crate) is_stopping: AtomicBool,
    cluster_id: String,
    /// The address that other servers use.
    address: String,
    /// Whether the cluster listed the transaction APIs at the start.
    pub(crate) has_transactions: bool,
}

impl ServerContext {
    /// Connects the clients of a server that listens on `address`.
    pub(super) fn connect(
        config: SqlServerConfig,
        authorizer: Authorizer,
        address: SocketAddr,
    ) -> Result<Self, CommandLogError> {
        let failed = |error: &dyn std::fmt::Display| CommandLogError::client(&error.to_string());
        let admin = config.admin().and_then(Admin::connect).map_err(|error| failed(&error))?.blocking();
        let short_timeout = config.admin().map(|admin| AdminConfig { api_timeout: SHORT_TIMEOUT, ..admin });
        let short_timeout_admin =
            short_timeout.and_then(Admin::connect).map_err(|error| failed(&error))?.blocking();
        let producer = config
            .producer()
            .and_then(Producer::connect_without_topic_creation)
            .map_err(|error| failed(&error))?
            .blocking();
        let has_transactions = admin.cluster_features().map_err(|error| failed(&error))?.has_transactions;
        if !has_transactions {
            tidemill_config::warn(
                &"the Kafka cluster does not support transactions, which materialized views and queries over change events need",
            );
        }
        let cuts = config.cut_follower().map_err(|error| failed(&error))?;
        Ok(Self {
            has_transactions,
            cuts: Arc::new(cuts),
            cluster_id: admin.describe_cluster().map_err(|error| failed(&error))?.cluster_id,
            problems: ProcessingLog::open(&config, &admin, &producer),
            address: config.advertised.clone().unwrap_or_else(|| address.to_string()),
            shared: SharedResources::new(&config),
            access: AccessControl::new(authorizer, &config.service_id),
            inspector: config.inspector().map_err(|error| failed(&error))?,
            is_stopping: AtomicBool::new(false),
            config,
            admin,
            short_timeout_admin,
            producer,
        })
    }

    /// Returns the guard for the records that are decoded for a submitter. `None` is a caller whom no ACLs limit.
    pub(crate) fn schema_guard(&self, submitter: Option<Identity>) -> Option<Arc<SchemaGuard>> {
        let submitter = submitter?;
        Some(Arc::new(SchemaGuard::new(
            submitter.principal(),
            self.config.http.subject_check(submitter.clone()),
        )))
    }

    /// Returns the Kafka cluster id.
    pub(crate) fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Returns `ksql.service.id`.
    pub(crate) fn service_id(&self) -> &str {
        &self.config.service_id
    }

    /// Returns the address at which other servers reach this one.
    pub(crate) fn advertised_address(&self) -> &str {
        &self.address
    }

    /// Returns whether the Kafka cluster responds.
    pub(crate) fn reaches_cluster(&self) -> bool {
        self.admin.describe_cluster().is_ok()
    }

    /// Returns whether the server runs a queries file (`ksql.queries.file`).
    pub(crate) fn is_headless(&self) -> bool {
        self.config.is_headless()
    }
}
