//! Wires the components of one server together.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tidemill_access::Authorizer;
use tidemill_sql_standard::BatchEngine;
use tokio::runtime::Handle;

use super::changes::{TableChanges, TopicWriters};
use super::cluster::membership::Cluster;
use super::commands::log::{self, CommandLogError, CommandReader};
use super::commands::runner::CommandRunner;
use super::config::SqlServerConfig;
use super::context::ServerContext;
use super::describe::describer::Describer;
use super::describe::diagnostics::Diagnostics;
use super::describe::listings::Listings;
use super::describe::queries::QueryDescriber;
use super::describe::sources::SourceDescriber;
use super::persistent::following::Follower;
use super::persistent::rebuilds::Rebuilds;
use super::persistent::registry::PersistentQueries;
use super::pull::table_rows::PullQueries;
use super::statements::assertions::Assertions;
use super::statements::connectors::ConnectorStatements;
use super::statements::executor::StatementExecutor;
use super::statements::inference::ColumnInference;
use super::statements::inserts::Inserts;
use super::transient::batch::BatchQueries;
use super::transient::executor::QueryExecutor;
use super::transient::open_queries::OpenQueries;
use super::transient::push::PushQueries;
use crate::session::Session;

/// The components of a server that the REST API and the background threads call.
pub(crate) struct Instance {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) statements: StatementExecutor,
    pub(crate) inserts: Arc<Inserts>,
    pub(crate) changes: Arc<TableChanges>,
    pub(crate) queries: QueryExecutor,
    pub(crate) open_queries: Arc<OpenQueries>,
    pub(crate) cluster: Cluster,
    pub(super) rebuilds: Arc<Rebuilds>,
    persistent: Arc<PersistentQueries>,
}

impl Instance {
    /// Reads the current metrics.
    pub(crate) fn metrics(&self) -> tidemill_http::metrics::Registry {
        super::persistent::metrics::collect(&self.persistent)
    }

    /// Replays the command log, and returns the instance with the reader of later commands.
    pub(super) fn open(
        config: SqlServerConfig,
        authorizer: Authorizer,
        address: SocketAddr,
        batch_threads: Handle,
    ) -> Result<(Arc<Self>, CommandReader), CommandLogError> {
        let (writer, mut reader) = log::open(&config)?;
        let context = Arc::new(ServerContext::connect(config, authorizer, address)?);
        let commands = Arc::new(CommandRunner::new(Arc::clone(&context), writer));
        let instance = Arc::new(Self::new(context, commands, batch_threads));
        instance.commands.replay(&mut reader, |session| instance.reconcile(session))?;
        Ok((instance, reader))
    }

    fn new(context: Arc<ServerContext>, commands: Arc<CommandRunner>, batch_threads: Handle) -> Self {
        let persistent = Arc::new(PersistentQueries::new(Arc::clone(&context)));
        let open_queries = Arc::new(OpenQueries::new(Arc::clone(&context)));
        let rebuilds = Arc::new(Rebuilds {
            context: Arc::clone(&context),
            commands: Arc::clone(&commands),
            persistent: Arc::clone(&persistent),
        });
        let inserts = Arc::new(Inserts::new(Arc::clone(&context), Arc::clone(&commands)));
        let inference = Arc::new(ColumnInference { context: Arc::clone(&context) });
        let (describer, connectors) = describer(&context, &persistent, &open_queries, &rebuilds);
        let engine = Arc::new(BatchEngine::new(context.config.batch_limits, batch_threads));
        let pull = Arc::new(PullQueries {
            context: Arc::clone(&context),
            commands: Arc::clone(&commands),
            persistent: Arc::clone(&persistent),
            engine: Arc::clone(&engine),
        });
        let push = Arc::new(PushQueries {
            context: Arc::clone(&context),
            persistent: Arc::clone(&persistent),
            open_queries: Arc::clone(&open_queries),
        });
        let batch = Arc::new(BatchQueries {
            context: Arc::clone(&context),
            commands: Arc::clone(&commands),
            persistent: Arc::clone(&persistent),
            open_queries: Arc::clone(&open_queries),
            pull: Arc::clone(&pull),
            engine: Arc::clone(&engine),
        });
        let changes = Arc::new(TableChanges {
            batch: Arc::clone(&batch),
            inserts: Arc::clone(&inserts),
            writers: TopicWriters::new(Arc::clone(&context), Arc::clone(&commands), engine),
        });
        Self {
            statements: StatementExecutor {
                context: Arc::clone(&context),
                commands: Arc::clone(&commands),
                persistent: Arc::clone(&persistent),
                connectors,
                describer,
                inserts: Arc::clone(&inserts),
                changes: Arc::clone(&changes),
                inference,
            },
            queries: QueryExecutor {
                context: Arc::clone(&context),
                commands: Arc::clone(&commands),
                open_queries: Arc::clone(&open_queries),
                pull,
                push,
                batch,
            },
            cluster: Cluster {
                context: Arc::clone(&context),
                commands: Arc::clone(&commands),
                persistent: Arc::clone(&persistent),
            },
            context,
            commands,
            inserts,
            changes,
            open_queries,
            rebuilds,
            persistent,
        }
    }

