//! Builds the state of a starting broker from its configuration and its data directory.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_environment::{Clock, Random, SeededRandom};
use tidemill_log::{Disk, LogConfig, Storage};
use tokio::sync::watch;

use crate::broker::StartError;
use crate::broker_state::BrokerState;
use crate::catalog::change::{Change, TopicId};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::catalog::metadata::{CommitError, Metadata};
use crate::catalog::metadata_log::{MetadataLog, MetadataLogError};
use crate::catalog::producer_ids::ProducerIds;
use crate::catalog::security::SecurityImage;
use crate::catalog::topics::RESERVED_NAME;
use crate::config::broker_config::BrokerConfig;
use crate::config::flush_policy::FlushPolicy;
use crate::config::layers::BrokerLayers;
use crate::config::topic_config::TopicConfig;
use crate::data_dir::DataDir;
use crate::fetch_session::sessions::FetchSessions;
use crate::group::service::GroupService;
use crate::metrics::Metrics;
use crate::network::connection_limit::ConnectionLimit;
use crate::network::connections_by_address::ConnectionsByAddress;
use crate::network::frame_buffers::FrameBuffers;
use crate::network::request_memory::RequestMemory;
use crate::partition::group_commit::{GroupCommit, GroupCommitOptions};
use crate::partition::partitions::{LogConfigOf, OpenPartitionError, Partitions, PartitionsOptions};
use crate::partition::strays;
use crate::security::listeners::SecuredListener;
use crate::security::mechanisms::Mechanisms;
use crate::security::quotas::Quotas;
use crate::security::{authorizer, initial_users};
use crate::transaction::service::TransactionService;

/// Upper bound on cached log file handles.
const MAX_OPEN_LOG_FILES: usize = 8_192;

/// Opens the data directory, the metadata log and all partitions.
pub(crate) fn open(
    config: BrokerConfig,
    clock: Arc<dyn Clock>,
    stopping: watch::Receiver<bool>,
) -> Result<BrokerState, StartError> {
    let [path] = config.log_dirs.as_slice() else {
        return Err(StartError::SeveralLogDirs { found: config.log_dirs.len() });
    };
    let mut random = SeededRandom::new(rand::random());
    let data_dir = DataDir::open(path, config.node_id, config.cluster_id.as_deref(), &mut random)?;
    let clean = data_dir.was_clean();
    let metadata_error = |source: Box<dyn std::error::Error + Send + Sync>| StartError::Metadata {
        path: data_dir.path().to_owned(),
        source,
    };
    let storage: Arc<dyn Storage> = Arc::new(Disk::new(open_log_files()));
    let (log, image) = MetadataLog::open(Arc::clone(&storage), data_dir.path(), clean, clock.now())
        .map_err(|error: MetadataLogError| metadata_error(error.into()))?;
    let metadata = Metadata::new(log, image);
    strays::clean_up(&*storage, data_dir.path(), &metadata.image())
        .map_err(|error| metadata_error(error.into()))?;
    let listeners = secure_listeners(&config, &metadata.image())?;
    let policy = authorizer::policy(&config.fixed).map_err(|error| metadata_error(error.into()))?;
    let initial_users =
        initial_users::changes(&config.fixed).map_err(|error| metadata_error(error.into()))?;
    metadata
        .commit(clock.now(), |image| (changes_at_start(image, clean, initial_users), ()), None)
        .map_err(|error: CommitError| metadata_error(error.into()))?;
    warn_about_stored_security(&listeners, policy.is_some(), metadata.image().security());
    let partitions = Partitions::new(PartitionsOptions {
        node_id: config.node_id,
        storage,
        data_dir: data_dir.path().to_owned(),
        clock: Arc::clone(&clock),
        flush_before_ack: config.topics.flush_before_ack,
        log_config_of: log_config_of(&config),
    });
    partitions
        .open_all(&metadata.image(), clean)
        .map_err(|error: OpenPartitionError| StartError::Partition(error.into()))?;
    let group_commit = GroupCommit::start(&commit_options(&config), &clock).map_err(StartError::Threads)?;
    let groups = GroupService::new(config.groups, Arc::clone(&clock));
    let fetch_sessions = FetchSessions::new(config.network.max_fetch_sessions, random.next_u64());
    let transactions = TransactionService::new(config.transactions, Arc::clone(&clock));
    Ok(BrokerState {
        node_id: config.node_id,
        clock,
        random: Mutex::new(Box::new(random)),
        metadata,
        partitions,
        group_commit: Arc::new(group_commit),
        groups,
        fetch_sessions,
        transactions,
        producer_ids: ProducerIds::default(),
        metrics: Metrics::new(),
        frame_buffers: FrameBuffers::default(),
        request_memory: RequestMemory::new(&config),
        connection_limit: ConnectionLimit::new(&config, open_log_files()),
        connections_by_address: ConnectionsByAddress::default(),
        listeners,
        policy,
        quotas: Quotas::new(quota_window(&config)),
        data_dir,
        stopping,
        config,
    })
}

fn commit_options(config: &BrokerConfig) -> GroupCommitOptions {
    GroupCommitOptions {
        shards: std::thread::available_parallelism().map_or(1, usize::from),
        queue_length: config.network.queued_max_requests,
        // Keep one network thread free of disk I/O.
        callers: config.network.threads.saturating_sub(1),
    }
}

fn secure_listeners(
    config: &BrokerConfig,
    image: &MetadataImage,
) -> Result<Vec<Arc<SecuredListener>>, StartError> {
    let layers = BrokerLayers::new(image, config.node_id, &config.fixed);
    let secured = config.listeners.iter().map(|listener| {
        SecuredListener::new(listener, layers).map(Arc::new).map_err(|error| StartError::Listen {
            address: format!("{}:{}", listener.host, listener.port),
            source: io::Error::new(io::ErrorKind::InvalidData, error),
        })
    });
    secured.collect()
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
fn open_log_files() -> usize {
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
