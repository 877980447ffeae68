"""Connector configurations for the topic rules of docs/rest-security.md, and the users that may create them.

    reader   Read on the prefix `own.`
    writer   Write on the prefix `own.`
    both     Read and Write on the prefix `own.`, and Read on the group `own-group`
    literal  Read and Write on the topics `own.a` and `own.b`
    partial  Read and Write on all topics, with a Deny on `own.denied`
    any      Read and Write on all topics
"""

from system.security.rest.deployment import FILE_SINK, file_sink

USERS = ["reader", "writer", "both", "literal", "partial", "any"]
TRANSFORMS = "org.apache.kafka.connect.transforms"
EVENT_ROUTER = "io.debezium.transforms.outbox.EventRouter"
# The test gives these two classes the address of a port that refuses connections.
POSTGRES = "io.debezium.connector.postgresql.PostgresConnector"
ELASTICSEARCH = "com.github.dariobalinzo.ElasticSourceConnector"
HEARTBEATS = {"heartbeat.interval.ms": "1000"}


def pattern(regex):
    return {"connector.class": FILE_SINK, "file": "sink.txt", "topics.regex": regex}


def dead_letters(topic):
    return file_sink("own.a", **{"errors.tolerance": "all", "errors.deadletterqueue.topic.name": topic})


def file_source(topic):
    return {"connector.class": "FileStreamSourceConnector", "file": "empty.txt", "topic": topic}


def datagen(topic):
    return {"connector.class": "DatagenConnector", "kafka.topic": topic}


def postgres(prefix, more=None):
    return {"connector.class": POSTGRES, "database.user": "u", "database.dbname": "d", "topic.prefix": prefix, **(more or {})}


def elasticsearch(prefix, more=None):
    own = {"index.names": "index", "incrementing.field.name": "at", "topic.prefix": prefix}
    return {"connector.class": ELASTICSEARCH, **own, **(more or {})}


def routed(transform, keys, base=None):
    prefixed = {f"transforms.a.{key}": value for key, value in {"type": transform, **keys}.items()}
    return {**(base or file_source("own.a")), "transforms": "a", **prefixed}


def regex_router(replacement, base=None):
    return routed(f"{TRANSFORMS}.RegexRouter", {"regex": "(.*)", "replacement": replacement}, base)


# Each case is a configuration and the allowed users.
CASES = [
    (file_sink("own.a"), "reader both literal partial any"),
    (file_sink("own.a, own.b"), "reader both literal partial any"),
    (file_sink("own.a,foreign"), "partial any"),
    (file_sink("own.a,own.denied"), "reader both any"),
    (pattern(r"own\..*"), "reader both any"),
    (pattern(r"own\.a.*"), "reader both partial any"),
    (pattern("own.*"), "any"),
    (pattern(r"own\.?.*"), "any"),
    (pattern(r"own\.a|foreign"), "any"),
    (pattern(r"(?i)own\.a"), "any"),
    (file_sink("own.a", **{"consumer.override.group.id": "own-group"}), "both"),
    (dead_letters("own.b"), "both literal partial any"),
    (dead_letters("foreign"), "partial any"),
    (file_source("own.a"), "writer both literal partial any"),
    (file_source("foreign"), "partial any"),
    (datagen("own.a"), "writer both literal partial any"),
    (datagen("foreign"), "partial any"),
    # The connector does not read `topic`.
    ({**datagen("foreign"), "topic": "own.a"}, "partial any"),
    (postgres("own"), "writer both any"),
    (postgres("foreign"), "partial any"),
    (postgres("own", {"topic.delimiter": "_"}), "partial any"),
    (postgres("own", {**HEARTBEATS, "topic.heartbeat.prefix": "own.heartbeat"}), "writer both any"),
    (postgres("own", {**HEARTBEATS, "topic.heartbeat.prefix": "foreign"}), "any"),
    (postgres("own", {"topic.heartbeat.prefix": "foreign"}), "writer both any"),
    # Heartbeats go to `__debezium-heartbeat.own`.
    (postgres("own", HEARTBEATS), "any"),
    # This connector appends the index name to the prefix without a delimiter.
    (elasticsearch("own.a"), "writer both partial any"),
    (elasticsearch("own"), "any"),
    (elasticsearch("o", {"topic.delimiter": "wn."}), "any"),
    (elasticsearch(""), "any"),
    (regex_router("own.$1"), "writer both any"),
    (regex_router("foreign"), "partial any"),
    (regex_router("$1"), "any"),
    # A sink's transforms rename its destination, not a topic.
    (regex_router("$1", file_sink("own.a")), "reader both literal partial any"),
    (routed(f"{TRANSFORMS}.TimestampRouter", {"topic.format": "own.${timestamp}"}), "writer both any"),
    (routed(f"{TRANSFORMS}.TimestampRouter", {"topic.format": "${timestamp}"}), "any"),
    (routed("io.debezium.transforms.ByLogicalTableRouter", {"topic.regex": "(.*)", "topic.replacement": "$1"}), "any"),
    (routed("io.debezium.transforms.ExtractNewRecordState", {"route.by.field": "target"}), "any"),
    # A value that the pattern does not match becomes the topic name.
    (routed(EVENT_ROUTER, {"route.topic.regex": "never", "route.topic.replacement": "own.a"}), "any"),
    (file_sink("${env:TOPIC}"), "any"),
    (file_source("${env:TOPIC}"), "any"),
    (pattern(r"own\.${env:TOPIC}"), "any"),
]

# These reach topics outside `own.`. A worker may reject them as invalid or as unauthorized.
ESCAPES = [
    # The pattern matches every topic if the worker encloses it in a group.
    pattern(r"own\.x)?(.*"),
    # The transform ignores `replacement`, and writes to `outbox.event.*`.
    routed(EVENT_ROUTER, {"replacement": "own.a"}),
]
