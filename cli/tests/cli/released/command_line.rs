//! Released subcommands, flags, environment variables and READY lines.

use std::net::TcpStream;

use super::frozen::{lines, unpack};
use super::servers::Server;
use crate::dev::Dev;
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
    let mut rejected = lines("lists/command-lines.txt");
    rejected.retain(|line| !parses(line));
    assert!(rejected.is_empty(), "no longer accepted: {rejected:#?}");
}

#[test]
fn every_released_environment_variable_is_read() {
    let (folder, elsewhere) = (unpack(), tempfile::tempdir().unwrap());
    let dev = Dev::start(folder.path());
    for line in lines("lists/environment.txt") {
        let line = line.replace("{kafka}", &dev.kafka).replace("{connect}", &dev.connect);
        let line = line.replace("{sql}", &dev.sql);
        let (command, expected) = line.split_once(" => ").unwrap();
        let (command, statement) = command.split_once(" < ").unwrap_or((command, ""));
        let words: Vec<&str> = command.split(' ').collect();
        let (variable, value) = words[0].split_once('=').unwrap();
        let mut command = tidemill(&words[1..]);
        command.current_dir(elsewhere.path()).env_remove("TIDEMILL_SQL_URL").env(variable, value);
        let outcome = run(&mut command, statement.as_bytes());
        assert!(
            outcome.stdout.contains(expected) || outcome.stderr.contains(expected),
            "{line}: {outcome:?}"
        );
    }
}

#[test]
fn ready_lines_start_with_their_released_fields() {
    let broker = Broker::start();
    for line in lines("lists/ready-lines.txt") {
        let (arguments, expected) = line.split_once(" => ").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let server = Server::start(folder.path(), &arguments.replace("{kafka}", broker.address()));
        let without_port = |word: &str| {
            let Some((_, address)) = word.split_once('=') else { return word.to_owned() };
            TcpStream::connect(address).unwrap();
            format!("{}:PORT", word.rsplit_once(':').unwrap().0)
        };
        // Later roles are appended.
        let words: Vec<String> = server.ready_line.split(' ').map(without_port).collect();
        assert_eq!(words[..expected.split(' ').count()].join(" "), expected);
    }
}
