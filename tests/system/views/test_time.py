"""Windows, watermarks, final results and the TTL, on several partitions."""

import datetime
import random
import time
import unittest

from system.support.checks import eventually, require
from system.views.deployment import Deployment, postgres
from system.views.oracle import Source, await_idle, compare, differences, read

START = datetime.datetime.fromisoformat("2020-01-01T00:00:00")
FINAL = "WATERMARK_DELAY='5 SECONDS', EMIT='FINAL'"


def at(seconds):
    return START + datetime.timedelta(seconds=seconds)


class Time(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.deployment = cls.enterClassContext(Deployment())
        cls.sql = cls.deployment.sql

    def stream(self, name):
        self.sql.execute(f"CREATE STREAM {name} (k VARCHAR, ts TIMESTAMP) WITH (KAFKA_TOPIC='{name}', FORMAT='JSON', PARTITIONS=2, TIMESTAMP='ts')")

    def produce(self, topic, partition, *events, start=1_577_836_800):
        for key, seconds in events:
            self.deployment.producer.produce(topic, partition=partition, value=f'{{"k": "{key}", "ts": {int((start + seconds) * 1000)}}}')
        self.deployment.producer.flush()

    def expect(self, view, rows):
        await_idle(self.sql, 120)
        eventually(lambda: compare(read(self.sql, f"SELECT * FROM {view}"), rows))

    def test_a_window_is_final_once_all_partitions_have_passed_it(self):
        self.stream("clicks")
        windows = "SELECT k, window_start, COUNT(*) AS n FROM TUMBLE(clicks, ts, INTERVAL '10' SECOND) GROUP BY k, window_start"
        self.sql.execute(
            f"CREATE MATERIALIZED VIEW busiest WITH ({FINAL}, IDLE_TIMEOUT='1 HOUR') AS SELECT window_start, MAX(n) AS n FROM ({windows}) GROUP BY window_start"
        )
        self.produce("clicks", 0, ("a", 1), ("b", 2), ("a", 12), ("a", 40))
        self.produce("clicks", 1, ("a", 3), ("b", 14), ("a", 9))
        self.expect("busiest", [])
        self.produce("clicks", 1, ("b", 16))
        self.expect("busiest", [(at(0), 3)])
        self.produce("clicks", 1, ("a", 4), ("b", 26))
        self.expect("busiest", [(at(0), 3), (at(10), 2)])
        eventually(lambda: require("behind the watermark" in self.sql.view_warnings(), "the late record is not reported"))

    def test_records_from_the_future_do_not_make_others_late(self):
        day = 86_400
        self.stream("skewed")
        self.sql.execute("CREATE MATERIALIZED VIEW seen WITH (WATERMARK_DELAY='1 MINUTE', IDLE_TIMEOUT='1 HOUR') AS SELECT k, COUNT(*) AS n FROM skewed GROUP BY k")
        self.addCleanup(lambda: self.sql.execute("DROP MATERIALIZED VIEW seen"))
        self.produce("skewed", 0, ("ahead", day), *[("now", 0)] * 10, start=time.time())
        self.produce("skewed", 1, ("old", 0), ("ahead", 100 * 365 * day), ("old", 1))
        eventually(lambda: compare(read(self.sql, "SELECT * FROM seen"), [("ahead", 2), ("now", 10), ("old", 2)]), 60)
        self.sql.kill()
        self.sql.start()
        self.produce("skewed", 0, ("ahead", day), ("ahead", day + 1), ("now", 0), start=time.time() + 30)
        eventually(lambda: compare(read(self.sql, "SELECT * FROM seen"), [("ahead", 4), ("now", 11), ("old", 2)]), 60)
        self.assertIn("event times from the future", self.sql.view_warnings())

    def test_a_partition_that_starts_in_the_future_follows_its_clock_and_warns(self):
        self.stream("generated")
        self.sql.execute("CREATE MATERIALIZED VIEW ahead WITH (WATERMARK_DELAY='5 SECONDS') AS SELECT k, COUNT(*) AS n FROM generated GROUP BY k")
        self.addCleanup(lambda: self.sql.execute("DROP MATERIALIZED VIEW ahead"))
        self.produce("generated", 0, ("ahead", 86_400), ("late", 86_000), ("now", 0), start=time.time())
        eventually(lambda: require("the first records of a partition had" in self.sql.view_warnings(), "no warning"), 60)
        eventually(lambda: compare(read(self.sql, "SELECT * FROM ahead"), [("ahead", 1)]), 60)

    def test_a_record_from_the_future_closes_the_windows_of_the_past(self):
        self.stream("flushed")
        windows = "SELECT window_start, COUNT(*) AS n FROM TUMBLE(flushed, ts, INTERVAL '10' SECOND) GROUP BY window_start"
        self.sql.execute(f"CREATE MATERIALIZED VIEW closed WITH ({FINAL}, IDLE_TIMEOUT='1 HOUR') AS {windows}")
        self.addCleanup(lambda: self.sql.execute("DROP MATERIALIZED VIEW closed"))
        for partition in (0, 1):
            self.produce("flushed", partition, ("a", 1), ("a", 3_000_000_000))
        eventually(lambda: compare(read(self.sql, "SELECT * FROM closed"), [(at(0), 2)]), 60)

    def test_final_groups_feed_joins_and_aggregates_as_in_postgres(self):
        calls = "COUNT(*) AS n, COUNT(DISTINCT i) AS kinds, SUM(i) AS total, MAX(i) AS most"
        counts = f"SELECT k, window_start, window_end, {calls} FROM {{}} h GROUP BY k, window_start, window_end"
        peaks = "SELECT window_end, MAX(n) AS n FROM counts GROUP BY window_end"
        selects = {
            "hops": counts,
            "leaders": f"WITH counts AS ({counts}) SELECT c.* FROM counts c JOIN ({peaks}) p ON c.window_end = p.window_end AND c.n >= p.n",
            "ranks": f"SELECT window_end, MIN(k) AS k FROM (SELECT *, RANK() OVER (PARTITION BY window_end ORDER BY n) AS r FROM ({counts}) c) r "
            "WHERE r = 1 GROUP BY window_end",
        }
        hops = """(SELECT *, window_start + INTERVAL '4' SECOND AS window_end FROM (SELECT *,
            date_bin('2 s', ts, TIMESTAMP '2020-01-01') - generate_series(0, 1) * INTERVAL '2' SECOND AS window_start FROM hits WHERE k >= 0) s)"""
        rng = random.Random(2)
        with postgres() as database:
            hits = Source(self.deployment, database, "hits", "k INT, ts TIMESTAMP, i INT", partitions=2, properties=", TIMESTAMP='ts'")
            for name, select in selects.items():
                windows = "(SELECT * FROM HOP(hits, ts, INTERVAL '2' SECOND, INTERVAL '4' SECOND) WHERE k >= 0)"
                create = f"CREATE MATERIALIZED VIEW {name} WITH (WATERMARK_DELAY='60 SECONDS', EMIT='FINAL', IDLE_TIMEOUT='1 HOUR') AS {select.format(windows)}"
                self.assertIn("the groups ahead of the watermark", self.plan(create))
                self.sql.execute(create)
            for second in (0, 50, 100):
                for _ in range(100):
                    hits.change("INSERT INTO hits VALUES (%s, %s, %s)", [rng.randrange(5), at(second + rng.randrange(50)), rng.choice([None, 1, 2, 3])])
                # Rows that the views ignore move the watermark of both partitions to the start of this round.
                self.produce("hits", 0, (-1, second + 60))
                self.produce("hits", 1, (-1, second + 60))
                closed = {name: f"SELECT * FROM ({select.format(hops)}) v WHERE window_end <= '{at(second)}'" for name, select in selects.items()}
                self.assertEqual(differences(self.deployment, database, closed), [])

    def test_final_sessions_appear_when_the_input_stops(self):
        self.stream("visits")
        self.produce("visits", 0, ("a", 1), ("a", 4), ("b", 5), ("a", 30))
        self.produce("visits", 1, ("a", 12))
        sessions = "TABLE(SESSION(TABLE visits PARTITION BY k, DESCRIPTOR(ts), INTERVAL '10' SECOND))"
        self.sql.execute(
            f"CREATE MATERIALIZED VIEW stays WITH ({FINAL}, IDLE_TIMEOUT='2 SECONDS') AS "
            f"SELECT k, window_start, window_end, COUNT(*) AS n FROM {sessions} GROUP BY k, window_start, window_end"
        )
        # Its watermark follows the wall clock, so its lag is not steadily 0.
        self.addCleanup(self.sql.execute, "DROP MATERIALIZED VIEW stays")
        expected = [("a", at(1), at(22), 3), ("b", at(5), at(15), 1), ("a", at(30), at(40), 1)]
        eventually(lambda: compare(read(self.sql, "SELECT * FROM stays"), expected))

    def test_sessions_merge_when_a_late_row_bridges_them(self):
        calls = "COUNT(*) AS n, COUNT(i) FILTER (WHERE i > 3) AS many, SUM(i) AS total, SUM(d) AS exact, AVG(f) AS mean, MIN(i) AS least, MAX(f) AS most"
        select = f"SELECT k, window_start, window_end, {calls} FROM {{}} s GROUP BY k, window_start, window_end"
        in_postgres = select.format("""(SELECT *, MIN(ts) OVER w AS window_start, MAX(ts) OVER w + INTERVAL '3' SECOND AS window_end
            FROM (SELECT *, COUNT(*) FILTER (WHERE opens) OVER (PARTITION BY k ORDER BY ts) AS number
                FROM (SELECT *, ts - LAG(ts) OVER (PARTITION BY k ORDER BY ts) > INTERVAL '3' SECOND AS opens FROM moves) gaps) numbered
            WINDOW w AS (PARTITION BY k, number))""")
        rng = random.Random(1)
        with postgres() as database:
            moves = Source(self.deployment, database, "moves", "k INT, ts TIMESTAMP, i INT, d DECIMAL(4,2), f DOUBLE", partitions=2)
            create = "CREATE MATERIALIZED VIEW trips AS " + select.format("SESSION(moves PARTITION BY k, ts, INTERVAL '3' SECOND)")
            self.assertIn("one row per session", self.plan(create))
            self.sql.execute(create)
            for _ in range(4):
                for _ in range(40):
                    numbers = [rng.choice([None, rng.randrange(9)]) for _ in range(3)]
                    moves.change("INSERT INTO moves VALUES (%s, %s, %s, %s, %s)", [rng.choice([None, 1, 2]), at(rng.randrange(120)), *numbers])
                self.assertEqual(differences(self.deployment, database, {"trips": in_postgres}), [])

    def test_an_interval_join_keeps_its_result_after_its_state_expires(self):
        self.stream("orders")
        self.stream("payments")
        query = "SELECT o.k, p.ts FROM orders o LEFT JOIN payments p ON o.k = p.k AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '10' SECOND"
        create = f"CREATE MATERIALIZED VIEW paid WITH (WATERMARK_DELAY='5 SECONDS', IDLE_TIMEOUT='1 HOUR') AS {query}"
        self.assertNotIn("UNBOUNDED", self.plan(create).partition("Left join")[2].splitlines()[0])
        self.assertIn("UNBOUNDED", self.plan(f"CREATE MATERIALIZED VIEW paid AS {query}").partition("Left join")[2].splitlines()[0])
        self.sql.execute(create)
        expected = []
        for start in range(0, 400, 100):
            for partition, key in enumerate("ab"):
                self.produce("orders", partition, (key, start))
                self.produce("payments", partition, (key, start + 10 + partition))
            expected += [("a", at(start + 10)), ("b", None)]
            self.expect("paid", expected)

    def plan(self, statement):
        return "\n".join(line for (line,) in self.sql.execute(f"EXPLAIN {statement}"))

    def test_the_ttl_retracts_old_records(self):
        self.stream("readings")
        self.sql.execute("CREATE MATERIALIZED VIEW recent WITH (STATE_TTL='1 HOUR') AS SELECT k, COUNT(*) AS n FROM readings GROUP BY k")
        self.produce("readings", 0, ("old", -4000), ("new", 0), start=time.time())
        self.expect("recent", [("new", 1)])
        self.produce("readings", 1, ("new", -3590), start=time.time())
        self.expect("recent", [("new", 2)])
        self.expect("recent", [("new", 1)])
        self.assertIn("older than the TTL", self.sql.view_warnings())
