"""Compares the rules that Postgres applies beyond the standard: the order of rows, the case of names, and extension types."""

import unittest
from pathlib import Path

import psycopg
from psycopg.types.numeric import Int8

from system.support.checks import eventually, require
from system.views.deployment import postgres
from system.views.dialect.comparison import captured, require_same, result_of

CASES = Path(__file__).with_name("rules")
ORDERED_QUERIES = [
    "SELECT 'z', count(*) FROM sale UNION ALL SELECT 'a', count(*) FROM shop UNION ALL SELECT 'm', count(*) FROM plan",
    "(SELECT id FROM sale ORDER BY id DESC LIMIT 2) UNION ALL (SELECT id FROM shop ORDER BY id)",
    "(SELECT id FROM sale ORDER BY total, id LIMIT 2) UNION ALL SELECT 0",
    "(SELECT shop_id, sum(total) FROM sale GROUP BY 1 ORDER BY 2 DESC, 1) UNION ALL SELECT NULL, sum(total) FROM sale",
    "(SELECT id FROM sale ORDER BY total, id LIMIT 2) UNION ALL (SELECT id FROM shop ORDER BY name, id) UNION ALL SELECT 0 LIMIT 9",
    "SELECT * FROM ((SELECT id FROM sale ORDER BY id) UNION ALL (SELECT id FROM shop ORDER BY id DESC)) both_tables WHERE id > 2",
    " UNION ALL ".join(f"SELECT {number * 37 % 100}" for number in range(100)),
    "SELECT id, unnest(scores) FROM shop ORDER BY id DESC",
    "SELECT generate_series(20000, 1, -1)",
    "SELECT x, (SELECT count(*) FROM sale WHERE id > x) FROM (VALUES (9), (1), (5)) v(x)",
]
# ksqlDB's grammar accepts some of these too, and would give other columns.
BATCH_QUERIES = [
    'SELECT id AS "ID", name AS "URL" FROM shop WHERE id = 1',
    "SELECT p, ARRAY[p] FROM (SELECT id, top FROM plan) p",
    "WITH RECURSIVE sale AS (SELECT 77 AS id) SELECT id FROM public.sale",
    "SELECT name ISNULL FROM shop",
    "SELECT id, name, id FROM shop WHERE id = 1",
    "SELECT rowtime, größe AS année FROM plan",
    "SELECT id FROM sale WHERE sold < 'tomorrow' AND sold < current_timestamp(3)",
]
REJECTED = {
    "SELECT nme FROM shop WHERE id = 1": 'line 1:8: column "nme" does not exist. Did you mean name',
    "SELECT 1 FROM shop JOIN nope USING (id)": 'line 1:25: relation "nope" does not exist',
    "SELECT sum(id) OVER (ORDER BY id ROWS BETWEEN 1 FOLLOWING AND 1 PRECEDING) FROM shop": "line 1:8: a frame that ends before it starts",
    "SELECT sum(id) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 2 PRECEDING) FROM shop": "line 1:8: a frame that ends before it starts",
    "SELECT count(*) FROM depot GROUP BY ROLLUP (code::text, code)": "both a value and its cast",
    """SELECT * FROM json_to_record('{"a": "abcd"}') r(a varchar(3))""": "value too long",
    "SELECT sum(price) FROM device": r"line 1:8: function sum\(money\) does not exist",
    "SELECT to_jsonb(device) FROM device": "line 1:8: a captured composite type cannot be converted to JSON",
    "SELECT replace(email, 'ANN', '') FROM shop": "line 1:8: replace of citext",
    'SELECT lower(name COLLATE "C") FROM shop': "line 1:8: COLLATE within lower",
    "SELECT id BETWEEN SYMMETRIC 2 AND 1 FROM shop": "line 1:11: BETWEEN SYMMETRIC is not supported",
    "SELECT DISTINCT ON (id) id, unnest(tags) FROM shop ORDER BY id": "a set-returning function with DISTINCT ON",
    "CREATE MATERIALIZED VIEW whole AS SELECT sale FROM sale": "a whole row as a column",
    "SELECT FROM shop": "a result without columns",
}


