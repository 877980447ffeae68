//! Values kept in bytes: AddRaftVoterRequest, RemoveRaftVoterRequest, RaftVoterResponse.
//!
//! Written by `tidemill-protocol-generator` from `schemas/raft_voter.schema`; edits are overwritten.

use std::ops::RangeInclusive;

use crate::{DecodeError, EncodeError, Message, Reader, Uuid, Writer};

/// AddRaftVoterRequest, versions 0 to 1.
#[derive(Debug, Clone, PartialEq)]
pub struct AddRaftVoterRequest {
    /// `string`, or null.
    pub cluster_id: Option<String>,
    /// `int32`.
    pub timeout_ms: i32,
    /// `int32`.
    pub voter_id: i32,
    /// `uuid`.
    pub voter_directory_id: Uuid,
    /// `[]Listener`.
    pub listeners: Vec<Listener>,
    /// `bool` in version 1; default true.
    pub ack_when_committed: bool,
}

impl Default for AddRaftVoterRequest {
    fn default() -> Self {
        Self {
            cluster_id: Some(String::new()),
            timeout_ms: 0,
            voter_id: 0,
            voter_directory_id: Uuid::ZERO,
            listeners: Vec::new(),
            ack_when_committed: true,
        }
    }
}

impl Message for AddRaftVoterRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        reader.check_version("AddRaftVoterRequest", version, &Self::VERSIONS)?;
        let cluster_id = reader.read_nullable_string(true, "AddRaftVoterRequest.cluster_id")?;
        let timeout_ms = reader.read_i32("AddRaftVoterRequest.timeout_ms")?;
        let voter_id = reader.read_i32("AddRaftVoterRequest.voter_id")?;
        let voter_directory_id = reader.read_uuid("AddRaftVoterRequest.voter_directory_id")?;
        let listeners = reader.read_array(true, 5, "AddRaftVoterRequest.listeners", Listener::decode)?;
        let ack_when_committed =
            if version == 1 { reader.read_bool("AddRaftVoterRequest.ack_when_committed")? } else { true };
        reader.skip_tagged_fields("AddRaftVoterRequest")?;
        Ok(Self { cluster_id, timeout_ms, voter_id, voter_directory_id, listeners, ack_when_committed })
    }

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        writer.check_version("AddRaftVoterRequest", version, &Self::VERSIONS)?;
        writer.write_nullable_string(true, self.cluster_id.as_deref(), "AddRaftVoterRequest.cluster_id")?;
        writer.write_i32(self.timeout_ms);
        writer.write_i32(self.voter_id);
        writer.write_uuid(self.voter_directory_id);
        writer.write_array(true, &self.listeners, "AddRaftVoterRequest.listeners", |writer, element| {
            element.encode(writer)
        })?;
        if version == 1 {
            writer.write_bool(self.ack_when_committed);
        } else if !self.ack_when_committed {
            return Err(EncodeError::not_in_version("AddRaftVoterRequest.ack_when_committed", version));
        }
        writer.write_no_tagged_fields();
        Ok(())
    }
}

/// Part of [`AddRaftVoterRequest`], versions 0 to 1.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Listener {
    /// `string`.
    pub name: String,
    /// `string`.
    pub host: String,
    /// `uint16`.
    pub port: u16,
}

impl Listener {
    fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        let name = reader.read_string(true, "Listener.name")?;
        let host = reader.read_string(true, "Listener.host")?;
        let port = reader.read_u16("Listener.port")?;
        reader.skip_tagged_fields("Listener")?;
        Ok(Self { name, host, port })
    }

    fn encode(&self, writer: &mut Writer) -> Result<(), EncodeError> {
        writer.write_string(true, &self.name, "Listener.name")?;
        writer.write_string(true, &self.host, "Listener.host")?;
        writer.write_u16(self.port);
        writer.write_no_tagged_fields();
        Ok(())
    }
}

/// RemoveRaftVoterRequest, version 0.
#[derive(Debug, Clone, PartialEq)]
pub struct RemoveRaftVoterRequest {
    /// `string`, or null.
    pub cluster_id: Option<String>,
    /// `int32`.
    pub voter_id: i32,
    /// `uuid`.
    pub voter_directory_id: Uuid,
}

impl Default for RemoveRaftVoterRequest {
    fn default() -> Self {
        Self { cluster_id: Some(String::new()), voter_id: 0, voter_directory_id: Uuid::ZERO }
    }
}

impl Message for RemoveRaftVoterRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        reader.check_version("RemoveRaftVoterRequest", version, &Self::VERSIONS)?;
        let cluster_id = reader.read_nullable_string(true, "RemoveRaftVoterRequest.cluster_id")?;
        let voter_id = reader.read_i32("RemoveRaftVoterRequest.voter_id")?;
        let voter_directory_id = reader.read_uuid("RemoveRaftVoterRequest.voter_directory_id")?;
        reader.skip_tagged_fields("RemoveRaftVoterRequest")?;
        Ok(Self { cluster_id, voter_id, voter_directory_id })
    }

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        writer.check_version("RemoveRaftVoterRequest", version, &Self::VERSIONS)?;
        writer.write_nullable_string(
            true,
            self.cluster_id.as_deref(),
            "RemoveRaftVoterRequest.cluster_id",
        )?;
        writer.write_i32(self.voter_id);
        writer.write_uuid(self.voter_directory_id);
        writer.write_no_tagged_fields();
        Ok(())
    }
}

/// RaftVoterResponse, versions 0 to 1.
#[derive(Debug, Clone, PartialEq)]
pub struct RaftVoterResponse {
    /// `int32`.
    pub throttle_time_ms: i32,
    /// `int16`.
    pub error_code: i16,
    /// `string`, or null.
    pub error_message: Option<String>,
}

impl Default for RaftVoterResponse {
    fn default() -> Self {
        Self { throttle_time_ms: 0, error_code: 0, error_message: Some(String::new()) }
    }
}

impl Message for RaftVoterResponse {
    const VERSIONS: RangeInclusive<i16> = 0..=1;

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        reader.check_version("RaftVoterResponse", version, &Self::VERSIONS)?;
        let throttle_time_ms = reader.read_i32("RaftVoterResponse.throttle_time_ms")?;
        let error_code = reader.read_i16("RaftVoterResponse.error_code")?;
        let error_message = reader.read_nullable_string(true, "RaftVoterResponse.error_message")?;
        reader.skip_tagged_fields("RaftVoterResponse")?;
        Ok(Self { throttle_time_ms, error_code, error_message })
    }

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        writer.check_version("RaftVoterResponse", version, &Self::VERSIONS)?;
        writer.write_i32(self.throttle_time_ms);
        writer.write_i16(self.error_code);
        writer.write_nullable_string(
            true,
            self.error_message.as_deref(),
            "RaftVoterResponse.error_message",
        )?;
        writer.write_no_tagged_fields();
        Ok(())
    }
}
