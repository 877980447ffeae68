//! Starts and stops the tasks of a broker. The simulation runs the same ones.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::broker_state::BrokerState;
use crate::catalog::image::MIN_ISR;
use crate::cluster::node::{Cluster, Startup};
use crate::cluster::{failed_replicas, lifecycle, metadata_feed, replicas};
use crate::config::layers::BrokerLayers;
use crate::controller::decisions::FormationSettings;
use crate::controller::service::Controller;
use crate::controller::{duties, formation, freshness};
use crate::environment::in_background;
use crate::network::listener::{self, Acceptor};
use crate::quorum::node::QuorumNode;
use crate::replication::{fetchers, isr};
use crate::security::initial_users;
use crate::security::listeners::RELOAD_INTERVAL;
use crate::{coordinators, data_dir, transaction};

/// How long shutdown waits for in-flight requests.
pub(crate) const DRAIN_LIMIT: Duration = Duration::from_secs(1);

/// The running tasks of a broker.
pub(crate) struct Tasks {
    broker: Arc<BrokerState>,
    stopping: watch::Sender<bool>,
    running: JoinSet<()>,
}

impl Tasks {
    /// Starts the tasks on the current runtime. The quorum and the heartbeats run on `control`, where client requests cannot
    /// delay them. `acceptors` are in the order of the broker's listeners.
    pub(crate) fn start(
        broker: Arc<BrokerState>,
        acceptors: Vec<Acceptor>,
        control: &Handle,
        stopping: watch::Sender<bool>,
    ) -> Self {
        let mut tasks = Self { broker: Arc::clone(&broker), stopping, running: JoinSet::new() };
        let network = &Handle::current();
        coordinators::follow(&broker, &broker.metadata.image());
        for (number, (acceptor, secured)) in acceptors.into_iter().zip(&broker.listeners).enumerate() {
            let is_controller = number >= broker.config.listeners.len();
            let accepting = listener::run(acceptor, Arc::clone(secured), Arc::clone(&broker), is_controller);
            tasks.running.spawn_on(accepting, if is_controller { control } else { network });
        }
        let retention = |broker: &BrokerState| broker.partitions.apply_retention(broker.clock.now());
        tasks.spawn(
            network,
            repeat(Arc::clone(&broker), broker.config.topics.retention_check_interval, retention),
        );
        tasks.spawn(network, repeat(Arc::clone(&broker), RELOAD_INTERVAL, BrokerState::reload_listeners));
        tasks.spawn(network, transaction::markers::write_all(Arc::clone(&broker)));
        tasks.spawn(network, watch_for_space(Arc::clone(&broker)));
        tasks.spawn(control, watch_for_hangs(Arc::clone(&broker)));
        if broker.cluster.is_some() {
            tasks.spawn(network, checkpoint(Arc::clone(&broker)));
            tasks.spawn(network, repair_replicas(Arc::clone(&broker)));
            tasks.spawn(network, fetchers::run(Arc::clone(&broker)));
            tasks.spawn(network, replicate(Arc::clone(&broker)));
            tasks.spawn(network, follow_metadata(Arc::clone(&broker)));
            tasks.spawn(control, run_broker_role(Arc::clone(&broker)));
            tasks.spawn(control, run_controller_role(Arc::clone(&broker)));
        }
        tasks
    }

    pub(crate) fn broker(&self) -> &Arc<BrokerState> {
        &self.broker
    }

    /// Runs a task until the broker stops.
    fn spawn(&mut self, runtime: &Handle, task: impl Future<Output = ()> + Send + 'static) {
        let mut stopping = self.broker.stopping.clone();
        let until_stopped = async move {
            tokio::select! {
                () = task => {}
                _ = stopping.wait_for(|stopping| *stopping) => {}
            }
        };
        self.running.spawn_on(until_stopped, runtime);
    }

    /// Adds a task that ends by itself when the broker stops.
    pub(crate) fn add(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.running.spawn(task);
    }

