//! Config providers and secret redaction. A canary password must not appear in responses, logs or internal
//! topics.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value as Json, json};
use tidemill_client::{AutoOffsetReset, Consumer, ConsumerConfig};
use tidemill_connect_api::{
    BoxFuture, ConfigKey, ConfigType, Connector, ConnectorError, SourceBatch, SourceTask, StoredOffsets,
    Task, TaskContext,
};
use tidemill_testkit::eventually;

use crate::worker::Connect;

const CANARY: &str = "canary-5f3a";

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("user", ConfigType::String, "User name."),
    ConfigKey::new("password", ConfigType::Password, "Password."),
];

/// A source that includes its password in its error, as many drivers do.
struct Talkative;

impl Connector for Talkative {
    fn class(&self) -> &'static str {
        "Talkative"
    }

    fn version(&self) -> &'static str {
        "1"
    }

    fn keys(&self) -> &'static [ConfigKey] {
        KEYS
    }

    fn new_task(&self) -> Task {
        Task::Source(Box::new(Self))
    }
}

impl SourceTask for Talkative {
    fn start(
        &mut self,
        context: TaskContext,
        _offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        let user = context.settings.text("user");
        let password = context.settings.text("password");
        let error = ConnectorError::failed("log in", format!("refused {user}:{password}@host"));
        Box::pin(std::future::ready(Err(error)))
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(std::future::ready(Ok(SourceBatch::default())))
    }
}

/// Captures log output.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Log {
    fn start() -> Self {
        let log = Self::default();
        let writer = log.clone();
        let subscriber =
            tracing_subscriber::fmt().with_env_filter("debug").with_writer(move || writer.clone());
        subscriber.try_init().unwrap();
        log
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.lock().unwrap()).into_owned()
    }
}

/// Returns the contents of the worker's internal topics.
fn stored(connect: &Connect) -> String {
    let mut config = ConsumerConfig::new(&connect.bootstrap());
    config.auto_offset_reset = AutoOffsetReset::Earliest;
    config.group_id = Some("reader".to_owned());
    let consumer = Consumer::connect(config).unwrap().blocking();
    consumer.subscribe(&["connect-configs", "connect-offsets", "connect-status"]).unwrap();
    let mut text = String::new();
    eventually(|| {
        for batch in consumer.poll(Duration::from_secs(1)).unwrap().batches() {
            text.push_str(&String::from_utf8_lossy(batch.payload()));
        }
        // The worker may write the same status twice.
        let has_failed = |name: &str| {
            text.split("status-task-").any(|status| status.starts_with(name) && status.contains("FAILED"))
        };
        let is_complete = text.contains("commit-literal") && has_failed("referring") && has_failed("literal");
        if is_complete { Ok(()) } else { Err(text.clone()) }
    });
    text
}

fn failed(connect: &Connect, name: &str) -> Json {
    eventually(|| {
        let status = connect.get(&format!("/connectors/{name}/status"));
        if status["tasks"][0]["state"] == "FAILED" { Ok(status) } else { Err(status.to_string()) }
    })
}

#[test]
fn secrets_reach_the_task_but_not_responses_or_logs() {
    let log = Log::start();
    let mut connect = Connect::start();
    let secrets = connect.dir.path().join("secrets");
    std::fs::create_dir(&secrets).unwrap();
    std::fs::write(secrets.join("db.properties"), format!("password={CANARY}\n")).unwrap();
    let allowed = secrets.to_str().unwrap().to_owned();
    connect.properties.insert("config.providers.file.param.allowed.paths".to_owned(), allowed.clone());
    connect.plugins.push(Arc::new(Talkative));
    connect.restart();
    let reference = format!("${{file:{allowed}/db.properties:password}}");
    connect
        .create("referring", &json!({ "connector.class": "Talkative", "user": "me", "password": reference }));
    connect.create("literal", &json!({ "connector.class": "Talkative", "user": "me", "password": CANARY }));
    let trace = failed(&connect, "referring")["tasks"][0]["trace"].to_string();
    assert!(trace.contains("refused me:[hidden]@host"), "{trace}");
    failed(&connect, "literal");
    let config = json!({ "connector.class": "Talkative", "password": CANARY });
    let (_, validated) = connect.ask("PUT", "/connector-plugins/Talkative/config/validate", Some(&config));
    let mut texts = vec![validated.to_string(), connect.http().get("/metrics").body, log.text()];
    for path in ["config", "status", "tasks", "offsets", "topics", ""] {
        for name in ["referring", "literal"] {
            texts.push(connect.get(format!("/connectors/{name}/{path}").trim_end_matches('/')).to_string());
        }
    }
    texts.push(connect.get("/connectors?expand=info&expand=status").to_string());
    assert!(texts[2].contains("refused me:[hidden]@host"), "the log must contain the task's error");
    for text in &texts {
        assert!(!text.contains(CANARY), "{text}");
    }
    assert_eq!(connect.get("/connectors/referring/config")["password"], json!(reference));
    // A literal secret is stored in the config topic; one from a config provider is not.
    let stored = stored(&connect);
    assert_eq!(
        stored.matches(CANARY).count(),
        2,
        "the literal password in the configurations of connector and task"
    );
}

#[test]
fn redacted_configs_round_trip_and_disallowed_variables_fail_the_task() {
    let mut connect = Connect::start();
    connect.plugins.push(Arc::new(Talkative));
    connect.restart();
    connect.create("a", &json!({ "connector.class": "Talkative", "user": "me", "password": "first-secret" }));
    let mut shown = connect.get("/connectors/a/config");
    assert_eq!(shown["password"], "[hidden]");
    shown["user"] = "you".into();
    assert_eq!(connect.ask("PUT", "/connectors/a/config", Some(&shown)).0, 200);
    let trace = |text: &str| {
        eventually(|| {
            let trace = failed(&connect, "a")["tasks"][0]["trace"].to_string();
            if trace.contains(text) { Ok(()) } else { Err(trace) }
        });
    };
    trace("refused you:[hidden]@host");
    assert_eq!(connect.ask("PUT", "/connectors/b/config", Some(&shown)).0, 400);
    shown["password"] = "${env:PATH}".into();
    assert_eq!(connect.ask("PUT", "/connectors/a/config", Some(&shown)).0, 200);
    trace("name it in config.providers.env.param.allowlist.pattern");
}
