//! The bodies of the REST API's responses. The server builds them; the Postgres listener, other servers and the shell
//! read them. They are not part of the stable API.
//!
//! * `entity` is the response to a statement. Its contents are in `commands`, `sources`, `queries`, `fields`, `listings`,
//!   `functions` and `connectors`.
//! * `frames` has the parts of streamed responses, and `error` the body of a failure.
//! * `information` describes one server, and `cluster` all servers of a service.
//! * `json` writes and reads them.
//!
//! The sender can be ksqlDB or another release. So a missing member has its default value, and states and kinds are
//! strings if the shell prints them.

mod cluster;
mod commands;
mod connectors;
mod entity;
mod error;
mod fields;
mod frames;
mod functions;
mod information;
mod json;
mod listings;
mod load;
mod queries;
mod sources;

pub(crate) use cluster::{
    ClusterStatus, Heartbeat, HostStatus, HostStoreLags, PartitionLag, PeerResponse, QueryAssignment,
    StoreLags, TopicPartitionInfo,
};
pub(crate) use commands::CommandStatuses;
pub use commands::{CommandStatus, CurrentStatus};
pub use connectors::{
    ConnectorDescription, ConnectorPlugin, ConnectorSummary, CreatedConnector, DroppedConnector,
};
pub use entity::{Entity, SchemaAssertion, StatementResponse, TopicAssertion, Warning};
pub use error::ErrorBody;
pub(crate) use error::ErrorKind;
pub use fields::{DecimalParameters, FieldInfo, SchemaInfo};
pub(crate) use frames::{ClosingFrame, ColumnsHeader, InsertAcknowledgement};
pub use frames::{QueryFrame, Row, SchemaHeader};
pub use functions::{ArgumentInfo, FunctionDescription, FunctionSummary, OverloadInfo};
pub(crate) use information::{ClusterId, EmptyBody, Health, HealthCheck, HealthDetails, ServerMetadata};
pub use information::{InfoResponse, ServerInfo};
pub use json::from_json;
pub(crate) use json::{to_json, to_text, try_from_json};
pub use listings::{PlainViewInfo, PropertyInfo, PropertyList, TopicInfo, TypeList, VariableInfo, ViewInfo};
pub use load::{LoadRequest, LoadResponse};
pub use queries::{PersistentQueryDetails, QueryDescription, QueryErrorInfo, QueryErrorKind, QuerySummary};
pub use sources::{GroupOffsets, PartitionOffsets, SourceDescription, SourceSummary, TopicOffsets};
