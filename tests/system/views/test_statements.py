"""The life cycle of a view, and its errors."""

import itertools
import unittest

import psycopg

from system.support.checks import eventually, require
from system.views.deployment import Deployment, postgres
from system.views.oracle import compare, read

REJECTED = [
    ("SELECT a, COUNT(*) AS n FROM t\n  GROUP BY ROLLUP (a)", r"Line: 2, Col: 12: .*do not support GROUPING SETS"),
    ("WITH RECURSIVE r AS (SELECT a FROM t UNION ALL SELECT a + 1 FROM r) SELECT * FROM r", r"Line: 1, Col: 38: .*WITH RECURSIVE"),
    ("SELECT a, RANDOM() AS r FROM t", r"Line: 1, Col: 43: .*RANDOM, whose result changes"),
    ("SELECT a, NOW() AS r FROM t", r"Line: 1, Col: 43: .*NOW in this position"),
    ("SELECT a, UUID() AS r FROM t", r"Line: 1, Col: 43: .*UUID, whose result changes"),
    ("SELECT LATEST_BY_OFFSET(a) AS a FROM t", r"Line: 1, Col: 40: .*order of arrival"),
    ("SELECT missing FROM t", r"Line: 1, Col: 40: .*MISSING"),
    ("SELECT a FROM missing", r"Line: 1, Col: 47: MISSING does not exist"),
    ("SELECT a FROM t EMIT CHANGES", "has no EMIT clause"),
    ("SELECT a FROM t WHERE", r"^Line: 1, Col: 54: Syntax Error"),
    ("SELECT id FROM t x FULL JOIN t y USING (id)", "Line: 1, Col: 62: the merged columns"),
    ("SELECT * FROM t x NATURAL RIGHT JOIN t y", "merged columns"),
    ("SELECT to_char(FROM_UNIXTIME(a), 'YYYY') AS y FROM t", "Line: 1, Col: 40: TO_CHAR would return 'YYYY' itself"),
    ("SELECT SUBSTRING('a1' FROM '[0-9]') AS d FROM t", "Line: 1, Col: 60: SUBSTRING with a pattern"),
    ("SELECT JSON_AGG(a) AS j FROM t", "Line: 1, Col: 40: JSON_AGG is not supported; use ARRAY_AGG"),
    ("SELECT x.a FROM t x JOIN t FOR SYSTEM_TIME AS OF x.a y ON x.a = y.id", "Line: 1, Col: 60: FOR SYSTEM_TIME is not supported"),
    ("SELECT COUNT(*) AS n FROM t GROUP BY TUMBLE(a, INTERVAL '1' HOUR)", "Line: 1, Col: 61: GROUP BY TUMBLE is not supported"),
]
POSTGRES_FORMS = [
    "SELECT id FROM t ORDER BY id OFFSET 1 FETCH FIRST ROW ONLY",
    "SELECT id FROM t ORDER BY id DESC FETCH FIRST 2 ROWS ONLY",
    "SELECT VARIANCE(a) AS v, EVERY(a > 0) AS e FROM t",
    "SELECT id, g FROM t, generate_series(2, t.id) g",
    "SELECT id, g FROM t CROSS JOIN LATERAL generate_series(1, a, 4) AS s (g)",
    "SELECT id, generate_series FROM t JOIN generate_series(2, 5) ON id = generate_series",
    "SELECT id, x FROM t CROSS JOIN UNNEST(ARRAY[id, a]) x",
    "SELECT id, x, n FROM t, UNNEST(ARRAY[a, NULL, id]) WITH ORDINALITY AS u (x, n)",
    "SELECT id, x, n FROM t, generate_series(1, a, 5) WITH ORDINALITY AS u (x, n)",
]
OPERANDS = ["id", "NULLIF(id, 2)"]
PREDICATES = ["{} IN ({})", "{} NOT IN ({})", "{} > ANY ({})", "{} >= ALL ({})", "{} > 1 AND EXISTS ({})"]
# With and without NULL, empty, and correlated.
SUBQUERIES = [
    "SELECT id FROM t WHERE id > 1",
    "SELECT NULLIF(id, 3) FROM t",
    "SELECT id FROM t WHERE id > 3",
    "SELECT NULLIF(y.id, 1) FROM t y WHERE y.a = x.a",
    "SELECT NULLIF(y.id, 3) FROM t y WHERE y.id > x.id",
]


