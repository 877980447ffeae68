//! Kafka's messages. A message that decodes must encode, and the encoding must be a fixed point.

use std::path::Path;

use bytes::Bytes;
use tidemill_protocol::{ApiKey, Reader, RequestHeader, ResponseHeader, Writer};
use tidemill_protocol_generator::sample::sample;
use tidemill_protocol_generator::schema::{Message, Role};

use crate::cases::CASES;
use crate::round_trip::{noise, settles};

/// Decodes a request header, and then the body of the API that it names.
pub fn check_request(input: &[u8]) {
    let frame = Bytes::copy_from_slice(input);
    let mut reader = Reader::new(frame.clone());
    let Ok(header) = RequestHeader::decode(&mut reader) else { return };
    assert_eq!(RequestHeader::decode(&mut Reader::new(encode_header(&header))).as_ref(), Ok(&header));
    let name = format!("{}Request", header.api_key);
    let case = CASES.iter().find(|case| case.name == name).expect("each API has a request");
    settles(case, frame.slice(reader.position()..), header.api_version);
}

/// Decodes a response, a coordinator record or a structure of the consumer protocol.
///
/// The first byte selects the message and the second its version. The rest is the body.
pub fn check_response(input: &[u8]) {
    let [index, version, body @ ..] = input else { return };
    let Some(case) = CASES.get(usize::from(*index)).filter(|case| !case.name.ends_with("Request")) else {
        return;
    };
    let body = Bytes::copy_from_slice(body);
    let version = i16::from(*version);
    let _ = ResponseHeader::decode(&mut Reader::new(body.clone()), ApiKey::Fetch, version);
    settles(case, body, version);
}

/// Generates requests of every API and version from the schemas.
pub fn request_seeds() -> Vec<Vec<u8>> {
    seeds(|message, api_version| {
        let name = message.name.strip_suffix("Request")?;
        let api_key = *ApiKey::ALL.iter().find(|key| key.name() == name)?;
        let header = RequestHeader { api_key, api_version, correlation_id: 1, client_id: Some("app".into()) };
        Some(encode_header(&header).to_vec())
    })
}

/// Generates every version of the other messages from the schemas.
pub fn response_seeds() -> Vec<Vec<u8>> {
    seeds(|message, version| {
        let index = CASES.iter().position(|case| case.name == message.name).expect("each message has a case");
        let index = u8::try_from(index).expect("there are at most 256 messages");
        (message.role != Role::Request).then(|| vec![index, version.to_be_bytes()[1]])
    })
}

/// Generates samples of each message version for which `prefix` returns the bytes before the body.
fn seeds(prefix: impl Fn(&Message, i16) -> Option<Vec<u8>>) -> Vec<Vec<u8>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../broker/protocol/schemas");
    let schemas = tidemill_protocol_generator::load(&folder).expect("the schemas are well-formed");
    let mut seeds = Vec::new();
    for message in schemas.iter().flat_map(|schema| &schema.messages) {
        for version in message.versions.first..=message.versions.last {
            let Some(prefix) = prefix(message, version) else { continue };
            for has_unknown_tags in [false, true] {
                let body = sample(message, version, &noise(seeds.len(), 100), has_unknown_tags).bytes;
                seeds.push([&prefix[..], &body].concat());
            }
        }
    }
    seeds
}

fn encode_header(header: &RequestHeader) -> Bytes {
    let mut writer = Writer::new();
    header.encode(&mut writer).expect("the client id is within the length limit");
    writer.finish().0
}
