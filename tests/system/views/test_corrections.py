"""Queries of the ksqldb dialect for which DataFusion alone has a wrong result. Each has Postgres's result, or is rejected."""

import datetime
import unittest
from decimal import Decimal

import psycopg

from system.support.checks import eventually, require, require_equal
from system.views.deployment import Deployment, postgres
from system.views.oracle import Source, compare, differences, read

SENT = datetime.datetime(2026, 3, 1, 20, 30)
EQUAL = [
    "SELECT id FROM shipment WHERE paid - sent > INTERVAL '7 days'",
    "SELECT id, INTERVAL '1 day' > paid - sent AS is_fast, sent - paid < -INTERVAL '1 month' AS is_slow FROM shipment",
    "SELECT id FROM shipment WHERE paid - sent BETWEEN INTERVAL '1 day' AND INTERVAL '1 month'",
    "SELECT id FROM shipment WHERE paid - sent IN (INTERVAL '20 days', INTERVAL '10 hours')",
    "SELECT paid - sent > INTERVAL '7 days' AS is_slow, COUNT(*) AS n FROM shipment GROUP BY paid - sent > INTERVAL '7 days'",
    "SELECT id FROM shipment s WHERE EXISTS (SELECT 1 FROM shipment o WHERE o.id = s.id AND o.paid - o.sent > INTERVAL '7 days')",
    "SELECT id, CAST(sent AS DATE) + INTERVAL '36 hours' AS due FROM shipment",
    "SELECT id, CAST(sent AS DATE) + (INTERVAL '1 day' + CAST('12 hours' AS INTERVAL)) AS due FROM shipment",
    "SELECT id FROM shipment WHERE COALESCE(paid - sent, INTERVAL '0 days') > INTERVAL '7 days' AND INTERVAL '200 hours' > INTERVAL '1 day'",
    "SELECT id FROM shipment WHERE paid - sent > CAST(CAST(id * 30 AS VARCHAR) || ' days' AS INTERVAL)",
    "SELECT id FROM shipment WHERE GREATEST(paid - sent, INTERVAL '12 hours') < INTERVAL '1 day'",
    "SELECT id, CASE WHEN id > 100 THEN date_trunc(note, TIMESTAMP '2026-03-01') END IS NULL AS is_null FROM bill",
    "SELECT id FROM bill WHERE EXISTS (SELECT * FROM shipment NATURAL LEFT JOIN bill)",
    "SELECT * FROM shipment LEFT JOIN bill USING (id)",
    "SELECT * FROM bill LEFT JOIN shipment USING (id)",
    "SELECT * FROM bill NATURAL LEFT JOIN shipment",
    "SELECT * FROM shipment NATURAL LEFT JOIN bill",
    "SELECT * FROM (SELECT DISTINCT ON (paid) * FROM (shipment LEFT JOIN bill USING (id)) ORDER BY paid) j",
    "SELECT *, COUNT(*) OVER () AS n FROM shipment NATURAL LEFT JOIN (SELECT id + 1 AS id FROM bill) following",
    "SELECT * FROM shipment NATURAL LEFT JOIN bill NATURAL LEFT JOIN (SELECT id, id AS copy FROM bill) account",
    "SELECT note FROM bill b WHERE EXISTS (SELECT 1 FROM bill JOIN shipment USING (id) WHERE bill.id = b.id AND paid > sent)",
    (
        "SELECT id, k, note FROM (SELECT * FROM shipment NATURAL LEFT JOIN (SELECT id, id + 1 AS k FROM bill) m"
        " NATURAL LEFT JOIN (SELECT id AS k, note FROM bill) c) j"
    ),
    (
        "SELECT id, note, n FROM (SELECT * FROM (SELECT id FROM shipment) a NATURAL LEFT JOIN bill"
        " NATURAL LEFT JOIN (SELECT note, id AS n FROM bill) c WHERE c.n > 0) j"
    ),
    "SELECT note FROM bill b WHERE EXISTS (SELECT id FROM bill JOIN shipment USING (id) WHERE bill.id = b.id)",
    (
        "SELECT note FROM bill b WHERE EXISTS (SELECT 1 FROM bill JOIN shipment USING (id)"
        " WHERE bill.id = b.id AND paid IN (SELECT paid FROM shipment WHERE id > 0))"
    ),
    "SELECT id FROM shipment LEFT JOIN bill USING (id) WHERE EXISTS (SELECT 1 FROM bill x JOIN shipment y ON x.id = y.id WHERE x.id = shipment.id)",
    (
        "WITH copies AS (SELECT c.k FROM bill b, LATERAL (SELECT b.id AS k) c) SELECT id FROM shipment LEFT JOIN bill USING (id)"
        " WHERE EXISTS (SELECT 1 FROM bill x JOIN shipment y ON x.id = y.id WHERE x.id = shipment.id)"
    ),
    "SELECT id, RANK() OVER (ORDER BY CASE WHEN id = 0 THEN INTERVAL '1 month' ELSE paid - sent END) AS n FROM shipment",
]
REJECTED = [
    ("SELECT id FROM shipment ORDER BY paid - sent DESC LIMIT 1", "MAX or a subquery test of an interval"),
    ("SELECT MAX(paid - sent) AS longest FROM shipment", "MAX or a subquery test of an interval"),
    ("SELECT DISTINCT ON (sent) id FROM shipment ORDER BY sent, paid - sent", "MAX or a subquery test of an interval"),
    ("SELECT id, MAX(paid - sent) OVER () AS longest FROM shipment", "MAX or a subquery test of an interval"),
    ("SELECT id FROM shipment WHERE paid - sent > ANY (SELECT paid - sent FROM shipment)", "MAX or a subquery test of an interval"),
    ("SELECT GREATEST(paid - sent, INTERVAL '1 day') AS longer FROM shipment", "an INTERVAL with days or months"),
    ("SELECT id FROM shipment WHERE paid - sent IN (SELECT INTERVAL '20 days')", "an INTERVAL with days or months"),
    ("SELECT * FROM shipment NATURAL LEFT JOIN bill WHERE bill.id > 0", "Line: 1, Col: 74: . over the merged columns"),
    ("SELECT *, bill.id AS paid_id FROM (shipment LEFT JOIN bill USING (id))", "over the merged columns"),
    ("SELECT * FROM shipment LEFT JOIN (bill JOIN (SELECT id FROM bill) account USING (id)) USING (id)", "over the merged columns"),
    ("SELECT note FROM bill b WHERE EXISTS (SELECT 1 FROM bill JOIN shipment USING (id) WHERE id = b.id)", "merged column ID needs"),
    ("SELECT note FROM bill b WHERE id IN (SELECT id FROM shipment NATURAL LEFT JOIN bill WHERE id > 1)", "merged column ID needs"),
    ("SELECT id FROM bill b WHERE id IN (SELECT id FROM shipment JOIN bill USING (id))", "merged column ID needs"),
    ("SELECT note FROM bill b, LATERAL (SELECT paid FROM shipment JOIN bill USING (id) WHERE id > 0) s", "merged column ID needs"),
    ("SELECT (SELECT MAX(id) FROM shipment JOIN bill USING (id)) AS highest FROM bill", "merged column ID needs"),
    ("SELECT COUNT(*) OVER (ORDER BY COALESCE(paid - sent, INTERVAL '1 day') RANGE 5 PRECEDING) AS n FROM shipment", "an INTERVAL with days"),
    ("SELECT id FROM (bill FULL JOIN shipment USING (id))", "merged columns of a RIGHT or FULL JOIN"),
    ("SELECT id FROM bill WHERE note @> 'a'", "not supported"),
    ("SELECT date_trunc(note, TIMESTAMP '2026-03-01') AS day FROM bill", "date_trunc"),
    ("SELECT id FROM bill WHERE id + 1 > 0 AND UCASE(note) @> 'a'", "not supported"),
]


