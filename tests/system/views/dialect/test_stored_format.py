"""Resumes the views of a stored broker directory with plan version 5: its exact types, sort keys and sums.

WRITE_FIXTURE=NAME writes stored/NAME.tar.gz with the current binary. An existing file records an earlier version and is never replaced.
"""

import json
import unittest
from pathlib import Path

from system.support.checks import eventually
from system.views.deployment import Deployment, fixtures, postgres
from system.views.dialect.comparison import require_same, result_of
from system.views.oracle import await_idle

STORED = Path(__file__).with_name("stored")
COLUMNS = "id INT PRIMARY KEY, amount NUMERIC, moment TIMESTAMPTZ, span INTERVAL, doc JSONB"
QUERIES = {
    "daily": "SELECT moment::date AS day, sum(amount) AS total, max(span) AS longest, jsonb_agg(doc ORDER BY id) AS docs FROM t GROUP BY 1",
    "largest": "SELECT id, amount FROM t ORDER BY amount DESC, id LIMIT 3",
    "pairs": "SELECT x.id, y.span FROM t x JOIN t y ON x.doc = y.doc AND x.moment < y.moment",
}
INSERT = """INSERT INTO t SELECT n, n * 37 % 100 / 7.0, timestamptz '2026-03-08 00:00:00.000001Z' + n * interval '5 hours',
    n % 5 * interval '4 days', jsonb_build_object('n', n % 6) FROM generate_series(1, 20) n"""


def change(deployment, database, statement):
    for key, *values in result_of(database, f"{statement} RETURNING *").rows:
        value = json.dumps(dict(zip(["amount", "moment", "span", "doc"], values, strict=True)))
        deployment.producer.produce("t", key=key, value=None if statement.startswith("DELETE") else value)
    deployment.producer.flush()


def check(deployment, database):
    for connection in (database, deployment.sql):
        connection.execute("SET TIME ZONE 'Asia/Tokyo'")
    await_idle(deployment.sql, 300)
    for name, query in QUERIES.items():
        expected = result_of(database, query)
        eventually(lambda n=name, e=expected: require_same(result_of(deployment.sql.connection, f"SELECT * FROM {n}"), e))


class StoredFormat(unittest.TestCase):
    def write(self, path):
        # The stored groups have a static member, which a new server must wait out.
        with postgres() as database, Deployment(dialect=None, options=["-Xksql.streams.session.timeout.ms=6000"]) as deployment:
            database.execute(f"CREATE TABLE t ({COLUMNS})")
            deployment.sql.execute(f"CREATE TABLE t ({COLUMNS}) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2)")
            change(deployment, database, INSERT)
            deployment.sql.execute("SET TIME ZONE 'Asia/Tokyo'")
            for name, query in QUERIES.items():
                deployment.sql.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            check(deployment, database)
            deployment.store(path)

    def test_stored_views_retract_their_stored_rows(self):
        for fixture in fixtures(STORED, self.write):
            with self.subTest(fixture.name), postgres() as database, Deployment(dialect=None, stored=fixture) as deployment:
                database.execute(f"CREATE TABLE t ({COLUMNS}); {INSERT}")
                check(deployment, database)
                change(deployment, database, "DELETE FROM t WHERE id % 4 = 0")
                change(deployment, database, "UPDATE t SET amount = 20 - amount, moment = moment + span WHERE id % 5 = 3")
                check(deployment, database)
