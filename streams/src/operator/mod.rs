//! The operator interface: the contract between a processor node and the task that runs it.
//!
//! The DSL implements [`Operator`], a topology stores operator factories, and the runtime calls the operators. This
//! module depends on none of the three.
//!
//! * `interface` defines the trait and its context. Operators exchange a `run`, a batch of consecutive records.
//! * `partition_queue` buffers and deserializes the input, and `output` holds the records to produce.
//! * `stream_time` and `punctuation` provide event time and scheduled callbacks, `stores` the state.
//! * `error` defines failures; `failure_handlers`, `failed_records` and `dead_letter` handle them.
//! * `drop_log` and `task_metrics` report dropped and processed records.

pub(crate) mod dead_letter;
pub(crate) mod drop_log;
pub(crate) mod error;
pub(crate) mod failed_records;
pub(crate) mod failure_handlers;
pub(crate) mod interface;
pub(crate) mod output;
pub(crate) mod partition_queue;
pub(crate) mod punctuation;
pub(crate) mod run;
pub(crate) mod stores;
pub(crate) mod stream_time;
pub(crate) mod task_metrics;

pub use drop_log::DroppedRecord;
pub use error::{ProcessError, TaskError};
pub use failure_handlers::{RecordFailureHandler, RecordFailureResponse};
pub use punctuation::{PunctuationId, PunctuationType};
pub use task_metrics::TaskMetrics;

pub(crate) use drop_log::{DropListener, DropLog};
pub(crate) use failure_handlers::FailureHandlers;
pub(crate) use interface::{NodeGraph, Operator, OperatorContext, RunProcessor, erased};
pub(crate) use output::{OutgoingRecord, Placement};
pub(crate) use partition_queue::{
    PartitionQueue, QueueError, SourceRecord, SourceSerdes, TimestampExtractor, TypedQueue,
};
pub(crate) use stores::TaskStores;
