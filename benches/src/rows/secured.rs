//! Produce and fetch over SASL_SSL with an authorizer. A plaintext listener serves only the topic administration.

use std::path::Path;

use super::brokers::{KAFKA, observe};
use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::peers::{Durability, Peer, Side, free_port};
use crate::topics::{create_topic, delete_topic};

const PRODUCE: &str = "broker/secured produce";
const FETCH: &str = "broker/secured fetch";
const TOPIC: &str = "secured";
const RECORD_BYTES: usize = 1_024;
/// Rounds that are discarded, so that the JVM has compiled its TLS code.
const WARM_UP_ROUNDS: usize = 2;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    if !bench.wants(PRODUCE) && !bench.wants(FETCH) {
        return Ok(());
    }
    let key_store = bench.folder("secured.pem");
    let authority = bench.folder("secured-ca.pem");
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
    let brokers = [start(bench, Side::Tidemill, &key_store)?, start(bench, Side::Peer, &key_store)?];
    for name in [PRODUCE, FETCH] {
        bench.compare(Plan::new(name, KAFKA).warm_ups(WARM_UP_ROUNDS), |side| {
            let (peer, address) = &brokers[usize::from(side == Side::Peer)];
            let records = bench.settings.records(1_000_000);
            let load = Load {
                records,
                record_bytes: RECORD_BYTES,
                properties: &security,
                ..Load::new(address, TOPIC)
            };
            create_topic(peer, TOPIC, 1)?;
            let mut sample = observe(&[peer], RECORD_BYTES, || bench.programs.produce(load))?;
            if name == FETCH {
                rustix::fs::sync();
                sample = observe(&[peer], RECORD_BYTES, || bench.programs.consume(load, 1))?;
            }
            delete_topic(peer, TOPIC).map(|()| sample)
        });
    }
    Ok(())
}

/// Starts a broker, and returns it with the address of its SASL_SSL listener.
fn start(bench: &Bench, side: Side, key_store: &Path) -> anyhow::Result<(Peer, String)> {
    let secured = free_port()?;
    let controller = free_port()?;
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
        ]
    };
    let dir = bench.folder(&format!("secured-{}", side.name()));
    let mut peer = Peer::create_with(side, Durability::PageCache, dir, properties)?;
    peer.start()?;
    Ok((peer, format!("localhost:{secured}")))
}