    /// Hands the node's work to other nodes, completes in-flight requests and stops all tasks.
    pub(crate) async fn stop(mut self) -> Arc<BrokerState> {
        let broker = self.broker;
        if let Some(cluster) = &broker.cluster {
            lifecycle::shut_down(&broker, cluster).await;
        }
        self.stopping.send_replace(true);
        if broker.cluster.is_some() {
            // No follower fetches any more, so waiting writes would never be committed.
            broker.partitions.all().iter().for_each(|partition| partition.make_idle());
        }
        let drained = async {
            // Stop the coordinators before the connections, so that members waiting in a rebalance get a response.
            broker.groups.stop().await;
            broker.transactions.stop().await;
            // A task that panicked has reported it.
            while self.running.join_next().await.is_some() {}
        };
        if tokio::time::timeout(DRAIN_LIMIT * 2, drained).await.is_err() {
            tracing::warn!(limit = ?DRAIN_LIMIT * 2, "timed out waiting for in-flight requests");
        }
        self.running.shutdown().await;
        broker
    }
}

/// Runs a blocking `job` at each interval.
async fn repeat(broker: Arc<BrokerState>, interval: Duration, job: fn(&BrokerState)) {
    loop {
        tokio::time::sleep(interval).await;
        let broker = Arc::clone(&broker);
        if let Err(error) = in_background(move || job(&broker)).await {
            tracing::error!(%error, "a periodic job panicked; retrying at the next interval");
        }
    }
}

async fn follow_metadata(broker: Arc<BrokerState>) {
    if let Some(cluster) = &broker.cluster {
        replicas::run(&broker, cluster).await;
    }
}

async fn replicate(broker: Arc<BrokerState>) {
    if let Some(cluster) = &broker.cluster {
        isr::run(&broker, cluster).await;
    }
}

async fn checkpoint(broker: Arc<BrokerState>) {
    if let Some(cluster @ Cluster { broker: Some(role), .. }) = &broker.cluster {
        tokio::join!(
            isr::checkpoint_regularly(&broker, cluster),
            lifecycle::record_progress(&broker, cluster, role)
        );
    }
}

async fn repair_replicas(broker: Arc<BrokerState>) {
    if let Some(cluster @ Cluster { broker: Some(_), .. }) = &broker.cluster {
        failed_replicas::run(&broker, cluster).await;
    }
}

async fn watch_for_space(broker: Arc<BrokerState>) {
    broker.disk.watch_for_space(&**broker.partitions.storage()).await;
}

async fn watch_for_hangs(broker: Arc<BrokerState>) {
    let timeout_ms = BrokerLayers::of_static(&broker.config.fixed).integer("log.io.timeout.ms");
    if let Ok(timeout_ms @ 1..) = timeout_ms {
        broker.disk.watch_for_hangs(Duration::from_millis(timeout_ms)).await;
    }
}

async fn run_broker_role(broker: Arc<BrokerState>) {
    if let Some(cluster @ Cluster { broker: Some(role), .. }) = &broker.cluster {
        lifecycle::run(&broker, cluster, role).await;
    }
}

async fn run_controller_role(broker: Arc<BrokerState>) {
    let Some(cluster @ Cluster { voter: Some(role), .. }) = &broker.cluster else { return };
    let Some(files) = role.files.lock().take() else { return };
    let config = &cluster.config;
    let peers = cluster.control.peers();
    let fixed = &broker.config.fixed;
    let founding = FormationSettings {
        quorum_id: data_dir::random_id(broker.random.lock().as_mut()).to_string(),
        min_isr: fixed.get(MIN_ISR).map_or("1", |value| value.trim()).to_owned(),
        initial_users: initial_users::changes(fixed).unwrap_or_default(),
    };
    let seed = broker.random.lock().next_u64();
    let starting = async {
        let files = freshness::vouched_files(&broker, cluster, role, files).await?;
        QuorumNode::start(files, Arc::clone(config), peers.separate(), seed).await
    };
    let quorum = match starting.await {
        Ok(quorum) => quorum,
        Err(error) => {
            return drop(
                cluster.startup.send_replace(Startup::Failed(format!("cannot start the voter: {error}"))),
            );
        }
    };
    let controller =
        Controller::new(quorum, Arc::clone(config), peers.separate(), founding, Arc::clone(&broker.clock));
    let controller = cluster.controller.get_or_init(|| Arc::new(controller));
    let feed = async {
        if !config.is_broker {
            metadata_feed::follow_voter(cluster, controller).await;
        }
    };
    tokio::join!(
        duties::run(Arc::clone(controller), fixed),
        formation::run(&broker, cluster, Arc::clone(controller)),
        formation::report_failure(cluster, controller),
        freshness::keep_reporting(cluster, role, &controller.quorum),
        feed
    );
}
