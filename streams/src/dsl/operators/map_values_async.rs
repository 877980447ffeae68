//! `map_values_async`: transforms values with concurrent asynchronous calls, like Flink's ordered async I/O.
//!
//! The calls run on a Tokio runtime, off the stream thread. Results are forwarded in input order. A commit
//! waits for all pending calls, so that committed offsets never cover unfinished records. The queue is therefore
//! limited to the calls that can finish in about a second.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::hash::Hash;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::task::coop::unconstrained;
use tokio::task::{Id, JoinError, JoinSet};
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

/// The upper limit of [`MapValuesAsync::depth`].
const MAX_DEPTH: usize = 4;
/// The time in which that many consecutive calls should finish.
const DRAIN_TIME: Duration = Duration::from_secs(1);
/// How often results are polled while no records arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

impl<K: Data + Eq + Hash, V: Data> KStream<K, V> {
    /// Replaces each value with the result of an asynchronous function, with up to `concurrency` calls in
    /// flight.
    ///
    /// The results are those of [`map_values`](Self::map_values) in any topology. To that end, a record that reaches a
    /// downstream node, store or topic by another path, such as the other side of a join, waits for the running calls. A
    /// [`repartition`](Self::repartition) after this operator avoids that wait.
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
        let role = operator_role(Vec::new(), move |_| MapValuesAsync {
            mapper: Arc::clone(&mapper),
            keys: keys.clone(),
            concurrency: concurrency.max(1),
            depth: 1,
            calls: VecDeque::new(),
            first_number: 0,
            by_key: HashMap::new(),
            ready: BTreeSet::new(),
            numbers: HashMap::new(),
            running: JoinSet::new(),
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
    /// The queue capacity for each key, and for each concurrent call.
    depth: usize,
    /// In the order of the records.
    calls: VecDeque<Call<K, V, V2>>,
    /// Calls are numbered; this is the number of the first one.
    first_number: u64,
    /// The unfinished calls of each key that is not null.
    by_key: HashMap<K, VecDeque<u64>>,
    /// The calls that wait only for the concurrency limit.
    ready: BTreeSet<u64>,
    /// The number of each running call.
    numbers: HashMap<Id, u64>,
    /// Dropping it aborts the running calls.
    running: JoinSet<Outcome<V2>>,
    punctuation: Option<PunctuationId>,
}

struct Call<K, V, V2> {
    key: K,
    origin: Origin,
    timestamp: i64,
    position: InputPosition,
    /// `None` once the call has started.
    argument: Option<V>,
    result: Option<Result<V2, ProcessError>>,
}

struct Outcome<V2> {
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
        self.calls.len() < self.concurrency.saturating_mul(self.depth)
            && self.by_key.get(key).is_none_or(|unfinished| unfinished.len() < self.depth)
    }

    fn enqueue(&mut self, record: Record<K, V>, context: &OperatorContext<'_>) {
        let (key, value, timestamp, origin) = record.into_parts();
        let number = self.first_number + self.calls.len() as u64;
        if !self.by_key.contains_key(&key) {
            self.ready.insert(number);
        }
        let is_null = self.keys.as_ref().map_or(size_of::<K>() == 0, |keys| keys.is_null(&key));
        if !is_null {
            self.by_key.entry(key.clone()).or_default().push_back(number);
        }
        let position = context.position_of(origin.offset);
        self.calls.push_back(Call { key, origin, timestamp, position, argument: Some(value), result: None });
    }

    /// Starts queued calls up to the concurrency limit.
    fn begin(&mut self, runtime: &Runtime) {
        while self.running.len() < self.concurrency
            && let Some(number) = self.ready.pop_first()
        {
            let call = &mut self.calls[(number - self.first_number) as usize];
            let value = call.argument.take().expect("a call is ready once");
            // The mapper may create timers before it returns its future.
            let _entered = runtime.enter();
            // Treat a panic while creating the future like a panic inside it.
            let created = catch_unwind(AssertUnwindSafe(|| (self.mapper)(call.key.clone(), value)));
            let handle = self.running.spawn(async move {
                let started = Instant::now();
                let result = created.unwrap_or_else(|panic| resume_unwind(panic)).await;
                Outcome { result, duration: started.elapsed() }
            });
            self.numbers.insert(handle.id(), number);
        }
    }

    /// Records the result of a finished call, and makes the next call of its key ready.
    fn note(&mut self, ended: Result<(Id, Outcome<V2>), JoinError>) {
        let id = ended.as_ref().map_or_else(JoinError::id, |(id, _)| *id);
        let number = self.numbers.remove(&id).expect("every running call has a number");
        let call = &mut self.calls[(number - self.first_number) as usize];
        call.result = Some(match ended {
            Ok((_, Outcome { result, duration })) => {
                self.depth = (DRAIN_TIME.div_duration_f32(duration) as usize).clamp(1, MAX_DEPTH);
                result.map_err(ProcessError::User)
            }
            Err(error) => Err(ProcessError::user(format!("an asynchronous call failed: {error}"))),
        });
        if let Some(unfinished) = self.by_key.get_mut(&call.key) {
            unfinished.pop_front();
            if let Some(next) = unfinished.front() {
                self.ready.insert(*next);
            } else {
                self.by_key.remove(&call.key);
            }
        }
    }

    /// Forwards results up to the first call that is not done.
    fn forward(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while let Some(Call { key, origin, timestamp, position, result: Some(result), .. }) =
            self.calls.pop_front_if(|call| call.result.is_some())
        {
            self.first_number += 1;
            match result {
                Ok(value) => {
                    context.forward_delayed(Record::caused_by(origin, key, value, timestamp), position)
                }
                Err(error) => context.skip_in(position.topic.as_ref(), origin.offset, error)?,
            }
        }
        Ok(())
    }

    /// Forwards the finished results and starts further calls, without blocking.
    fn poll_results(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while let Some(ended) = self.running.try_join_next_with_id() {
            self.note(ended);
        }
        self.forward(context)?;
        self.begin(async_runtime().map_err(ProcessError::user)?);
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

    /// Waits until one call has finished.
    fn wait_for_a_call(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        self.begin(async_runtime().map_err(ProcessError::user)?);
        // The test driver may run inside the caller's runtime, where `block_on` panics and the task budget runs out.
        if let Some(ended) = tidemill_client::park_until(unconstrained(self.running.join_next_with_id())) {
            self.note(ended);
        }
        self.forward(context)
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
                self.wait_for_a_call(context)?;
            }
            self.enqueue(record, context);
        }
        self.poll_results(context)
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while !self.calls.is_empty() {
            self.wait_for_a_call(context)?;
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
