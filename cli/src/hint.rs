//! Hints that follow common errors, selected by error kind so that rewording a message cannot drop its hint.

use tidemill_client::ErrorCode;

/// A server that a command could not reach, with its address.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unreachable {
    #[error("invalid broker address {0}")]
    BrokerAddress(String),
    #[error("cannot connect to a broker at {0}")]
    Broker(String),
    #[error("cannot connect to a Connect worker at {0}")]
    ConnectWorker(String),
    #[error("cannot connect to a SQL server at {0}")]
    SqlServer(String),
}

/// An error that a SQL server returned for a statement.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct StatementError {
    kind: Option<StatementErrorKind>,
    message: String,
}

#[derive(Debug, Clone, Copy)]
enum StatementErrorKind {
    UnknownSource,
    UnknownColumn,
    UnknownFunction,
    IncomparableTypes,
    AlreadyExists,
    NotCopartitioned,
}

impl StatementError {
    /// Classifies a server's message. ksqlDB's REST API has one error code for all of these, so its message texts, which
    /// Tidemill's server reproduces, are the only identifier.
    pub(crate) fn new(message: String) -> Self {
        let ksqldb_texts = [
            ("does not exist.\nStatement", StatementErrorKind::UnknownSource),
            ("cannot be resolved.\nStatement", StatementErrorKind::UnknownColumn),
            ("Can't find any functions", StatementErrorKind::UnknownFunction),
            ("Cannot compare", StatementErrorKind::IncomparableTypes),
            ("with the same name already exists", StatementErrorKind::AlreadyExists),
            ("the number of partitions don't match", StatementErrorKind::NotCopartitioned),
        ];
        let kind = ksqldb_texts.into_iter().find(|(text, _)| message.contains(text)).map(|(_, kind)| kind);
        Self { kind, message }
    }
}

/// Returns the hint for an error, if it has one.
pub(crate) fn for_error(error: &anyhow::Error) -> Option<&'static str> {
    if let Some(server) = error.downcast_ref::<Unreachable>() {
        return Some(for_tls(&error.root_cause().to_string()).unwrap_or_else(|| for_unreachable(server)));
    }
    if let Some(StatementError { kind: Some(kind), .. }) = error.downcast_ref() {
        return Some(for_statement(*kind));
    }
    // A Kafka error may arrive through a REST response, where only its protocol name identifies it.
    let message = format!("{error:#}");
    KAFKA_HINTS.iter().find(|(code, _)| message.contains(code.name())).map(|(_, hint)| *hint)
}

/// The HTTP client reports the cause of a TLS failure only as text.
fn for_tls(cause: &str) -> Option<&'static str> {
    let hints = [
        (
            "invalid peer certificate",
            "--client-config must name a file whose ssl.truststore.location has the server's CA, and the URL a host of its certificate",
        ),
        ("invalid HTTP version", "the server seems to use TLS; use an https URL"),
        ("received corrupt message", "the server does not seem to use TLS; use an http URL"),
        (
            "CertificateRequired",
            "the server requires a client certificate; set ssl.keystore.location in the file of --client-config",
        ),
    ];
    hints.into_iter().find(|(text, _)| cause.contains(text)).map(|(_, hint)| hint)
}

fn for_unreachable(server: &Unreachable) -> &'static str {
    match server {
        Unreachable::BrokerAddress(_) => "--bootstrap-server takes a comma-separated list of HOST:PORT",
        Unreachable::Broker(_) => {
            "start one with `tidemill broker`, or specify another with --bootstrap-server HOST:PORT"
        }
        Unreachable::ConnectWorker(_) => {
            "start one with `tidemill connect`, or specify another with --connect-url URL"
        }
        Unreachable::SqlServer(_) => {
            "`tidemill dev` starts one; without --server, `tidemill sql` runs an embedded server"
        }
    }
}

fn for_statement(kind: StatementErrorKind) -> &'static str {
    match kind {
        StatementErrorKind::UnknownSource => "`SHOW STREAMS;` and `SHOW TABLES;` list the existing sources",
        StatementErrorKind::UnknownColumn => "`DESCRIBE name;` shows the columns of a stream or table",
        StatementErrorKind::UnknownFunction => {
            "`SHOW FUNCTIONS;` lists the functions, `DESCRIBE FUNCTION name;` shows a signature"
        }
        StatementErrorKind::IncomparableTypes => {
            "`CAST(value AS TYPE)` converts one side to the type of the other"
        }
        StatementErrorKind::AlreadyExists => {
            "CREATE OR REPLACE replaces the existing definition, CREATE .. IF NOT EXISTS keeps it"
        }
        StatementErrorKind::NotCopartitioned => {
            "`CREATE STREAM copy WITH (PARTITIONS=n) AS SELECT * FROM name;` repartitions one side"
        }
    }
}

const STOP_MEMBERS: &str = "stop the members of the group first; `tidemill group describe NAME` lists them";
const DENIED: &str = "the broker's log names the principal and the operation; for a SQL server or a worker, it is the server's own Kafka user";
const KAFKA_HINTS: [(ErrorCode, &str); 10] = [
    (ErrorCode::TopicAuthorizationFailed, DENIED),
    (ErrorCode::GroupAuthorizationFailed, DENIED),
    (ErrorCode::ClusterAuthorizationFailed, DENIED),
    (
        ErrorCode::UnknownTopicOrPartition,
        "`tidemill topic list` shows the topics, `tidemill topic create NAME` creates one",
    ),
    (ErrorCode::TopicAlreadyExists, "--if-not-exists makes this succeed"),
    (ErrorCode::NonEmptyGroup, STOP_MEMBERS),
    (ErrorCode::UnknownMemberId, STOP_MEMBERS),
    (ErrorCode::GroupIdNotFound, "`tidemill group list` shows the groups"),
    (
        ErrorCode::InvalidReplicationFactor,
        "the replication factor cannot exceed the number of brokers; servers read it from ksql.internal.topic.replicas, replication.factor or *.storage.replication.factor",
    ),
    (
        ErrorCode::MessageTooLarge,
        "raise max.message.bytes of the topic: `tidemill topic alter NAME --config max.message.bytes=N`",
    ),
];

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn every_kafka_hint_is_found_from_the_displayed_error_code() {
        for (code, hint) in KAFKA_HINTS {
            assert_eq!(for_error(&anyhow!("{code}").context("cannot continue")), Some(hint));
        }
    }

    #[test]
    fn hints_follow_the_error_kind_and_not_its_wording() {
        assert_eq!(for_error(&anyhow!("the moon is full")), None);
        assert_eq!(for_error(&anyhow!("cannot connect to a broker at x:1")), None);
        let error = anyhow!("refused").context(Unreachable::Broker("x:1".to_owned())).context("cannot list");
        assert!(for_error(&error).unwrap().contains("tidemill broker"));
    }
}
