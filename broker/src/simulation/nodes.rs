//! The simulated machines: three voters that are also brokers, and sometimes a fourth broker.

use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tidemill_environment::{Clock, Now, Random, SeededRandom};
use tidemill_log::Storage;
use tidemill_log::storage::{SimulatedDisk, SimulatedFaults};
use tidemill_protocol::records::RecordBatch;
use tokio::sync::{Notify, watch};
use turmoil::Sim;

use super::table;
use crate::BrokerConfig;
use crate::broker_state::BrokerState;
use crate::catalog::cluster::Address;
use crate::disk::watch::DiskState;
use crate::environment::{Environment, Network, Socket};
use crate::error_chain::chain;
use crate::network::listener::Acceptor;
use crate::opening::{self, StartupPlan};
use crate::partition::cleaner::Cleaner;
use crate::partition::io_pace::IoPace;
use crate::partition::partition::{Partition, PartitionId};
use crate::tasks::Tasks;

pub(super) const CLIENT_PORT: u16 = 9092;
pub(super) const VOTERS: i32 = 3;
pub(super) const DATA_DIR: &str = "/data";
/// Short timeouts and small files, so that a few seconds see failovers, segment rolls and snapshots.
const SETTINGS: &str = "
    controller.quorum.voters=1@node1:9093,2@node2:9093,3@node3:9093 controller.listener.names=CONTROLLER
    controller.quorum.election.timeout.ms=300 broker.heartbeat.interval.ms=150 broker.session.timeout.ms=900
    replica.lag.time.max.ms=1500 replica.fetch.wait.max.ms=300 replica.fetch.backoff.ms=200 replica.fetch.max.bytes=600
    replica.high.watermark.checkpoint.interval.ms=1000 leader.imbalance.check.interval.seconds=4
    metadata.log.max.record.bytes.between.snapshots=10000 offsets.topic.num.partitions=2
    transaction.state.log.num.partitions=2 transaction.abort.timed.out.transaction.cleanup.interval.ms=500
    log.io.timeout.ms=500 log.cleaner.dedupe.buffer.size=65536 log.cleaner.io.buffer.size=65536
    controller.quorum.auto.join.enable=true auto.create.topics.enable=false log.dirs=/data";
const CLEANER_INTERVAL: Duration = Duration::from_millis(300);

pub(super) fn host(id: i32) -> String {
    format!("node{id}")
}

pub(super) struct SimulatedNetwork;

impl Network for SimulatedNetwork {
    fn connect<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Socket>>> {
        Box::pin(async move {
            Ok(Box::new(turmoil::net::TcpStream::connect((address.host.clone(), address.port)).await?)
                as Box<dyn Socket>)
        })
    }
}

/// The simulation's time, with a wall clock that is wrong by up to five minutes.
pub(super) struct SimulatedClock {
    pub(super) skew_ms: i64,
}

impl Clock for SimulatedClock {
    fn now(&self) -> Now {
        let monotonic = turmoil::in_simulation().then(turmoil::sim_elapsed).flatten().unwrap_or_default();
        Now {
            monotonic,
            wall_ms: 1_700_000_000_000 + self.skew_ms + i64::try_from(monotonic.as_millis()).unwrap(),
        }
    }
}

/// One machine. It outlives its broker processes.
pub(super) struct Node {
    pub(super) id: i32,
    pub(super) disk: RefCell<Arc<SimulatedDisk>>,
    syncs: bool,
    random: RefCell<SeededRandom>,
    broker: RefCell<Weak<BrokerState>>,
    /// Asks the running process to shut down.
    pub(super) terminate: Notify,
}

/// All machines.
pub(super) struct Nodes {
    pub(super) all: Vec<Rc<Node>>,
    /// Whether every write is synced before it is acknowledged.
    pub(super) syncs: bool,
}

pub(super) fn empty_disk() -> Arc<SimulatedDisk> {
    let disk = SimulatedDisk::new(0, SimulatedFaults::default());
    disk.create_directory(Path::new(DATA_DIR)).unwrap();
    disk.sync_directory(Path::new("/")).unwrap();
    Arc::new(disk)
}

