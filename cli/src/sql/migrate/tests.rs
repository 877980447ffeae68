//! Tests of migration files and their selection, and of whole projects against a real server.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use clap::{CommandFactory, Parser};
use tempfile::TempDir;
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_sql::{SqlServer, SqlServerConfig};

use super::*;

#[derive(Debug, Parser)]
#[command(name = "migrate", version, propagate_version = true)]
struct Line {
    #[command(flatten)]
    arguments: MigrateArguments,
}

/// A temporary project, on which it runs `migrate` commands.
struct Caller {
    folder: TempDir,
}

impl Caller {
    fn new(server_url: &str) -> Self {
        let caller = Self { folder: tempfile::tempdir().unwrap() };
        let folder = caller.folder.path().display().to_string();
        caller.succeed(&["new-project", &folder, server_url]);
        caller
    }

    fn config_file(&self) -> String {
        self.folder.path().join(CONFIG_FILE).display().to_string()
    }

    fn project(&self) -> Project {
        Project::open(Path::new(&self.config_file())).unwrap()
    }

    fn call(&self, arguments: &[&str]) -> anyhow::Result<ExitCode> {
        let config_file = self.config_file();
        let line =
            ["migrate", "--config-file", config_file.as_str()].into_iter().chain(arguments.iter().copied());
        run(&Line::try_parse_from(line).unwrap().arguments)
    }

    fn succeed(&self, arguments: &[&str]) {
        assert_eq!(self.call(arguments).unwrap(), ExitCode::SUCCESS, "{arguments:?}");
    }

    /// Overwrites an existing migration file.
    fn write(&self, file: &str, text: &str) {
        let path = self.folder.path().join("migrations").join(file);
        assert!(path.exists(), "{}", path.display());
        fs::write(path, text).unwrap();
    }

    fn state(&self, version: &str) -> String {
        History::of(&self.project()).event(version).unwrap().unwrap().state
    }
}

/// Starts a SQL server, with a broker of its own.
fn start(folder: &Path) -> (Broker, SqlServer) {
    let broker = Broker::start(BrokerConfig::for_tests(&folder.join("broker"))).unwrap();
    let properties = [
        ("bootstrap.servers", broker.bootstrap_servers()),
        ("listeners", "http://127.0.0.1:0".to_owned()),
        ("ksql.streams.state.dir", folder.join("sql").display().to_string()),
    ];
    let properties: BTreeMap<String, String> = properties.map(|(key, value)| (key.to_owned(), value)).into();
    let server = SqlServer::start(SqlServerConfig::from_properties(&properties).unwrap()).unwrap();
    (broker, server)
}

fn migration(version: u32) -> Migration {
    Migration { version, name: String::new(), path: PathBuf::new() }
}

#[test]
fn the_arguments_are_consistent() {
    Line::command().debug_assert();
    let refused = |arguments: &[&str]| Line::try_parse_from(arguments).is_err();
    assert!(refused(&["migrate", "apply"]));
    assert!(refused(&["migrate", "apply", "--all", "--next"]));
    assert!(!refused(&["migrate", "apply", "--version", "3", "--dry-run"]));
}

#[test]
fn files_get_the_next_version_and_are_read_in_order() {
    let caller = Caller::new("http://localhost:8088");
    caller.succeed(&["create", "first orders"]);
    caller.succeed(&["create", "-v", "12", "a/b"]);
    caller.succeed(&["create", "last"]);
    let migrations = caller.project().migrations().unwrap();
    let found: Vec<(u32, &str)> =
        migrations.iter().map(|migration| (migration.version, migration.name.as_str())).collect();
    assert_eq!(found, [(1, "first orders"), (12, "a b"), (13, "last")]);
    assert!(migrations[0].path.ends_with("migrations/V000001__first_orders.sql"));
    assert_eq!(migrations[0].checksum().unwrap(), "d41d8cd98f00b204e9800998ecf8427e");
    assert!(caller.call(&["create", "-v", "12", "again"]).is_err());
    fs::write(caller.folder.path().join("migrations/V2__short.sql"), "").unwrap();
    let error = caller.project().migrations().unwrap_err();
    assert!(error.to_string().ends_with("V2__short.sql must be named like V000001__name.sql"), "{error}");
}

