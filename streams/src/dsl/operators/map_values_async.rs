//! `map_values_async`: new values from slow calls to somewhere else, many of them at a time.
//!
//! The calls run beside the stream thread. Their results go on in the order of the records; a commit waits for all that were
//! begun, so that what is committed is complete.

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

/// Records that may wait for each call that runs: those behind a slow one, or of its key.
const QUEUED_FOR_EACH_CALL: usize = 4;
/// How often it is looked for results when no records come.
const LOOK: Duration = Duration::from_millis(2);

impl<K: Data + Eq + Hash, V: Data> KStream<K, V> {
    /// Replaces each value by what an asynchronous function makes of key and value, with up to `concurrency` calls at a time.
    ///
    /// Calls for the same key come one after the other, and results keep the order of the records. An error, or a panic, ends
    /// the task as it does in any other operator, or is left to [`processing_exceptions`](crate::StreamsConfig::processing_exceptions);
    /// the function itself limits how long a call may take. With exactly-once processing a call is repeated after a crash, its
    /// result counts once.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// async fn price(article: String) -> Result<i64, std::io::Error> {
    ///     Ok(article.len() as i64) // ... or what a server says.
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
            look: None,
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
    /// Dropped, it aborts what runs.
    running: JoinSet<(u64, Result<V2, CallError>)>,
    look: Option<PunctuationId>,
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
    /// Without a value if the call failed and the record is left out.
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
    /// Begins as many calls as may run.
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
                // A panic on this side of the call ends it like one on the other side.
                let answer = catch_unwind(AssertUnwindSafe(|| (self.mapper)(call.key.clone(), value)));
                let answered = async move {
                    match answer {
                        Ok(answer) => (number, answer.await),
                        Err(panic) => resume_unwind(panic),
                    }
                };
                call.phase = Phase::Runs(Some(self.running.spawn_on(answered, runtime.handle()).id()));
            }
        }
    }

    /// Takes note of the end of a call.
    fn note(
        &mut self,
        ended: Result<(u64, Result<V2, CallError>), JoinError>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let (position, answer) = match ended {
            Ok((number, answer)) => {
                (usize::try_from(number - self.first_number).ok(), answer.map_err(ProcessError::User))
            }
            Err(error) => {
                let is_its =
                    |call: &Call<K, V, V2>| matches!(call.phase, Phase::Runs(Some(id)) if id == error.id());
                let failure = ProcessError::user(format!("an asynchronous call ended: {error}"));
                (self.calls.iter().position(is_its), Err(failure))
            }
        };
        let Some(call) = position.and_then(|position| self.calls.get_mut(position)) else {
            return answer.map(drop);
        };
        self.busy_keys.remove(&call.key);
        call.phase = Phase::Done(match answer {
            Ok(value) => Some(value),
            Err(error) => {
                context.leave_out(call.origin.offset, error)?;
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

    /// Forwards what is done without a wait.
    fn look(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        while let Some(ended) = self.running.try_join_next() {
            self.note(ended, context)?;
        }
        self.forward(context);
        self.begin(async_runtime().map_err(ProcessError::user)?);
        match (self.calls.is_empty(), self.look) {
            (false, None) => self.look = Some(context.schedule(LOOK, PunctuationType::WallClockTime)),
            (true, Some(look)) => {
                context.cancel(look);
                self.look = None;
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
        self.look(context)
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
        self.look(context)
    }
}
