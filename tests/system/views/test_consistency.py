"""Each read of a view, and of the tables of a Postgres sink, equals Postgres's result at one commit, and successive reads never go back in time.

Money moves between two captured tables, and each transaction records the results of all queries. A seed determines the history, 1 or 4
partitions, and the killed process. SEED is the first seed (0), and ROUNDS the number of rounds (4).
"""

import os
import random
import time
import unittest

import psycopg

from system.support.checks import eventually, require, require_equal
from system.support.files import discard_directory
from system.support.periodic import Periodic
from system.views.deployment import Deployment, postgres
from system.views.dialect.comparison import CapturedDatabase
from system.views.oracle import read

ACCOUNTS = 40
SCHEMA = f"""
    CREATE TABLE checking (id INT PRIMARY KEY, owner INT, balance BIGINT);
    CREATE TABLE savings (id INT PRIMARY KEY, balance BIGINT);
    INSERT INTO checking SELECT n, n % 7, 1000 FROM generate_series(1, {ACCOUNTS}) n;
    INSERT INTO savings SELECT n, 1000 FROM generate_series(1, {ACCOUNTS}) n"""
VIEWS = {
    "total": "SELECT sum(balance) AS total, sum(balance * id) AS weighted FROM (SELECT id, balance FROM checking UNION ALL SELECT * FROM savings) a",
    "wealth": "SELECT owner, sum(c.balance + s.balance) AS total FROM checking c JOIN savings s USING (id) GROUP BY owner",
    "richest": "SELECT max(total) AS most, sum(total) AS total FROM wealth",
    "saved": "SELECT (SELECT sum(total) FROM wealth) - sum(balance) AS saved FROM checking",
    "spent": "SELECT sum(balance) AS spent FROM checking",
}
READS = [*(f"SELECT * FROM {name}" for name in VIEWS), "SELECT * FROM wealth WHERE owner = 3", "SELECT * FROM saved, spent"]
# One sink copies the tables, and another the view `wealth`. Each query has its form for the target.
COPIES = {
    VIEWS["total"]: VIEWS["total"],
    "SELECT owner, total FROM wealth": "SELECT owner, total FROM wealth_copy",
}
VICTIMS = ["nothing", "server", "worker", "broker"]


def result(connection, query):
    return sorted(connection.execute(query).fetchall())


def create_views(deployment, database):
    database.execute(SCHEMA)
    pipeline = CapturedDatabase(deployment, database)
    for name, query in VIEWS.items():
        database.execute(f"CREATE VIEW {name} AS {query}")
        deployment.sql.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
    return pipeline


def create_sinks(pipeline, target):
    """Starts the sinks, and waits until they have loaded their tables."""
    pipeline.deployment.sql.execute("CREATE MATERIALIZED VIEW wealth_copy WITH (KAFKA_TOPIC='wealth_copy', FORMAT='DEBEZIUM_JSON') AS SELECT * FROM wealth")
    url = f"postgres://postgres@127.0.0.1:{target.info.port}/{target.info.dbname}"
    for name, topics in {"tables": "db.public.checking,db.public.savings", "view": "wealth_copy"}.items():
        pipeline.connect.call("PUT", f"/connectors/{name}/config", {"connector.class": "tidemill.PostgresSink", "url": url, "topics": topics})
    for query, copy in COPIES.items():
        eventually(lambda q=query, c=copy: require_equal(sorted(read(target, c)), result(pipeline.database, q)))


class History:
    """The results that Postgres has committed, and those that were read from Tidemill."""

    def __init__(self, seed, deployment, database):
        self.random = random.Random(seed)
        self.deployment = deployment
        self.database = database
        self.committed = {query: [result(database, query)] for query in [*READS, *COPIES]}
        self.seen = {query: [] for query in self.committed}

    def transfer(self):
        account = self.random.randint(1, ACCOUNTS)
        amount = self.random.randint(-99, 99)
        with self.database.transaction():
            self.database.execute("UPDATE checking SET balance = balance - %s WHERE id = %s", [amount, account])
            if self.random.random() < 0.2:
                self.database.execute("UPDATE checking SET owner = (owner + 1) %% 7 WHERE id %% 9 = %s", [account % 9])
            self.database.execute("UPDATE savings SET balance = balance + %s WHERE id = %s", [amount, account * 7 % ACCOUNTS + 1])
            for query, states in self.committed.items():
                states.append(result(self.database, query))

    def read_all(self):
        """Reads through each server in turn. A read may fail or warn, and then claims no state."""
        for server in self.deployment.servers:
            try:
                with server.connect(autocommit=True) as connection:
                    notices = []
                    connection.add_notice_handler(notices.append)
                    for query in READS:
                        notices.clear()
                        rows = result(connection, query)
                        if not notices:
                            self.seen[query].append(rows)
            except psycopg.Error:
                continue

    def read_copies(self, target):
        for query, copy in COPIES.items():
            self.seen[query].append(result(target, copy))

    def await_final_state(self, target):
        for query, states in self.committed.items():
            reader = target if query in COPIES else self.deployment.sql
            eventually(lambda r=reader, q=query, s=states: require_equal(sorted(read(r, COPIES.get(q, q))), s[-1]), 120)

    def violations(self):
        found = []
        for query, states in self.committed.items():
            position = 0
            for rows in self.seen[query]:
                if rows not in states[position:]:
                    found.append(f"{query}: {rows} {'goes back in time' if rows in states else 'never existed'}")
                    break
                position = states.index(rows, position)
            if len({str(rows) for rows in self.seen[query]}) < 3:
                found.append(f"{query}: the reads saw fewer than 3 states")
        return found


