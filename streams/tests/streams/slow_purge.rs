//! An application continues while the broker holds a request of its purge, as Kafka does after a follower has died.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use tidemill_client::ProducerRecord;
use tidemill_streams::serde::string;
use tidemill_streams::{Application, Consumed, Grouped, Materialized, StreamsBuilder, StreamsConfig};
use tidemill_testkit::{TestBroker, end_offsets, free_address, wait_until};

const DELETE_RECORDS_KEY: [u8; 2] = 21_i16.to_be_bytes();

/// Forwards a connection until its first DeleteRecords request, which gets no response.
fn forward(mut client: TcpStream, upstream: SocketAddr, held: &AtomicUsize) -> io::Result<()> {
    let mut server = TcpStream::connect(upstream)?;
    let mut responses = server.try_clone()?;
    let mut to_client = client.try_clone()?;
    thread::spawn(move || io::copy(&mut responses, &mut to_client));
    loop {
        let mut size = [0; 4];
        client.read_exact(&mut size)?;
        let mut request = vec![0; u32::from_be_bytes(size) as usize];
        client.read_exact(&mut request)?;
        if request.starts_with(&DELETE_RECORDS_KEY) {
            held.fetch_add(1, Ordering::SeqCst);
            return io::copy(&mut client, &mut io::sink()).map(drop);
        }
        server.write_all(&[size.as_slice(), &request].concat())?;
    }
}

#[test]
fn processing_continues_while_a_purge_waits() {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let advertised = proxy.local_addr().unwrap();
    let upstream = free_address();
    let broker = TestBroker::with(&[
        ("listeners", &format!("PLAINTEXT://{upstream}")),
        ("advertised.listeners", &format!("PLAINTEXT://{advertised}")),
    ]);
    let held = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&held);
    thread::spawn(move || {
        for client in proxy.incoming().flatten() {
            let counter = Arc::clone(&counter);
            thread::spawn(move || forward(client, upstream, &counter));
        }
    });
    broker.create_topic("words", 1);
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::keyless(string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()))
        .count(Materialized::named("counts"));
    let mut config = StreamsConfig::new("counting", &advertised.to_string());
    config.state_dir = broker.path("state");
    config.commit_interval = Duration::from_millis(20);
    config.purge_interval = Duration::ZERO;
    for key in ["admin.request.timeout.ms", "admin.default.api.timeout.ms"] {
        config.client_properties.insert(key.to_owned(), "3600000".to_owned());
    }
    let _application = Application::start(&builder.build().unwrap(), &config).unwrap();
    let admin = broker.admin();
    let process = |word: &'static str| {
        broker.produce_all([ProducerRecord::new("words").value(word)]);
        let ends = end_offsets(&admin, "words").unwrap();
        wait_until("the word is committed", || {
            let committed = admin.list_group_offsets("counting", None).unwrap();
            ends.iter().all(|(words, end)| committed.get(words).is_some_and(|next| next.offset == *end))
        });
    };

    process("first");
    wait_until("a purge is held", || held.load(Ordering::SeqCst) > 0);
    process("second");
    process("third");
    assert_eq!(held.load(Ordering::SeqCst), 1, "one request at a time");
}