impl Node {
    fn config(&self) -> BrokerConfig {
        let mut settings =
            format!("{SETTINGS} node.id={} listeners=PLAINTEXT://{}:{CLIENT_PORT}", self.id, host(self.id));
        settings += if self.id <= VOTERS { ",CONTROLLER://:9093" } else { " process.roles=broker" };
        settings += if self.syncs { " log.flush.before.ack=all" } else { "" };
        let pairs = settings.split_whitespace().filter_map(|pair| pair.split_once('='));
        let config = BrokerConfig::from_properties(
            pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        );
        BrokerConfig { cluster_id: Some("simulation".to_owned()), ..config.unwrap() }
    }

    async fn run(self: Rc<Self>) -> turmoil::Result {
        let plan = StartupPlan::new(self.config())?;
        let mut acceptors = Vec::new();
        for listener in &plan.listeners {
            acceptors.push(Acceptor::Simulated(
                turmoil::net::TcpListener::bind(("0.0.0.0", listener.port)).await?,
            ));
        }
        let seed = self.random.borrow_mut().next_u64();
        let environment = Environment {
            clock: Arc::new(SimulatedClock { skew_ms: (seed % 300_000).cast_signed() }),
            seed,
            storage: self.disk.borrow().clone(),
            network: Arc::new(SimulatedNetwork),
            io_threads: 0,
        };
        let (stopping, stop) = watch::channel(false);
        let broker = Arc::new(opening::open(plan, environment, stop).map_err(|error| chain(&error))?);
        *self.broker.borrow_mut() = Arc::downgrade(&broker);
        let cleaner = Cleaner::new(Arc::clone(&broker), Arc::new(IoPace::new(Arc::clone(&broker.clock))));
        let tasks = Tasks::start(broker, acceptors, &tokio::runtime::Handle::current(), stopping);
        let cleaning = async move {
            loop {
                tokio::time::sleep(CLEANER_INTERVAL).await;
                cleaner.compact_due(0);
            }
        };
        tokio::select! {
            () = cleaning => {}
            () = self.terminate.notified() => {}
        }
        let broker = tasks.stop().await;
        // Aborted tasks release the state when they are next scheduled.
        tokio::time::sleep(Duration::from_millis(10)).await;
        opening::close(Arc::into_inner(broker).ok_or("a task outlived the shutdown")?);
        Ok(())
    }

    pub(super) fn broker(&self) -> Result<Arc<BrokerState>, String> {
        self.broker.borrow().upgrade().ok_or_else(|| format!("node {} is not running", self.id))
    }
}

impl Nodes {
    pub(super) fn start(sim: &mut Sim<'_>, random: &mut SeededRandom) -> Self {
        let count = VOTERS + i32::from(random.below(2) == 0);
        let syncs = random.below(4) == 0;
        let all = (1..=count).map(|id| {
            let disk = RefCell::new(empty_disk());
            let random = RefCell::new(SeededRandom::new(random.next_u64()));
            let node = Rc::new(Node {
                id,
                disk,
                syncs,
                random,
                broker: RefCell::default(),
                terminate: Notify::new(),
            });
            let machine = Rc::clone(&node);
            sim.host(host(id), move || Rc::clone(&machine).run());
            node
        });
        Self { all: all.collect(), syncs }
    }

    pub(super) fn get(&self, id: i32) -> &Node {
        &self.all[usize::try_from(id - 1).unwrap()]
    }

    pub(super) fn count(&self) -> i32 {
        self.all.len().try_into().unwrap()
    }

    /// Lets time pass. Fails if a node cannot start.
    pub(super) fn advance(&self, sim: &mut Sim<'_>, time: Duration) -> Result<(), String> {
        let end = sim.elapsed() + time;
        while sim.elapsed() < end {
            sim.step().map_err(|error| error.to_string())?;
        }
        for broker in self.all.iter().filter_map(|node| node.broker().ok()) {
            let cluster = broker.cluster.as_ref().unwrap();
            if let crate::cluster::node::Startup::Failed(message) = &*cluster.startup.borrow() {
                return Err(format!("node {} failed to start: {message}", broker.node_id));
            }
            if let Some(failure) = cluster.controller.get().and_then(|controller| controller.quorum.failure())
            {
                return Err(format!("voter {} has stopped: {failure}", broker.node_id));
            }
        }
        Ok(())
    }

