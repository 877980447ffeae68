"""Resumes stored broker directories with a temporal join over a plain view, the count of failed rows, and since plan version 7 a varchar.

WRITE_FIXTURE=NAME writes stored/temporal/NAME.tar.gz with the current binary. An existing file is never replaced.
"""

import unittest
from pathlib import Path

from system.support.checks import eventually, require
from system.views.deployment import Deployment, fixtures
from system.views.oracle import await_idle, compare, read

STORED = Path(__file__).with_name("stored") / "temporal"
STATEMENTS = [
    "CREATE TABLE rates (currency STRING PRIMARY KEY, rate INT) WITH (KAFKA_TOPIC='rates', FORMAT='JSON', PARTITIONS=2)",
    "CREATE STREAM orders (id INT, currency STRING) WITH (KAFKA_TOPIC='orders', FORMAT='JSON', PARTITIONS=2)",
    "INSERT INTO rates VALUES ('eur', 2), ('usd', 3), ('xxx', 0)",
    "INSERT INTO orders VALUES (0, 'eur'), (1, 'eur')",
    "CREATE VIEW valid AS SELECT * FROM orders WHERE id > 0",
    "CREATE MATERIALIZED VIEW priced AS SELECT o.id, r.rate FROM valid o JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() r USING (currency)",
    "CREATE MATERIALIZED VIEW inverse AS SELECT currency, 6 / rate AS units FROM rates",
    "CREATE TABLE codes (code CHARACTER VARYING(4) PRIMARY KEY, padded CHAR(3)) WITH (KAFKA_TOPIC='codes', FORMAT='JSON', PARTITIONS=2)",
    "INSERT INTO codes VALUES ('a ', 'b'), ('c', 'a')",
    "CREATE MATERIALIZED VIEW linked AS SELECT x.code, y.code AS other FROM codes x JOIN codes y ON x.code = y.padded",
]


def expect(server, query, rows):
    eventually(lambda: compare(read(server, query), rows))


def expect_failures(server, has_failures):
    eventually(lambda: require(("division by zero" in server.view_warnings()) == has_failures, server.view_warnings()))


class StoredTemporalJoin(unittest.TestCase):
    def write(self, path):
        # The stored groups have a static member, which a new server must wait out.
        with Deployment(dialect=None, options=["-Xksql.streams.session.timeout.ms=6000"]) as deployment:
            for statement in STATEMENTS:
                deployment.sql.execute(statement)
            expect(deployment.sql, "SELECT * FROM priced", [(1, 2)])
            expect_failures(deployment.sql, has_failures=True)
            await_idle(deployment.sql, 60)
            deployment.store(path)

    def test_stored_views_continue(self):
        for fixture in fixtures(STORED, self.write):
            with self.subTest(fixture.name), Deployment(dialect=None, stored=fixture) as deployment:
                server = deployment.sql
                await_idle(server, 120)
                expect_failures(server, has_failures=True)
                server.execute("INSERT INTO rates VALUES ('eur', 6), ('xxx', 1)")
                server.execute("INSERT INTO orders VALUES (2, 'eur'), (3, 'usd')")
                expect(server, "SELECT * FROM priced", [(1, 2), (2, 6), (3, 3)])
                expect(server, "SELECT id FROM valid", [(1,), (2,), (3,)])
                expect_failures(server, has_failures=False)
                if fixture.name != "views-6.tar.gz":
                    server.execute("INSERT INTO codes VALUES ('b  ', 'x')")
                    expect(server, "SELECT * FROM linked", [("a ", "c"), ("b  ", "a ")])
