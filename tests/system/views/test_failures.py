"""A view warns about a failed expression for exactly as long as it has the row, in both dialects."""

import re
import unittest

from system.support.checks import eventually, require, require_equal
from system.views.deployment import Deployment, postgres
from system.views.oracle import Source, await_idle, compare, read

LARGE = 9 * 10**18
# Each view, with its number of failures while the rows 1 and 2 have the divisor 0.
VIEWS = {
    "projected": ("SELECT id, 100 / d AS ratio FROM t", 2),
    "filtered": ("SELECT id FROM t WHERE 100 / d > 1", 2),
    "joined": ("SELECT x.id FROM t x JOIN t y ON x.id = y.id + 1 AND x.id / y.d > 0", 2),
    "grouped": ("SELECT id, 100 / SUM(d) AS ratio FROM t GROUP BY id", 2),
    "subquery": ("SELECT (SELECT id FROM t WHERE d = 0) AS only_id", 1),
}
OF_KSQLDB = {
    "summed": ("SELECT SUM(n) AS total FROM t WHERE d = 0", 1),
    "windowed": ("SELECT id, SUM(n) OVER () AS total FROM t WHERE d = 0", 1),
}


def failure_counts(server):
    found = re.findall(r"(\w+): failed expressions, returned as null: (\d+)", server.view_warnings())
    return {name.lower(): int(count) for name, count in found}


class Failures(unittest.TestCase):
    def check(self, dialect, views):
        deployment = self.enterContext(Deployment(dialect=dialect))
        sql = deployment.sql
        table = Source(deployment, self.enterContext(postgres()), "t", "id INT, d INT, n BIGINT", keys=1, partitions=3)

        def expect(counts):
            deployment.producer.flush()
            await_idle(sql, 120)
            eventually(lambda: require_equal(failure_counts(sql), counts))

        table.change(f"INSERT INTO t VALUES (1, 0, {LARGE}), (2, 0, {LARGE}), (3, 5, 1)")
        for name, (query, _) in views.items():
            sql.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        failing = {name: count for name, (_, count) in views.items()}
        expect(failing)
        sql.stop()
        sql.start()
        expect(failing)
        table.change("UPDATE t SET d = 1 WHERE id = 1")
        expect({name: 1 for name, count in failing.items() if count == 2})
        table.change("DELETE FROM t WHERE id = 2")
        expect({})

    def test_the_smallest_integer_does_not_wrap_around_in_the_ksqldb_dialect(self):
        sql = self.enterContext(Deployment()).sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, n BIGINT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1)")
        sql.execute(f"INSERT INTO t VALUES ({-(2**31)}, {-(2**63)}), (-1, -2)")
        sql.execute("CREATE MATERIALIZED VIEW v AS SELECT -id AS a, ABS(id) AS b, -n AS c, ABS(n) AS d FROM t")
        eventually(lambda: compare(read(sql, "SELECT * FROM v"), [(None, None, None, None), (1, 1, 2, 2)]))
        eventually(lambda: require("out of range" in sql.view_warnings(), "no warning"))

    def test_a_bigint_that_rounds_out_of_range_is_reported_in_the_ksqldb_dialect(self):
        sql = self.enterContext(Deployment()).sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, n BIGINT, p INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1)")
        sql.execute(f"INSERT INTO t VALUES (1, {9 * 10**18}, -19), (2, -1250, -2)")
        sql.execute("CREATE MATERIALIZED VIEW v AS SELECT id, ROUND(n, -19) AS a, ROUND(n, p) AS b FROM t")
        eventually(lambda: compare(read(sql, "SELECT * FROM v"), [(1, None, None), (2, 0, -1300)]))
        eventually(lambda: require("out of range" in sql.view_warnings(), "no warning"))

    def test_a_view_of_a_view_with_a_failed_row_warns_too(self):
        sql = self.enterContext(Deployment(dialect=None)).sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1)")
        sql.execute("CREATE MATERIALIZED VIEW quotients AS SELECT id, 6 / n AS q FROM t")
        sql.execute("CREATE MATERIALIZED VIEW total AS SELECT sum(q) FROM quotients")
        notices = []
        sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))

        def notices_of_reading():
            notices.clear()
            read(sql, "SELECT * FROM total")
            return notices

        sql.execute("INSERT INTO t VALUES (1, 0)")
        eventually(lambda: require("reads a view that has warnings" in "".join(notices_of_reading()), notices))
        sql.execute("INSERT INTO t VALUES (1, 2)")
        eventually(lambda: require_equal(notices_of_reading(), []))

    def test_postgres_dialect(self):
        self.check("postgres", VIEWS)

    def test_ksqldb_dialect(self):
        self.check("ksqldb", VIEWS | OF_KSQLDB)
