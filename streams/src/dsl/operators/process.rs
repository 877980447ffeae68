//! `process` and `process_values`: attach a custom [`Processor`] to a stream.

use std::collections::HashMap;
use std::marker::PhantomData;
use std::sync::Arc;

use crate::dsl::KStream;
use crate::dsl::processor::{ConnectedStore, Processor, ProcessorContext};
use crate::dsl::roles::operator_role;
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext, PunctuationId};
use crate::record::{Data, MapTypes, Record};
use crate::topology::{NodeRole, TopologyError, TopologyGraph};

impl<K: Data, V: Data> KStream<K, V> {
    /// Passes the records to a custom processor, which `supplier` creates once per task. The processor is
    /// connected to the named stores.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, ProcessError, Processor, ProcessorContext, Produced, Record, StoreBuilder};
    /// # use tidemill_streams::{StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// /// Forwards a value only if it is greater than the last one of its key.
    /// struct Rising;
    ///
    /// impl Processor<String, i64, String, i64> for Rising {
    ///     fn process(
    ///         &mut self,
    ///         record: Record<String, i64>,
    ///         context: &mut ProcessorContext<'_, '_, String, i64>,
    ///     ) -> Result<(), ProcessError> {
    ///         let last = context.key_value_store::<String, i64>("last")?;
    ///         let is_rising = last.get(&record.key)?.is_none_or(|last| last < record.value);
    ///         last.put(&record.key, record.value, record.timestamp)?;
    ///         if is_rising {
    ///             context.forward(record);
    ///         }
    ///         Ok(())
    ///     }
    /// }
    ///
    /// let builder = StreamsBuilder::new();
    /// builder.add_state_store(StoreBuilder::key_value("last", string(), i64()));
    /// let levels = builder.stream("levels", Consumed::with(string(), i64()));
    /// levels.process(|| Rising, &["last"]).to("rising", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), i64());
    /// for level in [4, 9, 2, 3] {
    ///     input.pipe("pier".to_owned(), level, 0)?;
    /// }
    /// assert_eq!(driver.output_topic("rising", string(), i64()).read_values()?, [4, 9, 3]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn process<K2, V2, P, S>(&self, supplier: S, stores: &[&str]) -> KStream<K2, V2>
    where
        K2: Data,
        V2: Data,
        P: Processor<K, V, K2, V2>,
        S: Fn() -> P + Send + Sync + 'static,
    {
        let node = self.add_processor("KSTREAM-PROCESSOR-", supplier, stores);
        self.with_new_keys(node, None)
    }

    /// Like [`process`](Self::process), for a processor that forwards one record for a whole run. It gets whole runs even if
    /// several nodes below it use one store.
    #[doc(hidden)]
    pub fn process_in_batches<K2, V2, P, S>(&self, supplier: S, stores: &[&str]) -> KStream<K2, V2>
    where
        K2: Data,
        V2: Data,
        P: Processor<K, V, K2, V2>,
        S: Fn() -> P + Send + Sync + 'static,
    {
        let batches = self.process(supplier, stores);
        self.graph.borrow_mut().mark_batching(batches.node);
        batches
    }

    /// Like [`process`](Self::process), for a processor that preserves keys, so that no repartition is needed
    /// downstream.
    ///
    /// This is not enforced: a record forwarded with a different key may end up in the wrong partition.
    pub fn process_values<V2, P, S>(&self, supplier: S, stores: &[&str]) -> KStream<K, V2>
    where
        V2: Data,
        P: Processor<K, V, K, V2>,
        S: Fn() -> P + Send + Sync + 'static,
    {
        let node = self.add_processor("KSTREAM-PROCESSVALUES-", supplier, stores);
        self.with_node(node, None)
    }

    fn add_processor<K2, V2, P, S>(&self, prefix: &str, supplier: S, store_names: &[&str]) -> usize
    where
        K2: Data,
        V2: Data,
        P: Processor<K, V, K2, V2>,
        S: Fn() -> P + Send + Sync + 'static,
    {
        let mut graph = self.graph.borrow_mut();
        // Kafka Streams consumes no name index for a named processor.
        let name = self.next_name.clone().unwrap_or_else(|| graph.generate_name(prefix));
        let role = processor_role(&mut graph, &name, supplier, store_names);
        if !store_names.is_empty() {
            graph.note_store_lookup();
        }
        graph.add_node(name, role, &[self.node])
    }
}

/// Creates the role of a custom processor node that is connected to the named stores.
pub(in crate::dsl) fn processor_role<K, V, K2, V2, P, S>(
    graph: &mut TopologyGraph,
    node: &str,
    supplier: S,
    store_names: &[&str],
) -> NodeRole
where
    K: Data,
    V: Data,
    K2: Data,
    V2: Data,
    P: Processor<K, V, K2, V2>,
    S: Fn() -> P + Send + Sync + 'static,
{
    let mut positions = Vec::new();
    let mut stores = HashMap::new();
    for store in store_names {
        let Some(index) = graph.find_store(store) else {
            graph.report(TopologyError::UnknownStore { node: node.to_owned(), store: (*store).to_owned() });
            continue;
        };
        let spec = graph.store(index);
        let window_size_ms = spec.window_size_ms.unwrap_or_default();
        stores.insert((*store).to_owned(), ConnectedStore { index, kind: spec.kind, window_size_ms });
        // A global store does not link its users into one sub-topology.
        if !spec.is_global {
            positions.push(index);
        }
    }
    let stores = Arc::new(stores);
    operator_role(positions, move |_| Process {
        processor: supplier(),
        stores: Arc::clone(&stores),
        types: PhantomData,
    })
}

struct Process<K, V, K2, V2, P> {
    processor: P,
    stores: Arc<HashMap<String, ConnectedStore>>,
    types: PhantomData<MapTypes<K, V, K2, V2>>,
}

impl<K, V, K2, V2, P> Operator for Process<K, V, K2, V2, P>
where
    K: Data,
    V: Data,
    K2: Data,
    V2: Data,
    P: Processor<K, V, K2, V2>,
{
    type InKey = K;
    type InValue = V;

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let mut context = ProcessorContext::new(context, &self.stores);
        self.processor.init(&mut context)?;
        context.finish();
        Ok(())
    }

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let mut context = ProcessorContext::new(context, &self.stores);
        context.expect(run.len());
        for record in run {
            context.begin(record.offset());
            self.processor.process(record, &mut context)?;
        }
        context.begin(-1);
        self.processor.end_run(&mut context)?;
        context.finish();
        Ok(())
    }

    fn has_unfinished_work(&self) -> bool {
        self.processor.has_unfinished_work()
    }

    fn punctuate(
        &mut self,
        punctuation: PunctuationId,
        timestamp: i64,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let mut context = ProcessorContext::new(context, &self.stores);
        self.processor.punctuate(punctuation, timestamp, &mut context)?;
        context.finish();
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let mut context = ProcessorContext::new(context, &self.stores);
        self.processor.flush(&mut context)?;
        context.finish();
        Ok(())
    }

    fn close(&mut self) {
        self.processor.close();
    }
}
