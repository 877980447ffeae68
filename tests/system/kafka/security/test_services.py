"""Streams and the CDC pipeline run over SASL_SSL with exactly the ACLs of docs/client-security.md."""

import json
import os
import re
import shlex
import subprocess
import unittest
from pathlib import Path

from certificates import CANARY
from processes import free_port, run_command, write_properties
from rest import request
from secured_cluster import SCRAM_PASSWORD, TIDEMILL, cluster, eventually

ROOT = Path(__file__).resolve().parents[2]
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
        process = self.kafka.processes.start(name, ["env", "RUST_LOG=debug", *command])
        self.addCleanup(lambda: self.assertNotIn(CANARY, process.log.read_text()))
        self.addCleanup(lambda: self.assertNotIn("AUTHORIZATION_FAILED", process.log.read_text(), process.log))
        self.addCleanup(process.kill)
        return process

    def serve(self, role, properties):
        address = f"127.0.0.1:{free_port()}"
        file = self.file(role, {**self.kafka.scram_client(role), **properties})
        process = self.start(role, TIDEMILL, role, "--listen", address, "--config", file)
        eventually(lambda: process.require_alive() or "READY" in process.log.read_text(), True)
        return address, process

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
        application = self.start("streams", os.environ["WORD_COUNT"], file)

        def counts():
            application.require_alive()
            text = self.admin("consume", "word-counts", "--from-beginning", "--format", "%k %s\\n")
            return dict(line.split() for line in text.splitlines())

        eventually(counts, {"to": "200", "be": "200", "or": "100", "not": "100"})
        application.require_clean_shutdown()

    def test_servers_do_not_start_with_a_wrong_password(self):
        wrong = {**self.kafka.scram_client("sql"), "sasl.jaas.config": 'M required username=sql password="canary";'}
        for role in ["sql", "connect"]:
            result = self.kafka.tidemill(role, "--listen", "127.0.0.1:0", "--config", self.file("wrong", wrong))
            self.assertEqual(result.returncode, 1)
            self.assertIn("invalid credentials", result.stderr)

    def postgres(self):
        server = subprocess.Popen([ROOT / "scripts" / "postgres", "serve"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(server.communicate)
        return server.stdout.readline().decode().strip().rsplit(":", 1)[1]

    def test_the_cdc_pipeline_matches_postgres(self):
        port = self.postgres()

        def psql(database, statement):
            return run_command(["psql", "-qXAt", "-h", "127.0.0.1", "-p", port, "-U", "postgres", database, "-c", statement])

        psql("postgres", "CREATE DATABASE reports")
        psql("postgres", "CREATE TABLE orders (id int PRIMARY KEY, country text, amount bigint)")
        psql("postgres", "INSERT INTO orders SELECT id, 'c' || id % 5, id FROM generate_series(1, 500) id")
        psql("reports", "CREATE TABLE shop_totals (country text PRIMARY KEY, total bigint)")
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
        request(connect, "/connectors", {"name": "shop", "config": source})
        eventually(lambda: "shop.public.orders" in self.admin("topic", "list"), True)
        sql, server = self.serve("sql", {"ksql.service.id": "shop_", "ksql.streams.state.dir": "sql-state"})
        request(sql, "/ksql", {"ksql": SOURCE_TABLE})
        request(sql, "/ksql", {"ksql": TOTALS})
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
        responses = [request(connect, "/connectors", {"name": "reports", "config": sink})]
        for change in ["SELECT 1", "UPDATE orders SET country = 'c0' WHERE id < 99; DELETE FROM orders WHERE id > 400"]:
            psql("postgres", change)
            expected = psql("postgres", "SELECT country, sum(amount) FROM orders GROUP BY 1 ORDER BY 1")
            eventually(lambda: psql("reports", "TABLE shop_totals ORDER BY 1"), expected)
        rows = json.loads(request(sql, "/query", {"ksql": "SELECT * FROM shop_totals ORDER BY country;"}))
        self.assertEqual("".join("{}|{}\n".format(*part["row"]["columns"]) for part in rows if "row" in part), expected)
        responses.append(request(connect, "/connectors?expand=info&expand=status"))
        responses.append(request(sql, "/ksql", {"ksql": "SHOW PROPERTIES; SHOW QUERIES EXTENDED; DESCRIBE orders;"}))
        request(sql, "/ksql", {"ksql": "DROP TABLE shop_totals DELETE TOPIC;"})
        self.assertNotIn(CANARY, "".join(responses))
        server.require_clean_shutdown()
        worker.require_clean_shutdown()
