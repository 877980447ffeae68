//! A server from the outside: it starts, says where it listens, and stops.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;

use tidemill_access::{Access, Authorizer};
use tidemill_streams::THREAD_STACK_BYTES;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

use super::config::SqlServerConfig;
use super::instance::Instance;
use super::statements::headless::execute_file;
use crate::rest::{self, Connections};

/// Why a server does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Its threads cannot be started.
    #[error("cannot start the threads of the server")]
    Threads(#[source] io::Error),
    /// Nobody can listen there.
    #[error("cannot listen on {address} (listeners)")]
    Listen {
        /// The address.
        address: String,
        /// Why not.
        source: io::Error,
    },
    /// The statements of its service cannot be read, or those of its file not be executed.
    #[error("{reason}")]
    Statements {
        /// What went wrong.
        reason: String,
    },
}

/// What a server is made of; [`start`](Self::start) makes it.
#[must_use]
pub struct SqlServerBuilder {
    config: SqlServerConfig,
    authorizer: Authorizer,
}

impl SqlServerBuilder {
    /// Has `allows` decide who may do what: it is called before anything comes of a request, and must not block. What is refused is
    /// answered with 403. Without it, everybody may do everything.
    ///
    /// Each request describes the server; statements that change something alter it; queries read topics, inserts write them, whatever
    /// the streams and tables are called. `/inserts-stream` asks for each record. The servers of a service ask each other with the
    /// `Authorization` header of the request, and each asks its own `allows`.
    ///
    /// ```no_run
    /// # fn run(config: tidemill_sql::SqlServerConfig) -> Result<(), tidemill_sql::StartError> {
    /// use tidemill_sql::{Resource, SqlServer};
    ///
    /// // Nobody reads, writes or deletes the topic `payroll` here.
    /// let server = SqlServer::builder(config).authorizer(|access| access.resource != Resource::Topic("payroll"));
    /// println!("http://{}/info", server.start()?.address());
    /// # Ok(())
    /// # }
    /// ```
    pub fn authorizer(mut self, allows: impl Fn(&Access<'_>) -> bool + Send + Sync + 'static) -> Self {
        self.authorizer = Authorizer::new(allows);
        self
    }

    /// Starts the server; the queries of its service go on.
    ///
    /// # Errors
    /// [`StartError`] if the address is taken or the cluster does not answer.
    pub fn start(self) -> Result<SqlServer, StartError> {
        SqlServer::open(self.config, self.authorizer)
    }
}

/// A running server. Dropping it stops it.
pub struct SqlServer {
    runtime: Option<Runtime>,
    /// Runs queries in full SQL, which may take a processor for long.
    history: Option<Runtime>,
    instance: Arc<Instance>,
    address: SocketAddr,
    /// Dropped, it ends the REST API.
    stop: Option<oneshot::Sender<()>>,
    follower: Option<JoinHandle<()>>,
}

impl SqlServer {
    /// Begins to make a server that is more than its configuration.
    pub fn builder(config: SqlServerConfig) -> SqlServerBuilder {
        SqlServerBuilder { config, authorizer: Authorizer::default() }
    }

    /// Starts a server; the queries of its service go on.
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
    /// [`StartError`] if the address is taken or the cluster does not answer.
    pub fn start(config: SqlServerConfig) -> Result<Self, StartError> {
        Self::builder(config).start()
    }

    /// See [`start`](Self::start).
    fn open(config: SqlServerConfig, authorizer: Authorizer) -> Result<Self, StartError> {
        config.warnings().iter().for_each(|warning| tidemill_config::warn(warning));
        let runtime = runtime_with_threads("sql")?;
        let listen = config.listen.clone();
        let failed = |source| StartError::Listen { address: listen.clone(), source };
        let listener = runtime.block_on(TcpListener::bind(&config.listen)).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let history = runtime_with_threads("history")?;
        let opened = Instance::open(config, authorizer, address, history.handle().clone());
        let (instance, mut reader) =
            opened.map_err(|error| StartError::Statements { reason: error.to_string() })?;
        let following = Arc::clone(&instance);
        let follower = std::thread::Builder::new()
            .name("statements".to_owned())
            .stack_size(THREAD_STACK_BYTES)
            .spawn(move || following.follow(&mut reader));
        let follower = follower.map_err(StartError::Threads)?;
        let (stop, stopped) = oneshot::channel::<()>();
        let router =
            instance.context.config.request_guard().protect(rest::router(Arc::clone(&instance)), address);
        let connections = Connections::new(listener, instance.context.config.max_idle);
        runtime.spawn(async move {
            let stopped = async move { drop(stopped.await) };
            if let Err(error) = axum::serve(connections, router).with_graceful_shutdown(stopped).await {
                tracing::error!(%error, "the REST API does not answer any more");
            }
        });
        // Dropped after an error, it stops what runs already.
        let server = Self {
            runtime: Some(runtime),
            history: Some(history),
            instance,
            address,
            stop: Some(stop),
            follower: Some(follower),
        };
        let watching = Arc::clone(&server.instance);
        // It ends by itself when the server stops.
        let watcher = std::thread::Builder::new().name("rebuilds".to_owned()).stack_size(THREAD_STACK_BYTES);
        watcher.spawn(move || watching.rebuilds.watch_rebuilds()).map_err(StartError::Threads)?;
        let executed = execute_file(&server.instance.statements);
        executed.map_err(|error| StartError::Statements { reason: error.to_string() })?;
        Ok(server)
    }

    /// Returns where the REST API listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops all queries, after their last commit.
    pub fn shutdown(mut self) {
        self.close();
    }

    fn close(&mut self) {
        drop(self.stop.take());
        self.instance.stop();
        if let Some(follower) = self.follower.take()
            && follower.join().is_err()
        {
            tracing::error!("the thread that follows statements had panicked");
        }
        // It may have started a query meanwhile.
        self.instance.stop();
        for runtime in [self.runtime.take(), self.history.take()].into_iter().flatten() {
            runtime.shutdown_background();
        }
    }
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