def run_round(seed, deployment, database, target):
    pipeline = create_views(deployment, database)
    create_sinks(pipeline, target)
    history = History(seed, deployment, database)
    victim = {"server": deployment.servers[seed // 8 % 2], "worker": pipeline.worker, "broker": deployment.broker}.get(VICTIMS[seed % 4])
    with Periodic(history.read_all, 0.01), Periodic(lambda: history.read_copies(target), 0.01):
        with Periodic(history.transfer, 0.01):
            time.sleep(2 + history.random.random())
            if victim:
                victim.kill()
                victim.start()
        history.await_final_state(target)
        with Periodic(history.transfer, 0.01):
            time.sleep(3)
        history.await_final_state(target)
    found = [f"seed {seed}: {violation}" for violation in history.violations()]
    print(f"seed {seed}: {sum(map(len, history.seen.values()))} reads, {len(found)} violations", *found, sep="\n", flush=True)
    return found


class Consistency(unittest.TestCase):
    def test_reads_equal_committed_states_in_order(self):
        first = int(os.environ.get("SEED", "0"))
        violations = []
        for seed in range(first, first + int(os.environ.get("ROUNDS", "4"))):
            partitions = 1 if (seed + seed // 4) % 4 == 3 else 4
            with postgres() as database, postgres() as target:
                with Deployment(servers=2, dialect=None, partitions=partitions) as deployment:
                    found = run_round(seed, deployment, database, target)
                eventually(lambda d=database: read(d, "SELECT pg_drop_replication_slot(current_database())"))
            if not found:
                discard_directory(deployment.directory)
            violations += found
        self.assertEqual(violations, [])


class Waiting(unittest.TestCase):
    def test_a_read_waits_for_a_wal_position(self):
        database = self.enterContext(postgres())
        deployment = self.enterContext(Deployment(servers=2, dialect=None, partitions=3))
        pipeline = create_views(deployment, database)
        history = History(0, deployment, database)
        # The last transaction has more changes than one poll of the source or the view.
        large = "INSERT INTO checking SELECT n, n % 7, n FROM generate_series(100, 3000) n; INSERT INTO savings SELECT id, 1 FROM checking WHERE id > 99"
        for number, write in enumerate([history.transfer] * 6 + [lambda: database.execute(large)]):
            write()
            server = deployment.servers[number % 2]
            server.execute("SET tidemill.read.timeout.ms = 25000")
            server.execute(f"SET tidemill.read.min.lsn = '{database.execute('SELECT pg_current_wal_lsn()::text').fetchone()[0]}'")
            for query in READS:
                self.assertEqual(result(server.connection, query), result(database, query), query)
        pipeline.worker.kill()
        history.transfer()
        deployment.sql.execute("SET tidemill.read.timeout.ms = 200")
        deployment.sql.execute(f"SET tidemill.read.min.lsn = '{database.execute('SELECT pg_current_wal_lsn()::text').fetchone()[0]}'")
        with self.assertRaisesRegex(psycopg.Error, "200 ms"):
            deployment.sql.execute("SELECT * FROM total")
        deployment.sql.execute("SET tidemill.read.min.lsn = 'soon'")
        with self.assertRaisesRegex(psycopg.Error, "tidemill.read.min.lsn"):
            deployment.sql.execute("SELECT * FROM total")

    def test_a_session_reads_its_own_writes_and_no_partial_backfill(self):
        deployment = self.enterContext(Deployment(servers=2, dialect=None))
        sql = deployment.sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=3)")
        for number in range(20_000):
            deployment.producer.produce("t", key=str(number), value='{"n": 1}')
        deployment.producer.flush()
        sql.execute("CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS total FROM t")
        sql.execute("CREATE MATERIALIZED VIEW doubled AS SELECT 2 * total AS doubled FROM total")
        self.assertEqual(eventually(lambda: read(sql, "SELECT * FROM doubled")), [(40_000,)])
        for number, server in enumerate(deployment.servers * 3, 1):
            server.execute("SET tidemill.read.your.writes = true")
            server.execute(f"INSERT INTO t VALUES ({-number}, 1)")
            self.assertEqual(read(server, "SELECT * FROM doubled"), [(40_000 + 2 * number,)])
            self.assertEqual(read(server, "SELECT * FROM total"), [(20_000 + number,)])
        sql.execute("CREATE MATERIALIZED VIEW spread WITH (EXECUTION='PARTITIONED') AS SELECT n, count(*) FROM t GROUP BY n")
        with self.assertRaisesRegex(psycopg.Error, "partitioned execution"):
            sql.execute("SELECT * FROM spread")
        shown = sql.connection.cursor(row_factory=psycopg.rows.dict_row).execute("SHOW MATERIALIZED VIEWS").fetchall()
        require(sorted(view["execution"] for view in shown) == ["EPOCHS", "EPOCHS", "PARTITIONED"], shown)
