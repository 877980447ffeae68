//! The cluster handle of producers, consumers and admin clients: metadata, and requests to a specific broker
//! or to any.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tidemill_protocol::Request;
use tokio::sync::{Notify, watch};

use super::Metadata;
use super::brokers::{Brokers, Lane};
use super::failures;
use super::refresh::{self, MetadataInterest};
use super::shared::Share;
use crate::config::{ConfigError, ConnectionConfig};
use crate::connection::{self, Backoff, BrokerAddress, CallError, Channel};
use crate::consumer::SharedFetches;
use crate::network;

/// How long a broker may take to respond before the same read-only request also goes to the next broker.
const HEDGE_DELAY: Duration = Duration::from_secs(1);
/// How often a pending request checks that its broker is still in the cluster's metadata.
const REGISTRATION_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A cluster: its metadata and connections. Clones share both.
#[derive(Debug, Clone)]
pub(crate) struct Cluster {
    shared: Arc<ClusterState>,
}

/// State shared by the handle and the metadata refresh task.
#[derive(Debug)]
pub(super) struct ClusterState {
    config: ConnectionConfig,
    bootstrap: Vec<BrokerAddress>,
    /// The connections of this client alone.
    brokers: Brokers,
    /// Present if the client shares connections with others.
    share: Option<Share>,
    pub(super) published: watch::Sender<Arc<Metadata>>,
    pub(super) interest: Mutex<MetadataInterest>,
    pub(super) wanted: Arc<Notify>,
    pub(super) last_error: Mutex<Option<String>>,
    /// The TLS or SASL failure of the latest metadata request.
    pub(super) rejection: watch::Sender<Option<CallError>>,
    /// The time since which metadata requests have had no response.
    pub(super) unanswered_since: Mutex<Option<Duration>>,
}

impl Drop for ClusterState {
    fn drop(&mut self) {
        self.brokers.close();
        self.wanted.notify_one();
    }
}

impl Cluster {
    /// Starts the metadata refresh task. No connection is opened yet.
    pub(crate) fn start(config: ConnectionConfig, may_create: bool) -> Result<Self, ConfigError> {
        network::handle()?;
        config.validate()?;
        let bootstrap = config.bootstrap_addresses().filter_map(BrokerAddress::parse);
        let shared = Arc::new(ClusterState {
            bootstrap: bootstrap.collect(),
            brokers: Brokers::new(config.clone()),
            share: config.shared.as_ref().and_then(|shared| shared.join(&config)),
            published: watch::Sender::new(Arc::new(Metadata::default())),
            interest: Mutex::new(MetadataInterest { may_create, ..MetadataInterest::default() }),
            wanted: Arc::new(Notify::new()),
            last_error: Mutex::new(None),
            rejection: watch::Sender::new(None),
            unanswered_since: Mutex::new(None),
            config,
        });
        let config = &shared.config;
        let backoff = Backoff { first: config.retry_backoff, max: config.retry_backoff_max };
        network::spawn(refresh::keep_fresh(Arc::downgrade(&shared), config.metadata_max_age, backoff));
        Ok(Self { shared })
    }

    /// Returns the configuration of the connections.
    pub(crate) fn config(&self) -> &ConnectionConfig {
        &self.shared.config
    }

    /// Returns the backoff between retries of a request.
    pub(crate) fn retry_backoff(&self) -> Backoff {
        Backoff { first: self.shared.config.retry_backoff, max: self.shared.config.retry_backoff_max }
    }

    /// Returns the latest metadata snapshot.
    pub(crate) fn metadata(&self) -> Arc<Metadata> {
        Arc::clone(&self.shared.published.borrow())
    }

