"""`CREATE VIEW`, compared with Postgres: in batch queries, under materialized views, and through changes of definitions."""

import unittest

import psycopg

from system.support.checks import eventually, require, require_equal
from system.support.commands import output_of
from system.support.tools import psql
from system.views.deployment import Deployment, postgres
from system.views.dialect.comparison import captured
from system.views.oracle import read

SCHEMA = """CREATE TABLE sale (id int PRIMARY KEY, "Shop" text, total numeric, at timestamptz);
INSERT INTO sale SELECT n, 's' || n % 3, n * 1.25, timestamptz '2026-03-01 20:00Z' + n * interval '5 hours' FROM generate_series(1, 12) n"""
VIEWS = [
    "CREATE VIEW large AS SELECT * FROM sale WHERE total > 5",
    'CREATE VIEW per_shop (shop) AS SELECT "Shop", sum(total), count(*) FROM large GROUP BY 1',
    "CREATE VIEW pairs (one, other) AS SELECT x.id, y.id FROM large x JOIN large y ON x.id + 1 = y.id",
    '''CREATE VIEW late AS SELECT id AS "ID" FROM sale WHERE id IN (SELECT id FROM large) AND at > '2026-03-03 04:00' ''',
    "CREATE VIEW newest AS WITH sale AS (SELECT id, at::date AS day FROM large) SELECT * FROM sale ORDER BY id DESC LIMIT 3",
]
QUERIES = [
    "SELECT * FROM per_shop",
    "SELECT id FROM large WHERE id = 7",
    "WITH large AS (SELECT 77 AS id) SELECT id FROM public.large",
    "SELECT to_jsonb(late) FROM late",
    "SELECT * FROM pairs, public.newest WHERE other = id",
    "WITH sale AS (SELECT 1 AS id), large AS (SELECT 2 AS id) SELECT shop, sum, large.id FROM per_shop, large, sale",
    "SELECT s.id, (SELECT count FROM per_shop WHERE shop = s.\"Shop\") FROM sale s WHERE s.id NOT IN (SELECT id FROM large)",
]
REJECTED = {
    "CREATE VIEW large AS SELECT 1": "already exists",
    "CREATE TABLE large (id INT PRIMARY KEY) WITH (KAFKA_TOPIC='l', FORMAT='JSON', PARTITIONS=1)": "already exists as a plain view",
    "CREATE VIEW bad AS SELECT\n  nothing FROM large": 'Line: 2, Col: 3: column "nothing" does not exist',
    "CREATE OR REPLACE VIEW large AS SELECT id FROM sale": "must keep its position, name and type",
    "CREATE OR REPLACE VIEW large AS SELECT sale.* FROM sale, per_shop": "cannot read itself",
    "CREATE OR REPLACE VIEW large AS SELECT sale.* FROM sale, view0": "cannot read itself",
    "DROP VIEW large": "these views read it: .*PER_SHOP",
    "DROP VIEW view0": "use DROP MATERIALIZED VIEW",
    "DROP MATERIALIZED VIEW large": "use DROP VIEW",
    "SELECT * FROM large EMIT CHANGES": "LARGE is a plain view",
}


class PlainViews(unittest.TestCase):
    def check(self, pipeline):
        pipeline.compare_views()
        for query in QUERIES:
            pipeline.compare_batch(query)
        require(not pipeline.verdicts.report(), pipeline.verdicts.report())

    def test_results_equal_postgres(self):
        database = self.enterContext(postgres())
        database.execute(SCHEMA)
        pipeline = self.enterContext(captured(database, servers=2))
        sql = pipeline.deployment.sql

        def in_both(statement):
            database.execute(statement)
            sql.execute(statement)

        for statement in VIEWS:
            in_both(statement)
        in_both("SET TIME ZONE 'Asia/Tokyo'")
        pipeline.compare_batch("SELECT * FROM late")
        in_both("SET TIME ZONE 'UTC'")
        for query in QUERIES:
            pipeline.create_view(query)
        self.check(pipeline)
        for statement, message in REJECTED.items():
            with self.subTest(statement), self.assertRaisesRegex(psycopg.Error, message):
                sql.execute(statement)
        described = output_of(psql(), "-XAt", "-h127.0.0.1", f"-p{sql.port}", r"-c\dv public.p*", r"-c\d per_shop")
        self.assertRegex(described, r"\Apublic\|pairs\|view\|.*\npublic\|per_shop\|view\|.*\nshop")
        self.assertEqual(described.splitlines()[2:], ["shop|text|||", "sum|numeric|||", "count|bigint|||"])

        sql.stop()
        sql.start()
        in_both("CREATE OR REPLACE VIEW large AS SELECT *, 1 AS added FROM sale WHERE total > 7")
        database.execute("DELETE FROM sale WHERE id = 12")
        self.check(pipeline)

        sql.execute("DROP VIEW large CASCADE")
        self.assertEqual(sql.execute("SHOW VIEWS").fetchall() + sql.execute("SHOW MATERIALIZED VIEWS").fetchall(), [])

    def test_a_view_of_the_ksqldb_dialect_keeps_its_columns_and_its_dialect(self):
        sql = self.enterContext(Deployment()).sql
        sql.execute("CREATE TABLE t (id INT PRIMARY KEY, v DOUBLE) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2)")
        sql.execute("INSERT INTO t VALUES (1, 5.55), (2, 1)")
        sql.execute("CREATE VIEW whole AS SELECT *, v::INT AS n, NOW() IS NULL AS has_no_time FROM t")
        sql.execute("ALTER TABLE t ADD COLUMN later INT")
        eventually(lambda: require_equal(read(sql, "SELECT * FROM whole ORDER BY id DESC"), [(2, 1.0, 1, False), (1, 5.55, 5, False)]))
        self.assertEqual(read(sql, "SELECT n FROM whole WHERE id = 1"), [(5,)])
        with self.assertRaisesRegex(psycopg.Error, "Cannot drop T, because these views read it: WHOLE"):
            sql.execute("DROP TABLE t")
        sql.execute("SET tidemill.dialect = postgres")
        with self.assertRaisesRegex(psycopg.Error, "view WHOLE has the ksqldb dialect"):
            sql.execute("SELECT * FROM whole")
        sql.execute("DROP TABLE t CASCADE")
        self.assertEqual(sql.execute("SHOW VIEWS").fetchall(), [])
