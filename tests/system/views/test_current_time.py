"""Rows enter and leave a view that compares them with the current time, as they do in Postgres, in both executions."""

import time
import unittest

import psycopg

from system.support.checks import eventually
from system.views.deployment import Deployment, postgres
from system.views.oracle import Source, compare, read

# The rows have times at multiples of this many seconds from the start, so that the results are stable in between.
STEP = 8
QUERIES = [
    "SELECT id FROM t WHERE ts > now()",
    "SELECT id FROM t WHERE current_timestamp >= ts",
    f"SELECT g, count(*) FROM t WHERE ts BETWEEN now() - interval '{STEP} seconds' AND now() GROUP BY g",
    "SELECT id FROM t WHERE ts IS NULL OR ts + interval '1 day' > now() + interval '1 day'",
    "SELECT g FROM t GROUP BY g HAVING max(ts) < now()",
    "SELECT x.id, y.id AS other FROM t x JOIN t y ON x.g = y.g AND greatest(x.ts, y.ts) <= now()",
    "SELECT id FROM t x WHERE NOT EXISTS (SELECT 1 FROM t y WHERE y.g = x.g AND y.ts > now())",
    "SELECT id FROM t WHERE CAST(ts AS DATE) = current_date",
    "SELECT id FROM t WHERE CAST(ts AS DATE) < current_date - 1",
]
# The bound of this one decreases.
BACKWARDS = "SELECT id FROM t WHERE -extract(epoch FROM ts) > -extract(epoch FROM now())"
MISPLACED = [
    "SELECT id, now() FROM t",
    "SELECT id FROM t WHERE now() - ts < interval '1 day'",
    "SELECT id FROM t WHERE ts <> now()",
    "SELECT id FROM t WHERE ts > now() OR ts < now() - interval '1 day'",
    "SELECT count(*) FILTER (WHERE ts > now()) FROM t",
]


class CurrentTime(unittest.TestCase):
    def check(self, dialect, queries):
        database = self.enterContext(postgres())
        deployment = self.enterContext(Deployment(dialect=dialect))
        sql = deployment.sql
        table = Source(deployment, database, "t", "id INT, g INT, ts TIMESTAMP", keys=1, partitions=2)
        views = {}
        for number, query in enumerate(queries):
            for execution in ("epochs", "partitioned"):
                sql.execute(f"CREATE MATERIALIZED VIEW {execution}{number} WITH (EXECUTION='{execution}') AS {query}")
                views[f"{execution}{number}"] = query

        def compare_all():
            deployment.producer.flush()
            for name, query in views.items():
                eventually(lambda n=name, q=query: compare(read(sql, f"SELECT * FROM {n}"), database.execute(q).fetchall()))

        table.change("INSERT INTO t VALUES (-1, 0, NULL), (-2, 9, '2001-01-01'), (-3, 8, '2999-01-01')")
        compare_all()
        started = time.monotonic()
        moment = f"date_trunc('second', now()) + (n % 4 - 1) * interval '{STEP} seconds'"
        table.change(f"INSERT INTO t SELECT n, n % 8, {moment} FROM generate_series(1, 24) n")
        compare_all()
        table.change("DELETE FROM t WHERE id % 5 = 0")
        table.change(f"UPDATE t SET ts = ts - interval '{STEP} seconds' WHERE id % 7 = 3")
        compare_all()
        sql.kill()
        sql.start()
        time.sleep(max(started + 2 * STEP + 1 - time.monotonic(), 0))
        compare_all()
        for query in MISPLACED:
            with self.subTest(query), self.assertRaisesRegex(psycopg.Error, "NOW in this position"):
                sql.execute(f"CREATE MATERIALIZED VIEW rejected AS {query}")

    def test_postgres_dialect(self):
        self.check("postgres", [*QUERIES, BACKWARDS])

    def test_ksqldb_dialect(self):
        self.check("ksqldb", [*QUERIES[:3], QUERIES[7]])

    def test_more_rows_than_one_step_leave_a_view_together(self):
        deployment = self.enterContext(Deployment(dialect=None))
        sql = deployment.sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMPTZ, note TEXT)")
        sql.execute("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, max(length(note)) AS longest FROM t WHERE ts > now()")
        sql.execute(f"INSERT INTO t SELECT n, now() + interval '{STEP} seconds', repeat('x', 2000) FROM generate_series(1, 2000) n")
        eventually(lambda: compare(read(sql, "SELECT n FROM v"), [(2000,)]))
        counts = set()
        deadline = time.monotonic() + 60
        while 0 not in counts and time.monotonic() < deadline:
            counts.add(read(sql, "SELECT n FROM v")[0][0])
        self.assertEqual(counts, {0, 2000})
