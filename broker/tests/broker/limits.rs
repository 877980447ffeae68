//! Tests of broker-wide limits on connections, partitions and request memory.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use tidemill_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use tidemill_protocol::messages::metadata::MetadataRequest;
use tidemill_testkit::{TestBroker, encode_request, produce_request};

use crate::batches::batch;
use crate::configs::{alter, change};

const MIB: usize = 1 << 20;
/// A request that is not answered in this time counts as waiting.
const SILENCE: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(20);

fn is_answered(stream: &mut TcpStream, within: Duration) -> bool {
    stream.set_read_timeout(Some(within)).unwrap();
    stream.read_exact(&mut [0; 4]).is_ok()
}

#[test]
fn max_connections_can_be_lowered_and_raised_while_the_broker_runs() {
    let broker = TestBroker::start();
    let mut first = broker.connect();
    let mut set_limit =
        |limit| alter(&mut first, 4, "1", change("max.connections", 0, Some(limit))).error_code;
    assert_eq!(set_limit("1"), 0);
    let mut second = TcpStream::connect(broker.address()).unwrap();
    second.write_all(&encode_request(&MetadataRequest::default(), 12, 1)).unwrap();
    assert!(!is_answered(&mut second, SILENCE));
    assert_eq!(set_limit("2"), 0);
    assert!(is_answered(&mut second, PATIENCE));
}

#[test]
fn max_partitions_covers_all_topics_and_added_partitions() {
    let broker = TestBroker::with(&[("max.partitions", "5")]);
    let mut wire = broker.connect();
    wire.create_topic("orders", 3, &[]);
    let refused = wire.try_create_topic("payments", 3, &[]).topics.remove(0);
    assert_eq!(refused.error_code, ErrorCode::PolicyViolation.code());
    assert!(refused.error_message.unwrap().contains("max.partitions"));
    for (count, expected) in [(6, ErrorCode::PolicyViolation), (5, ErrorCode::None)] {
        let topics = vec![CreatePartitionsTopic { name: "orders".into(), count, assignments: None }];
        let grown = wire.newest(&CreatePartitionsRequest { topics, ..Default::default() });
        assert_eq!(grown.results[0].error_code, expected.code());
    }
}

#[test]
fn one_request_creates_at_most_10000_partitions() {
    let broker = TestBroker::start();
    let topic = |name: &str| CreatableTopic {
        name: name.into(),
        num_partitions: 5_001,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![topic("a"), topic("b")],
        validate_only: true,
        ..Default::default()
    };
    let codes: Vec<i16> =
        broker.connect().newest(&request).topics.iter().map(|topic| topic.error_code).collect();
    assert_eq!(codes, [ErrorCode::PolicyViolation.code(); 2]);
}

#[test]
fn a_large_request_waits_for_memory_while_ordinary_ones_are_served() {
    let broker = TestBroker::with(&[("queued.max.request.bytes", "67108864")]);
    broker.connect().create_topic("orders", 1, &[("max.message.bytes", "10000000")]);
    let mut stalled = TcpStream::connect(broker.address()).unwrap();
    stalled.write_all(&i32::try_from(100 * MIB).unwrap().to_be_bytes()).unwrap();
    // More than the socket buffers hold, so the broker has reserved the memory when this returns.
    stalled.write_all(&vec![0; 50 * MIB]).unwrap();
    let mut large = TcpStream::connect(broker.address()).unwrap();
    let mut sender = large.try_clone().unwrap();
    let request = encode_request(&produce_request("orders", batch(&[&"x".repeat(5 * MIB)]), -1), 12, 1);
    let sending = std::thread::spawn(move || sender.write_all(&request).unwrap());
    assert_eq!(broker.connect().produce("orders", batch(&[&"x".repeat(MIB)]), -1).base_offset, 0);
    assert!(!is_answered(&mut large, SILENCE));
    drop(stalled);
    assert!(is_answered(&mut large, PATIENCE));
    sending.join().unwrap();
}
