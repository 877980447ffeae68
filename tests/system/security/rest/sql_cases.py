"""A request for each route of the SQL server and each kind of statement, with its rule in docs/rest-security.md."""

import json
import re

from system.security.rest.deployment import ADMIN, FILE_SINK
from system.security.rest.matrix import RECORD, Case


def stream(name, topic):
    return f"CREATE STREAM {name} (k STRING KEY, v STRING) {on_topic(topic)};"


def table(name, topic, kind="TABLE"):
    return f"CREATE {kind} {name} (k STRING PRIMARY KEY, v STRING) {on_topic(topic)};"


def on_topic(topic):
    return f"WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS=1)"


def sink(name, topic):
    return f"CREATE SINK CONNECTOR `{name}` WITH ('connector.class'='{FILE_SINK}', 'file'='x', 'topics'='{topic}');"


def source(name, topic):
    properties = f"'connector.class'='FileStreamSourceConnector', 'file'='empty.txt', 'topic'='{topic}'"
    return f"CREATE SOURCE CONNECTOR `{name}` WITH ({properties});"


def insert_select(target, origin):
    return f"INSERT INTO {target} SELECT * FROM {origin};"


def newest_insert(server):
    """Returns the id of the latest INSERT ... SELECT that has not been terminated."""
    numbers = re.findall(r"INSERTQUERY_(\d+)", server.statement(ADMIN, "SHOW QUERIES;").expect(200).text)
    return f"INSERTQUERY_{max(map(int, numbers))}"


SPARE_STREAM = stream("spare", "own.spare")
SPARE_TABLE = table("spare_table", "own.spare-table")
RUNNING_QUERY = insert_select("written", "idle")
POINT = "CREATE TYPE point AS STRUCT<x INT>;"
FIXTURES = [
    stream("input", "own.in"),
    stream("idle", "own.idle"),
    stream("written", "own.written"),
    stream("hidden", "foreign"),
    stream("hidden_spare", "foreign-spare"),
    table("latest", "own.in", "SOURCE TABLE"),
    table("hidden_latest", "foreign", "SOURCE TABLE"),
    SPARE_STREAM,
    SPARE_TABLE,
    RUNNING_QUERY,
    POINT,
    sink("own-spare", "own.idle"),
]


def with_query_id(server, text):
    return text.replace("{query}", newest_insert(server)) if "{query}" in text else text


class Statement(Case):
    def send(self, server, authorization):
        return server.statement(authorization, with_query_id(server, self.body))


def statement(text, rule, undo=None):
    """`{query}` in a text stands for the id of the newest INSERT ... SELECT."""

    def restore(server):
        server.statement(ADMIN, with_query_id(server, undo)).expect(200)

    return Statement("POST /ksql", rule, text, undo=undo and restore)


def queries(text, rule):
    """Returns a query on each of the three query routes."""
    properties = {"auto.offset.reset": "earliest"}
    return [
        Case("POST /query", rule, {"ksql": text, "streamsProperties": properties}, shows=RECORD),
        Case("POST /query-stream", rule, {"sql": text, "properties": properties}, shows=RECORD),
        Case("ANY /ws/query", rule, {"ksql": text, "streamsProperties": properties}, ok=101, shows=RECORD),
    ]


def inserts(target, rule):
    lines = "".join(json.dumps(line) + "\n" for line in [{"target": target}, {"k": "a", "v": "b"}])
    return Case("POST /inserts-stream", rule, lines, shows='"ok"')


def load(target, rule):
    return Case("POST /load", rule, json.dumps({"target": target, "columns": []}) + "\n1\ta\tb\n", shows='"written":1')


