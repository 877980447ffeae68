"""While a view lacks a row whose record does not fit its table, the views and the Postgres sink that read it keep its last complete state."""

import time
import unittest
from contextlib import suppress

import psycopg

from system.support.checks import eventually, require, require_equal
from system.support.periodic import Periodic
from system.views.deployment import Deployment, postgres
from system.views.dialect.comparison import CapturedDatabase
from system.views.oracle import read

SCHEMA = "CREATE TABLE accounts (id INT PRIMARY KEY, balance INT, fee NUMERIC(6, 2)); INSERT INTO accounts SELECT n, 100, 0 FROM generate_series(1, 9) n"
TRANSFER = "UPDATE accounts SET balance = balance - 30, fee = '{}' WHERE id = 1; UPDATE accounts SET balance = balance + 30 WHERE id = 2"
SUMS = "SELECT sum(balance) AS total, sum(balance * id) AS weighted FROM {}"


class UnreadableRows(unittest.TestCase):
    def setUp(self):
        self.database = self.enterContext(postgres())
        self.target = self.enterContext(postgres())
        self.addCleanup(lambda: eventually(lambda: read(self.database, "SELECT pg_drop_replication_slot(current_database())")))
        deployment = self.enterContext(Deployment(dialect=None, partitions=3))
        self.sql = deployment.sql
        self.database.execute(SCHEMA)
        self.connect = CapturedDatabase(deployment, self.database).connect
        self.sql.execute("CREATE MATERIALIZED VIEW copied WITH (KAFKA_TOPIC='copied', FORMAT='DEBEZIUM_JSON') AS SELECT * FROM accounts")
        self.sql.execute(f"CREATE MATERIALIZED VIEW sums AS {SUMS.format('copied')}")
        url = f"postgres://postgres@127.0.0.1:{self.target.info.port}/{self.target.info.dbname}"
        self.connect.call("PUT", "/connectors/copy/config", {"connector.class": "tidemill.PostgresSink", "url": url, "topics": "copied"})

    def await_readers(self):
        expected = read(self.database, SUMS.format("accounts"))
        eventually(lambda: require_equal(read(self.sql, "SELECT * FROM sums"), expected))
        eventually(lambda: require_equal(read(self.target, SUMS.format("copied")), expected))
        return expected

    def check_held_back(self, complete):
        def check_error():
            try:
                self.sql.execute("SELECT * FROM copied")
            except psycopg.Error as error:
                return require("outdated" in str(error), error)
            return require(False, "the view can be read")

        eventually(check_error)
        notices = []
        self.sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for _ in range(10):
            time.sleep(0.2)
            self.assertEqual(eventually(lambda: read(self.sql, "SELECT * FROM sums")), complete)
            self.assertEqual(read(self.target, SUMS.format("copied")), complete)
        self.assertIn("reads a view that has warnings or an error", str(notices))

    def test_a_read_of_the_view_fails_or_is_complete_while_the_error_begins_and_ends(self):
        self.await_readers()
        totals = set()
        reader = self.enterContext(self.sql.connect(autocommit=True))
        reader.execute("SET tidemill.read.timeout.ms = 200")

        def read_total():
            with suppress(psycopg.Error):
                totals.add(sum(balance for (balance,) in reader.execute("SELECT balance FROM copied WHERE id < 99")))

        with Periodic(read_total, 0.001):
            for fee in ["NaN", 1] * 12:
                self.database.execute(TRANSFER.format(fee))
                time.sleep(0.17)
            self.await_readers()
        self.assertEqual(totals, {900})

    def test_readers_wait_for_a_later_record_or_a_refresh(self):
        # A sink follows cuts once it has read the cut topic.
        for _ in range(3):
            self.database.execute(TRANSFER.format(1))
            complete = self.await_readers()
        self.database.execute(TRANSFER.format("NaN"))
        self.check_held_back(complete)
        self.sql.kill()
        self.sql.start()
        self.database.execute("UPDATE accounts SET balance = balance + 1 WHERE id = 3")
        self.check_held_back(complete)
        eventually(lambda: require("in the state ERROR" in str(self.connect.call("GET", "/connectors/copy/status")), "the sink has no warning"))
        self.database.execute(TRANSFER.format(2))
        complete = self.await_readers()
        self.database.execute(TRANSFER.format("NaN"))
        self.check_held_back(complete)
        self.database.execute("ALTER TABLE accounts ALTER fee TYPE float8")
        self.await_readers()