    /// Returns a receiver that is notified of each new snapshot.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Metadata>> {
        self.shared.published.subscribe()
    }

    /// Returns the most recent error of a metadata refresh.
    pub(crate) fn last_error(&self) -> Option<String> {
        self.shared.last_error.lock().clone()
    }

    /// Returns how long metadata requests have gone unanswered by every broker.
    pub(crate) fn unreachable_for(&self) -> Duration {
        let since = *self.shared.unanswered_since.lock();
        since.map_or(Duration::ZERO, |since| network::now().monotonic.saturating_sub(since))
    }

    /// Requests a metadata refresh and returns the number of the request.
    pub(crate) fn request_refresh(&self) -> u64 {
        let number = {
            let mut interest = self.shared.interest.lock();
            interest.requests += 1;
            interest.requests
        };
        self.shared.wanted.notify_one();
        number
    }

    /// Waits for a snapshot that was fetched after refresh request `number`.
    pub(crate) async fn refreshed(&self, number: u64) -> Arc<Metadata> {
        let mut views = self.subscribe();
        loop {
            {
                let view = views.borrow_and_update();
                if view.answers >= number {
                    return Arc::clone(&view);
                }
            }
            if views.changed().await.is_err() {
                // The sender lives in `self.shared`.
                return self.metadata();
            }
        }
    }

    /// Returns the TLS or SASL failure of the latest metadata request.
    pub(crate) fn rejection(&self) -> Option<CallError> {
        self.shared.rejection.borrow().clone()
    }

    /// Waits until the latest metadata request has failed because of TLS or SASL.
    pub(crate) async fn rejected(&self) -> CallError {
        let mut rejections = self.shared.rejection.subscribe();
        let rejection =
            rejections.wait_for(Option::is_some).await.ok().and_then(|rejection| rejection.clone());
        rejection.expect("the sender lives in `self.shared`")
    }

    /// Like [`Cluster::refreshed`], but fails as soon as the cluster rejects the client.
    pub(crate) async fn refreshed_or_rejected(&self, number: u64) -> Result<Arc<Metadata>, CallError> {
        tokio::select! {
            biased;
            view = self.refreshed(number) => Ok(view),
            error = self.rejected() => Err(error),
        }
    }

    /// Adds topics to the tracked set, and requests a refresh if any is new.
    pub(crate) fn follow(&self, topics: impl IntoIterator<Item = Arc<str>>) -> Option<u64> {
        let mut added = false;
        {
            let mut interest = self.shared.interest.lock();
            for topic in topics {
                added |= interest.topics.insert(topic);
            }
        }
        added.then(|| self.request_refresh())
    }

    /// Replaces the tracked topics and requests a refresh.
    pub(crate) fn follow_only(&self, topics: impl IntoIterator<Item = Arc<str>>, all_topics: bool) -> u64 {
        {
            let mut interest = self.shared.interest.lock();
            interest.topics = topics.into_iter().collect();
            interest.all_topics = all_topics;
        }
        self.request_refresh()
    }

    /// Returns a connection to broker `node_id`.
    pub(crate) async fn channel(&self, node_id: i32, lane: Lane) -> Result<Arc<Channel>, CallError> {
        self.while_registered(node_id, self.shared.channel(node_id, lane)).await
    }

    /// Awaits `call`, but fails as soon as broker `node_id` disappears from the metadata.
    ///
    /// The controller fences a frozen broker long before a request to that broker times out.
    pub(crate) async fn while_registered<T>(
        &self,
        node_id: i32,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let removed = async {
            loop {
                tokio::time::sleep(REGISTRATION_CHECK_INTERVAL).await;
                if !self.refreshed(self.request_refresh()).await.brokers.contains_key(&node_id) {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            result = call => result,
            () = removed => Err(CallError::UnknownNode { node_id }),
        }
    }

    /// Returns a connection for a long-polling request, reserved until [`Cluster::give_back`].
    pub(crate) async fn lend(&self, node_id: i32, lane: Lane) -> Result<Arc<Channel>, CallError> {
        match &self.shared.share {
            Some(share) if lane != Lane::Control => {
                let address = self.shared.address(node_id).ok_or(CallError::UnknownNode { node_id })?;
                self.while_registered(node_id, share.cluster.lend(&address)).await
            }
            _ => self.channel(node_id, lane).await,
        }
    }

    /// Returns a lent connection after its response has arrived.
    pub(crate) fn give_back(&self, lane: Lane, channel: Arc<Channel>) {
        if let Some(share) = self.shared.share.as_ref().filter(|_| lane != Lane::Control) {
            share.cluster.give_back(channel);
        }
    }

    /// Returns the shared fetch cache, if this client shares connections.
    pub(crate) fn shared_fetches(&self) -> Option<&SharedFetches> {
        self.shared.share.as_ref().map(|share| &share.cluster.fetches)
    }

    /// Sends a request to broker `node_id`. `build` creates it for the negotiated version.
    pub(crate) async fn call_node<R: Request>(
        &self,
        node_id: i32,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, CallError> {
        self.call_node_up_to(node_id, i16::MAX, build).await
    }

    /// Like [`Cluster::call_node`], with a request version of at most `limit`.
    pub(crate) async fn call_node_up_to<R: Request>(
        &self,
        node_id: i32,
        limit: i16,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, CallError> {
        let channel = self.channel(node_id, Lane::Control).await?;
        self.while_registered(node_id, self.shared.call(&channel, limit, build)).await
    }

    /// Sends a read-only request to any broker; several brokers may receive it.
    pub(crate) async fn call_any<R: Request>(
        &self,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, CallError> {
        self.shared.call_any(build).await
    }

    /// Returns `request.timeout.ms`.
    pub(crate) fn request_timeout(&self) -> Duration {
        self.shared.config.request_timeout
    }

    /// Keeps later metadata requests from creating topics. Background tasks send some after a client is closed.
    pub(crate) fn stop_creating_topics(&self) {
        self.shared.interest.lock().may_create = false;
    }

    /// Closes all connections.
    pub(crate) fn close(&self) {
        self.stop_creating_topics();
        self.shared.brokers.close();
    }
}

impl ClusterState {
    async fn channel(&self, node_id: i32, lane: Lane) -> Result<Arc<Channel>, CallError> {
        let address = self.address(node_id).ok_or(CallError::UnknownNode { node_id })?;
        self.brokers(lane).channel(&address, lane).await
    }

    /// Returns the connections of a lane.
    fn brokers(&self, lane: Lane) -> &Brokers {
        match &self.share {
            Some(share) if lane == Lane::Control => &share.control,
            _ => &self.brokers,
        }
    }

    fn address(&self, node_id: i32) -> Option<BrokerAddress> {
        let view = self.published.borrow();
        let broker = view.brokers.get(&node_id)?;
        Some(BrokerAddress { host: broker.host.clone(), port: broker.port })
    }

    async fn call<R: Request>(
        &self,
        channel: &Channel,
        limit: i16,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, CallError> {
        let version = channel.version::<R>(limit)?;
        channel.call(&build(version), version, self.config.request_timeout).await
    }

    /// Tries each candidate once, moving to the next when the previous one has failed or is slow.
    pub(super) async fn call_any<R: Request>(
        &self,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, CallError> {
        let candidates = self.candidates();
        let mut untried = candidates.iter().enumerate();
        let mut pending = FuturesUnordered::new();
        let mut last = "no broker address is known".to_owned();
        loop {
            if let Some((index, address)) = untried.next() {
                let build = &build;
                pending.push(async move { (index, self.call_address(address, build).await) });
            }
            match tokio::time::timeout(HEDGE_DELAY, pending.next()).await {
                Err(_) => {}
                Ok(None) => return Err(CallError::NoBroker { last }),
                Ok(Some((_, Err(error)))) if error.is_retriable() => last = error.to_string(),
                Ok(Some((index, answered))) => {
                    candidates[..index].iter().for_each(failures::record_slow);
                    return answered;
                }
            }
        }
    }

    async fn call_address<R: Request>(
        &self,
        address: &BrokerAddress,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, CallError> {
        let channel = self.brokers(Lane::Control).channel(address, Lane::Control).await?;
        let answer = self.call(&channel, i16::MAX, build).await;
        failures::record(address, &answer);
        if matches!(answer, Err(CallError::Disconnected { .. })) {
            connection::check_sasl_is_not_required(address, &channel, &self.config).await?;
        }
        answer
    }

    /// Returns the known brokers and then the bootstrap servers; brokers that failed come last, the oldest failure first.
    fn candidates(&self) -> Vec<BrokerAddress> {
        let view = Arc::clone(&self.published.borrow());
        let known = view.brokers.values();
        let mut candidates: Vec<BrokerAddress> =
            known.map(|broker| BrokerAddress { host: broker.host.clone(), port: broker.port }).collect();
        for address in &self.bootstrap {
            if !candidates.contains(address) {
                candidates.push(address.clone());
            }
        }
        candidates.sort_by_cached_key(failures::last);
        candidates
    }
}
