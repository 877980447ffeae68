//! Produce and fetch over SASL_SSL with an authorizer. A plaintext listener serves only the topic administration.

use std::path::Path;

use crate::bench::{Bench, create_topic, delete_topic};
use crate::clients::Load;
use crate::measure::{Kind, Row, observe};
use crate::peers::{Durability, Peer, Side, free_port};
use crate::targets::{SECURED_CPU, SECURED_RESIDENT};

const GROUP: &str = "secured";
const NAME: &str = "1 KiB over SASL_SSL";
const TOPIC: &str = "secured";
const RECORD_BYTES: usize = 1_024;
/// Rounds that are discarded, so that the JVM has compiled its TLS code.
const WARM_UP_ROUNDS: usize = 2;

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    if !bench.wants(GROUP, NAME) {
        return Ok(());
    }
    let (key_store, authority) = (bench.folder("secured.pem"), bench.folder("secured-ca.pem"));
    let identity = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    std::fs::write(&key_store, identity.signing_key.serialize_pem() + &identity.cert.pem())?;
    std::fs::write(&authority, identity.cert.pem())?;
    let trust = format!("ssl.ca.location={}", authority.display());
    let security = [
        "security.protocol=SASL_SSL",
        "sasl.mechanism=PLAIN",
        "sasl.username=bench",
        "sasl.password=bench",
        &trust,
    ];
    let brokers = [start(bench, Side::Tidemill, &key_store)?, start(bench, Side::Kafka, &key_store)?];
    let [mut produce, mut fetch] = ["produce", "fetch"].map(|name| Row {
        group: GROUP,
        name: format!("{name} {NAME}"),
        client: "rdkafka_performance",
        kind: Kind::Produce,
        record_bytes: RECORD_BYTES,
        tidemill: Vec::new(),
        kafka: Vec::new(),
    });
    for round in 0..WARM_UP_ROUNDS + bench.settings.runs {
        for (peer, address) in &brokers {
            let records = bench.settings.records(1_000_000);
            let load = Load {
                records,
                record_bytes: RECORD_BYTES,
                properties: &security,
                ..Load::new(address, TOPIC)
            };
            rustix::fs::sync();
            create_topic(peer, TOPIC, 1)?;
            let produced = observe(peer, || bench.programs.produce(load))?;
            rustix::fs::sync();
            let fetched = observe(peer, || bench.programs.consume(load, 1))?;
            delete_topic(peer, TOPIC)?;
            for (row, sample) in [(&mut produce, produced), (&mut fetch, fetched)] {
                let samples = if peer.side == Side::Tidemill { &mut row.tidemill } else { &mut row.kafka };
                samples.extend((round >= WARM_UP_ROUNDS).then_some(sample));
            }
        }
    }
    for row in [produce, fetch] {
        let medians = Side::BOTH.map(|side| row.medians(side));
        let (name, resident) = (&row.name, medians.map(|side| side.resident_bytes / 1e6));
        let cpu = medians.map(|side| side.cpu_per_gigabyte);
        bench.fact(GROUP, &format!("{name}: broker CPU seconds per GB"), cpu, Some(SECURED_CPU));
        bench.fact(GROUP, &format!("{name}: MB/s"), medians.map(|side| side.megabytes_per_second), None);
        bench.fact(GROUP, &format!("{name}: resident MB"), resident, None);
        bench.hold(GROUP, name, resident[0], SECURED_RESIDENT);
    }
    Ok(())
}

/// Starts a broker, and returns it with the address of its SASL_SSL listener.
fn start(bench: &Bench, side: Side, key_store: &Path) -> anyhow::Result<(Peer, String)> {
    let (secured, controller) = (free_port()?, free_port()?);
    let properties = |plain: &str| {
        let client_listeners = format!("PLAINTEXT://{plain},SASL_SSL://localhost:{secured}");
        vec![
            format!("listeners={client_listeners},CONTROLLER://127.0.0.1:{controller}"),
            format!("advertised.listeners={client_listeners}"),
            format!("controller.quorum.bootstrap.servers=127.0.0.1:{controller}"),
            "controller.listener.names=CONTROLLER".to_owned(),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT".to_owned(),
            format!("ssl.keystore.location={}", key_store.display()),
            "ssl.keystore.type=PEM".to_owned(),
            "sasl.enabled.mechanisms=PLAIN".to_owned(),
            "listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
             required user_bench=\"bench\";"
                .to_owned(),
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned(),
            "allow.everyone.if.no.acl.found=true".to_owned(),
            // Kafka's fixed 100 KiB buffers would cost it more system calls.
            "socket.send.buffer.bytes=-1".to_owned(),
            "socket.receive.buffer.bytes=-1".to_owned(),
        ]
    };
    let dir = bench.folder(&format!("secured-{}", side.name()));
    let mut peer = Peer::create_with(side, Durability::PageCache, dir, properties)?;
    peer.start()?;
    Ok((peer, format!("localhost:{secured}")))
}
