//! The commands in README.md and docs/command-line.md work as written, and so does every example of the SQL reference.
//!
//! `guides` tests the pages that also show their output; `page` parses such a page and `session` runs it.

mod guides;
mod page;
mod session;

use std::path::Path;
use std::process::Command;

use super::connect::Worker;
use super::dev::Dev;
use super::postgres::Postgres;
use super::process::{Broker, TIDEMILL, run, tidemill};

/// Concatenates the code blocks of one language in a page.
fn blocks(page: &str, language: &str) -> String {
    let text = page::read(page);
    let begin = format!("```{language}\n");
    let blocks = text.split(&begin).skip(1);
    blocks.map(|rest| rest.split("```").next().unwrap_or_default()).collect()
}

/// Commands of the `sh` blocks, in order; a trailing backslash continues a line.
fn commands(page: &str) -> Vec<String> {
    let text = blocks(page, "sh").replace("\\\n", " ");
    text.lines()
        .map(|line| line.split_once(" # ").map_or(line, |(command, _comment)| command).trim())
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

/// Starts the Postgres server of the README example, and writes the README's `shop.json` with its port.
fn open_shop(dir: &Path) -> Postgres {
    let server = Postgres::start(dir);
    std::fs::write(dir.join("shop.json"), blocks("README.md", "json").replace("5432", server.port()))
        .unwrap();
    server.run("CREATE TABLE orders (id int PRIMARY KEY, item text); INSERT INTO orders VALUES (1, 'tea')");
    server
}

/// Runs one line of shell with the binary on the PATH.
fn shell(line: &str, dir: &Path, bootstrap: Option<&str>, connect: Option<&str>) {
    let binaries = Path::new(TIDEMILL).parent().unwrap();
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("timeout");
    command.args(["180", "bash", "-euo", "pipefail", "-c", line]).current_dir(dir).env("PATH", path);
    match bootstrap {
        Some(address) => command.env("TIDEMILL_BOOTSTRAP_SERVER", address),
        None => command.env_remove("TIDEMILL_BOOTSTRAP_SERVER"),
    };
    connect.map(|url| command.env("TIDEMILL_CONNECT_URL", url));
    let outcome = run(&mut command, b"");
    assert_eq!(outcome.code, Some(0), "`{line}` failed: {outcome:?}");
}

/// Checks only that the targets exist, because running them would build and test everything.
fn assert_make_target(line: &str) {
    let makefile = page::read("Makefile");
    let targets = line.split_whitespace().skip(1).filter(|word| !word.contains('='));
    for target in targets {
        assert!(
            makefile.lines().any(|rule| rule.starts_with(&format!("{target}:"))),
            "there is no `make {target}`"
        );
    }
}

#[test]
fn every_command_of_the_readme_works() {
    let dir = tempfile::tempdir().unwrap();
    let _shop = open_shop(dir.path());
    let mut dev = None;
    let commands = commands("README.md");
    assert!(commands.len() > 8, "{commands:?}");
    for line in &commands {
        let words: Vec<&str> = line.split_whitespace().collect();
        match (words.as_slice(), &dev) {
            (["make", ..], _) => assert_make_target(line),
            (["tidemill", "dev"], _) => dev = Some(Dev::start(dir.path())),
            (_, None) => panic!("`{line}` comes before `tidemill dev`"),
            (["tidemill", "sql", "--server", _], Some(dev)) => {
                let typed = blocks("README.md", "sql");
                run(&mut tidemill(&["sql", "--server", &dev.sql]), typed.as_bytes()).succeeded();
            }
            (["tidemill", "consume", topic, ..], Some(dev)) => {
                // A person types this after the connector has created the topic.
                let line = format!("until tidemill topic list | grep -q {topic}; do sleep 0.1; done; {line}");
                shell(&line, dir.path(), Some(&dev.kafka), None);
            }
            (_, Some(dev)) => {
                shell(line, dir.path(), Some(&dev.kafka), Some(&format!("http://{}", dev.connect)));
            }
        }
    }
}

#[test]
fn every_command_of_the_command_line_page_works() {
    let dir = tempfile::tempdir().unwrap();
    let mut broker = None;
    let mut worker = None;
    for line in &commands("docs/command-line.md") {
        let words: Vec<&str> = line.split_whitespace().collect();
        // Servers start as the page says, but on free ports.
        match words.as_slice() {
            ["tidemill", "broker", "--data-dir", _] => {
                broker = Some(Broker::start_with(dir.path(), "127.0.0.1:0", &[]));
            }
            ["tidemill", "connect"] => {
                let broker = broker.as_ref().expect("the page starts a broker first");
                worker = Some(Worker::start(broker, dir.path()));
            }
            _ => {
                let connect = worker.as_ref().map(|worker| worker.url.as_str());
                shell(line, dir.path(), broker.as_ref().map(Broker::address), connect);
            }
        }
    }
    assert!(worker.is_some(), "the page starts a broker and a worker");
}

#[test]
fn every_example_of_the_sql_reference_works() {
    let dir = tempfile::tempdir().unwrap();
    let dev = Dev::start(dir.path());
    let script = format!("help explain\n{}", blocks("docs/sql-reference.md", "sql"));
    let answer = run(&mut tidemill(&["sql", "--server", &dev.sql]), script.as_bytes()).succeeded();
    assert!(answer.starts_with("EXPLAIN\n") && answer.contains("Created connector MORE_USERS"), "{answer}");
}
