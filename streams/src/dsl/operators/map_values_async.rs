//! `map_values_async`: transforms values with concurrent asynchronous calls, like Flink's ordered async I/O.
//!
//! The calls run on a Tokio runtime, off the stream thread. Results are forwarded in input order. A commit
//! waits for all pending calls, so that committed offsets never cover unfinished records. The queue is therefore
//! limited to the calls that can finish in about a second.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tokio::time::Instant;

use crate::async_runtime::async_runtime;
use crate::dsl::KStream;
use crate::dsl::roles::operator_role;
use crate::operator::ProcessError;
use crate::operator::interface::InputPosition;
use crate::operator::{Operator, OperatorContext, PunctuationId, PunctuationType};
use crate::record::{Data, Origin, Record};
use crate::serde::Serde;

/// Why a call failed.
type CallError = Box<dyn std::error::Error + Send + Sync>;

/// The time in which the queued calls should finish.
const DRAIN_TIME: Duration = Duration::from_secs(1);
/// The most records that are queued for each concurrent call.
const MAX_QUEUED_PER_CALL: usize = 4;
/// The most records that are queued for one key.
const MAX_QUEUED_PER_KEY: usize = 32;
/// The factor by which each call lowers the estimate of a slow call's duration.
const DECAY: f32 = 0.99;
/// How often results are polled while no records arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

impl<K: Data + Eq + Hash, V: Data> KStream<K, V> {
    /// Replaces each value with the result of an asynchronous function, with up to `concurrency` calls in
    /// flight.
    ///
    /// The results are those of [`map_values`](Self::map_values) in any topology. To that end, a record that reaches a
    /// downstream node, store or topic by another path, such as the other side of a join, waits for the running calls.
    ///
    /// Calls for the same key run sequentially, unless the key is null. An error or panic fails the
    /// task, unless [`processing_exceptions`](crate::StreamsConfig::processing_exceptions) skips the record.
    /// There is no built-in timeout, so the function must limit its own duration. With exactly-once
    /// processing a call may be repeated after a crash, but its result is committed once.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// async fn price(article: String) -> Result<i64, std::io::Error> {
    ///     Ok(article.len() as i64) // ... or a request to a server.
    /// }
    ///
    /// let builder = StreamsBuilder::new();
    /// let orders = builder.stream("orders", Consumed::with(string(), string()));
    /// orders
    ///     .map_values_async(100, |_, article| async { Ok(price(article).await?) })
    ///     .to("prices", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("orders", string(), string()).pipe("ann".to_owned(), "tide".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("prices", string(), i64()).read_values()?, [4]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn map_values_async<V2, F, R>(&self, concurrency: usize, mapper: F) -> KStream<K, V2>
    where
        V2: Data,
        F: Fn(K, V) -> R + Send + Sync + 'static,
        R: Future<Output = Result<V2, CallError>> + Send + 'static,
    {
        let mapper = Arc::new(mapper);
        let keys = self.key.clone();
        let concurrency = concurrency.clamp(1, Semaphore::MAX_PERMITS);
        let role = operator_role(Vec::new(), move |_| MapValuesAsync {
            mapper: Arc::clone(&mapper),
            keys: keys.clone(),
            concurrency,
            permits: Arc::new(Semaphore::new(concurrency)),
            slow_call: None,
            calls: VecDeque::new(),
            sequences: HashMap::new(),
            input: PhantomData,
            punctuation: None,
        });
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), "KSTREAM-MAPVALUESASYNC-");
        let node = graph.add_node(name, role, &[self.node]);
        drop(graph);
        self.with_node(node, None)
    }
}

struct MapValuesAsync<K, V, V2, F> {
    mapper: Arc<F>,
    keys: Option<Arc<dyn Serde<K>>>,
    concurrency: usize,
    permits: Arc<Semaphore>,
    /// The duration of the slowest recent call.
    slow_call: Option<Duration>,
    /// In the order of the records.
    calls: VecDeque<AsyncCall<K, V2>>,
    /// By key, except for null.
    sequences: HashMap<K, KeyCallQueue>,
    punctuation: Option<PunctuationId>,
    input: PhantomData<fn(V)>,
}

struct AsyncCall<K, V2> {
    key: K,
    origin: Origin,
    timestamp: i64,
    position: InputPosition,
    task: JoinHandle<CallOutcome<V2>>,
}

/// The queued calls of one key.
#[derive(Default)]
struct KeyCallQueue {
    length: usize,
    /// Closes when the last of them has ended.
    last_ended: Option<oneshot::Receiver<()>>,
}

impl<K, V, V2, F> Drop for MapValuesAsync<K, V, V2, F> {
    fn drop(&mut self) {
        // The newest first, because the end of a call starts its successor.
        self.calls.iter().rev().for_each(|call| call.task.abort());
    }
}

