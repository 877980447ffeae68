//! [`SqlServer`], the public handle that starts and stops a server.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;

use tidemill_access::{Access, Authorizer};
use tidemill_http_server::{Logins, RunningServer};
use tidemill_streams::THREAD_STACK_BYTES;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};

use super::config::{POSTGRES_LISTENER, SqlServerConfig};
use super::instance::Instance;
use super::statements::headless::execute_file;
use crate::rest::{self, Connections};

/// The error of starting a SQL server.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A thread cannot be spawned.
    #[error("cannot start the server's threads")]
    Threads(#[source] io::Error),
    /// The address of the REST API cannot be bound.
    #[error("cannot listen on {address} (listeners)")]
    Listen {
        /// The configured `host:port`.
        address: String,
        /// The error of binding it.
        source: io::Error,
    },
    /// The command topic or the ACLs cannot be read, or the queries file cannot be executed.
    #[error("{reason}")]
    Statements {
        /// The error message.
        reason: String,
    },
}

/// Configures a [`SqlServer`] with options that are not properties.
#[must_use]
pub struct SqlServerBuilder {
    config: SqlServerConfig,
    authorizer: Authorizer,
}

impl SqlServerBuilder {
    /// Sets the authorizer. `allows` is called before a request has any effect and must not block. A denied
    /// request gets HTTP status 403. It applies in addition to the ACLs that `authentication.method` enables.
    ///
    /// Every request needs `Describe` on the server, and statements that change the catalog or queries need
    /// `Alter`. Queries need `Read` and inserts `Write` on the underlying topics, whatever the streams and
    /// tables are called. `/inserts-stream` is authorized for each record. A forwarded request carries the
    /// original `Authorization` header and is authorized again by the receiving server.
    ///
    /// ```no_run
    /// # fn run(config: tidemill_sql::SqlServerConfig) -> Result<(), tidemill_sql::StartError> {
    /// use tidemill_sql::{Resource, SqlServer};
    ///
    /// // Denies reading, writing and deleting the topic `payroll`.
    /// let server = SqlServer::builder(config).authorizer(|access| access.resource != Resource::Topic("payroll"));
    /// println!("http://{}/info", server.start()?.address());
    /// # Ok(())
    /// # }
    /// ```
    pub fn authorizer(mut self, allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) -> Self {
        self.authorizer = Authorizer::new(allows);
        self
    }

    /// Adds a function for materialized views and batch queries. Every server of the service must have it.
    pub fn function(mut self, function: crate::UserFunction) -> Self {
        self.config.functions.push(function);
        self
    }

    /// Starts the server and resumes the persistent queries of its service.
    ///
    /// # Errors
    /// [`StartError`] if the address cannot be bound, Kafka is unreachable, or the queries file is invalid.
    pub fn start(self) -> Result<SqlServer, StartError> {
        SqlServer::open(self.config, self.authorizer)
    }
}

/// A running ksqlDB-compatible server. Dropping it shuts it down.
pub struct SqlServer {
    runtime: Option<Runtime>,
    /// A separate runtime for batch queries, which may occupy a CPU for a long time.
    batch_runtime: Option<Runtime>,
    instance: Arc<Instance>,
    address: SocketAddr,
    postgres_address: Option<SocketAddr>,
    /// Dropping it stops the REST API.
    rest: Option<RunningServer>,
    follower: Option<JoinHandle<()>>,
}

impl SqlServer {
    /// Returns a builder, which can also set an authorizer.
    pub fn builder(config: SqlServerConfig) -> SqlServerBuilder {
        SqlServerBuilder { config, authorizer: Authorizer::default() }
    }

    /// Starts a server and resumes the persistent queries of its service.
    ///
    /// ```no_run
    /// use tidemill_sql::{SqlServer, SqlServerConfig};
    ///
    /// let server = SqlServer::start(SqlServerConfig::new("localhost:9092")?)?;
    /// println!("http://{}/info", server.address());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// [`StartError`] if the address cannot be bound, Kafka is unreachable, or the queries file is invalid.
    pub fn start(config: SqlServerConfig) -> Result<Self, StartError> {
        Self::builder(config).start()
    }