#[test]
fn only_pending_migrations_are_selected() {
    let choose = |selection: Selection, last| {
        let chosen = selection.choose([1, 2, 4, 5].map(migration).to_vec(), last)?;
        anyhow::Ok(chosen.iter().map(|migration| migration.version).collect::<Vec<u32>>())
    };
    let all = Selection { all: true, ..Selection::default() };
    let next = Selection { next: true, ..Selection::default() };
    assert_eq!(choose(all, None).unwrap(), [1, 2, 4, 5]);
    assert_eq!(choose(all, Some(2)).unwrap(), [4, 5]);
    assert_eq!(choose(next, Some(2)).unwrap(), [4]);
    assert!(choose(next, Some(5)).unwrap().is_empty());
    assert_eq!(choose(Selection { until: Some(4), ..Selection::default() }, Some(1)).unwrap(), [2, 4]);
    let version = |version| Selection { version: Some(version), ..Selection::default() };
    assert_eq!(choose(version(5), Some(1)).unwrap(), [5]);
    assert!(choose(version(2), Some(2)).is_err());
    assert!(choose(version(3), Some(2)).is_err());
}

#[test]
fn each_migration_is_applied_once_and_must_stay_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let (_broker, server) = start(folder.path());
    let caller = Caller::new(&format!("http://{}", server.address()));
    let error = caller.call(&["info"]).unwrap_err();
    assert!(error.to_string().contains("initialize-metadata"), "{error}");
    caller.succeed(&["initialize-metadata"]);

    caller.succeed(&["create", "orders"]);
    caller.write(
        "V000001__orders.sql",
        "CREATE STREAM ${name} (ID STRING KEY, N INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);",
    );
    caller.succeed(&["create", "large"]);
    caller.write("V000002__large.sql", "CREATE STREAM LARGE AS SELECT * FROM MISSING;");
    caller.succeed(&["apply", "--next", "--define", "name=ORDERS"]);
    assert_eq!(caller.state("1"), "MIGRATED");
    let error = caller.call(&["apply", "--all"]).unwrap_err();
    assert!(output::error_line(&error).starts_with("version 2 failed: "), "{error:?}");
    assert_eq!(caller.state("2"), "ERROR");

    caller.write("V000002__large.sql", "CREATE STREAM LARGE AS SELECT * FROM ORDERS WHERE N > 10;");
    caller.succeed(&["apply", "--all"]);
    assert_eq!((caller.state("2").as_str(), caller.state("CURRENT").as_str()), ("MIGRATED", "MIGRATED"));
    // Applied twice, it would fail: the stream exists.
    caller.succeed(&["apply", "--all"]);
    caller.succeed(&["validate"]);
    caller.write("V000001__orders.sql", "");
    let error = caller.call(&["validate"]).unwrap_err();
    assert!(error.to_string().contains("was changed after it was applied"), "{error}");

    caller.succeed(&["destroy-metadata"]);
    assert!(caller.call(&["info"]).is_err());
    server.shutdown();
}

#[test]
fn concurrent_applies_run_each_migration_once() {
    let folder = tempfile::tempdir().unwrap();
    let (_broker, server) = start(folder.path());
    let caller = Caller::new(&format!("http://{}", server.address()));
    caller.succeed(&["initialize-metadata"]);
    caller.succeed(&["create", "numbers"]);
    caller.write(
        "V000001__numbers.sql",
        "CREATE STREAM IF NOT EXISTS NUMBERS (N INT) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='JSON', PARTITIONS=1);
         INSERT INTO NUMBERS VALUES (1);",
    );
    let history = History::of(&caller.project());
    history.lock().unwrap();
    let error = caller.call(&["apply", "--all"]).unwrap_err();
    assert!(error.to_string().contains("`DROP TYPE MIGRATION_EVENTS_LOCK;` releases the lock"), "{error}");
    history.unlock().unwrap();
    let results: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..4).map(|_| scope.spawn(|| caller.call(&["apply", "--all"]))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    assert!(results.iter().any(Result::is_ok), "{results:?}");
    let rows = service::MigrationClient::of(&caller.project()).rows("SELECT N FROM NUMBERS;").unwrap();
    assert_eq!(rows.len(), 1, "{rows:?}");
    server.shutdown();
}
