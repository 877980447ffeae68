//! Builds the state of a starting broker from its configuration and its data directory, and closes it again.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_environment::{Now, Random, SeededRandom};
use tidemill_log::LogConfig;
use tokio::sync::watch;

use crate::broker::StartError;
use crate::broker_state::BrokerState;
use crate::catalog::change::{Change, TopicId};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::metadata::Metadata;
use crate::catalog::metadata_log::MetadataLog;
use crate::catalog::producer_ids::ProducerIds;
use crate::catalog::security::SecurityImage;
use crate::catalog::topics::RESERVED_NAME;
use crate::cluster;
use crate::cluster::opening::OpenedDataDir;
use crate::config::broker_config::{BrokerConfig, FlushBeforeAck};
use crate::config::cluster_config::ClusterConfig;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::config::flush_policy::FlushPolicy;
use crate::config::layers::BrokerLayers;
use crate::config::listeners::Listener;
use crate::config::topic_config::TopicConfig;
use crate::data_dir::{DataDir, Owner};
use crate::disk::watch::DiskWatch;
use crate::disk::watched::WatchedStorage;
use crate::environment::Environment;
use crate::error_chain::chain;
use crate::fetch_session::sessions::FetchSessions;
use crate::group::service::GroupService;
use crate::metrics::Metrics;
use crate::network::connection_limit::ConnectionLimit;
use crate::network::connections_by_address::ConnectionsByAddress;
use crate::network::frame_buffers::FrameBuffers;
use crate::network::request_memory::RequestMemory;
use crate::partition::group_commit::{GroupCommit, GroupCommitOptions};
use crate::partition::partitions::{LogConfigOf, Partitions, PartitionsOptions};
use crate::partition::strays;
use crate::replication::isr;
use crate::security::listeners::{ListenerError, SecuredListener};
use crate::security::mechanisms::Mechanisms;
use crate::security::quotas::Quotas;
use crate::security::{authorizer, initial_users};
use crate::transaction::marker_log::MarkerAttempts;
use crate::transaction::service::TransactionService;

/// Upper bound on cached log file handles.
const MAX_OPEN_LOG_FILES: usize = 8_192;

/// A checked configuration, before anything is opened.
pub(crate) struct StartupPlan {
    pub(crate) config: BrokerConfig,
    pub(crate) cluster: Option<ClusterConfig>,
    pub(crate) data_dir: PathBuf,
    /// The client listeners, then the controller listeners. The caller fills in the ports that it has bound.
    pub(crate) listeners: Vec<Listener>,
}

impl StartupPlan {
    pub(crate) fn new(config: BrokerConfig) -> Result<Self, StartError> {
        let [data_dir] = config.log_dirs.as_slice() else {
            return Err(StartError::SeveralLogDirs { found: config.log_dirs.len() });
        };
        let cluster = ClusterConfig::new(&config.fixed, config.node_id)
            .map_err(|error| metadata_error(data_dir, error))?;
        let controllers = cluster.iter().flat_map(|cluster| &cluster.controller_listeners);
        let listeners = config.listeners.iter().chain(controllers).cloned().collect();
        Ok(Self { data_dir: data_dir.clone(), cluster, listeners, config })
    }
}

