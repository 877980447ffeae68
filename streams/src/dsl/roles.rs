//! Helpers that wrap sources and operators in a [`NodeRole`] for the topology graph.

use std::any::TypeId;
use std::marker::PhantomData;
use std::sync::Arc;

use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext, SourceSerdes, TypedQueue, erased};
use crate::record::{Data, Record};
use crate::topology::{NodeRole, NodeSetup, RecordFormats, TopicName, TopicPattern};

/// Creates the role of a source that names its topics.
pub(super) fn source_role<K: Data, V: Data>(topics: Vec<TopicName>, serdes: SourceSerdes<K, V>) -> NodeRole {
    named_or_matching_role(topics, None, serdes)
}

/// Creates the role of a source that names its topics or has a pattern for them.
pub(super) fn named_or_matching_role<K: Data, V: Data>(
    topics: Vec<TopicName>,
    pattern: Option<TopicPattern>,
    serdes: SourceSerdes<K, V>,
) -> NodeRole {
    let formats = RecordFormats { key: serdes.key.stored_format(), value: serdes.value.stored_format() };
    let queue = Arc::new(move || -> Box<dyn crate::operator::PartitionQueue> {
        Box::new(TypedQueue::new(serdes.clone()))
    });
    NodeRole::Source { topics, pattern, queue, types: TypeId::of::<(K, V)>(), formats: Box::new(formats) }
}

/// Creates the role of a processor that uses `stores`; `make` instantiates it for each task.
pub(super) fn operator_role<O: Operator>(
    stores: Vec<usize>,
    make: impl Fn(&NodeSetup<'_>) -> O + Send + Sync + 'static,
) -> NodeRole {
    NodeRole::Processor { processor: Arc::new(move |setup| erased(make(setup))), stores }
}

/// Creates the role of a node that applies `transform` to each run.
pub(super) fn stateless_role<K, V, K2, V2, F>(transform: F) -> NodeRole
where
    K: Data,
    V: Data,
    K2: Data,
    V2: Data,
    F: Fn(Vec<Record<K, V>>) -> Vec<Record<K2, V2>> + Send + Sync + 'static,
{
    let transform = Arc::new(transform);
    operator_role(Vec::new(), move |_| Stateless { transform: Arc::clone(&transform), input: PhantomData })
}

/// Creates the role of a node that only forwards.
pub(super) fn forwarding_role<K: Data, V: Data>() -> NodeRole {
    stateless_role::<K, V, K, V, _>(|run| run)
}

/// Applies a function to each run and forwards what it returns.
struct Stateless<K, V, F> {
    transform: Arc<F>,
    input: PhantomData<fn(K, V)>,
}

impl<K, V, K2, V2, F> Operator for Stateless<K, V, F>
where
    K: Data,
    V: Data,
    K2: Data,
    V2: Data,
    F: Fn(Vec<Record<K, V>>) -> Vec<Record<K2, V2>> + Send + Sync + 'static,
{
    type InKey = K;
    type InValue = V;

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        context.forward((self.transform)(run));
        Ok(())
    }
}
