"""Views and a Postgres sink show whole transactions that exceed the state memory, also if the SQL server is killed during one."""

import time
import unittest

import psycopg

from system.support.checks import eventually, require_equal
from system.support.periodic import Periodic
from system.views.deployment import Deployment, postgres
from system.views.dialect.comparison import CapturedDatabase
from system.views.oracle import read

MEMORY = "-Xksql.streams.tidemill.state.memory.bytes=8000000"
ROWS = 50_000
SCHEMA = """
    CREATE TABLE kinds (id INT PRIMARY KEY, weight INT);
    CREATE TABLE notes (id INT PRIMARY KEY, kind INT, n INT, body TEXT);
    ALTER TABLE notes ALTER body SET STORAGE EXTERNAL;
    INSERT INTO kinds SELECT n, 1 FROM generate_series(0, 9) n;
    INSERT INTO notes VALUES (0, 0, 0, 'first')"""
WEIGHED = "SELECT notes.id, n * weight AS n, body FROM notes JOIN kinds ON kind = kinds.id"
SUMMARY = "SELECT count(*) AS rows, sum(n) AS n, sum(length(body)) AS characters FROM {}"
# The source repairs the topic after the TRUNCATE, so the last transaction arrives as deletes and rows.
TRANSACTIONS = [
    f"INSERT INTO notes SELECT n, n % 10, n, repeat(md5(n::text), 10) FROM generate_series(1, {ROWS}) n",
    "UPDATE kinds SET weight = id; UPDATE notes SET n = n + 1 WHERE id % 2 = 0",
    "TRUNCATE notes; INSERT INTO notes SELECT n, 1, n, repeat(md5(n::text), 300) FROM generate_series(1, 100) n; UPDATE notes SET n = -n",
]


class LargeTransactions(unittest.TestCase):
    def check(self, partitions, is_killed):
        database = self.enterContext(postgres())
        target = self.enterContext(postgres())
        self.addCleanup(lambda: eventually(lambda: read(database, "SELECT pg_drop_replication_slot(current_database())")))
        deployment = self.enterContext(Deployment(options=[MEMORY], dialect=None, partitions=partitions))
        sql = deployment.sql
        database.execute(SCHEMA)
        pipeline = CapturedDatabase(deployment, database)
        sql.execute(f"CREATE MATERIALIZED VIEW weighed WITH (KAFKA_TOPIC='weighed', FORMAT='DEBEZIUM_JSON') AS {WEIGHED}")
        sql.execute(f"CREATE MATERIALIZED VIEW summary AS {SUMMARY.format('weighed')}")
        url = f"postgres://postgres@127.0.0.1:{target.info.port}/{target.info.dbname}"
        pipeline.connect.call("PUT", "/connectors/copy/config", {"connector.class": "tidemill.PostgresSink", "url": url, "topics": "weighed"})
        states = []
        seen = {"view": [], "sink": []}

        def commit(statements):
            with database.transaction():
                database.execute(statements)
            states.append(read(database, SUMMARY.format(f"({WEIGHED}) w")))

        def await_readers():
            eventually(lambda: require_equal(read(sql, "SELECT * FROM summary"), states[-1]), 600)
            eventually(lambda: require_equal(read(target, SUMMARY.format("weighed")), states[-1]), 600)

        def read_both():
            seen["sink"].append(read(target, SUMMARY.format("weighed")))
            try:
                with sql.connect(autocommit=True) as connection:
                    seen["view"].append(connection.execute("SELECT * FROM summary").fetchall())
            except psycopg.Error:
                # The server is down, or the view is between two parts of an epoch after its restart.
                pass

        # A sink follows cuts once it has read the cut topic.
        for _ in range(3):
            commit("UPDATE notes SET n = n + 1")
            await_readers()
        with Periodic(read_both, 0.5):
            for statements in TRANSACTIONS:
                commit(statements)
                if is_killed:
                    time.sleep(2)
                    sql.kill()
                    sql.start()
                await_readers()
        for reader, results in seen.items():
            self.assertEqual([rows for rows in results if rows not in states], [], reader)
            positions = [states.index(rows) for rows in results]
            self.assertEqual(positions, sorted(positions), reader)
            self.assertGreaterEqual(len(set(positions)), len(TRANSACTIONS), reader)

    def test_one_partition(self):
        self.check(partitions=1, is_killed=False)

    def test_three_partitions_and_kills(self):
        self.check(partitions=3, is_killed=True)