/// Opens the data directory and the metadata. A standalone broker also opens all partitions.
pub(crate) fn open(
    plan: StartupPlan,
    mut environment: Environment,
    stopping: watch::Receiver<bool>,
) -> Result<BrokerState, StartError> {
    let disk = DiskWatch::new(&plan.data_dir);
    environment.storage = Arc::new(WatchedStorage { storage: environment.storage, watch: Arc::clone(&disk) });
    let config = &plan.config;
    let path = &plan.data_dir;
    let clock = &environment.clock;
    let mut random = SeededRandom::new(environment.seed);
    let owner = Owner {
        node_id: config.node_id,
        cluster_id: config.cluster_id.as_deref(),
        is_in_cluster: plan.cluster.is_some(),
    };
    let data_dir = DataDir::open(Arc::clone(&environment.storage), path, owner, &mut random)?;
    let metadata = open_metadata(&plan, &environment, data_dir.was_clean())?;
    let partitions = Partitions::new(PartitionsOptions {
        node_id: config.node_id,
        storage: Arc::clone(&environment.storage),
        data_dir: path.clone(),
        clock: Arc::clone(clock),
        flush_before_ack: flush_before_ack(&plan),
        log_config_of: log_config_of(config),
    });
    let opened = OpenedDataDir { data_dir: &data_dir, disk: &disk, metadata: &metadata };
    let cluster = cluster::opening::open(&plan, &environment, opened, &mut random)?;
    let listeners = secure_listeners(&plan, &metadata.image())?;
    let policy = authorizer::policy(&config.fixed).map_err(|error| metadata_error(path, error))?;
    if cluster.is_none() {
        let image = start_standalone(&plan, &metadata, &partitions, data_dir.was_clean(), clock.now())?;
        warn_about_stored_security(&listeners, policy.is_some(), image.security());
    }
    let commit_options = GroupCommitOptions {
        shards: environment.io_threads,
        queue_length: config.network.queued_max_requests,
        // Keep one network thread free of disk I/O.
        callers: config.network.threads.saturating_sub(1),
    };
    let consumer_groups = ConsumerGroupConfig::new(BrokerLayers::of_static(&config.fixed))
        .map_err(|error| metadata_error(path, error))?;
    let group_commit = Arc::new(GroupCommit::start(&commit_options, clock).map_err(StartError::Threads)?);
    Ok(BrokerState {
        node_id: config.node_id,
        metrics: Metrics::new(group_commit.sync_times_ms.clone()),
        group_commit,
        groups: GroupService::with_consumer_config(config.groups, consumer_groups, Arc::clone(clock)),
        fetch_sessions: FetchSessions::new(config.network.max_fetch_sessions, random.next_u64()),
        transactions: TransactionService::new(config.transactions, Arc::clone(clock)),
        marker_attempts: MarkerAttempts::default(),
        clock: environment.clock,
        random: Mutex::new(Box::new(random)),
        metadata,
        partitions,
        producer_ids: ProducerIds::default(),
        frame_buffers: FrameBuffers::default(),
        request_memory: RequestMemory::new(config),
        connection_limit: ConnectionLimit::new(config, open_log_files()),
        connections_by_address: ConnectionsByAddress::default(),
        listeners,
        policy,
        quotas: Quotas::new(quota_window(config)),
        cluster,
        data_dir,
        disk,
        stopping,
        config: plan.config,
    })
}

/// Records the start in the local metadata log and opens all partitions. Returns the resulting image.
fn start_standalone(
    plan: &StartupPlan,
    metadata: &Metadata,
    partitions: &Partitions,
    clean: bool,
    now: Now,
) -> Result<Arc<MetadataImage>, StartError> {
    let path = &plan.data_dir;
    let users = initial_users::changes(&plan.config.fixed).map_err(|error| metadata_error(path, error))?;
    let started = metadata.commit(now, |image| (changes_at_start(image, clean, users), ()), None);
    let image = started.map_err(|error| metadata_error(path, error))?.new;
    partitions.open_all(&image, clean).map_err(|error| StartError::Partition(error.into()))?;
    Ok(image)
}

/// Syncs and closes all logs, and marks the directory as clean. No request may be running.
pub(crate) fn close(broker: BrokerState) {
    broker.group_commit.stop();
    let mut clean = true;
    let mut broker_epoch = None;
    if let Some(cluster) = &broker.cluster {
        broker_epoch = cluster.epoch.borrow().or(broker.data_dir.clean_epoch());
        if cluster.has_opened_logs() {
            isr::checkpoint(&broker, &mut Vec::new());
            cluster.broker.iter().for_each(|role| cluster::lifecycle::store_progress(cluster, role));
        }
        // A log that was not opened has not been recovered.
        clean = cluster.has_opened_logs() || broker.data_dir.was_clean();
    }
    clean &= broker.partitions.close_all();
    if let Err(error) = broker.metadata.close() {
        tracing::error!(error = chain(&error), "cannot close the metadata log cleanly");
        clean = false;
    }
    if clean && let Err(error) = broker.data_dir.mark_clean(broker_epoch) {
        tracing::error!(error = chain(&error), "the next start will check every log");
    }
}

