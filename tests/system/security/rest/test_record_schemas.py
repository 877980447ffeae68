"""A caller who writes another subject's schema id into its own topic learns nothing about that schema."""

import functools
import json
import time
import unittest

import psycopg
from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from system.registry.api import Api, avro
from system.security.rest.deployment import (
    ADMIN,
    RestServer,
    TestCase,
    await_acls,
    certificates,
    cluster,
    file_sink,
    start,
    start_registry,
)
from system.security.rest.matrix import create_principals
from system.security.rest.rest_client import basic, password
from system.support.checks import TIMEOUT, eventually, require, require_equal
from system.support.ports import free_port

CANARY = "secret_symbol"
DENIAL = "User:full may not read the subjects"
# May do everything with the topics `own.*`.
CALLER = basic("full")
EARLIEST = {"auto.offset.reset": "earliest"}
SECRET_FIELD = {"name": "v", "type": {"type": "enum", "name": "Symbols", "symbols": [CANARY]}}
# A server checks its captured tables every 3 s.
TWO_CHECKS = 7


@functools.cache
def registry():
    create_principals()
    return start_registry(unittest.addModuleCleanup)


def register(subject):
    """Registers a schema whose only value is the canary, and returns a record with that value."""
    schema_id = Api(registry().address).register(subject, avro(SECRET_FIELD, name="".join(filter(str.isalpha, subject))))
    if chr(schema_id) in "\r\n":
        # The producer's input has one record in each line.
        Api(registry().address).purge(f"/subjects/{subject}")
        schema_id = Api(registry().address).register(subject, avro(SECRET_FIELD, name=f"After{schema_id}"))
    return f"\0\0\0\0{chr(schema_id)}\0"


def forge(topic, subject=None):
    """Creates a topic with a record of `subject`, by default of a subject that the caller may not read."""
    record = register(subject or f"hr.{topic}-value")
    cluster().admin(f"topic create {topic} --partitions 1")
    cluster().admin(f"produce {topic}", stdin=record)


def record_type(name, *fields):
    return {"type": "record", "name": name, "fields": fields}


def serialize(topic, schema, value, side=MessageField.VALUE, headers=None):
    """Registers a schema for `topic`, and encodes a value. With `headers`, the schema's GUID is added to them."""
    options = {} if headers is None else {"schema.id.serializer": header_schema_id_serializer}
    with SchemaRegistryClient({"url": f"http://{registry().address}"}) as client:
        return AvroSerializer(client, json.dumps(schema), conf=options)(value, SerializationContext(topic, side, headers))


def insert_event(topic, fields, row):
    """Returns a change event whose schema is registered for `topic`."""
    envelope = record_type(
        "Envelope",
        {"name": "before", "type": ["null", record_type("Value", *fields)]},
        {"name": "after", "type": ["null", "Value"]},
        {"name": "op", "type": "string"},
    )
    return serialize(topic, envelope, {"before": None, "after": row, "op": "c"})


def produce(topic, value, key=None, headers=None):
    login = {"sasl.username": "admin", "sasl.password": password("admin"), "ssl.ca.location": str(certificates() / "ca.crt")}
    properties = cluster().client_properties("admin")
    producer = Producer({name: properties[name] for name in ["bootstrap.servers", "security.protocol", "sasl.mechanism"]} | login)
    producer.produce(topic, value, key, headers=headers)
    require_equal(producer.flush(TIMEOUT), 0)


def grant(subject):
    cluster().allow("full", f"DescribeConfigs --group schema-registry/{subject}")
    await_acls()