class Corrections(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.deployment = cls.enterClassContext(Deployment())
        cls.sql = cls.deployment.sql
        cls.database = cls.enterClassContext(postgres())
        shipment = Source(cls.deployment, cls.database, "shipment", "id INT, sent TIMESTAMP, paid TIMESTAMP", keys=1, partitions=2)
        bill = Source(cls.deployment, cls.database, "bill", "id INT, note VARCHAR", keys=1)
        for number, hours in enumerate([10, 480, 1000]):
            shipment.change("INSERT INTO shipment VALUES (%s, %s, %s)", [number, SENT, SENT + datetime.timedelta(hours=hours)])
        for number in (1, 7):
            bill.change("INSERT INTO bill VALUES (%s, 'paid')", [number])
        cls.deployment.producer.flush()

    def expect(self, query, rows):
        eventually(lambda: compare(read(self.sql, query), rows), 60)

    def notices(self, statement):
        found = []
        with self.sql.connect(autocommit=True) as connection:
            connection.add_notice_handler(lambda notice: found.append(notice.message_primary))
            connection.execute(statement)
        return "\n".join(found)

    def test_intervals_and_merged_columns_have_the_results_of_postgres(self):
        views = {f"equal{number}": query for number, query in enumerate(EQUAL)}
        for name, query in views.items():
            self.sql.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        self.assertEqual(differences(self.deployment, self.database, views), [])
        for query in EQUAL:
            with self.subTest(query):
                compare(read(self.sql, f"{query} ORDER BY 1"), self.database.execute(query).fetchall())

    def test_a_batch_query_sorts_intervals_by_length(self):
        query = "SELECT id FROM shipment ORDER BY CASE WHEN id = 0 THEN INTERVAL '1 month' ELSE paid - sent END"
        eventually(lambda: require_equal(read(self.sql, query), self.database.execute(query).fetchall()), 60)

    def test_a_view_that_cannot_be_right_is_rejected(self):
        for query, message in REJECTED:
            with self.subTest(query), self.assertRaisesRegex(psycopg.Error, message):
                self.sql.execute(f"CREATE MATERIALIZED VIEW bad AS {query}")

    def test_overflow_is_an_error_until_its_rows_are_gone(self):
        self.sql.execute("CREATE TABLE big (id INT PRIMARY KEY, n BIGINT, d DECIMAL(38, 10)) WITH (KAFKA_TOPIC='big', FORMAT='JSON', PARTITIONS=2)")
        large = 9 * 10**18
        self.sql.execute("INSERT INTO big VALUES " + ", ".join(f"({key}, {large}, {large * 10**9}.0)" for key in range(4)))
        self.sql.execute("CREATE MATERIALIZED VIEW sums AS SELECT COUNT(*) AS c, SUM(n) AS n, SUM(d) AS d FROM big")
        self.sql.execute("CREATE MATERIALIZED VIEW running AS SELECT id, SUM(n) OVER () AS n FROM big")
        arithmetic = "SELECT n + n AS a, -n - n AS b, n * 2 / 2 AS c, n - 1 AS d FROM big WHERE id = 0"
        self.sql.execute(f"CREATE MATERIALIZED VIEW arithmetic AS {arithmetic}")
        self.expect("SELECT * FROM sums", [(4, None, None)])
        self.expect("SELECT * FROM running", [(key, None) for key in range(4)])
        for query in ("SELECT * FROM arithmetic", f"{arithmetic} ORDER BY 1"):
            self.expect(query, [(None, None, None, large - 1)])
            eventually(lambda query=query: require("out of range for BIGINT" in self.notices(query), "no warning"), 60)
        calls = ["SUM(n)", "SUM(d)", "SUM(DISTINCT n - id)", "SUM(n) OVER (ORDER BY id ROWS 1 PRECEDING)", "SUM(DISTINCT n - id) OVER (ORDER BY id ROWS 1 PRECEDING)"]
        for query in [*(f"SELECT {call} FROM big" for call in calls), "SELECT SUM(d) FROM big GROUP BY n"]:
            with self.subTest(query), self.assertRaisesRegex(psycopg.Error, "SUM is out of range"):
                self.sql.execute(query)

        self.sql.execute("INSERT INTO big VALUES (1, 1, 1.0), (2, 1, 1.0), (3, 1, 1.0)")
        totals = [(4, large + 3, Decimal(large * 10**9 + 3))]
        self.expect("SELECT * FROM sums", totals)
        self.expect("SELECT COUNT(*), SUM(n), SUM(d) FROM big", totals)
        self.expect("SELECT id, SUM(DISTINCT n) OVER (ORDER BY id ROWS 1 PRECEDING) FROM big", [(0, large), (1, large + 1), (2, 1), (3, 1)])
        self.expect("SELECT * FROM running", [(key, large + 3) for key in range(4)])

    def test_a_new_view_names_the_constructs_that_differ_from_postgres(self):
        query = r"SELECT id::BIGINT AS n, log(id) AS l, id ^ 2 AS x, 'round(' AS t FROM bill WHERE note LIKE 'a\_%'"
        self.assertIn("differ from Postgres: CAST, LOG, ^, a backslash in LIKE.", self.notices(f"CREATE MATERIALIZED VIEW differing AS {query}"))
        query = "SELECT id / 3.0 AS third FROM shipment WHERE sent > '2026-03-01T10:00:00+02:00'"
        notice = self.notices(f"CREATE MATERIALIZED VIEW thirds AS {query}")
        self.assertIn("differ from Postgres: a division of decimals, a timestamp with an offset.", notice)
        notice = self.notices("CREATE MATERIALIZED VIEW merged AS SELECT * FROM shipment JOIN bill USING (id)")
        self.assertIn("differ from Postgres: the order of merged columns.", notice)
        self.assertEqual(self.notices("CREATE MATERIALIZED VIEW same AS SELECT id + 1 AS n FROM bill"), "")
        self.assertEqual(self.notices("CREATE MATERIALIZED VIEW counted AS SELECT COUNT(*) AS n FROM shipment JOIN bill USING (id)"), "")