    /// Checks that every process is an active broker and, if it should be, a voter, and that every replica is in its ISR.
    pub(super) fn are_in_sync(&self) -> Result<(), String> {
        let latest = self.all[0].broker()?.metadata.image();
        for node in &self.all {
            let broker = node.broker()?;
            let id = node.id;
            let cluster = broker.cluster.as_ref().unwrap();
            let image = broker.metadata.image();
            let epoch = *cluster.applied_epoch.borrow();
            if image.end_offset() != latest.end_offset()
                || !epoch.is_some_and(|epoch| image.is_active_in(id, epoch))
            {
                return Err(format!("node {id} is not active: {:?}", cluster.health.problems()));
            }
            if !cluster.withdrawn.borrow().is_empty() || broker.disk.state() != DiskState::default() {
                return Err(format!("node {id} has a storage failure"));
            }
            let quorum = cluster.controller.get().map(|controller| &controller.quorum);
            if id <= VOTERS
                && !quorum
                    .is_some_and(|own| own.voters().contains_key(&own.id()) && !own.has_unfinished_change())
            {
                return Err(format!("node {id} is not a voter: {:?}", cluster.health.problems()));
            }
        }
        for topic in latest.topics() {
            if let Some(state) = topic.partitions.iter().find(|state| state.isr.len() < state.replicas.len())
            {
                return Err(format!("{} has {state:?}", topic.name));
            }
        }
        Ok(())
    }

    /// Checks that other nodes lead all partitions.
    pub(super) fn have_replaced(&self, id: i32) -> Result<(), String> {
        let other = self.all.iter().find(|node| node.id != id).unwrap();
        let image = other.broker()?.metadata.image();
        for topic in image.topics() {
            if let Some(state) =
                topic.partitions.iter().find(|state| state.leader.is_none_or(|leader| leader == id))
            {
                return Err(format!("node {id} cannot write, but {} has {state:?}", topic.name));
            }
        }
        Ok(())
    }

    /// Checks that the replicas of each partition have the same batches, and no open transaction.
    pub(super) fn have_equal_logs(&self) -> Result<(), String> {
        self.are_in_sync()?;
        let image = self.all[0].broker()?.metadata.image();
        for topic in image.topics() {
            for (index, state) in topic.indexed_partitions() {
                let mut logs = Vec::new();
                for node in self.all.iter().filter(|node| state.replicas.contains(&node.id)) {
                    let replica = node.broker()?.partitions.get(PartitionId { topic_id: topic.id, index });
                    logs.push(batches(&replica.ok_or("a replica is missing")?)?);
                }
                if *topic.name == *table::TOPIC {
                    table::check_equal(&logs)?;
                } else if logs.iter().any(|log| *log != logs[0]) {
                    return Err(format!("the replicas of {}-{index} differ", topic.name));
                }
            }
        }
        Ok(())
    }
}

fn batches(partition: &Arc<Partition>) -> Result<Vec<bytes::Bytes>, String> {
    partition.with_log(|log| {
        let mut offset = log.start_offset();
        let end_offset = log.end_offset();
        let mut all = Vec::new();
        if log.last_stable_offset(end_offset) < end_offset {
            return Err(format!("{}-{} has an open transaction", partition.topic(), partition.id().index));
        }
        while offset < end_offset {
            let read = log.read(offset, u32::MAX, end_offset, true).unwrap();
            offset = read.end_offset.max(offset + 1);
            let mut bytes = read.into_bytes().unwrap();
            all.extend(
                std::iter::from_fn(|| RecordBatch::decode_next(&mut bytes).unwrap())
                    .map(RecordBatch::into_bytes),
            );
        }
        Ok(all)
    })
}

/// Writes this thread's log lines to stderr, as far as `RUST_LOG` asks for them.
pub(super) fn log_with_simulated_time() -> tracing::subscriber::DefaultGuard {
    let time: fn(&mut tracing_subscriber::fmt::format::Writer<'_>) -> std::fmt::Result = |writer| {
        let now = turmoil::in_simulation().then(turmoil::sim_elapsed).flatten();
        write!(writer, "{:8.3}", now.unwrap_or_default().as_secs_f64())
    };
    let builder =
        tracing_subscriber::fmt().with_env_filter(tracing_subscriber::EnvFilter::from_default_env());
    tracing::subscriber::set_default(
        builder.with_timer(time).with_ansi(false).with_writer(io::stderr).finish(),
    )
}
