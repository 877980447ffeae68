"""Each read of a view, and of the tables of a Postgres sink, equals Postgres's result at one commit, and successive reads never go back in time.

Money moves between two captured tables, and each transaction records the results of all queries. A seed determines the history, 1 or 4
partitions, and the killed process. SEED is the first seed (0), and ROUNDS the number of rounds (4).
"""

import os
import random
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from system.support.checks import CheckFailed, eventually, require, require_equal, require_none
from system.support.files import TIDEMILL, discard_directory
from system.support.periodic import Periodic
from system.support.rest import RestClient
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
READS = [
    *(f"SELECT * FROM {name}" for name in VIEWS),
    "SELECT * FROM wealth WHERE owner = 3",
    "SELECT * FROM saved, spent",
    "SELECT a.weighted, b.weighted AS again FROM total a, total b",
]
# One sink copies the tables, and another the view `wealth`. Each query has its form for the target.
COPIES = {
    VIEWS["total"]: VIEWS["total"],
    "SELECT owner, total FROM wealth": "SELECT owner, total FROM wealth_copy",
}
# Records the total amount of money in the target at each commit of a sink.
COMMIT_LOG = """
    CREATE TABLE commits (copy TEXT, total NUMERIC);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO commits SELECT TG_TABLE_NAME, CASE TG_TABLE_NAME
            WHEN 'checking' THEN (SELECT sum(balance) FROM checking) + (SELECT sum(balance) FROM savings)
            ELSE (SELECT sum(total) FROM wealth_copy) END;
        RETURN NULL;
    END $$;
    CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE ON checking INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
    CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE ON wealth_copy INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
    ALTER TABLE checking ENABLE ALWAYS TRIGGER note;
    ALTER TABLE wealth_copy ENABLE ALWAYS TRIGGER note"""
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


def create_sinks(pipeline, target, connect):
    """Starts the sinks on a worker, and waits until they have loaded their tables."""
    pipeline.deployment.sql.execute("CREATE MATERIALIZED VIEW wealth_copy WITH (KAFKA_TOPIC='wealth_copy', FORMAT='DEBEZIUM_JSON') AS SELECT * FROM wealth")
    url = f"postgres://postgres@127.0.0.1:{target.info.port}/{target.info.dbname}"
    for name, topics in {"tables": "db.public.checking,db.public.savings", "view": "wealth_copy"}.items():
        connect.call("PUT", f"/connectors/{name}/config", {"connector.class": "tidemill.PostgresSink", "url": url, "topics": topics})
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
        # When each state was committed, and the start of each read of a view with its query and its rows.
        self.commit_times = [time.monotonic()]
        self.timed_reads = []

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
        self.commit_times.append(time.monotonic())

    def read_without_notice(self, connection, query):
        """Records the result of a read, unless it warns: it then claims no state."""
        notices = []
        connection.add_notice_handler(notices.append)
        began = time.monotonic()
        try:
            rows = result(connection, query)
        finally:
            connection.remove_notice_handler(notices.append)
        if not notices:
            self.seen[query].append(rows)
            self.timed_reads.append((began, query, rows))

    def read_all(self):
        """Reads through each server in turn. A read may fail."""
        for server in self.deployment.servers:
            try:
                with server.connect(autocommit=True) as connection:
                    for query in READS:
                        self.read_without_notice(connection, query)
            except psycopg.Error:
                continue

    def read_copies(self, target):
        for query, copy in COPIES.items():
            self.seen[query].append(result(target, copy))

    @contextmanager
    def reading(self, target):
        with Periodic(self.read_all, 0.01), Periodic(lambda: self.read_copies(target), 0.01):
            yield

    def transfer_for(self, seconds):
        """Transfers money for at least this time, and until the readers have seen three states of each query."""
        with Periodic(self.transfer, 0.01):
            time.sleep(seconds)
            eventually(lambda: require_none([query for query, seen in self.seen.items() if len(set(map(str, seen))) < 3], "queries with few states"))

    def await_final_state(self, target):
        for query, states in self.committed.items():
            reader = target if query in COPIES else self.deployment.sql
            eventually(lambda r=reader, q=query, s=states: require_equal(sorted(read(r, COPIES.get(q, q))), s[-1]), 120)

    def greatest_ages(self):
        """Returns for each query the longest time for which a result had been outdated when its read began, in milliseconds."""
        ends = [*self.commit_times[1:], float("inf")]
        outdated_at = {query: {str(rows): end for rows, end in zip(states, ends, strict=True)} for query, states in self.committed.items()}
        ages = dict.fromkeys(READS, 0)
        for began, query, rows in self.timed_reads:
            ages[query] = round(max(ages[query], 1000 * (began - outdated_at[query].get(str(rows), began))))
        return ages

    def violations(self):
        found = []
        for query, states in self.committed.items():
            position = 0
            for rows in self.seen[query]:
                if rows not in states[position:]:
                    found.append(f"{query}: {rows} {'goes back in time' if rows in states else 'never existed'}")
                    break
                position = states.index(rows, position)
        return found