pub(crate) fn metadata_error(
    path: &Path,
    source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> StartError {
    StartError::Metadata { path: path.to_owned(), source: source.into() }
}

fn open_metadata(plan: &StartupPlan, environment: &Environment, clean: bool) -> Result<Metadata, StartError> {
    let path = &plan.data_dir;
    let storage = &environment.storage;
    let opened = MetadataLog::open(Arc::clone(storage), path, clean, environment.clock.now());
    let (log, image) = opened.map_err(|error| metadata_error(path, error))?;
    if !image.has_moved_to_quorum() {
        strays::clean_up(&**storage, path, &image).map_err(|error| metadata_error(path, error))?;
    } else if plan.cluster.is_none() {
        let reason = "the directory belongs to a cluster; set controller.quorum.voters, and also cluster.enable=true if this \
                      node is the only voter";
        return Err(metadata_error(path, reason));
    }
    Ok(Metadata::new(log, image))
}

/// Returns `None` if a node of a cluster has the default, which depends on the replication factor.
fn flush_before_ack(plan: &StartupPlan) -> Option<FlushBeforeAck> {
    let mode = plan.config.topics.flush_before_ack;
    let is_set = mode != FlushBeforeAck::All || plan.config.fixed.contains_key("log.flush.before.ack");
    (is_set || plan.cluster.is_none()).then_some(mode)
}

fn secure_listeners(
    plan: &StartupPlan,
    image: &MetadataImage,
) -> Result<Vec<Arc<SecuredListener>>, StartError> {
    let layers = BrokerLayers::new(image, plan.config.node_id, &plan.config.fixed);
    let secured = |listener| {
        SecuredListener::new(listener, layers).map(Arc::new).map_err(|error| listen_error(listener, error))
    };
    plan.listeners.iter().map(secured).collect()
}

pub(crate) fn listen_error(listener: &Listener, error: ListenerError) -> StartError {
    let address = format!("{}:{}", listener.host, listener.port);
    StartError::Listen { address, source: io::Error::new(io::ErrorKind::InvalidData, error) }
}

/// Warns if the stored ACLs and users do not fit the configuration.
fn warn_about_stored_security(
    listeners: &[Arc<SecuredListener>],
    has_authorizer: bool,
    stored: &SecurityImage,
) {
    if !has_authorizer && stored.acls.iter().next().is_some() {
        tidemill_config::warn(
            &"*** INSECURE: the stored ACLs are not enforced, as authorizer.class.name is not set ***",
        );
    }
    if !stored.credentials.is_empty() && listeners.iter().all(|listener| listener.current().sasl.is_none()) {
        tidemill_config::warn(
            &"*** INSECURE: the data directory has SCRAM users, but no listener uses SASL ***",
        );
    }
    for listener in listeners.iter().filter(|_| stored.credentials.is_empty()) {
        if listener.current().sasl.as_ref().is_some_and(Mechanisms::has_only_scram) {
            let name = &listener.config.name;
            tracing::warn!(
                "no client can log in to listener {name}, as there is no SCRAM user; set sasl.scram.initial.credentials, or run \
                 `tidemill user set` on another listener"
            );
        }
    }
}

/// Returns the time whose quota an idle client may use at once. As in Kafka, the current sample does not count.
fn quota_window(config: &BrokerConfig) -> Duration {
    let image = MetadataImage::default();
    let layers = BrokerLayers::new(&image, config.node_id, &config.fixed);
    let [samples, seconds] =
        ["quota.window.num", "quota.window.size.seconds"].map(|key| layers.integer::<u64>(key));
    Duration::from_secs(samples.unwrap_or(1).saturating_sub(1).max(1) * seconds.unwrap_or(1))
}

fn changes_at_start(image: &MetadataImage, clean: bool, initial_users: Vec<Change>) -> Vec<Change> {
    let mut changes = if image.security().has_had_credentials { Vec::new() } else { initial_users };
    if !clean && image.end_offset() > 0 {
        // Records that were visible before the crash may be lost. A new epoch lets clients detect that
        // (KIP-101).
        changes.push(Change::LeaderEpochsRaised);
    }
    // Release 0.1 allowed this name, and would open the metadata log as the topic's partition.
    if let Some(topic) = image.topic(RESERVED_NAME) {
        tracing::warn!("removing the topic {RESERVED_NAME} because its name is reserved; its files are kept");
        changes.push(Change::TopicDeleted { id: TopicId(topic.id) });
    }
    changes
}

/// Returns the size of the log file handle cache: half of the open-file limit, leaving the rest for
/// connections.
pub(crate) fn open_log_files() -> usize {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let half =
        limit.map_or(MAX_OPEN_LOG_FILES, |limit| usize::try_from(limit / 2).unwrap_or(MAX_OPEN_LOG_FILES));
    half.min(MAX_OPEN_LOG_FILES)
}

/// Returns the function that derives a topic's log configuration from its overrides and the broker defaults.
fn log_config_of(config: &BrokerConfig) -> LogConfigOf {
    let node_id = config.node_id;
    let fixed = config.fixed.clone();
    let producer_expiration = config.producer_id_expiration;
    Box::new(move |topic: &TopicImage, image: &MetadataImage| {
        let layers = BrokerLayers::new(image, node_id, &fixed);
        let altered = layers.altered_integer("producer.id.expiration.ms");
        let producer_expiration = altered.map_or(producer_expiration, Duration::from_millis);
        let log_config = match TopicConfig::new(&topic.overrides, layers) {
            Ok(topic_config) => crate::partition::log_config::of(&topic_config, producer_expiration),
            Err(error) => {
                // The value was validated when it was set, so the validation rules must have changed since.
                tracing::error!(topic = %topic.name, %error, "invalid topic configuration; using defaults");
                LogConfig::default()
            }
        };
        (log_config, FlushPolicy::of(&topic.overrides, layers))
    })
}
