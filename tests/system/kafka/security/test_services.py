"""Streams and the CDC pipeline run over SASL_SSL with exactly the ACLs of docs/client-security.md."""

import re
import shlex
import unittest

from system.kafka.security.secured_cluster import SCRAM_PASSWORD, cluster
from system.support.certificates import CANARY
from system.support.checks import eventually, require, require_equal
from system.support.commands import output_of
from system.support.files import EXAMPLES, ROOT, TIDEMILL, write_properties
from system.support.rest import RestClient
from system.support.servers import start_postgres
from system.support.tools import psql

SOURCE_TABLE = "CREATE SOURCE TABLE orders WITH (KAFKA_TOPIC='shop.public.orders', FORMAT='DEBEZIUM_JSON');"
TOTALS = "CREATE TABLE shop_totals AS SELECT country, SUM(amount) AS total FROM orders GROUP BY country;"


class Services(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.kafka = cluster()
        page = (ROOT / "docs" / "client-security.md").read_text().replace("\\\n", " ")
        grants = re.findall(r"^allow (.*)$", page, re.MULTILINE)
        assert len(grants) > 5, grants
        for grant in grants:
            cls.kafka.tool("org.apache.kafka.tools.AclCommand", "--add", "--allow-principal", *shlex.split(grant))

    def file(self, name, properties):
        return write_properties(self.kafka.directory / f"{name}.properties", properties)

    def start(self, name, *command):
        server = self.kafka.launch(name, command, {"RUST_LOG": "debug"})
        self.addCleanup(lambda: self.assertNotIn(CANARY, server.log()))
        self.addCleanup(lambda: self.assertNotIn("AUTHORIZATION_FAILED", server.log(), server.log_file))
        return self.enterContext(server)

    def serve(self, role, properties):
        """Returns a client of the server's REST API, and the server."""
        file = self.file(role, {**self.kafka.scram_client(role), **properties})
        server = self.start(role, TIDEMILL, role, "--listen", "127.0.0.1:0", "--config", file).wait_until_ready()
        return RestClient(server.addresses[role]), server

    def admin(self, *arguments, stdin=""):
        result = self.kafka.tidemill(*arguments, *self.kafka.anonymous(), stdin=stdin)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout

    def test_a_streams_application_counts_exactly_once(self):
        for topic in ["lines", "word-counts"]:
            self.admin("topic", "create", topic, "--partitions", 3)
        self.admin("produce", "lines", stdin="to be or not to be\n" * 100)
        own = {"application.id": "word-count", "processing.guarantee": "exactly_once_v2", "state.dir": "streams-state"}
        file = self.file("streams", {**self.kafka.scram_client("streams"), **own})
        application = self.start("streams", EXAMPLES / "word_count", file)

        def counts():
            application.require_alive()
            text = self.admin("consume", "word-counts", "--from-beginning", "--format", "%k %s\\n")
            return dict(line.split() for line in text.splitlines())

        eventually(lambda: require_equal(counts(), {"to": "200", "be": "200", "or": "100", "not": "100"}))
        application.stop()

    def test_servers_do_not_start_with_a_wrong_password(self):
        wrong = {**self.kafka.scram_client("sql"), "sasl.jaas.config": 'M required username=sql password="canary";'}
        for role in ["sql", "connect"]:
            result = self.kafka.tidemill(role, "--listen", "127.0.0.1:0", "--config", self.file("wrong", wrong))
            self.assertEqual(result.returncode, 1)
            self.assertIn("invalid credentials", result.stderr)

    def test_the_cdc_pipeline_matches_postgres(self):
        port = str(self.enterContext(start_postgres()).port)

        def execute(database, statement):
            return output_of(psql(), "-qXAt", "-h", "127.0.0.1", "-p", port, "-U", "postgres", database, "-c", statement)

        execute("postgres", "CREATE DATABASE reports")
        execute("postgres", "CREATE TABLE orders (id int PRIMARY KEY, country text, amount bigint)")
        execute("postgres", "INSERT INTO orders SELECT id, 'c' || id % 5, id FROM generate_series(1, 500) id")
        execute("reports", "CREATE TABLE shop_totals (country text PRIMARY KEY, total bigint)")
        connect, worker = self.serve("connect", {"group.id": "connect-cluster"})
        source = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "database.hostname": "127.0.0.1",
            "database.port": port,
            "database.user": "postgres",
            "database.dbname": "postgres",
            "topic.prefix": "shop",
            "topic.creation.default.partitions": "3",
            "topic.creation.default.replication.factor": "3",
        }
        connect.call("POST", "/connectors", {"name": "shop", "config": source})
        eventually(lambda: require("shop.public.orders" in self.admin("topic", "list"), "the source has no topic"))
        sql, server = self.serve("sql", {"ksql.service.id": "shop_", "ksql.streams.state.dir": "sql-state"})
        sql.call("POST", "/ksql", {"ksql": SOURCE_TABLE})
        sql.call("POST", "/ksql", {"ksql": TOTALS})
        # Only `tenant` may read the result, so this fails if the worker's identity is used.
        sink = {
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
            "topics": "SHOP_TOTALS",
            "connection.url": f"jdbc:postgresql://127.0.0.1:{port}/reports",
            "connection.username": "postgres",
            "insert.mode": "upsert",
            "primary.key.mode": "record_key",
            "delete.enabled": "true",
            "consumer.override.sasl.username": "tenant",
            "consumer.override.sasl.password": SCRAM_PASSWORD,
        }
        responses = [connect.call("POST", "/connectors", {"name": "reports", "config": sink})]
        for change in ["SELECT 1", "UPDATE orders SET country = 'c0' WHERE id < 99; DELETE FROM orders WHERE id > 400"]:
            execute("postgres", change)
            expected = execute("postgres", "SELECT country, sum(amount) FROM orders GROUP BY 1 ORDER BY 1")
            eventually(lambda expected=expected: require_equal(execute("reports", "TABLE shop_totals ORDER BY 1"), expected))
        rows = sql.call("POST", "/query", {"ksql": "SELECT * FROM shop_totals ORDER BY country;"}).json()
        self.assertEqual("".join("{}|{}\n".format(*part["row"]["columns"]) for part in rows if "row" in part), expected)
        responses.append(connect.call("GET", "/connectors?expand=info&expand=status"))
        responses.append(sql.call("POST", "/ksql", {"ksql": "SHOW PROPERTIES; SHOW QUERIES EXTENDED; DESCRIBE orders;"}))
        sql.call("POST", "/ksql", {"ksql": "DROP TABLE shop_totals DELETE TOPIC;"})
        self.assertNotIn(CANARY, "".join(response.text for response in responses))
        server.stop()
        worker.stop()