    fn open(config: SqlServerConfig, authorizer: Authorizer) -> Result<Self, StartError> {
        config.warnings().iter().for_each(|warning| tidemill_config::warn(warning));
        let runtime = runtime_with_threads("sql")?;
        let listen = config.listen.clone();
        let failed = |source| StartError::Listen { address: listen.clone(), source };
        let listener = runtime.block_on(TcpListener::bind(&config.listen)).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let batch_runtime = runtime_with_threads("batch")?;
        let opened = Instance::open(config, authorizer, address, batch_runtime.handle().clone());
        let (instance, mut reader) =
            opened.map_err(|error| StartError::Statements { reason: error.to_string() })?;
        let following = Arc::clone(&instance);
        let follower = std::thread::Builder::new()
            .name("statements".to_owned())
            .stack_size(THREAD_STACK_BYTES)
            .spawn(move || following.follow(&mut reader));
        let follower = follower.map_err(StartError::Threads)?;
        let handle = runtime.handle().clone();
        // If a later step fails, dropping the server stops what is already running.
        let mut server = Self {
            runtime: Some(runtime),
            batch_runtime: Some(batch_runtime),
            instance,
            address,
            postgres_address: None,
            rest: None,
            follower: Some(follower),
        };
        let config = &server.instance.context.config;
        let router = rest::router(Arc::clone(&server.instance));
        let http = config.http_server().with_streaming_path("/inserts-stream");
        let serving = http.serve(Connections::new(listener, config.max_idle), router, super::MAX_BODY_BYTES);
        let served =
            handle.block_on(serving).map_err(|error| StartError::Statements { reason: error.to_string() });
        let rest = served?;
        let postgres = handle.block_on(serve_postgres(&server.instance, &rest));
        server.rest = Some(rest);
        server.postgres_address = postgres.map_err(|reason| StartError::Statements { reason })?;
        server.spawn_watcher("rebuilds", |instance| instance.rebuilds.watch_rebuilds())?;
        server.spawn_watcher("topics", Instance::watch_topics)?;
        let executed = execute_file(&server.instance.statements);
        executed.map_err(|error| StartError::Statements { reason: error.to_string() })?;
        Ok(server)
    }

    /// Runs `watch` on a thread, which exits when the server stops.
    fn spawn_watcher(&self, name: &str, watch: fn(&Instance)) -> Result<(), StartError> {
        let instance = Arc::clone(&self.instance);
        let thread = std::thread::Builder::new().name(name.to_owned()).stack_size(THREAD_STACK_BYTES);
        thread.spawn(move || watch(&instance)).map(drop).map_err(StartError::Threads)
    }

    /// Returns the local address of the REST API.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the local address of the Postgres wire protocol, if `tidemill.postgres.listener` is set.
    #[must_use]
    pub fn postgres_address(&self) -> Option<SocketAddr> {
        self.postgres_address
    }

    /// Returns the URL of the REST API.
    #[must_use]
    pub fn url(&self) -> String {
        self.instance.context.config.http.url(&self.address.to_string())
    }

    /// Shuts the server down, and waits for its queries to commit and close.
    pub fn shutdown(mut self) {
        self.close();
    }

    fn close(&mut self) {
        drop(self.rest.take());
        self.instance.stop();
        if let Some(follower) = self.follower.take()
            && follower.join().is_err()
        {
            tracing::error!("the command runner thread panicked");
        }
        // The command runner may have started another query before it exited.
        self.instance.stop();
        for runtime in [self.runtime.take(), self.batch_runtime.take()].into_iter().flatten() {
            runtime.shutdown_background();
        }
    }
}

/// Starts the Postgres listener, unless there is none or the server is headless. It ends with the runtime.
async fn serve_postgres(
    instance: &Arc<Instance>,
    rest: &RunningServer,
) -> Result<Option<SocketAddr>, String> {
    let config = &instance.context.config;
    let Some(listen) = &config.postgres_listen else { return Ok(None) };
    if instance.context.is_headless() {
        return Err(format!(
            "a headless server (ksql.queries.file) accepts no statements; remove {POSTGRES_LISTENER}"
        ));
    }
    let failed = |error: io::Error| format!("cannot listen on {listen} ({POSTGRES_LISTENER}): {error}");
    let listener = TcpListener::bind(listen).await.map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    let logins = Logins::new(&config.http, rest, "postgresql", address).map_err(|error| error.to_string())?;
    tokio::spawn(crate::postgres::serve(listener, Arc::clone(instance), logins));
    Ok(Some(address))
}

fn runtime_with_threads(name: &str) -> Result<Runtime, StartError> {
    let mut builder = Builder::new_multi_thread();
    builder
        .thread_name(name)
        .thread_stack_size(THREAD_STACK_BYTES)
        .enable_all()
        .build()
        .map_err(StartError::Threads)
}

impl Drop for SqlServer {
    fn drop(&mut self) {
        self.close();
    }
}
