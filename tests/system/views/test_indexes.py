"""Ranges, first pages, indexed filters and joins of a view equal Postgres's, while indexes are built, dropped and inherited.

WRITE_FIXTURE=NAME writes stored/epochs/NAME.tar.gz with the current binary. An existing file records an earlier version and is never replaced.
"""

import datetime
import random
import unittest
from pathlib import Path

import psycopg

from system.support.checks import eventually
from system.views.deployment import Deployment, fixtures, postgres
from system.views.oracle import compare, read

STORED = Path(__file__).with_name("stored") / "epochs"
STORED_LAST_ID = 100
TABLE = "CREATE TABLE t (id INT PRIMARY KEY, g BIGINT, name TEXT, moment TIMESTAMPTZ, price NUMERIC(8, 2))"
INSERT = """INSERT INTO t SELECT n, NULLIF(n % 23, 5) - 3, NULLIF('n' || n * 7 % 40, 'n9'), timestamptz '2026-01-01 00:00Z' + n % 300 * interval '1.000001 s',
    n * 37 % 500 / 4.0 FROM generate_series({}, {}) n"""
VIEWS = {
    "v": "SELECT * FROM t WHERE moment < now()",
    "pairs": "SELECT g, name, count(*) AS id, max(moment) AS moment, min(price) AS price FROM t GROUP BY g, name",
    "keyless": "SELECT id % 50 AS id, g, name, moment, price FROM t WHERE id < 500",
}
# The fixtures have it from plan version 9 on.
JOINED = "SELECT a.id, b.g, b.name, a.moment, b.price FROM t a LEFT JOIN t b ON a.g = b.id"
INDEXES = ["v (g)", "v (name, moment)", "v (moment DESC)", "v USING btree (price)", "pairs (id)", "keyless (g, id)"]
CONSTANTS = {
    "id": ["-40", "0", "3", "17", "2999", "5000000000"],
    "g": ["-3", "-1", "0", "2", "19", "NULL"],
    "name": ["''", "'n1'", "'n14'", "'n3'", "'n9'"],
    "moment": ["'2026-01-01 00:00:07.000007Z'", "'2026-01-01 00:00:07.000008Z'", "'2026-01-01 00:04:00Z'"],
    "price": ["0", "9.25", "9.251", "120"],
}


def random_query(generator):
    def condition():
        column = generator.choice(list(CONSTANTS))
        one, other = generator.choices(CONSTANTS[column], k=2)
        comparison = generator.choice(["=", "=", "<", "<=", ">", ">=", "<>"])
        forms = [f"{column} {comparison} {one}"] * 3 + [f"{one} {comparison} {column}", f"{column} BETWEEN {one} AND {other}"]
        return generator.choice([*forms, f"{column} IN ({one}, {other})", f"({column} < {one} OR {column} = {other})"])

    where = " AND ".join(condition() for _ in range(generator.randint(0, 2)))
    where = where and f"WHERE {where}"
    first = f"{generator.choice(list(CONSTANTS))} {generator.choice(['', 'DESC'])} {generator.choice(['', 'NULLS FIRST', 'NULLS LAST'])}"
    page = f"LIMIT {generator.choice([0, 1, 5, 40, 200])} OFFSET {generator.choice([0, 0, 3])}"
    return f"SELECT * FROM {generator.choice(['v', *VIEWS])} {where} ORDER BY {first}, id, g, name, moment, price {page}"


def random_join(generator):
    """Joins a few rows with another view, by a column that is its key, has an index, or has neither."""
    few = f"(SELECT * FROM v WHERE id {generator.choice(['= 17', '= -40', 'BETWEEN 4 AND 6', '= 99999'])}) a"
    other = f"{generator.choice(list(VIEWS))} b"
    condition = generator.choice(["a.id = b.id", "a.g = b.id", "a.id = b.g", "a.name = b.name", "a.moment = b.moment", "a.price = b.price"])
    left, right = generator.sample([few, other], 2)
    kind = generator.choice(["", "", "LEFT", "RIGHT", "FULL"])
    return f"SELECT count(*), count(a.id), count(b.id), sum(a.id + b.g) FROM {left} {kind} JOIN {right} ON {condition}"


