"""Resumes the views of a stored broker directory: their commands, their plans and their changelogs.

WRITE_FIXTURE=NAME writes stored/NAME.tar.gz with the current binary. An existing file records an earlier version and is never replaced.
"""

import unittest
from pathlib import Path

from system.support.checks import eventually, require
from system.views.deployment import Deployment, fixtures, postgres
from system.views.oracle import Source, differences

STORED = Path(__file__).with_name("stored")
QUERIES = {
    "totals": "SELECT s, COUNT(*) AS n, SUM(d) AS total, AVG(f) AS mean, MIN(a) AS least, COUNT(DISTINCT a) AS kinds FROM t GROUP BY s",
    "pairs": "SELECT x.a, y.s FROM t x FULL JOIN t y ON x.a = y.id AND x.d < y.d + 3",
    "lonely": "SELECT id FROM t WHERE a NOT IN (SELECT id FROM t WHERE s LIKE 's1%') AND d > (SELECT AVG(d) FROM t)",
    "best": "SELECT s, id FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY s ORDER BY d DESC, id) AS n FROM t) r WHERE n <= 2",
    "steps": "SELECT id, LAG(a) OVER (PARTITION BY s ORDER BY id) AS earlier, UNNEST(ARRAY[a, 1]) AS u FROM t UNION ALL SELECT 0, 0, 0",
}
# The views of a stream, which fixtures have since plan version 2.
STREAM_QUERIES = {
    "copies": "SELECT a, s FROM e WHERE a > 1",
    "firsts": "SELECT s, id FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY s ORDER BY d, id) AS n FROM e) r WHERE n <= 3",
    "visits": "SELECT s, COUNT(*) AS n, SUM(d) AS total, AVG(f) AS mean FROM SESSION(e PARTITION BY s, CAST(id AS BIGINT), INTERVAL '1' SECOND) GROUP BY s, window_start",
}
# All rows with one `s` are one session.
STREAM_RESULTS = {**STREAM_QUERIES, "visits": "SELECT s, COUNT(*), SUM(d), AVG(f) FROM e GROUP BY s"}
# Fixtures have this view since plan version 3, with a window that is still open.
FINAL_VIEW = """CREATE MATERIALIZED VIEW closed WITH (WATERMARK_DELAY='0 SECONDS', EMIT='FINAL', IDLE_TIMEOUT='1 HOUR') AS
    SELECT window_start, SUM(a) AS total, COUNT(DISTINCT a) AS kinds FROM TUMBLE(w, ts, INTERVAL '1' DAY) GROUP BY window_start"""
COLUMNS = "id INT, a INT, s VARCHAR, d DECIMAL(6,2), f DOUBLE"
INSERT = "INSERT INTO t SELECT n, NULLIF(n % 7, 3), 's' || n % 3, n * 37 % 100 / 8.0, n / 4.0 FROM generate_series({}, {}) n"


def table(deployment, database, **options):
    return Source(deployment, database, "t", COLUMNS, keys=1, partitions=2, **options)


def stream(deployment, database, **options):
    return Source(deployment, database, "e", COLUMNS, partitions=2, **options)


def timed(deployment, database, **options):
    return Source(deployment, database, "w", "a INT, ts TIMESTAMP", properties=", TIMESTAMP='ts'", **options)


class StoredFormat(unittest.TestCase):
    def write(self, path):
        # The stored groups have a static member, which a new server must wait out.
        with postgres() as database, Deployment(options=["-Xksql.streams.session.timeout.ms=6000"]) as deployment:
            source = table(deployment, database)
            source.change(INSERT.format(1, 40))
            # The views store the tombstones of these keys.
            source.change("DELETE FROM t WHERE id > 30")
            stream(deployment, database).change("INSERT INTO e SELECT * FROM t")
            timed(deployment, database).change("INSERT INTO w VALUES (1, '2020-01-01'), (2, '2020-01-01')")
            deployment.sql.execute(FINAL_VIEW)
            for name, query in (QUERIES | STREAM_QUERIES).items():
                deployment.sql.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            self.assertEqual(differences(deployment, database, QUERIES | STREAM_RESULTS), [])
            deployment.store(path)

    def test_stored_views_retract_their_stored_rows(self):
        for fixture in fixtures(STORED, self.write):
            with self.subTest(fixture.name), postgres() as database, Deployment(stored=fixture) as deployment:
                source, events = (declare(deployment, database, is_declared=True) for declare in (table, stream))
                queries = QUERIES if fixture.name == "views-1.tar.gz" else QUERIES | STREAM_RESULTS
                database.execute(INSERT.format(1, 30))
                database.execute("INSERT INTO e SELECT * FROM t")
                self.assertEqual(differences(deployment, database, queries), [])
                source.change("DELETE FROM t WHERE id % 4 = 0")
                source.change("UPDATE t SET a = a + 1, d = 12 - d, s = 's1' WHERE id % 5 = 1")
                source.change(INSERT.format(31, 36))
                if "copies" in queries:
                    events.change("INSERT INTO e SELECT * FROM t WHERE id % 2 = 1")
                if fixture.name not in ("views-1.tar.gz", "views-2.tar.gz"):
                    timed(deployment, database, is_declared=True).change("INSERT INTO w VALUES (2, '2020-01-01'), (9, '2020-01-02')")
                    queries = queries | {"closed": "SELECT TIMESTAMP '2020-01-01', 5, 2"}
                self.assertEqual(differences(deployment, database, queries), [])

    def test_a_view_without_tombstones_warns_of_a_key_in_several_partitions(self):
        warning = "a deleted row can return if its key is in several partitions"
        with Deployment(stored=STORED / "views-3.tar.gz") as deployment:
            self.assertNotIn(warning, deployment.sql.view_warnings())
            for partition in (0, 1):
                deployment.producer.produce("t", partition=partition, key="99", value="{}")
            deployment.producer.flush()
            eventually(lambda: require(warning in deployment.sql.view_warnings(), "the key is not reported"))