def run_round(seed, deployment, database, target):
    pipeline = create_views(deployment, database)
    create_sinks(pipeline, target, pipeline.connect)
    history = History(seed, deployment, database)
    victim = {"server": deployment.servers[seed // 8 % 2], "worker": pipeline.worker, "broker": deployment.broker}.get(VICTIMS[seed % 4])
    with history.reading(target):
        with Periodic(history.transfer, 0.01):
            time.sleep(2 + history.random.random())
            if victim:
                victim.kill()
                victim.start()
        history.await_final_state(target)
        history.transfer_for(3)
        history.await_final_state(target)
    found = [f"seed {seed}: {violation}" for violation in history.violations()]
    print(f"seed {seed}: {sum(map(len, history.seen.values()))} reads, {len(found)} violations", *found, sep="\n", flush=True)
    if not victim:
        print("greatest age of each read, in ms:", *history.greatest_ages().values())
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


class Lifetime(unittest.TestCase):
    """Reads through the events that make a view or a sink leave its ordinary sequence of cuts."""

    def setUp(self):
        database = self.enterContext(postgres())
        self.target = self.enterContext(postgres())
        self.addCleanup(lambda: eventually(lambda: read(database, "SELECT pg_drop_replication_slot(current_database())")))
        self.deployment = self.enterContext(Deployment(dialect=None, partitions=2))
        self.sql = self.deployment.sql
        self.pipeline = create_views(self.deployment, database)
        bootstrap = self.deployment.broker.addresses["kafka"]
        own_cluster = ["-Xgroup.id=sinks", *(f"-X{kind}.storage.topic=sinks-{kind}" for kind in ("config", "offset", "status"))]
        self.sink_worker = self.deployment.start("sinks", [TIDEMILL, "connect", "--bootstrap-server", bootstrap, "--listen", "127.0.0.1:0", *own_cluster])
        create_sinks(self.pipeline, self.target, RestClient(self.sink_worker.addresses["connect"]))
        self.history = History(0, self.deployment, database)
        self.client_settings = {"bootstrap.servers": bootstrap, "log_level": 0}
        self.admin = AdminClient(self.client_settings)

    def configure(self, kind, name, settings):
        entries = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()]
        for outcome in self.admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=entries)]).values():
            outcome.result()

    def await_compaction(self, topic):
        def check():
            consumer = Consumer({**self.client_settings, "group.id": "unused"})
            consumer.assign([TopicPartition(topic, 0, 0)])
            end = consumer.get_watermark_offsets(TopicPartition(topic, 0))[1]
            count = len(consumer.consume(end, 1))
            consumer.close()
            require(0 < count < end / 2, f"{count} of {end} records are left")

        eventually(check)

    def test_a_refreshed_view_does_not_go_back_in_time(self):
        # The new query is behind the old one at about every second cutover.
        query = "SELECT * FROM total"
        reader = self.enterContext(self.sql.connect(autocommit=True))
        with Periodic(lambda: self.history.seen[query].append(result(reader, query)), 0.001), Periodic(self.history.transfer, 0.01):
            for _ in range(3):
                self.sql.execute("REFRESH MATERIALIZED VIEW total")
                eventually(lambda: require("REPLACING" not in str(read(self.sql, "SHOW MATERIALIZED VIEWS")), "the view is being replaced"))
        self.history.await_final_state(self.target)
        self.assertEqual(self.history.violations(), [])

    def test_views_stay_aligned_while_one_of_them_restarts(self):
        query = "SELECT * FROM saved, spent"
        seen = self.history.seen[query]
        failures = set()

        def read_or_fail():
            try:
                with self.sql.connect(autocommit=True) as connection:
                    self.history.read_without_notice(connection, query)
            except psycopg.Error as error:
                failures.add(error.sqlstate)

        with Periodic(self.history.transfer, 0.03):
            for statement in ["CREATE INDEX amounts ON spent (spent)", "DROP INDEX amounts"] * 2:
                # Only a read that begins during the restart finds no running query.
                with ThreadPoolExecutor(8) as threads:
                    calls = [threads.submit(self.sql.execute, statement)]
                    for _ in range(6):
                        time.sleep(0.05)
                        calls.append(threads.submit(read_or_fail))
                for call in calls:
                    call.result()
        self.assertNotEqual(seen, [])
        self.assertEqual([rows for rows in seen if rows not in self.history.committed[query]], [])
        self.assertLessEqual(failures, {"40001", "57014"})

    def test_a_replacement_waits_for_an_input_that_is_behind(self):
        self.sql.execute("CREATE MATERIALIZED VIEW accounts AS SELECT id, balance FROM checking")
        eventually(lambda: read(self.sql, "SELECT * FROM accounts"))
        shown = self.sql.connection.cursor(row_factory=psycopg.rows.dict_row).execute("SHOW MATERIALIZED VIEWS").fetchall()
        (query,) = [view["query_id"] for view in shown if view["name"].lower() == "accounts"]
        self.sql.execute(f'PAUSE "{query}"')
        with self.history.reading(self.target):
            self.history.transfer_for(1)
            self.history.await_final_state(self.target)
            self.sql.execute("CREATE OR REPLACE MATERIALIZED VIEW spent AS SELECT sum(balance) AS spent FROM accounts")
            self.sql.execute("SET tidemill.read.timeout.ms = 500")

            def check():
                try:
                    self.sql.execute("SELECT * FROM spent")
                except psycopg.Error as error:
                    return require("cutting over" in str(error), error)
                raise CheckFailed("the old query still serves")

            eventually(check)
            self.sql.execute(f'RESUME "{query}"')
            self.history.await_final_state(self.target)
        self.assertEqual(self.history.violations(), [])

    def test_readers_skip_the_cuts_that_compaction_has_overtaken(self):
        self.configure("broker", str(self.admin.list_topics().controller_id), {"log.cleaner.backoff.ms": "100"})
        self.target.execute(COMMIT_LOG)
        # A sink follows cuts once it has read the cut topic.
        for _ in range(3):
            self.history.transfer()
            self.history.await_final_state(self.target)
        self.sink_worker.pause()
        self.sql.pause()
        compaction = {"min.compaction.lag.ms": "0", "segment.ms": "200", "min.cleanable.dirty.ratio": "0"}
        self.configure("topic", "db.public.checking", compaction)
        with Periodic(self.history.transfer, 0.01):
            time.sleep(4)
        self.await_compaction("db.public.checking")
        self.sink_worker.resume()
        self.sql.resume()
        self.history.await_final_state(self.target)
        totals = result(self.target, "SELECT DISTINCT copy, total FROM commits")
        self.assertEqual(totals, [("checking", 2_000 * ACCOUNTS), ("wealth_copy", 2_000 * ACCOUNTS)])

    def test_reads_warn_once_captured_tables_have_no_cuts(self):
        self.pipeline.connect.call("DELETE", "/connectors/db")
        notices = []
        self.sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))

        def check():
            # The task can write its last cut after the request.
            self.admin.delete_topics(["__tidemill-cuts.db"])["__tidemill-cuts.db"].exception()
            notices.clear()
            read(self.sql, "SELECT * FROM spent")
            require("topic db.public.checking has no cuts" in str(notices), notices)

        eventually(check)
        eventually(lambda: require(read(self.sql, "SELECT * FROM richest") and "has warnings" in str(notices), notices))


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
        for server in deployment.servers:
            server.execute("SET tidemill.read.timeout.ms = 200")
            server.execute("SET tidemill.read.min.lsn = 'A0/B'")
            with self.assertRaisesRegex(psycopg.Error, "200 ms .it is at 0/[0-9A-F]+, and tidemill.read.min.lsn is A0/B"):
                server.execute("SELECT * FROM total")
        with self.assertRaisesRegex(psycopg.Error, "tidemill.read.min.lsn"):
            deployment.sql.execute("SET tidemill.read.min.lsn = 'soon'")

    def test_a_read_that_has_waited_gets_the_warnings_of_its_rows(self):
        sql = self.enterContext(Deployment(dialect=None)).sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        sql.execute("CREATE MATERIALIZED VIEW shares AS SELECT id, 10 / n AS share FROM t")
        sql.execute("SET tidemill.read.your.writes = true")
        notices = []
        sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for number in range(5):
            for statement, share in [(f"INSERT INTO t VALUES ({number}, 0)", None), (f"UPDATE t SET n = 2 WHERE id = {number}", 5)]:
                sql.execute(statement)
                notices.clear()
                self.assertEqual(read(sql, f"SELECT share FROM shares WHERE id = {number}"), [(share,)])
                self.assertEqual("division by zero" in str(notices), share is None, notices)

    def test_a_repeated_view_on_another_server_warns_unless_one_source_determines_it(self):
        database = self.enterContext(postgres())
        deployment = self.enterContext(Deployment(servers=2, dialect=None))
        create_views(deployment, database)
        deployment.sql.execute("CREATE TABLE t (id INT PRIMARY KEY, moment TIMESTAMPTZ)")
        deployment.sql.execute("CREATE MATERIALIZED VIEW owned AS SELECT count(*) AS n FROM t")
        deployment.sql.execute("CREATE MATERIALIZED VIEW mixed AS SELECT spent + n AS n FROM spent, owned")
        deployment.sql.execute("CREATE MATERIALIZED VIEW timed AS SELECT count(*) AS n FROM checking WHERE to_timestamp(id) < now()")

        def warns(server, query):
            notices = []
            with server.connect(autocommit=True) as connection:
                connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
                result(connection, query)
            return "different epochs" in str(notices)

        for views, count in {"owned a, owned b": 1, "mixed a, mixed b": 1, "timed a, timed b": 1, "richest a, richest b": 0, "owned, t": 0}.items():
            eventually(lambda v=views, c=count: require_equal(sum(warns(server, f"SELECT count(*) FROM {v}") for server in deployment.servers), c))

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
