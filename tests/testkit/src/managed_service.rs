//! A broker behind a proxy that imposes the restrictions of a managed Kafka service.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tidemill_protocol::frame::{self, EncodedFrame};
use tidemill_protocol::messages::api_versions::ApiVersionsResponse;
use tidemill_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use tidemill_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use tidemill_protocol::{ApiKey, ErrorCode, Message, Reader, RequestHeader, ResponseHeader};

use crate::broker::TestBroker;
use crate::proxy::{behind_proxy, forward};

/// The restrictions of a managed Kafka service.
#[derive(Debug, Clone, Copy)]
pub struct Restrictions {
    /// Returns whether a topic may be created with this key and value.
    pub allows_setting: fn(&str, &str) -> bool,
    /// The error for a topic with another setting.
    pub setting_error: ErrorCode,
    /// The APIs that it does not list.
    pub hidden_apis: &'static [ApiKey],
    /// Whether it rejects InitProducerId with a transactional id.
    pub rejects_transactions: bool,
}

/// The changes to the response to a forwarded request.
enum Amendment {
    HideApis,
    AddTopics(Vec<CreatableTopicResult>),
    RejectProducer,
}

/// By correlation id, with the header of the request.
type Pending = Arc<Mutex<HashMap<i32, (RequestHeader, Amendment)>>>;

impl Restrictions {
    /// Starts a broker that advertises the proxy, so that every request after the bootstrap passes through it. The
    /// second result is the proxy's address.
    #[must_use]
    pub fn start(self) -> (TestBroker, SocketAddr) {
        behind_proxy(move |client, upstream| {
            let pending = Pending::default();
            forward(
                client,
                upstream,
                |request| self.amend_request(request, &pending),
                |response| self.amend_response(response, &pending),
            )
        })
    }

    /// Returns the frame to send in place of a request, if it changes.
    fn amend_request(self, frame: Bytes, pending: &Pending) -> Option<EncodedFrame> {
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).ok()?;
        let mut replacement = None;
        let amendment = match header.api_key {
            ApiKey::ApiVersions => Amendment::HideApis,
            ApiKey::InitProducerId if self.rejects_transactions => {
                InitProducerIdRequest::decode(&mut reader, header.api_version).ok()?.transactional_id?;
                Amendment::RejectProducer
            }
            ApiKey::CreateTopics => {
                let mut request = CreateTopicsRequest::decode(&mut reader, header.api_version).ok()?;
                let rejected = request.topics.iter().filter_map(|topic| self.rejection(topic)).collect();
                request.topics.retain(|topic| self.rejection(topic).is_none());
                replacement = frame::encode_request(&header, &request).ok();
                Amendment::AddTopics(rejected)
            }
            _ => return None,
        };
        pending.lock().ok()?.insert(header.correlation_id, (header, amendment));
        replacement
    }

    /// As at Confluent Cloud, the message does not name the setting.
    fn rejection(self, topic: &CreatableTopic) -> Option<CreatableTopicResult> {
        let mut settings = topic.configs.iter();
        let is_allowed = settings
            .all(|given| (self.allows_setting)(&given.name, given.value.as_deref().unwrap_or_default()));
        (!is_allowed).then(|| CreatableTopicResult {
            name: topic.name.clone(),
            error_code: self.setting_error.code(),
            ..CreatableTopicResult::default()
        })
    }

    fn amend_response(self, frame: Bytes, pending: &Pending) -> Option<EncodedFrame> {
        let correlation_id = i32::from_be_bytes(*frame.first_chunk()?);
        let (request, amendment) = pending.lock().ok()?.remove(&correlation_id)?;
        let RequestHeader { api_key, api_version, .. } = request;
        let mut reader = Reader::new(frame);
        let header = ResponseHeader::decode(&mut reader, api_key, api_version).ok()?;
        match amendment {
            Amendment::HideApis => {
                let mut response = ApiVersionsResponse::decode(&mut reader, api_version).ok()?;
                response
                    .api_keys
                    .retain(|api| self.hidden_apis.iter().all(|hidden| hidden.code() != api.api_key));
                frame::encode_response(header, api_key, api_version, &response).ok()
            }
            Amendment::AddTopics(rejected) => {
                let mut response = CreateTopicsResponse::decode(&mut reader, api_version).ok()?;
                response.topics.extend(rejected);
                frame::encode_response(header, api_key, api_version, &response).ok()
            }
            Amendment::RejectProducer => {
                let error_code = ErrorCode::UnsupportedForMessageFormat.code();
                let response = InitProducerIdResponse { error_code, ..InitProducerIdResponse::default() };
                frame::encode_response(header, api_key, api_version, &response).ok()
            }
        }
    }
}
