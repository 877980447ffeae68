"""examples/cdc-enrichment equals the same join in Postgres, through kills, a migration and a redeploy.

ROUNDS is the number of kills, and SEED selects the changes.
"""

import json
import os
import random
import re
import unittest
from datetime import datetime

from system.cdc.postgres import Database
from system.streams.instances import Instance, differences, read_table, tidemill
from system.support.checks import eventually, require, require_none
from system.support.files import ROOT, TIDEMILL
from system.support.rest import RestClient
from system.support.servers import DevServer, start_postgres

ROUNDS = int(os.environ.get("ROUNDS", "3"))
EXAMPLE = ROOT / "examples/cdc-enrichment"
AVRO_CONVERTER = "io.confluent.connect.avro.AvroConverter"
JOIN = """
    SELECT o.id::text AS key, json_build_object(
        'order', json_build_object('customer_id', customer_id, 'amount', amount::text, 'due', due, 'placed_at', placed_at),
        'customer', json_build_object('name', name, 'country', country)) AS value
    FROM orders o JOIN customers c ON c.id = customer_id"""
CHANGES = [
    "UPDATE customers SET name = name || ' ü' WHERE id % 17 = {n} % 17",
    "UPDATE customers SET id = id + 1000 * {step} WHERE id = {n} % 100",
    "DELETE FROM customers WHERE id = {n} % 100",
    "UPDATE orders SET amount = amount - 0.01, due = NULL WHERE id % 97 = {n} % 97",
    "UPDATE orders SET customer_id = (SELECT min(id) FROM customers WHERE id >= {n} % 50) WHERE id % 89 = {n} % 89",
    "DELETE FROM orders WHERE id % 199 = {n} % 199",
    """INSERT INTO orders (id, customer_id, amount, placed_at)
       SELECT 10000 + {step}, max(id), {n} / 100.0, '1969-12-31 23:59:59.000001' FROM customers""",
]


def with_parsed_times(rows):
    """Postgres and Streams print different numbers of trailing zeros."""
    for row in rows.values():
        row["order"]["placed_at"] = datetime.fromisoformat(row["order"]["placed_at"])
    return rows


def topology_of(file, start):
    """Returns the function that begins with `start`."""
    return re.search(rf"(?ms)^{start}.*?^}}$", (EXAMPLE / file).read_text())[0]


def test_the_topology_is_no_longer_than_in_java():
    rust = topology_of("src/main.rs", "fn topology").splitlines()
    java = topology_of("README.md", "static Topology topology").splitlines()
    assert len(rust) <= len(java)
    assert max(map(len, rust)) <= max(map(len, java))


class CdcEnrichment(unittest.TestCase):
    program = TIDEMILL.parent / "cdc-enrichment"

    def setUp(self):
        self.random = random.Random(os.environ.get("SEED", "0"))
        self.steps = 0
        self.dev = self.enterContext(DevServer()).start()
        self.database = Database(self.enterContext(start_postgres()).port, "postgres")
        self.database.execute((ROOT / "examples/cdc/shop.sql").read_text())
        tidemill(self.dev, "topic", "create", "enriched-orders", "--partitions", 2)

    def capture(self, converter_keys):
        connector = json.loads((ROOT / "examples/cdc/shop.json").read_text())
        connector["config"] |= {
            "url": self.database.url,
            "topic.creation.default.partitions": "3",
            "topic.creation.default.replication.factor": "1",
            **converter_keys,
        }
        RestClient(self.dev.addresses["connect"]).call("POST", "/connectors", connector)
        eventually(lambda: require(tidemill(self.dev, "topic", "list").count("shop.public.") == 2, "no topics yet"))

    def change_tables(self):
        statements = []
        for change in self.random.sample(CHANGES, len(CHANGES)):
            self.steps += 1
            statements.append(change.format(n=self.random.randrange(100_000), step=self.steps))
        self.database.execute(";\n".join(statements))

    def wait_until_equal(self, instances):
        expected = with_parsed_times({row["key"]: row["value"] for row in self.database.rows(JOIN)})
        self.assertGreater(len(expected), 100)

        def check():
            for instance in instances:
                instance.require_alive()
            actual = with_parsed_times(read_table(self.dev, "enriched-orders"))
            require_none(differences(actual, expected), "rows differ")

        eventually(check)

    def run_pipeline(self, *arguments):
        instances = [self.enterContext(Instance(self.program, self.dev, *arguments)).start() for _ in range(2)]
        self.wait_until_equal(instances)
        for kill in range(ROUNDS):
            self.change_tables()
            instances[kill % 2].kill()
            self.change_tables()
            # Each instance takes over once. Later restarts are within the session timeout.
            if kill < 2:
                self.wait_until_equal([instances[1 - kill % 2]])
            instances[kill % 2].start()
        self.wait_until_equal(instances)

        self.database.execute("ALTER TABLE orders ADD note text, ALTER amount TYPE numeric(14, 2)")
        for instance in instances:
            instance.stop()
            self.change_tables()
            instance.configure({"num.standby.replicas": 1, "num.stream.threads": 2})
            instance.start()
        self.change_tables()
        self.wait_until_equal(instances)

    def test_json(self):
        self.capture({})
        self.run_pipeline()

    def test_avro(self):
        url = f"http://{self.dev.addresses['registry']}"
        keys = {}
        for side in ("key", "value"):
            keys |= {f"{side}.converter": AVRO_CONVERTER, f"{side}.converter.schema.registry.url": url}
        self.capture(keys)
        self.run_pipeline(url)