    /// Applies new commands until the server stops or a command is unreadable.
    pub(super) fn follow(&self, reader: &mut CommandReader) {
        self.commands.follow(reader, |session| self.reconcile(session));
    }

    /// Checks the topics of the persistent queries until the server stops.
    pub(super) fn watch_topics(&self) {
        /// Bounds how long a deleted topic goes unnoticed.
        const INTERVAL: Duration = Duration::from_secs(3);
        let mut follower = Follower::new(&self.context, &self.commands, &self.persistent);
        while !self.context.is_stopping.load(Ordering::Acquire) {
            self.persistent.check_topics(|| self.commands.current());
            follower.check();
            self.changes.writers.close_idle();
            std::thread::sleep(INTERVAL);
        }
    }

    /// Starts and stops queries after commands have changed the session.
    fn reconcile(&self, session: &Session) {
        self.open_queries.end_outdated(|source| self.commands.has_moved(source));
        self.persistent.run_queries(session);
    }

    /// Closes all queries. Persistent queries resume when a server of the service starts.
    pub(super) fn stop(&self) {
        self.context.is_stopping.store(true, Ordering::Release);
        std::thread::scope(|scope| {
            scope.spawn(|| self.open_queries.stop());
            self.persistent.stop();
        });
        self.context.cuts.stop();
    }
}

/// Builds the describer, and the connector component that it shares with the statement executor.
fn describer(
    context: &Arc<ServerContext>,
    persistent: &Arc<PersistentQueries>,
    open_queries: &Arc<OpenQueries>,
    rebuilds: &Arc<Rebuilds>,
) -> (Arc<Describer>, Arc<ConnectorStatements>) {
    let assertions = Arc::new(Assertions::new(Arc::clone(context)));
    let diagnostics =
        Arc::new(Diagnostics { context: Arc::clone(context), persistent: Arc::clone(persistent) });
    let query_describer = Arc::new(QueryDescriber {
        context: Arc::clone(context),
        persistent: Arc::clone(persistent),
        open_queries: Arc::clone(open_queries),
        diagnostics: Arc::clone(&diagnostics),
    });
    let source_describer = Arc::new(SourceDescriber {
        context: Arc::clone(context),
        persistent: Arc::clone(persistent),
        query_describer: Arc::clone(&query_describer),
    });
    let connectors = Arc::new(ConnectorStatements {
        context: Arc::clone(context),
        source_describer: Arc::clone(&source_describer),
    });
    let listings = Arc::new(Listings {
        context: Arc::clone(context),
        rebuilds: Arc::clone(rebuilds),
        query_describer: Arc::clone(&query_describer),
        source_describer: Arc::clone(&source_describer),
        connectors: Arc::clone(&connectors),
        views: super::describe::views::ViewListing {
            context: Arc::clone(context),
            persistent: Arc::clone(persistent),
        },
    });
    (
        Arc::new(Describer {
            rebuilds: Arc::clone(rebuilds),
            diagnostics,
            query_describer,
            source_describer,
            connectors: Arc::clone(&connectors),
            listings,
            assertions,
        }),
        connectors,
    )
}
