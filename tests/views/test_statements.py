"""The life cycle of a view, and its errors."""

import unittest

import psycopg
from checks import eventually, require
from oracle import compare, read
from servers import Deployment

REJECTED = [
    ("SELECT a, COUNT(*) AS n FROM t\n  GROUP BY ROLLUP (a)", r"Line: 2, Col: 12: .*do not support GROUPING SETS"),
    ("WITH RECURSIVE r AS (SELECT a FROM t UNION ALL SELECT a + 1 FROM r) SELECT * FROM r", r"Line: 1, Col: 38: .*WITH RECURSIVE"),
    ("SELECT a, RANDOM() AS r FROM t", r"Line: 1, Col: 43: .*RANDOM, whose result changes"),
    ("SELECT a, NOW() AS r FROM t", r"Line: 1, Col: 43: .*NOW, whose result changes"),
    ("SELECT a, UUID() AS r FROM t", r"Line: 1, Col: 43: .*UUID, whose result changes"),
    ("SELECT LATEST_BY_OFFSET(a) AS a FROM t", r"Line: 1, Col: 40: .*order of arrival"),
    ("SELECT missing FROM t", r"Line: 1, Col: 40: .*MISSING"),
    ("SELECT a FROM missing", r"Line: 1, Col: 47: MISSING does not exist"),
    ("SELECT a FROM t EMIT CHANGES", "has no EMIT clause"),
    ("SELECT a FROM t WHERE", r"^Line: 1, Col: 54: Syntax Error"),
    ("SELECT id FROM t x FULL JOIN t y USING (id)", "merged columns"),
    ("SELECT * FROM t x NATURAL RIGHT JOIN t y", "merged columns"),
    ("SELECT to_char(FROM_UNIXTIME(a), 'YYYY') AS y FROM t", "TO_CHAR would return 'YYYY' itself"),
]


class Statements(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.deployment = cls.enterClassContext(Deployment())
        cls.sql = cls.deployment.sql
        cls.sql.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2)")
        cls.sql.execute("INSERT INTO t VALUES (1, 10), (2, 10), (3, 0)")

    def expect(self, view, rows):
        eventually(lambda: compare(read(self.sql, f"SELECT * FROM {view}"), rows), 120)

    def test_unsupported_constructs_are_rejected_by_name_and_position(self):
        for query, message in REJECTED:
            with self.subTest(query), self.assertRaisesRegex(psycopg.Error, message):
                self.sql.execute(f"CREATE MATERIALIZED VIEW bad AS {query}")

    def test_a_rejected_ksql_statement_points_to_views(self):
        with self.assertRaisesRegex(psycopg.Error, "CREATE MATERIALIZED VIEW"):
            self.sql.execute("CREATE TABLE top AS SELECT id, a FROM t ORDER BY a LIMIT 1")

    def test_a_view_is_read_only_and_starts_afresh_after_a_drop(self):
        self.sql.execute("CREATE MATERIALIZED VIEW again AS SELECT a FROM t")
        self.expect("again", [(10,), (10,), (0,)])
        for statement in ["INSERT INTO again (a) VALUES (1)", "DROP TABLE t", "CREATE MATERIALIZED VIEW again AS SELECT id FROM t"]:
            with self.subTest(statement), self.assertRaises(psycopg.Error):
                self.sql.execute(statement)
        self.sql.execute("DROP MATERIALIZED VIEW again")
        self.sql.execute("CREATE MATERIALIZED VIEW again AS SELECT DISTINCT a FROM t")
        self.expect("again", [(10,), (0,)])

    def test_nulls_and_casts_are_standard_in_a_view_and_in_a_query_of_it(self):
        self.sql.execute("CREATE MATERIALIZED VIEW nulls AS SELECT NULLIF(a, 0) AS a, NULLIF(a::text, '0') || 'x' AS s, 0.1::float AS f FROM t")
        self.expect("nulls", [(10, "10x", 0.1), (10, "10x", 0.1), (None, None, 0.1)])
        self.expect("nulls WHERE a NOT IN (10)", [])

    def test_a_failed_expression_is_null_and_reported(self):
        self.sql.execute("CREATE MATERIALIZED VIEW ratios AS SELECT id, 100 / a AS r FROM t")
        self.expect("ratios", [(1, 10), (2, 10), (3, None)])
        notices = []
        with self.sql.connect(autocommit=True) as connection:
            connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
            eventually(lambda: require(connection.execute("SHOW MATERIALIZED VIEWS") and "zero" in "".join(notices), notices), 30)

    def test_a_hot_key_is_joined_in_steps(self):
        self.sql.execute("CREATE STREAM hot (k INT, v INT) WITH (KAFKA_TOPIC='hot', FORMAT='JSON', PARTITIONS=1)")
        for value in range(600):
            self.deployment.producer.produce("hot", value=f'{{"k": 1, "v": {value}}}')
        self.deployment.producer.flush()
        self.sql.execute("CREATE MATERIALIZED VIEW pairs AS SELECT COUNT(*) AS n, SUM(x.v - y.v) AS d FROM hot x JOIN hot y ON x.k = y.k")
        self.expect("pairs", [(360_000, 0)])
