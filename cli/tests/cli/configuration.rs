//! Configuration files, profiles and `tidemill config`.

use super::process::{Broker, run, tidemill};

#[test]
fn a_broker_rejects_settings_whose_guarantee_it_cannot_give() {
    let dir = tempfile::tempdir().unwrap();
    for setting in [
        "authorizer.class.name=com.example.Authorizer",
        "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093",
        "process.roles=broker",
        "create.topic.policy.class.name=com.example.Policy",
    ] {
        let mut command = tidemill(&["broker", "--listen", "127.0.0.1:0", "-X", setting, "--data-dir"]);
        run(command.arg(dir.path()), b"").failed(1, &[setting.split('=').next().unwrap()]);
    }
}

#[test]
fn an_apache_kafka_data_directory_is_rejected_and_left_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let marker = dir.path().join(".kafka_cleanshutdown");
    std::fs::write(&marker, r#"{"version":0,"brokerEpoch":7}"#).unwrap();
    std::fs::write(dir.path().join("bootstrap.checkpoint"), "").unwrap();
    let mut command = tidemill(&["broker", "--listen", "127.0.0.1:0", "--data-dir"]);
    run(command.arg(dir.path()), b"").failed(1, &["Apache Kafka wrote"]);
    assert!(marker.exists());
}

#[test]
fn properties_files_accept_common_encodings_and_line_endings() {
    let text = "num.partitions=7 \n# caf\u{e9}\nlog.retention.hour=1\n";
    let utf16 = |unit: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(unit).collect();
    let variants: [Vec<u8>; 6] = [
        format!("\u{feff}{text}").into(),
        text.replace('\n', "\r\n").into(),
        text.replace('\n', "\r").into(),
        text.chars().map(|character| u8::try_from(character).unwrap()).collect(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ];
    for bytes in variants {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("server.properties");
        std::fs::write(&file, &bytes).unwrap();
        let broker = Broker::start_with(dir.path(), "127.0.0.1:0", &[file.to_str().unwrap()]);
        assert_eq!(broker.rows(&["topic", "create", "t"])[0]["partitions"], 7, "{bytes:?}");
        assert!(broker.log().contains("did you mean log.retention.hours?"), "{}", broker.log());
    }
}

#[test]
fn config_shows_the_effective_value_of_each_level_and_warns_about_keys_without_effect() {
    let broker = Broker::start();
    let shown = |arguments: &[&str]| {
        let row = broker.rows(&[&["config", "get"], arguments].concat()).remove(0);
        format!("{} {}", row["value"].as_str().unwrap(), row["source"].as_str().unwrap())
    };
    broker.run(&["topic", "create", "t"]).succeeded();
    broker.run(&["config", "set", "log.retention.ms=1000"]).succeeded();
    assert_eq!(shown(&["retention.ms", "--topic", "t"]), "1000 cluster");
    broker.run(&["config", "set", "log.retention.ms=2000", "--broker", "1"]).succeeded();
    assert_eq!(shown(&["log.retention.ms"]), "2000 broker");
    broker.run(&["config", "unset", "log.retention.ms", "--broker", "1"]).succeeded();
    assert_eq!(shown(&["log.retention.ms"]), "1000 cluster");
    broker.run(&["config", "get", "log.retension.ms"]).failed(1, &["did you mean log.retention.ms?"]);
    for arguments in [
        &["config", "set", "preallocate=true", "--topic", "t"][..],
        &["topic", "alter", "t", "-c", "preallocate=true"],
        &["topic", "create", "u", "-c", "preallocate=true"],
    ] {
        broker.run(arguments).failed(0, &["warning: preallocate has no effect"]);
    }
}

#[test]
fn a_profile_and_a_client_file_supply_properties_but_not_the_group() {
    let broker = Broker::start();
    let home = tempfile::tempdir().unwrap();
    let profiles = home.path().join("tidemill/profiles");
    std::fs::create_dir_all(&profiles).unwrap();
    let text = format!("bootstrap.servers=PLAINTEXT://{}\nlinger.ms=1\ngroup.id=billing\n", broker.address());
    std::fs::write(profiles.join("staging.properties"), text).unwrap();
    std::fs::write(home.path().join("secure.properties"), "security.protocol=SASL_SSL\n").unwrap();
    let with = |arguments: &str| {
        let mut command = tidemill(&arguments.split(' ').collect::<Vec<_>>());
        run(command.env("XDG_CONFIG_HOME", home.path()).current_dir(home.path()), b"")
    };
    with("produce t --value v --profile staging").succeeded();
    let consumed = with("consume t --raw --profile staging -X max.poll.records=5");
    assert_eq!(consumed.stderr.matches("warning").count(), 1, "{consumed:?}");
    assert!(consumed.stderr.contains("group.id has no effect"), "{consumed:?}");
    assert_eq!(consumed.succeeded(), "v\n");
    with("topic list --profile staging --client-config secure.properties").failed(1, &["sasl.mechanism"]);
    with("topic list --profile stagin").failed(1, &["profile stagin does not exist"]);
}

#[test]
fn completion_scripts_name_commands_and_options() {
    for shell in ["bash", "zsh", "fish"] {
        let script = run(&mut tidemill(&["completion", shell]), b"").succeeded();
        assert!(script.contains("consume") && script.contains("from-beginning"), "{shell}");
    }
    let version = |argument| run(&mut tidemill(&[argument]), b"").succeeded();
    assert_eq!(version("version"), version("--version"));
}
