//! `map_values_async`: transforms values with concurrent asynchronous calls, like Flink's ordered async I/O.
//!
//! The calls run on a Tokio runtime, off the stream thread. Results are forwarded in input order. A commit
//! waits for all pending calls, so that committed offsets never cover unfinished records.

use std::collections::{HashSet, VecDeque};
use std::hash::Hash;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::task::coop::unconstrained;
use tokio::task::{Id, JoinError, JoinSet};

use crate::async_runtime::async_runtime;
use crate::dsl::KStream;
use crate::dsl::roles::operator_role;
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext, PunctuationId, PunctuationType};
use crate::record::{Data, Origin, Record};

/// Why a call failed.
type CallError = Box<dyn std::error::Error + Send + Sync>;

/// The queue capacity per concurrent call, for records that wait for a slow call or for one with the same
/// key.
const QUEUED_FOR_EACH_CALL: usize = 4;
/// How often results are polled while no records arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

impl<K: Data + Eq + Hash, V: Data> KStream<K, V> {
    /// Replaces each value with the result of an asynchronous function, with up to `concurrency` calls in
    /// flight.
    ///
    /// Calls for the same key run sequentially, and results keep the input order. An error or panic fails the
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
        let role = operator_role(Vec::new(), move |_| MapValuesAsync {
            mapper: Arc::clone(&mapper),
            concurrency: concurrency.max(1),
            calls: VecDeque::new(),
            first_number: 0,
            busy_keys: HashSet::new(),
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
    concurrency: usize,
    /// In the order of the records.
    calls: VecDeque<Call<K, V, V2>>,
    /// Calls are numbered; this is the number of the first one.
    first_number: u64,
    busy_keys: HashSet<K>,
    /// Dropping it aborts the running calls.
    running: JoinSet<(u64, Result<V2, CallError>)>,
    punctuation: Option<PunctuationId>,
}

struct Call<K, V, V2> {
    key: K,
    origin: Origin,
    timestamp: i64,
    phase: Phase<V, V2>,
}

enum Phase<V, V2> {
    Waits(V),
    Runs(Option<Id>),
    /// `None` if the call failed and the record is skipped.
    Done(Option<V2>),
}

impl<K, V, V2, F, R> MapValuesAsync<K, V, V2, F>
where
    K: Data + Eq + Hash,
    V: Data,
    V2: Data,
    F: Fn(K, V) -> R + Send + Sync + 'static,
    R: Future<Output = Result<V2, CallError>> + Send + 'static,
{
    /// Starts queued calls up to the concurrency limit.
    fn begin(&mut self, runtime: &Runtime) {
        for (number, call) in (self.first_number..).zip(&mut self.calls) {
            if self.running.len() == self.concurrency {
                return;
            }
            if !matches!(call.phase, Phase::Waits(_)) || self.busy_keys.contains(&call.key) {
                continue;
            }
            if let Phase::Waits(value) = std::mem::replace(&mut call.phase, Phase::Runs(None)) {
                self.busy_keys.insert(call.key.clone());
                // Treat a panic while creating the future like a panic inside it.
                let result = catch_unwind(AssertUnwindSafe(|| (self.mapper)(call.key.clone(), value)));
                let future = async move {
                    match result {
                        Ok(result) => (number, result.await),
                        Err(panic) => resume_unwind(panic),
                    }
                };
                call.phase = Phase::Runs(Some(self.running.spawn_on(future, runtime.handle()).id()));
            }
        }
    }

    /// Records the result of a finished call.
    fn note(
        &mut self,
        ended: Result<(u64, Result<V2, CallError>), JoinError>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let (position, result) = match ended {
            Ok((number, result)) => {
                (usize::try_from(number - self.first_number).ok(), result.map_err(ProcessError::User))
            }
            Err(error) => {
                let is_its =
                    |call: &Call<K, V, V2>| matches!(call.phase, Phase::Runs(Some(id)) if id == error.id());
                let failure = ProcessError::user(format!("an asynchronous call failed: {error}"));
                (self.calls.iter().position(is_its), Err(failure))
            }
        };
        let Some(call) = position.and_then(|position| self.calls.get_mut(position)) else {
            return result.map(drop);
        };
        self.busy_keys.remove(&call.key);
        call.phase = Phase::Done(match result {
            Ok(value) => Some(value),
            Err(error) => {
                context.skip(call.origin.offset, error)?;
                None
            }
        });
        Ok(())
    }

    /// Forwards results up to the first call that is not done.
    fn forward(&mut self, context: &mut OperatorContext<'_>) {
        let mut run = Vec::new();
        while let Some(Call { phase: Phase::Done(_), .. }) = self.calls.front() {
            if let Some(Call { key, origin, timestamp, phase: Phase::Done(value) }) = self.calls.pop_front() {
                self.first_number += 1;
                run.extend(value.map(|value| Record::caused_by(origin, key, value, timestamp)));
            }
        }
        context.forward(run);
    }

    /// Forwards the finished results and starts further calls, without blocking.
    fn poll_results(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while let Some(ended) = self.running.try_join_next() {
            self.note(ended, context)?;
        }
        self.forward(context);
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

    /// Waits until fewer than `limit` records are left.
    fn wait(&mut self, limit: usize, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let runtime = async_runtime().map_err(ProcessError::user)?;
        while self.calls.len() >= limit {
            self.begin(runtime);
            // The test driver may run inside the caller's runtime, where `block_on` panics and the task budget runs out.
            if let Some(ended) = tidemill_client::park_until(unconstrained(self.running.join_next())) {
                self.note(ended, context)?;
            }
            self.forward(context);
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

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        for record in run {
            self.wait(self.concurrency * QUEUED_FOR_EACH_CALL, context)?;
            let (key, value, timestamp, origin) = record.into_parts();
            self.calls.push_back(Call { key, origin, timestamp, phase: Phase::Waits(value) });
        }
        self.poll_results(context)
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        self.wait(1, context)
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
