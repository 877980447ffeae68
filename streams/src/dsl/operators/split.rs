//! `split`: routes each record to the first branch whose predicate matches.

use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};

use crate::drop_reason::DropReason;
use crate::dsl::KStream;
use crate::dsl::roles::{forwarding_role, operator_role};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Data, Record};

type Predicate<K, V> = Box<dyn Fn(&K, &V) -> bool + Send + Sync>;

/// A stream that is being split; see [`KStream::split`].
#[must_use = "a split does nothing until `default_branch` or `no_default_branch` ends it"]
pub struct BranchedKStream<K, V> {
    stream: KStream<K, V>,
    splitter: usize,
    name: String,
    branches: Vec<KStream<K, V>>,
    predicates: Vec<Predicate<K, V>>,
    /// Passes the predicates to the node once all branches are defined.
    finished: Arc<OnceLock<Vec<Predicate<K, V>>>>,
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Sends each record to the first branch whose predicate holds.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// let builder = StreamsBuilder::new();
    /// let delays = builder.stream("delays", Consumed::with(string(), i64()));
    /// let branches = delays.split().branch(|_, minutes| *minutes > 60).branch(|_, minutes| *minutes > 0).default_branch();
    /// for (branch, topic) in branches.iter().zip(["very-late", "late", "on-time"]) {
    ///     branch.to(topic, Produced::inherited());
    /// }
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("delays", string(), i64());
    /// for minutes in [70, 0, 5] {
    ///     input.pipe("JFK".to_owned(), minutes, 0)?;
    /// }
    /// assert_eq!(driver.output_topic("late", string(), i64()).read_values()?, [5]);
    /// assert_eq!(driver.output_topic("on-time", string(), i64()).read_values()?, [0]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn split(&self) -> BranchedKStream<K, V> {
        let finished = Arc::new(OnceLock::new());
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), "KSTREAM-BRANCH-");
        let predicates = Arc::clone(&finished);
        let role = operator_role(Vec::new(), move |_| Split {
            predicates: Arc::clone(&predicates),
            types: PhantomData::<fn(K, V)>,
        });
        let splitter = graph.add_node(name.clone(), role, &[self.node]);
        drop(graph);
        let stream = KStream { next_name: None, ..self.clone() };
        BranchedKStream { stream, splitter, name, branches: Vec::new(), predicates: Vec::new(), finished }
    }
}

impl<K: Data, V: Data> BranchedKStream<K, V> {
    /// Adds a branch for the records that match `predicate` and no earlier branch.
    pub fn branch<P>(self, predicate: P) -> Self
    where
        P: Fn(&K, &V) -> bool + Send + Sync + 'static,
    {
        let suffix = (self.predicates.len() + 1).to_string();
        self.branch_named(&suffix, predicate)
    }

    /// Like [`branch`](Self::branch), with a name that is appended to the split's name (Java: `Branched.as`).
    pub fn branch_named<P>(mut self, name: &str, predicate: P) -> Self
    where
        P: Fn(&K, &V) -> bool + Send + Sync + 'static,
    {
        self.predicates.push(Box::new(predicate));
        self.add(name);
        self
    }

    /// Ends the split with the branch of all other records, and returns the branches in order.
    #[must_use]
    pub fn default_branch(self) -> Vec<KStream<K, V>> {
        self.default_branch_named("0")
    }

    /// Like [`default_branch`](Self::default_branch), with a name that is appended to the split's name.
    #[must_use]
    pub fn default_branch_named(mut self, name: &str) -> Vec<KStream<K, V>> {
        self.predicates.push(Box::new(|_, _| true));
        self.add(name);
        self.no_default_branch()
    }

    /// Ends the split; other records are dropped. Returns the branches in order.
    #[must_use]
    pub fn no_default_branch(self) -> Vec<KStream<K, V>> {
        // Cannot fail, because only this method sets it.
        drop(self.finished.set(self.predicates));
        self.branches
    }

    fn add(&mut self, name: &str) {
        let mut graph = self.stream.graph.borrow_mut();
        let name = format!("{}{name}", self.name);
        // Kafka Streams consumes a name index for each branch.
        graph.generate_name(&name);
        let node = graph.add_node(name, forwarding_role::<K, V>(), &[self.splitter]);
        drop(graph);
        let stream = self.stream.with_node(node, self.stream.value.clone());
        self.branches.push(stream);
    }
}

struct Split<K, V> {
    predicates: Arc<OnceLock<Vec<Predicate<K, V>>>>,
    types: PhantomData<fn(K, V)>,
}

impl<K: Data, V: Data> Operator for Split<K, V> {
    type InKey = K;
    type InValue = V;

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let predicates = self.predicates.get().map_or(&[][..], Vec::as_slice);
        let mut branches: Vec<Vec<Record<K, V>>> = predicates.iter().map(|_| Vec::new()).collect();
        for record in run {
            let wanted = predicates.iter().position(|predicate| predicate(&record.key, &record.value));
            match wanted {
                Some(branch) => branches[branch].push(record),
                None => context.drops.add(context.metrics, DropReason::NoBranch, record.offset()),
            }
        }
        for (branch, run) in branches.into_iter().enumerate() {
            context.forward_to(branch, run);
        }
        Ok(())
    }
}