class Sql(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.postgres_port = free_port()
        properties = {
            "ksql.service.id": "matrix_",
            "ksql.schema.registry.url": f"http://{registry().address}",
            "tidemill.postgres.listener": f"127.0.0.1:{cls.postgres_port}",
        }
        cls.server = start(cls.addClassCleanup, RestServer("sql", properties))

    def send(self, caller, statement, path="/ksql"):
        body = {"ksql": statement, "streamsProperties": EARLIEST}
        return self.server.request(caller, "POST", path, body, {"Tidemill-Warnings": "inline"})

    def query(self, caller, query):
        return self.send(caller, query, "/query").text

    def declare(self, name, columns="v STRING", formats="VALUE_FORMAT='AVRO'"):
        self.send(ADMIN, f"CREATE STREAM {name} ({columns}) WITH (KAFKA_TOPIC='own.{name}', {formats});").expect(200)

    def assert_denied(self, query):
        self.assertIn(CANARY, self.query(ADMIN, query))
        response = self.query(CALLER, query)
        self.assertNotIn(CANARY, response, query)
        self.assertIn(DENIAL, response, query)
        if query.startswith("SELECT"):
            self.assertIn('"error_code":40300', response, query)
        if "EMIT" in query:
            self.assertIn('"finalMessage":"Query Failed"', response, query)
        self.assertNotIn('\\"message', response, "the error is nested in another")

    def await_text(self, text, statement):
        eventually(lambda: require(text in self.send(CALLER, statement).text, f"no {text} in {statement}"))

    def await_canary(self, query):
        eventually(lambda: require(CANARY in self.query(CALLER, query), f"no row in {query}"))

    def newest_query(self, sink):
        queries = self.send(ADMIN, "SHOW QUERIES;").expect(200).json()[0]["queries"]
        return max((query["id"] for query in queries if sink in query["sinks"]), key=lambda name: int(name.rpartition("_")[2]))

    def test_transient_queries_are_denied_until_the_subject_is_granted(self):
        forge("own.selected")
        self.declare("selected")
        queries = [
            "SELECT v FROM selected;",
            "SELECT v FROM selected EMIT CHANGES LIMIT 1;",
            "SELECT DISTINCT v FROM selected ORDER BY v;",
            "SELECT v, COUNT(*) FROM selected GROUP BY v EMIT CHANGES LIMIT 1;",
            "PRINT 'own.selected' FROM BEGINNING LIMIT 1;",
        ]
        for query in queries:
            self.assert_denied(query)
        grant("hr.own.selected-value")
        for query in queries:
            self.await_canary(query)

    def test_the_schema_of_a_key_is_checked(self):
        key = register("hr.keys-key")
        cluster().admin("topic create own.keyed")
        cluster().admin("produce own.keyed --key-separator :", stdin=f"{key}:x")
        self.declare("keyed", "k STRUCT<v STRING> KEY, v STRING", "KEY_FORMAT='AVRO', VALUE_FORMAT='KAFKA'")
        self.assert_denied("SELECT k FROM keyed;")

    def test_a_schema_in_a_header_is_checked(self):
        headers = []
        value = serialize("hr.headed", record_type("Headed", SECRET_FIELD), {"v": CANARY}, headers=headers)
        cluster().admin("topic create own.headed")
        produce("own.headed", value, headers=headers)
        self.declare("headed")
        self.assert_denied("SELECT v FROM headed;")
        self.assert_denied("SELECT v, COUNT(*) FROM headed GROUP BY v EMIT CHANGES LIMIT 1;")
        self.assert_denied("PRINT 'own.headed' FROM BEGINNING LIMIT 1;")

    def test_a_denial_before_the_first_row_has_the_status_403(self):
        cluster().admin("topic create own.scanned")
        cluster().admin("produce own.scanned --key k", stdin=register("hr.scanned-value"))
        options = "KAFKA_TOPIC='own.scanned', KEY_FORMAT='KAFKA', VALUE_FORMAT='AVRO'"
        self.send(ADMIN, f"CREATE TABLE scanned (k STRING PRIMARY KEY, v STRING) WITH ({options});").expect(200)
        for query in ["SELECT v FROM scanned;", "SELECT v FROM scanned ORDER BY v;"]:
            self.assert_denied(query)
            self.send(CALLER, query, "/query").expect(403)

    def test_the_postgres_port_reports_an_insufficient_privilege(self):
        forge("own.wired")
        self.declare("wired")

        def rows(user, query):
            login = {"user": user, "password": password(user), "sslmode": "require"}
            with psycopg.connect(host="127.0.0.1", port=self.postgres_port, autocommit=True, **login) as connection:
                return connection.execute(query).fetchall()

        for query in ["SELECT v FROM wired", "SELECT DISTINCT v FROM wired"]:
            self.assertEqual(rows("admin", query), [(CANARY,)])
            with self.assertRaisesRegex(psycopg.errors.InsufficientPrivilege, DENIAL):
                rows("full", query)

    def test_a_table_without_a_key_is_checked(self):
        cluster().admin("topic create own.keyless")
        produce("own.keyless", insert_event("hr.keyless", [SECRET_FIELD], {"v": CANARY}))
        self.send(CALLER, "CREATE SOURCE TABLE keyless (v STRING) WITH (KAFKA_TOPIC='own.keyless', FORMAT='DEBEZIUM_AVRO');").expect(200)
        eventually(lambda: require(DENIAL in self.query(CALLER, "SELECT v FROM keyless;"), "no denial"))
        self.assertNotIn(CANARY, self.query(CALLER, "SELECT v FROM keyless;"))
        grant("hr.keyless-value")
        self.await_canary("SELECT v FROM keyless;")

    def test_an_automatic_refresh_waits_for_the_grant_and_logs_the_denial_once(self):
        id_field = {"name": "id", "type": "int"}
        key = serialize("own.followed", record_type("Key", id_field), {"id": 1}, MessageField.KEY)
        cluster().admin("topic create own.followed")
        produce("own.followed", insert_event("own.followed", [id_field, {"name": "v", "type": "int"}], {"id": 1, "v": 1}), key)
        self.send(CALLER, "CREATE SOURCE TABLE followed WITH (KAFKA_TOPIC='own.followed', FORMAT='DEBEZIUM_AVRO');").expect(200)
        produce("own.followed", insert_event("hr.followed", [id_field, SECRET_FIELD], {"id": 1, "v": CANARY}), key)
        self.await_text("cannot follow its topic", "DESCRIBE followed;")
        time.sleep(TWO_CHECKS)
        self.assertNotIn('"type":"STRING"', self.send(CALLER, "DESCRIBE followed;").text)
        # One line is for the table's query.
        self.assertLessEqual(sum("hr.followed-value" in line for line in self.server.denials()), 2)
        grant("hr.followed-value")
        self.await_text('"type":"STRING"', "DESCRIBE followed;")
        self.await_canary("SELECT v FROM followed;")

    def test_subjects_of_usable_topics_need_no_grant(self):
        cluster().allow("full", "Write --topic drop")
        await_acls()
        for name, subject in [("original", "own.original-value"), ("copied", "own.elsewhere-value"), ("dropped", "drop-value")]:
            forge(f"own.{name}", subject)
            self.declare(name)
            self.await_canary(f"SELECT v FROM {name};")

    def test_persistent_queries_keep_their_submitter_across_a_restart(self):
        forge("own.stored")
        self.declare("stored")
        statements = {
            "copy": "CREATE STREAM {0} WITH (KAFKA_TOPIC='own.{0}', VALUE_FORMAT='JSON') AS SELECT v FROM stored;",
            "counts": "CREATE MATERIALIZED VIEW {0} WITH (KAFKA_TOPIC='own.{0}') AS SELECT v, COUNT(*) AS n FROM stored GROUP BY v;",
        }
        # The administrator's queries fill the cache of decoded rows.
        for name, statement in statements.items():
            self.send(ADMIN, statement.format(f"admin_{name}")).expect(200)
            eventually(lambda name=name: require(CANARY in self.query(ADMIN, f"SELECT * FROM admin_{name};"), "no row"))
        created = [self.send(CALLER, statement.format(name)).expect(200) for name, statement in statements.items()]
        queries = [response.json()[0]["commandStatus"]["queryId"] for response in created]

        def assert_stopped():
            for query in queries:
                self.await_text(DENIAL, f"EXPLAIN {query};")
            self.assertEqual(set(cluster().end_offsets("own.copy", "own.counts").values()), {0})

        assert_stopped()
        self.server.stop()
        self.server.start()
        assert_stopped()
        # A refresh by the administrator runs for the view's submitter.
        self.send(ADMIN, "REFRESH MATERIALIZED VIEW counts;").expect(200)
        self.assertNotIn(CANARY, self.query(CALLER, "SELECT * FROM counts;"))
        queries.append(self.newest_query("COUNTS"))
        self.assertEqual(len(set(queries)), 3)
        assert_stopped()
        grant("hr.own.stored-value")
        for name in statements:
            self.await_canary(f"SELECT * FROM {name};")

    def test_a_stopped_table_warns_its_readers_and_counts_no_record_twice(self):
        forge("own.resumed", "own.resumed-value")
        self.declare("resumed")
        self.send(CALLER, "CREATE STREAM repeated WITH (KAFKA_TOPIC='own.x', VALUE_FORMAT='JSON') AS SELECT v FROM resumed;").expect(200)
        total = "CREATE TABLE total WITH (KAFKA_TOPIC='own.total', FORMAT='JSON') AS SELECT v, COUNT(*) AS n FROM resumed GROUP BY v;"
        self.send(CALLER, total).expect(200)

        def require_copies(count):
            require_equal(sum(cluster().end_offsets("own.x").values()), count)

        eventually(lambda: require_copies(1))
        cluster().admin("produce own.resumed", stdin=register("hr.resumed-value"))
        eventually(lambda: require(DENIAL in self.query(CALLER, "SELECT * FROM total;"), "no warning"))
        grant("hr.resumed-value")
        eventually(lambda: require(f'["{CANARY}",2]' in self.query(CALLER, "SELECT * FROM total;"), "no count of 2"))
        eventually(lambda: require_copies(2))

    def test_a_table_is_not_refreshed_from_another_subject(self):
        record = register("hr.refreshed-value")
        options = "KAFKA_TOPIC='own.refreshed', PARTITIONS=1, FORMAT='DEBEZIUM_AVRO'"
        self.send(CALLER, f"CREATE TABLE refreshed (id INT PRIMARY KEY, v INT) WITH ({options});").expect(200)
        cluster().admin("topic alter own.refreshed --config cleanup.policy=delete")
        cluster().admin("produce own.refreshed", stdin=record)
        for caller in [CALLER, ADMIN]:
            self.assertIn(DENIAL, self.send(caller, "ALTER TABLE refreshed REFRESH;").expect(403).text)
        self.await_text("cannot follow its topic: a record of topic own.refreshed names schema", "DESCRIBE refreshed;")


class Connect(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.url = f"http://{registry().address}"
        cls.worker = start(cls.addClassCleanup, RestServer("connect", {"schema.registry.url": cls.url}))

    def sink(self, name, **more):
        converter = {"value.converter": "AvroConverter", "errors.tolerance": "all"}
        return file_sink(f"own.{name}", name=f"own-{name}", file=f"{name}.txt", **converter, **more)

    def preview(self, caller, config):
        return self.worker.request(caller, "PUT", "/connector-plugins/FileStreamSinkConnector/config/preview?limit=1", config).text

    def test_a_preview_is_denied_unless_the_connector_has_its_own_registry(self):
        forge("own.previewed")
        self.assertIn(CANARY, self.preview(ADMIN, self.sink("previewed")))
        response = self.preview(CALLER, self.sink("previewed"))
        self.assertNotIn(CANARY, response)
        self.assertIn(DENIAL, response)
        self.assertIn(CANARY, self.preview(CALLER, self.sink("previewed", **{"value.converter.schema.registry.url": self.url})))

    def test_a_sink_keeps_its_submitter_across_a_restart(self):
        forge("own.sunk")
        file = self.worker.files / "sunk.txt"
        self.worker.request(CALLER, "PUT", "/connectors/own-sunk/config", self.sink("sunk")).expect(201)

        def require_denial():
            require(DENIAL in self.worker.request(CALLER, "GET", "/connectors/own-sunk/status").text, "no denial")

        eventually(require_denial)
        self.worker.stop()
        denials = len(self.worker.denials())
        self.worker.start()
        eventually(lambda: require(len(self.worker.denials()) > denials, "no denial after the restart"))
        self.assertFalse(file.exists() and file.read_text())
        grant("hr.own.sunk-value")
        eventually(lambda: require(file.exists() and CANARY in file.read_text(), "no record"))
        (task,) = self.worker.request(CALLER, "GET", "/connectors/own-sunk/status").json()["tasks"]
        self.assertEqual(task["state"], "RUNNING")
        self.assertRegex(task["trace"], f"^restarted after: .*{DENIAL}")
        listed = cluster().listing(f"connector list --connect-url {self.worker.url}")
        self.assertEqual([connector["warnings"] for connector in listed], [1])