class Statements(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.deployment = cls.enterClassContext(Deployment())
        cls.sql = cls.deployment.sql
        cls.sql.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2)")
        cls.sql.execute("INSERT INTO t VALUES (1, 10), (2, 10), (3, 0)")

    def expect(self, view, rows):
        eventually(lambda: compare(read(self.sql, f"SELECT * FROM {view}"), rows))

    def test_unsupported_constructs_are_rejected_by_name_and_position(self):
        for query, message in REJECTED:
            with self.subTest(query), self.assertRaisesRegex(psycopg.Error, message):
                self.sql.execute(f"CREATE MATERIALIZED VIEW bad AS {query}")

    def test_syntax_that_datafusion_lacks_has_the_result_of_postgres(self):
        with postgres() as database:
            database.execute("CREATE TABLE t (id, a) AS VALUES (1, 10), (2, 10), (3, 0)")
            for number, query in enumerate(POSTGRES_FORMS):
                with self.subTest(query):
                    self.sql.execute(f"CREATE MATERIALIZED VIEW form{number} AS {query}")
                    self.expect(f"form{number}", database.execute(query).fetchall())

    def test_a_column_list_renames_the_first_columns(self):
        self.sql.execute("CREATE MATERIALIZED VIEW renamed (x, y) AS SELECT l.id, r.id, r.a FROM t l JOIN t r ON l.id + 2 = r.id")
        self.expect("(SELECT y, x, a FROM renamed) r", [(3, 1, 0)])
        with self.assertRaisesRegex(psycopg.Error, "names 2 columns, but its query has 1"):
            self.sql.execute("CREATE MATERIALIZED VIEW bad (x, y) AS SELECT id FROM t")

    def test_a_batch_query_that_only_a_view_can_run_says_so(self):
        with self.assertRaisesRegex(psycopg.Error, "run it in a materialized view"):
            self.sql.execute("SELECT x FROM t, UNNEST(ARRAY[a]) x ORDER BY 1")

    def test_a_batch_query_with_a_subquery_as_a_value_has_the_result_of_postgres(self):
        with postgres() as database:
            database.execute("CREATE TABLE t (id, a) AS VALUES (1, 10), (2, 10), (3, 0)")
            for operand, predicate, subquery in itertools.product(OPERANDS, PREDICATES, SUBQUERIES):
                query = f"SELECT id, {predicate.format(operand, subquery)} AS found FROM t x ORDER BY id"
                with self.subTest(query):
                    self.assertEqual(self.sql.execute(query).fetchall(), database.execute(query).fetchall())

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
            eventually(lambda: require(connection.execute("SHOW MATERIALIZED VIEWS") and "zero" in "".join(notices), notices))

    def test_a_view_that_only_appends_is_read_from_its_topic(self):
        self.sql.execute("CREATE STREAM notes (n INT) WITH (KAFKA_TOPIC='notes', FORMAT='JSON', PARTITIONS=2)")
        self.sql.execute("INSERT INTO notes VALUES (1), (1), (2), (NULL)")
        create = "CREATE MATERIALIZED VIEW doubled AS SELECT 2 * n AS n FROM notes"
        self.assertNotIn("state", str(self.sql.execute(f"EXPLAIN {create}").fetchall()))
        self.sql.execute(create)
        self.expect("doubled", [(2,), (2,), (4,), (None,)])
        self.expect("doubled WHERE n = 2", [(2,), (2,)])
        self.assertEqual(len(read(self.sql, "SELECT * FROM doubled LIMIT 3")), 3)

    def test_a_ranking_may_be_larger_than_one_record(self):
        self.sql.execute("CREATE STREAM pages (n INT, body STRING) WITH (KAFKA_TOPIC='pages', FORMAT='JSON', PARTITIONS=1)")
        self.sql.execute("CREATE MATERIALIZED VIEW newest AS SELECT n, body FROM pages ORDER BY n DESC LIMIT 16")
        for numbers, body in [(range(20), "x" * 100_000), (range(20, 25), "y" * 100_000), (range(25, 45), "z"), (range(45, 46), "z")]:
            for number in numbers:
                self.deployment.producer.produce("pages", value=f'{{"n": {number}, "body": "{body}"}}')
            self.deployment.producer.flush()
            expected = [(number,) for number in range(numbers.stop - 16, numbers.stop)]
            self.expect("(SELECT n FROM newest) numbers", expected)

    def test_a_hot_key_is_joined_in_steps(self):
        self.sql.execute("CREATE STREAM hot (k INT, v INT) WITH (KAFKA_TOPIC='hot', FORMAT='JSON', PARTITIONS=1)")
        for value in range(600):
            self.deployment.producer.produce("hot", value=f'{{"k": 1, "v": {value}}}')
        self.deployment.producer.flush()
        self.sql.execute("CREATE MATERIALIZED VIEW pairs AS SELECT COUNT(*) AS n, SUM(x.v - y.v) AS d FROM hot x JOIN hot y ON x.k = y.k")
        self.expect("pairs", [(360_000, 0)])