ROUTES = [
    Case("GET /", "describe_server", ok=307),
    Case("GET /info", "describe_server"),
    Case("GET /healthcheck", "skipped_path"),
    Case("GET /chc/ready", "describe_server"),
    Case("GET /chc/live", "describe_server"),
    Case("GET /health/live", "describe_server"),
    Case("GET /health/ready", "describe_server"),
    Case("GET /metrics", "describe_server"),
    Case("GET /v1/metadata", "describe_server"),
    Case("GET /v1/metadata/id", "describe_server"),
    Case("GET /clusterStatus", "describe_server"),
    Case("POST /heartbeat", "describe_server", "{}"),
    Case("POST /lag", "describe_server", "{}"),
    Case("GET /status", "describe_server"),
    Case("GET /status/{kind}/{entity}/{action}", "describe_server", path="/status/stream/INPUT/create"),
    Case("GET /is_valid_property/{name}", "describe_server", path="/is_valid_property/auto.offset.reset"),
    # The invalid pattern and the unknown id keep an allowed request from having an effect. Other tests cover the effects.
    Case("POST /ksql/terminate", "alter_server", {"deleteTopicList": ["("]}, ok=400),
    Case("POST /close-query", "describe_server", {"queryId": "unknown"}, ok=400),
    inserts("written", "write_topic"),
    inserts("hidden_spare", "foreign_resource"),
    load("WRITTEN", "write_topic"),
    load("HIDDEN_SPARE", "foreign_resource"),
]
UNKNOWN_ROUTES = [Case("GET /unknown", "describe_server", ok=404), Case("GET /healthcheck/x", "describe_server", ok=404)]

QUERIES = [
    *queries("SELECT * FROM input EMIT CHANGES LIMIT 1;", "read_topic"),
    *queries("SELECT * FROM latest WHERE k = 'k';", "read_topic"),
    *queries("SELECT * FROM input;", "read_topic"),
    *queries("SELECT v, COUNT(*) FROM input GROUP BY v ORDER BY v;", "read_topic"),
    *queries("PRINT 'own.in' FROM BEGINNING LIMIT 1;", "read_topic"),
    *queries("PRINT 'foreign' FROM BEGINNING LIMIT 1;", "foreign_resource"),
    *queries("SELECT * FROM hidden_latest WHERE k = 'k';", "foreign_resource"),
    *queries("SELECT h.v FROM input i JOIN hidden h ON i.k = h.k ORDER BY h.v;", "foreign_resource"),
    *queries("SELECT (SELECT MAX(v) FROM hidden) AS v FROM input;", "foreign_resource"),
    *queries("SELECT v FROM input WHERE v IN (SELECT v FROM hidden);", "foreign_resource"),
    *queries("WITH input AS (SELECT v FROM hidden) SELECT v FROM input;", "foreign_resource"),
    *queries("SELECT v FROM input UNION ALL SELECT v FROM hidden;", "foreign_resource"),
]

