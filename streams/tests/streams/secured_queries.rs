//! Tests interactive queries over HTTPS, with the users and ACLs of a secured broker.

use tidemill_client::acl::{
    AclBinding, AclEntry, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
};
use tidemill_client::{Admin, AdminConfig, NewTopic, Producer, ProducerConfig, ProducerRecord, Properties};
use tidemill_credentials::TlsKeys;
use tidemill_http::{Client, Method, Timeouts, basic_authorization};
use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, QueryServer, StreamsBuilder, StreamsConfig,
};
use tidemill_testkit::{TestBroker, free_address, properties, wait_for};

const KEYS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];

fn with(base: &Properties, pairs: &[(&str, &str)]) -> Properties {
    base.clone().into_iter().chain(properties(pairs)).collect()
}

fn start_instance(kafka: &Properties, store: &str, state_dir: &str) -> (Application, QueryServer) {
    let address = free_address().to_string();
    let config = StreamsConfig::from_properties(&with(
        kafka,
        &[
            ("application.id", "visits"),
            ("application.server", &address),
            ("state.dir", state_dir),
            ("commit.interval.ms", "100"),
            ("heartbeat.interval.ms", "200"),
            ("listeners.https.ssl.keystore.location", store),
            ("listeners.https.ssl.truststore.location", store),
            ("authentication.method", "BASIC"),
            ("super.users", "User:admin"),
            ("tidemill.http.peer.credentials", "admin:admin"),
        ],
    ));
    let builder = StreamsBuilder::new();
    let visits = builder.stream("visits", Consumed::with(string(), string()));
    visits.group_by_key(Grouped::inherited()).count(Materialized::named("counts"));
    let application = Application::start(&builder.build().unwrap(), &config.unwrap()).unwrap();
    let server = QueryServer::start(&application, &address).unwrap();
    (application, server)
}

/// Serves the query router in a server of the application, and returns its URL.
async fn mount(application: &Application, has_addresses: bool) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let routes = axum::Router::new().nest("/streams", application.query_router(address).await.unwrap());
    if has_addresses {
        let service = routes.into_make_service_with_connect_info::<std::net::SocketAddr>();
        tokio::spawn(axum::serve(listener, service).into_future());
    } else {
        tokio::spawn(axum::serve(listener, routes).into_future());
    }
    format!("http://{address}/streams")
}

/// Creates the input, and lets `ann` read the store.
fn prepare(kafka: &Properties) {
    let admin = Admin::connect(AdminConfig::from_properties(kafka).unwrap()).unwrap().blocking();
    admin.create_topics(vec![NewTopic::new("visits", 4)]).unwrap();
    let name = "visits-counts-changelog".to_owned();
    let pattern =
        ResourcePattern { resource_type: ResourceType::Topic, pattern_type: PatternType::Literal, name };
    let principal = "User:ann".to_owned();
    let host = "*".to_owned();
    let entry = AclEntry { principal, host, operation: AclOperation::Read, permission: Permission::Allow };
    admin.create_acls(vec![AclBinding { pattern, entry }]).unwrap();
    let producer = Producer::connect(ProducerConfig::from_properties(kafka).unwrap()).unwrap().blocking();
    for key in KEYS {
        producer.send(ProducerRecord::new("visits").key(key).value("x")).unwrap().wait().unwrap();
    }
}

#[test]
fn each_route_is_authorized_as_its_caller_on_any_instance() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let store = path("store.pem");
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(&store, identity.signing_key.serialize_pem() + &identity.cert.pem()).unwrap();
    let broker = TestBroker::with(&[
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", "PlainLoginModule required user_admin=admin user_ann=ann user_bob=bob;"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:admin"),
    ]);
    let kafka = properties(&[
        ("bootstrap.servers", &broker.bootstrap_servers()),
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.username", "admin"),
        ("sasl.password", "admin"),
    ]);
    prepare(&kafka);
    let instances = ["one", "two"].map(|name| start_instance(&kafka, &store, &path(name)));
    let (application, server) = &instances[0];
    let tasks = || application.hosts().iter().map(|host| host.active.len()).collect::<Vec<_>>();
    wait_for("both instances have tasks", tasks, |tasks| *tasks == [2, 2]);

    let counts = application.shared_key_value_store::<String, i64>("counts").unwrap();
    let found = || KEYS.iter().filter(|key| matches!(counts.get(&(**key).to_owned()), Ok(Some(_)))).count();
    wait_for("the application finds every key", found, |found| *found == KEYS.len());
    assert_eq!(wait_for("a range", || counts.all(99).ok(), Option::is_some).unwrap().len(), KEYS.len());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let [mounted, without_addresses] =
        [true, false].map(|has_addresses| runtime.block_on(mount(application, has_addresses)));
    let trust = with(&Properties::new(), &[("ssl.ca.location", &store)]);
    let client = Client::new(Timeouts::default()).with_tls(TlsKeys(&trust)).unwrap();
    for (credentials, of_store, of_others) in [
        (None, 401, 401),
        (Some("ann:wrong"), 401, 401),
        (Some("bob:bob"), 403, 403),
        (Some("ann:ann"), 200, 403),
        (Some("admin:admin"), 200, 200),
    ] {
        let client = client.clone().with_authorization(credentials.map(basic_authorization).as_deref());
        let request = |path: &str| {
            let url = format!("https://{}{path}", server.address());
            client.request(Method::GET, &url).send().unwrap().status.as_u16()
        };
        // A store is unavailable during a rebalance, which a stalled machine can cause at any time.
        let status =
            |path: &str| wait_for("the store is available", || request(path), |status| *status != 503);
        assert_eq!(
            KEYS.map(|key| status(&format!("/stores/counts/text/{key}"))),
            [of_store; KEYS.len()],
            "{credentials:?}"
        );
        let range = format!("/stores/counts/range?partition={}", application.open_partitions("counts")[0]);
        assert_eq!(status(&range), of_store, "{credentials:?}");
        let of_router = |url: &str| client.request(Method::GET, url).send().unwrap().status.as_u16();
        assert_eq!(of_router(&format!("{mounted}{range}")), of_store, "{credentials:?}");
        assert_eq!(of_router(&format!("{mounted}/hosts")), of_others, "{credentials:?}");
        assert_eq!(of_router(&format!("{without_addresses}/hosts")), 500);
        assert_eq!(["/hosts", "/metrics"].map(status), [of_others; 2], "{credentials:?}");
    }
}
