//! Line-based file connectors, with the class names and keys of Kafka's `FileStreamSourceConnector` and
//! `FileStreamSinkConnector`.
//!
//! Unrestricted, they would let any user of the REST API read and write arbitrary files, so `folder` confines
//! `source` and `sink` to one directory.

mod folder;
mod sink;
mod source;

pub use sink::FileSink;
pub use source::FileSource;
