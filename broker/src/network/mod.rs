//! The network layer: accepts connections, reads request frames and writes responses. Handlers interpret the
//! requests.
//!
//! Reading order: `listener` accepts connections within the limits of `connections_by_address` and
//! `connection_limit`; `authentication` secures the `transport`; `connection` runs the request loop;
//! `frame_reader` reads frames into `frame_buffers`,
//! within `request_memory`; `response_writer` sends responses, including file regions.

pub(crate) mod authentication;
pub(crate) mod connection;
pub(crate) mod connection_limit;
pub(crate) mod connections_by_address;
pub(crate) mod frame_buffers;
pub(crate) mod frame_reader;
pub(crate) mod listener;
pub(crate) mod request_memory;
pub(crate) mod response_writer;
pub(crate) mod transport;
