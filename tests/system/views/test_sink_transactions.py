"""A Postgres sink that follows its source's transactions loses no row when one of them fails, and warns while it waits for one."""

import unittest

from system.support.checks import eventually, require, require_equal
from system.views.deployment import Deployment, postgres
from system.views.dialect.comparison import CapturedDatabase
from system.views.oracle import read

ROWS = "SELECT id, mood::text FROM t ORDER BY id"
FAILING_TRIGGER = """
    CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'rejected at the commit'; END $$;
    CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.id = 3) EXECUTE FUNCTION reject();
    ALTER TABLE t ENABLE ALWAYS TRIGGER late"""


class SinkTransactions(unittest.TestCase):
    def setUp(self):
        self.database = self.enterContext(postgres())
        self.target = self.enterContext(postgres())
        for connection in (self.database, self.target):
            connection.execute("CREATE TYPE mood AS ENUM ('fine'); CREATE TABLE t (id INT PRIMARY KEY, mood mood)")
        self.database.execute("INSERT INTO t VALUES (1, 'fine')")
        self.addCleanup(lambda: eventually(lambda: read(self.database, "SELECT pg_drop_replication_slot(current_database())")))
        self.pipeline = CapturedDatabase(self.enterContext(Deployment(dialect=None)), self.database)
        url = f"postgres://postgres@127.0.0.1:{self.target.info.port}/{self.target.info.dbname}"
        config = {"connector.class": "tidemill.PostgresSink", "url": url, "topics": "db.public.t", "tidemill.exactly.once": "false"}
        self.pipeline.connect.call("PUT", "/connectors/copy/config", config)
        self.await_copy()
        # The task has reached a cut once it has read the cut topic.
        for _ in range(3):
            self.database.execute("UPDATE t SET id = -id")
            self.await_copy()

    def await_copy(self):
        eventually(lambda: require_equal(read(self.target, ROWS), read(self.database, ROWS)))

    def await_status(self, text):
        def check():
            status = self.pipeline.connect.call("GET", "/connectors/copy/status").text
            require(text in status, status)

        eventually(check)

    def test_a_failed_commit_is_repeated_whole(self):
        before = read(self.target, ROWS)
        self.target.execute(FAILING_TRIGGER)
        self.database.execute("INSERT INTO t VALUES (2, 'fine'), (3, 'fine')")
        self.await_status("rejected at the commit")
        self.assertEqual(read(self.target, ROWS), before)
        self.target.execute("DROP TRIGGER late ON t")
        self.pipeline.connect.call("POST", "/connectors/copy/restart?includeTasks=true")
        self.await_copy()

    def test_a_transaction_can_have_a_new_enum_label(self):
        self.database.execute("ALTER TYPE mood ADD VALUE 'new'")
        self.database.execute("INSERT INTO t VALUES (2, 'fine'), (3, 'new')")
        self.await_copy()

    def test_a_record_after_the_last_cut_waits_with_a_warning(self):
        before = read(self.target, ROWS)
        self.pipeline.connect.call("PUT", "/connectors/db/stop")
        eventually(lambda: require_equal(read(self.database, "SELECT FROM pg_replication_slots WHERE active AND database = current_database()"), []))
        producer = self.pipeline.deployment.producer
        key = '{"schema": {"type": "struct", "fields": [{"type": "int32", "field": "id"}]}, "payload": {"id": -1}}'
        producer.produce("db.public.t", key=key, value=None)
        producer.flush()
        self.await_status("waits for a cut in __tidemill-cuts.db")
        self.assertEqual(read(self.target, ROWS), before)
