//! Released subcommands, flags, environment variables and READY lines.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_testkit::free_address;

use super::frozen::{DATA_ARCHIVE, V0_1, list};
use super::servers::{start_dev, start_server};
use crate::process::{Broker, run, tidemill};

/// Parses arguments without running the command: the parser rejects an unknown word or an invalid value before it
/// reaches a trailing `--help`. Hidden flags and aliases are accepted like any other.
fn parses(arguments: &str) -> bool {
    let words: Vec<&str> = arguments.split(' ').chain(["--help"]).collect();
    run(&mut tidemill(&words), b"").code == Some(0)
}

#[test]
fn every_released_command_line_parses() {
    let controls = [
        "no-such-command",
        "topic no-such-command",
        "topic list surplus",
        "topic list --no-such-flag",
        "topic list -Z",
        "topic list --output=no-such-value",
        "topic list --internal=value",
    ];
    assert_eq!(controls.into_iter().find(|control| parses(control)), None);
    let mut rejected = list("command-lines.txt");
    rejected.retain(|line| !parses(line));
    assert!(rejected.is_empty(), "no longer accepted: {rejected:#?}");
}

/// Starts an HTTP server that appends the headers of each request to `headers` and rejects it. Returns its address.
fn start_recorder(headers: Arc<Mutex<String>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            let lines = BufReader::new(&connection).lines().map_while(Result::ok);
            let received: String = lines.take_while(|line| !line.is_empty()).collect();
            headers.lock().push_str(&received);
            drop(connection.write_all(b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"));
        }
    });
    address
}

#[test]
fn every_released_environment_variable_is_read() {
    let running = V0_1.unpack(DATA_ARCHIVE);
    let stopped = V0_1.unpack(DATA_ARCHIVE);
    let elsewhere = tempfile::tempdir().unwrap();
    let dev = start_dev(running.path());
    let headers = Arc::default();
    let recorder = start_recorder(Arc::clone(&headers));
    let data = stopped.path().join(".tidemill/broker");
    for mut line in list("environment.txt") {
        for role in dev.roles() {
            line = line.replace(&format!("{{{role}}}"), dev.address(role));
        }
        let line = line.replace("{recorder}", &recorder).replace("{data}", data.to_str().unwrap());
        let (command, expected) = line.split_once(" => ").unwrap();
        let (command, statement) = command.split_once(" < ").unwrap_or((command, ""));
        let words: Vec<&str> = command.split(' ').collect();
        let (variable, value) = words[0].split_once('=').unwrap();
        let mut command = tidemill(&words[1..]);
        command.current_dir(elsewhere.path()).env_remove("TIDEMILL_SQL_URL").env(variable, value);
        let outcome = run(&mut command, statement.as_bytes());
        let sent = std::mem::take(&mut *headers.lock());
        let has_effect = [&outcome.stdout, &outcome.stderr, &sent].iter().any(|text| text.contains(expected));
        assert!(has_effect, "{line}: {outcome:?}, sent {sent:?}");
    }
}

#[test]
fn ready_lines_start_with_their_released_fields() {
    let broker = Broker::start();
    for line in list("ready-lines.txt") {
        let line = line.replace("{kafka}", broker.address()).replace("{free}", &free_address().to_string());
        let (arguments, expected) = line.split_once(" => READY ").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let server = start_server(folder.path(), arguments);
        let without_port = |role: &str| {
            let address = server.address(role);
            TcpStream::connect(address).unwrap();
            format!("{role}={}:PORT", address.rsplit_once(':').unwrap().0)
        };
        // Later roles are appended.
        let fields: Vec<String> =
            server.roles().take(expected.split(' ').count()).map(without_port).collect();
        assert_eq!(fields.join(" "), expected, "{arguments}");
    }
}