LISTINGS = [
    "SHOW STREAMS; SHOW TABLES; SHOW QUERIES; SHOW TYPES; SHOW VARIABLES; SHOW TOPICS; SHOW PROPERTIES;",
    "DESCRIBE hidden; DESCRIBE STREAMS; DESCRIBE FUNCTION abs; EXPLAIN {query}; EXPLAIN SELECT * FROM hidden EMIT CHANGES;",
    "SET 'auto.offset.reset'='earliest'; UNSET 'auto.offset.reset'; DEFINE a='b'; UNDEFINE a;",
    "SHOW CONNECTORS; SHOW CONNECTOR PLUGINS;",
]
DROP_NEW = "DROP STREAM added DELETE TOPIC;"
DROP_NEW_TABLE = "DROP TABLE added DELETE TOPIC;"
INFERRED = "CREATE SOURCE TABLE added WITH (KAFKA_TOPIC='foreign', FORMAT='DEBEZIUM_JSON');"
DROP_CONNECTOR = "DROP CONNECTOR `own-new`;"
STATEMENTS = [
    *(statement(text, "describe_server") for text in LISTINGS),
    statement("ASSERT TOPIC 'own.in';", "describe_topic"),
    statement("ASSERT NOT EXISTS TOPIC 'foreign-absent';", "foreign_resource"),
    statement("INSERT INTO written VALUES ('a', 'b');", "write_topic"),
    # No statement of a request runs unless all are allowed.
    statement("INSERT INTO written VALUES ('a', 'b'); INSERT INTO hidden_spare VALUES ('a', 'b');", "foreign_resource"),
    statement(stream("added", "own.in"), "alter_read", "DROP STREAM added;"),
    statement(table("added", "own.in"), "alter_read", "DROP TABLE added;"),
    statement(stream("added", "own.new"), "alter_read_create", DROP_NEW),
    statement(table("added", "own.new"), "alter_read_create", DROP_NEW_TABLE),
    statement(stream("added", "foreign"), "foreign_resource", "DROP STREAM added;"),
    # The server reads the topic to infer the columns, and finds no change event.
    Statement("POST /ksql", "foreign_resource", INFERRED, ok=400, shows="Cannot infer columns"),
    statement(f"CREATE STREAM added {on_topic('own.new')} AS SELECT * FROM idle;", "alter_read_write_create", DROP_NEW),
    statement(
        f"CREATE TABLE added {on_topic('own.new')} AS SELECT k, COUNT(*) AS n FROM idle GROUP BY k;",
        "alter_read_write_create",
        DROP_NEW_TABLE,
    ),
    statement(f"CREATE STREAM added {on_topic('own.written')} AS SELECT * FROM idle;", "alter_read_write", "DROP STREAM added;"),
    statement(f"CREATE STREAM added {on_topic('own.new')} AS SELECT * FROM hidden;", "foreign_resource", DROP_NEW),
    statement(f"CREATE STREAM added {on_topic('foreign-new')} AS SELECT * FROM idle;", "foreign_resource", DROP_NEW),
    statement(
        f"CREATE STREAM added {on_topic('own.new')} AS SELECT i.k, h.v FROM idle i JOIN hidden_latest h ON i.k = h.k;",
        "foreign_resource",
        DROP_NEW,
    ),
    statement(insert_select("written", "idle"), "alter_read_write", "TERMINATE {query};"),
    statement(insert_select("written", "hidden_spare"), "foreign_resource", "TERMINATE {query};"),
    statement(insert_select("hidden_spare", "idle"), "foreign_resource", "TERMINATE {query};"),
    statement("ALTER STREAM spare ADD COLUMN n INT;", "alter_server", f"DROP STREAM spare; {SPARE_STREAM}"),
    statement("ALTER SYSTEM 'auto.offset.reset'='latest';", "alter_server"),
    statement("DROP STREAM spare;", "alter_server", SPARE_STREAM),
    statement("DROP TABLE spare_table;", "alter_server", SPARE_TABLE),
    statement("DROP STREAM spare DELETE TOPIC;", "alter_delete", SPARE_STREAM),
    statement("DROP STREAM hidden_spare DELETE TOPIC;", "foreign_resource", stream("hidden_spare", "foreign-spare")),
    statement("CREATE TYPE added AS ARRAY<INT>;", "alter_server", "DROP TYPE added;"),
    statement("DROP TYPE point;", "alter_server", POINT),
    statement("PAUSE {query};", "alter_server", "RESUME {query};"),
    statement("RESUME {query};", "alter_server"),
    statement("TERMINATE {query};", "alter_server", RUNNING_QUERY),
    statement("DESCRIBE CONNECTOR `own-spare`;", "sql_describe_connector"),
    statement("DROP CONNECTOR `own-spare`;", "sql_alter_connector", sink("own-spare", "own.idle")),
    statement(sink("own-new", "own.idle"), "sql_create_sink", DROP_CONNECTOR),
    statement(source("own-new", "own.written"), "sql_create_source", DROP_CONNECTOR),
    statement(sink("own-new", "foreign"), "foreign_resource", DROP_CONNECTOR),
    statement(sink("foreign", "own.idle"), "foreign_resource", "DROP CONNECTOR `foreign`;"),
]
CASES = [*ROUTES, *QUERIES, *STATEMENTS]