class Rules(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.database = cls.enterClassContext(postgres())
        cls.database.execute((CASES / "schema.sql").read_text())
        cls.pipeline = cls.enterClassContext(captured(cls.database))
        cls.sql = cls.pipeline.deployment.sql
        for connection in (cls.database, cls.sql):
            connection.execute("SET TIME ZONE 'America/New_York'")

    def test_results_equal_postgres(self):
        pipeline = self.pipeline
        queries = (CASES / "queries.txt").read_text().splitlines()
        for query in queries:
            pipeline.create_view(query)
        pipeline.compare_views()
        self.database.execute((CASES / "changes.sql").read_text())
        pipeline.compare_views()
        for query in queries + BATCH_QUERIES:
            pipeline.compare_batch(query)
        for query in ORDERED_QUERIES:
            pipeline.compare_batch(query, is_ordered=True)
        require(not pipeline.verdicts.report(), pipeline.verdicts.report())
        self.assertEqual(self.sql.view_warnings(), "")

    def test_a_view_follows_a_change_between_text_and_varchar(self):
        query = "SELECT id, label = code AS padded FROM retyped"
        self.database.execute("CREATE TABLE retyped (id int PRIMARY KEY, label text, code char(3)); INSERT INTO retyped VALUES (1, 'a ', 'a')")
        create = "CREATE SOURCE TABLE retyped WITH (KAFKA_TOPIC='db.public.retyped', FORMAT='DEBEZIUM_JSON')"
        eventually(lambda: self.pipeline.own_result(self.sql.connection, create))
        self.sql.execute(f"CREATE MATERIALIZED VIEW compared AS {query}")
        self.database.execute("ALTER TABLE retyped ALTER label TYPE varchar(5); INSERT INTO retyped VALUES (2, 'b ', 'b')")
        expected = result_of(self.database, query)
        eventually(lambda: require_same(self.pipeline.own_result(self.sql.connection, "SELECT * FROM compared"), expected))

    def test_an_integer_parameter_keeps_its_type_and_is_no_position(self):
        cases = {
            "SELECT %s << 40": Int8(1),
            "SELECT %s::text": -3,
            "SELECT id * %s FROM shop WHERE id = 4": Int8(10**9),
            "SELECT name FROM shop ORDER BY %s, id": 1,
            "SELECT name FROM shop WHERE id = %s": 2,
            "SELECT id FROM shop ORDER BY id FETCH FIRST %s ROWS ONLY": 2,
        }
        for query, value in cases.items():
            with self.subTest(query):
                self.assertEqual(self.sql.execute(query, [value]).fetchall(), self.database.execute(query, [value]).fetchall())

    def test_rejections_have_a_name_and_a_position(self):
        for query, message in REJECTED.items():
            with self.subTest(query), self.assertRaisesRegex(psycopg.Error, message):
                self.sql.execute(query)

    def test_a_stored_name_that_loses_its_upper_case_causes_a_warning(self):
        notices = []
        self.database.execute('CREATE TABLE link (id int PRIMARY KEY, "URL" text); INSERT INTO link VALUES (1, NULL)')
        with self.sql.connect(autocommit=True) as connection:
            connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
            create = "CREATE SOURCE TABLE link WITH (KAFKA_TOPIC='db.public.link', FORMAT='DEBEZIUM_JSON')"
            eventually(lambda: self.pipeline.own_result(connection, create))
            connection.execute('CREATE MATERIALIZED VIEW links AS SELECT id AS "SKU" FROM link')
            self.assertEqual(connection.execute('SELECT "URL" FROM link').description[0].name, "URL")
        self.assertRegex("\n".join(notices), "(?s)upper case: URL.*upper case: SKU")