class Indexes(unittest.TestCase):
    def setUp(self):
        self.database = self.enterContext(postgres())
        self.random = random.Random(0)

    def execute(self, statement):
        self.database.execute(statement)
        self.deployment.sql.execute(statement)

    def create_views(self, last_id):
        self.execute(TABLE)
        self.execute(INSERT.format(-50, last_id))
        for name, query in VIEWS.items():
            self.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")

    def compare_queries(self, count):
        for name in VIEWS:
            self.database.execute(f"REFRESH MATERIALIZED VIEW {name}")
            expected = self.database.execute(f"SELECT * FROM {name}").fetchall()
            eventually(lambda n=name, e=expected: compare(read(self.deployment.sql, f"SELECT * FROM {n}"), e))
        for number in range(count):
            query = random_join(self.random) if number % 5 == 4 else random_query(self.random)
            server = self.random.choice(self.deployment.servers)
            self.assertEqual(eventually(lambda s=server, q=query: read(s, q)), self.database.execute(query).fetchall(), query)

    def compare_join(self):
        expected = self.database.execute(JOINED).fetchall()
        eventually(lambda: compare(read(self.deployment.sql, "SELECT * FROM joined"), expected))

    def change_rows(self, remainder):
        self.execute(f"UPDATE t SET g = id % 4, name = NULL, price = price + 1 WHERE id % 9 = {remainder}")
        self.execute(f"DELETE FROM t WHERE id % 31 = {remainder}")

    def test_reads_equal_postgres_while_indexes_change(self):
        self.deployment = self.enterContext(Deployment(servers=2, dialect=None))
        # A build takes several steps.
        self.create_views(4500)
        self.compare_queries(40)
        for index in INDEXES:
            self.execute(f"CREATE INDEX ON {index}")
        self.change_rows(1)
        self.compare_queries(150)
        listing = "SELECT tablename, indexname, replace(indexdef, ' DESC', '') FROM pg_indexes WHERE schemaname = 'public' AND tablename <> 't'"
        compare(read(self.deployment.sql, listing), self.database.execute(listing).fetchall())
        self.execute("DROP INDEX v_g_idx, v_price_idx")
        self.change_rows(2)
        self.execute("CREATE INDEX again ON v (g)")
        self.deployment.sql.kill()
        self.deployment.sql.start()
        self.change_rows(3)
        self.compare_queries(60)
        self.deployment.sql.execute("REFRESH MATERIALIZED VIEW v")
        self.compare_queries(30)
        compare(read(self.deployment.sql, listing), self.database.execute(listing).fetchall())

    def compare_with_parameters(self, query, parameters):
        found = eventually(lambda: self.deployment.sql.execute(query, parameters))
        expected = self.database.execute(query, parameters)
        self.assertEqual(found.fetchall(), expected.fetchall(), query)
        self.assertEqual([column[:2] for column in found.description], [column[:2] for column in expected.description], query)

    def test_parameters_seek_without_planning(self):
        self.deployment = self.enterContext(Deployment(dialect=None))
        self.create_views(400)
        for index in INDEXES:
            self.execute(f"CREATE INDEX ON {index}")
        self.compare_queries(0)
        # These values do not have the type of their column, so the planner runs the queries.
        self.compare_with_parameters("SELECT * FROM v WHERE id < %s ORDER BY id", [5_000_000_000])
        self.compare_with_parameters("SELECT * FROM v WHERE id = %s AND g = %s", [7, None])
        self.compare_with_parameters("SELECT id FROM v WHERE id < %s AND id > %s ORDER BY id", [2.5, 0])
        self.deployment.sql.stop()
        self.deployment.sql.command.append("-Xtidemill.batch.timeout.ms=0")
        self.deployment.sql.start()
        moment = datetime.datetime(2026, 1, 1, 0, 0, 7, 7, datetime.UTC)
        for query, parameters in [
            ("SELECT * FROM v WHERE id BETWEEN %s AND %s ORDER BY id", [-2, 3]),
            ('SELECT "v"."id", "v"."name" AS "Name" FROM "v" WHERE ("v"."g" = %s) ORDER BY "v"."id" DESC LIMIT %s OFFSET %s', [2, 3, 1]),
            ("SELECT id, id AS g FROM v WHERE name IN (%s, %s) AND moment <= %s ORDER BY g", ["n9", "n7", moment]),
            ("SELECT moment FROM public.v x WHERE x.moment >= %s ORDER BY moment, id LIMIT 3", [moment]),
            ("SELECT id FROM v WHERE price = 9.25 AND moment < '2026-01-01 01:04+01' ORDER BY id", None),
        ]:
            self.compare_with_parameters(query, parameters)
        with self.assertRaisesRegex(psycopg.Error, "tidemill.batch.timeout.ms"):
            self.deployment.sql.execute("SELECT id + 1 FROM v WHERE id < 3")

    def test_results_at_the_row_limits_of_a_seek_are_complete(self):
        self.deployment = self.enterContext(Deployment(servers=2, dialect=None))
        self.create_views(1200)
        self.execute("CREATE INDEX ON v (price)")
        self.compare_queries(0)
        for count in [*range(62, 68), *range(998, 1004)]:
            for query in [
                f"SELECT * FROM v WHERE id BETWEEN 1 AND {count} ORDER BY g, id",
                f"SELECT * FROM v WHERE id BETWEEN 1 AND {count} AND name = 'n7' ORDER BY id",
                f"SELECT * FROM v ORDER BY id DESC LIMIT {count}",
                f"SELECT * FROM v ORDER BY price, id DESC LIMIT {count}",
                f"SELECT * FROM v WHERE id IN ({', '.join(str(2 * n) for n in range(count))}) ORDER BY id",
            ]:
                for server in self.deployment.servers:
                    self.assertEqual(eventually(lambda s=server, q=query: read(s, q)), self.database.execute(query).fetchall(), query[:80])
        # These reads skip more deleted rows than the receiving thread may.
        self.execute("DELETE FROM t WHERE id BETWEEN -40 AND 1190")
        self.compare_queries(0)
        for query in ["SELECT * FROM v ORDER BY id LIMIT 15", "SELECT * FROM v ORDER BY id DESC LIMIT 15"]:
            for server in self.deployment.servers:
                self.assertEqual(read(server, query), self.database.execute(query).fetchall(), query)

    def test_an_index_that_cannot_work_is_rejected_or_reported(self):
        sql = self.enterContext(Deployment(dialect=None)).sql
        sql.execute(TABLE)
        sql.execute("CREATE MATERIALIZED VIEW v AS SELECT id, g, price::float8 AS ratio, moment AS at FROM t")
        sql.execute("CREATE INDEX by_time ON v (at DESC NULLS LAST, id)")
        sql.execute("DROP INDEX by_time")
        sql.execute("CREATE MATERIALIZED VIEW spread WITH (EXECUTION='PARTITIONED') AS SELECT id FROM t")
        sql.execute("CREATE INDEX by_group ON v (g)")
        sql.execute("CREATE INDEX IF NOT EXISTS by_group ON v (id)")
        sql.execute("DROP INDEX IF EXISTS missing")
        for statement, message in {
            "CREATE INDEX by_group ON v (id)": "already exists",
            "CREATE INDEX ON v (gg)": "GG does not exist",
            "CREATE INDEX ON v (ratio)": "of type DOUBLE is not supported",
            "CREATE INDEX ON t (g)": "create a materialized view over it",
            "CREATE INDEX ON spread (id)": "partitioned execution",
            "CREATE INDEX ON v (g) WHERE id > 1": "WHERE is not supported",
            "CREATE INDEX ON v (g) INCLUDE (id)": "INCLUDE is not supported",
            "CREATE INDEX ON v (id, abs(g))": "add the expression to the view",
            "CREATE INDEX ON v USING hash (g)": "only index method",
            "CREATE UNIQUE INDEX ON v (g)": "not supported",
            "DROP INDEX missing": "does not exist",
        }.items():
            with self.subTest(statement), self.assertRaisesRegex(psycopg.Error, message):
                sql.execute(statement)
        notices = []
        sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        sql.execute("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id FROM t")
        self.assertRegex("".join(notices), "indexes are dropped.*BY_GROUP")

    def write(self, path):
        # The stored groups have a static member, which a new server must wait out.
        with Deployment(dialect=None, options=["-Xksql.streams.session.timeout.ms=6000"]) as self.deployment:
            self.create_views(STORED_LAST_ID)
            for index in INDEXES:
                self.execute(f"CREATE INDEX ON {index}")
            self.deployment.sql.execute(f"CREATE MATERIALIZED VIEW joined AS {JOINED}")
            self.compare_join()
            self.compare_queries(100)
            self.deployment.store(path)

    def test_stored_views_retract_their_rows_and_index_entries(self):
        for fixture in fixtures(STORED, self.write):
            with self.subTest(fixture.name), postgres() as self.database, Deployment(dialect=None, stored=fixture) as self.deployment:
                self.database.execute(f"{TABLE}; {INSERT.format(-50, STORED_LAST_ID)}")
                for name, query in VIEWS.items():
                    self.database.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
                self.compare_queries(20)
                self.change_rows(1)
                self.compare_queries(40)
                if fixture.name != "views-8.tar.gz":
                    self.compare_join()