struct CallOutcome<V2> {
    result: Result<V2, CallError>,
    duration: Duration,
}

impl<K, V, V2, F, R> MapValuesAsync<K, V, V2, F>
where
    K: Data + Eq + Hash,
    V: Data,
    V2: Data,
    F: Fn(K, V) -> R + Send + Sync + 'static,
    R: Future<Output = Result<V2, CallError>> + Send + 'static,
{
    fn has_room_for(&self, key: &K) -> bool {
        // With a concurrency of one, calls start in the order of the records, which the runtime would not keep.
        let slow_call = self.slow_call.filter(|_| self.concurrency > 1).unwrap_or(DRAIN_TIME);
        let consecutive_calls = DRAIN_TIME.div_duration_f32(slow_call) as usize;
        let of_key = self.sequences.get(key).map_or(0, |sequence| sequence.length);
        self.calls.len() < self.concurrency * consecutive_calls.clamp(1, MAX_QUEUED_PER_CALL)
            && of_key < consecutive_calls.clamp(1, MAX_QUEUED_PER_KEY)
    }

    /// Spawns a call. It waits for its turn on the runtime, so it advances while the stream thread serves other tasks.
    fn enqueue(&mut self, record: Record<K, V>, context: &OperatorContext<'_>) -> Result<(), ProcessError> {
        let runtime = async_runtime().map_err(ProcessError::user)?;
        let (key, value, timestamp, origin) = record.into_parts();
        let (running, ended) = oneshot::channel();
        let mut predecessor = None;
        let is_null = self.keys.as_ref().map_or(size_of::<K>() == 0, |keys| keys.is_null(&key));
        if !is_null {
            let sequence = self.sequences.entry(key.clone()).or_default();
            sequence.length += 1;
            predecessor = sequence.last_ended.replace(ended);
        }
        let mapper = Arc::clone(&self.mapper);
        let permits = Arc::clone(&self.permits);
        let argument = key.clone();
        let task = runtime.spawn(async move {
            let _running = running;
            if let Some(ended) = predecessor {
                drop(ended.await);
            }
            let _permit = permits.acquire().await;
            let started = Instant::now();
            let result = mapper(argument, value).await;
            CallOutcome { result, duration: started.elapsed() }
        });
        let position = context.position_of(origin.offset);
        self.calls.push_back(AsyncCall { key, origin, timestamp, position, task });
        Ok(())
    }

    /// Waits for the oldest call, and forwards its result.
    fn forward_oldest(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let Some(AsyncCall { key, origin, timestamp, position, task }) = self.calls.pop_front() else {
            return Ok(());
        };
        // The test driver may run inside the caller's runtime, where `block_on` panics and the task budget runs out.
        let result = match tidemill_client::park_until(unconstrained(task)) {
            Ok(CallOutcome { result, duration }) => {
                self.slow_call = self.slow_call.map(|slow| slow.mul_f32(DECAY)).max(Some(duration));
                result.map_err(ProcessError::User)
            }
            Err(error) => Err(ProcessError::user(format!("an asynchronous call failed: {error}"))),
        };
        if let Some(sequence) = self.sequences.get_mut(&key) {
            sequence.length -= 1;
            if sequence.length == 0 {
                self.sequences.remove(&key);
            }
        }
        match result {
            Ok(value) => context.forward_delayed(Record::caused_by(origin, key, value, timestamp), position),
            Err(error) => context.skip_in(position.topic.as_ref(), origin.offset, error)?,
        }
        Ok(())
    }

    /// Forwards the finished results, without blocking.
    fn poll_results(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while self.calls.front().is_some_and(|call| call.task.is_finished()) {
            self.forward_oldest(context)?;
        }
        match (self.calls.is_empty(), self.punctuation) {
            (false, None) => {
                self.punctuation = Some(context.schedule(POLL_INTERVAL, PunctuationType::WallClockTime))
            }
            (true, Some(punctuation)) => {
                context.cancel(punctuation);
                self.punctuation = None;
            }
            _ => {}
        }
        Ok(())
    }
}

impl<K, V, V2, F, R> Operator for MapValuesAsync<K, V, V2, F>
where
    K: Data + Eq + Hash,
    V: Data,
    V2: Data,
    F: Fn(K, V) -> R + Send + Sync + 'static,
    R: Future<Output = Result<V2, CallError>> + Send + 'static,
{
    type InKey = K;
    type InValue = V;

    const DELAYS_RECORDS: bool = true;

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        for record in run {
            while !self.has_room_for(&record.key) {
                self.forward_oldest(context)?;
            }
            self.enqueue(record, context)?;
        }
        self.poll_results(context)
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while !self.calls.is_empty() {
            self.forward_oldest(context)?;
        }
        Ok(())
    }

    fn punctuate(
        &mut self,
        _punctuation: PunctuationId,
        _timestamp: i64,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        self.poll_results(context)
    }
}
