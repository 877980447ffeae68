//! Tests `tidemill demo`: a verified run, detection of a wrong result, `--explore`, invalid input and cleanup.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tidemill_testkit::HttpClient;

use super::process::{Outcome, TIDEMILL, run, tidemill};

/// A demo whose temporary files lie in `scratch`.
fn demo(scratch: &Path, arguments: &[&str]) -> Outcome {
    run(tidemill(&[&["demo"], arguments].concat()).env("TMPDIR", scratch), b"")
}

fn spawn_demo(scratch: &Path, arguments: &[&str]) -> Child {
    let mut command = Command::new(TIDEMILL);
    command.arg("demo").args(arguments).env("TMPDIR", scratch);
    command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap()
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// Writes three flights as a spreadsheet would: in another column order, with quotes, commas and line breaks in cells.
fn few_flights(directory: &Path) -> String {
    let file = directory.join("few flights.csv");
    let text = "time_hour,carrier,origin,dep_delay\r\n\
                2013-01-01T10:00:00Z,\"two\nlines\",EWR,4\r\n\
                2013-01-01T10:00:00Z,\"\"\"a\"\", b\",EWR,-1\r\n\
                2013-01-01T11:00:00Z,UA,JFK,NA\r\n";
    std::fs::write(&file, text).unwrap();
    file.to_str().unwrap().to_owned()
}

#[test]
fn the_demo_verifies_both_aggregations_and_leaves_no_files() {
    let scratch = tempfile::tempdir().unwrap();
    let outcome = demo(scratch.path(), &[]);
    assert_eq!(outcome.stderr, "");
    let stdout = outcome.succeeded();
    let last = stdout.lines().last();
    assert_eq!(last, Some("verified: 27,004 flights, 1,642 windows, 0 differences"), "{stdout}");
    for expected in [
        include_str!("../../src/demo/connector.json"),
        include_str!("../../src/demo/view.sql"),
        "The topology has 1,642 windows, with 0 differences",
        "The view has 1,642 windows, with 0 differences",
        "flights per second",
        "demo --explore",
    ] {
        assert!(stdout.contains(expected), "{expected:?} is not in {stdout}");
    }
    assert!(!stdout.contains('\u{1b}'), "no escape sequences where stdout is no terminal");
    assert_eq!(entries(scratch.path()), Vec::<PathBuf>::new());
}

#[test]
fn an_injected_difference_is_reported() {
    let scratch = tempfile::tempdir().unwrap();
    let file = few_flights(scratch.path());
    let outcome = demo(scratch.path(), &["--plant-difference", "--data", &file]);
    let last = outcome.stdout.lines().last();
    assert_eq!(last, Some("verified: 3 flights, 2 windows, 1 difference"), "{outcome:?}");
    assert!(outcome.stdout.contains(&format!("demo --data '{file}' --explore")), "{outcome:?}");
    let difference = |source| {
        format!(
            "EWR 2013-01-01T10:00:00Z: expected 2 scheduled, 2 departed, 4 minutes late, \
             but the {source} computed 2 scheduled, 2 departed, 3 minutes late"
        )
    };
    outcome.failed(1, &[&difference("topology"), &difference("view")]);
}

#[test]
fn explore_serves_the_view_until_a_signal() {
    let scratch = tempfile::tempdir().unwrap();
    let file = few_flights(scratch.path());
    let mut child = spawn_demo(scratch.path(), &["--explore", "--data", &file]);
    let mut stdout = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut line_after = |start: &str| {
        stdout.find_map(|line| Some(line.split_once(start)?.1.to_owned())).expect("the demo prints it")
    };
    let console = HttpClient::new(line_after("The console is at "));
    let query = format!("SELECT {}", line_after("  SELECT "));
    let psql_options = line_after("psql ");
    let sql_server = HttpClient::new(line_after("tidemill sql --server "));
    assert_eq!(line_after("verified: "), "3 flights, 2 windows, 0 differences");

    let server_info = sql_server.try_send("GET", "/info", "");
    let mut psql = Command::new("psql");
    let rows = run(psql.args(psql_options.split(' ')).args(["-XAtc", &query]), b"");
    let connectors = console.try_send("GET", "/api/connect/connectors", "");
    let topics = console.try_send("GET", "/api/topics", "");
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(0));

    assert_eq!(rows.succeeded(), "EWR|2013-01-01T10:00:00Z|2|2|3\nJFK|2013-01-01T11:00:00Z|1|0|0\n");
    assert!(server_info.unwrap().body.contains("KsqlServerInfo"));
    assert_eq!(connectors.unwrap().body, r#"["flights"]"#);
    assert!(topics.unwrap().body.contains(r#""DEPARTURES""#));
    assert_eq!(entries(scratch.path()), [PathBuf::from(file)]);
}

#[test]
fn invalid_flights_file_error_includes_the_path() {
    let scratch = tempfile::tempdir().unwrap();
    let file = scratch.path().join("other.csv");
    std::fs::write(&file, "a,b\n1,2\n").unwrap();
    let path = file.to_str().unwrap();
    demo(scratch.path(), &["--data", path]).failed(1, &[path, "has no column \"dep_delay\""]);
    std::fs::write(&file, b"PK\x03\x04").unwrap();
    demo(scratch.path(), &["--data", path]).failed(1, &[path, "ZIP archive"]);
    demo(scratch.path(), &["--data", "/nowhere.csv"]).failed(1, &["/nowhere.csv"]);
    assert_eq!(entries(scratch.path()), [file]);
}

#[test]
fn an_interrupted_demo_cleans_up() {
    let scratch = tempfile::tempdir().unwrap();
    let mut child = spawn_demo(scratch.path(), &[]);
    // The first line comes when the broker runs.
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    stdout.read_line(&mut String::new()).unwrap();
    assert!(!entries(scratch.path()).is_empty());
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_eq!(entries(scratch.path()), Vec::<PathBuf>::new());
}
