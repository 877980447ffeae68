"""Exact types together with drivers, the other dialect, restarts and migrations."""

import datetime
import unittest
import uuid
from decimal import Decimal

import psycopg

from system.support.checks import eventually, require, require_equal
from system.views.deployment import postgres
from system.views.dialect.comparison import captured
from system.views.oracle import read

SCHEMA = """
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TABLE t (small int2, id uuid PRIMARY KEY, moment timestamptz, amount numeric, span interval, doc jsonb, tags text[], feeling mood, ratio real);
INSERT INTO t VALUES (-2, md5('1')::uuid, '2026-03-08 23:30:00.000001Z', 1234567890123.00000000000125, '1 day 0.5 s', '{"a": [1]}', '{a,NULL}', 'ok', 0.5),
    (7, md5('2')::uuid, '1969-12-31 12:00Z', -0.5, '-3 hours', 'null', '{}', 'sad', NULL);
CREATE TABLE pairs (a int, note text, b int, PRIMARY KEY (b, a));
INSERT INTO pairs SELECT n, 'n' || n, n * 10 FROM generate_series(1, 9) n"""


class Lifecycle(unittest.TestCase):
    def setUp(self):
        self.database = self.enterContext(postgres())
        self.database.execute(SCHEMA)
        self.pipeline = self.enterContext(captured(self.database, servers=2, has_registry=True))
        self.sql = self.pipeline.deployment.sql

    def check_views(self):
        self.pipeline.compare_views()
        require(not self.pipeline.verdicts.report(), self.pipeline.verdicts.report())

    def test_drivers_and_the_other_dialect(self):
        parameters = [uuid.UUID("c4ca4238-a0b9-2382-0dcc-509a6f75849b"), datetime.datetime(2026, 3, 8, 23, 30, 0, 1, datetime.UTC)]
        parameters += [datetime.timedelta(hours=1), Decimal("0.5"), [-2, 3]]
        queries = {
            "SELECT * FROM t WHERE id = %s AND moment = %s AND span > %s AND amount > %s AND small = ANY(%s)": parameters,
            "SELECT *, '-Infinity'::numeric AS least, ARRAY[moment] AS times FROM t ORDER BY feeling": None,
            "SELECT * FROM pairs WHERE a = %s AND b = %s": [3, 30],
        }
        for query, given in queries.items():
            for is_binary in (False, True):
                expected = self.database.execute(query, given).fetchall()
                self.assertTrue(expected)
                self.assertEqual(self.sql.connection.execute(query, given, binary=is_binary).fetchall(), expected)
        with self.assertRaisesRegex(psycopg.Error, 'invalid value for parameter "TimeZone": "Nowhere"'):
            self.sql.execute("SET TIME ZONE 'Nowhere'")
        with self.assertRaisesRegex(psycopg.Error, "Line: 2, Col: 3: .*jsonb"):
            self.sql.execute("CREATE MATERIALIZED VIEW never AS SELECT\n  doc > 5 FROM t")

        self.sql.execute("SET tidemill.dialect = ksqldb")
        columns = "moment, amount, span, doc FROM t WHERE small = 7"
        notices = []
        self.sql.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        self.sql.execute(f"CREATE MATERIALIZED VIEW old AS SELECT {columns}")
        self.assertIn("ksqlDB's types round T.MOMENT, T.AMOUNT;", "".join(notices))
        self.sql.execute("SET 'auto.offset.reset' = 'earliest'")
        self.sql.execute(f"CREATE TABLE copied AS SELECT id, {columns}")
        expected = [(datetime.datetime(1969, 12, 31, 12), Decimal("-0.5"), "P0Y0M0DT-3H0M0S", "null")]
        for query in [f"SELECT {columns}", f"SELECT {columns} ORDER BY 1", "SELECT * FROM old", "SELECT moment, amount, span, doc FROM copied"]:
            eventually(lambda query=query: require_equal(read(self.sql, query), expected))

    def test_declared_columns_keep_their_digits_in_every_format(self):
        values = "12345678901234567890.120, '2026-03-08 10:00:00.123456+01', '2026-03-08 10:00:00.000001', 'ab'"
        columns = "n NUMERIC, moment TIMESTAMPTZ, plain TIMESTAMP WITHOUT TIME ZONE, code CHAR(3)"
        self.database.execute(f"CREATE TEMPORARY TABLE expected ({columns}); INSERT INTO expected VALUES ({values})")
        expected = self.database.execute("SELECT * FROM expected").fetchall()
        for name in ["JSON", "AVRO", "PROTOBUF", "JSON_SR", "DELIMITED"]:
            self.sql.execute(f"CREATE STREAM in_{name} ({columns}) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='{name}', PARTITIONS=1)")
            self.sql.execute(f"INSERT INTO in_{name} VALUES ({values})")
            self.assertEqual(read(self.sql, f"SELECT * FROM in_{name} ORDER BY 1"), expected, name)
        for name in ["AVRO", "DEBEZIUM_AVRO", "DEBEZIUM_JSON"]:
            self.sql.execute(f"CREATE MATERIALIZED VIEW as_{name} WITH (FORMAT='{name}') AS SELECT DISTINCT * FROM in_json")
            self.sql.execute(f"CREATE MATERIALIZED VIEW from_{name} AS SELECT * FROM as_{name}")
            eventually(lambda name=name: require_equal(read(self.sql, f"SELECT * FROM from_{name}"), expected))
        self.sql.execute("CREATE MATERIALIZED VIEW counts AS SELECT moment, count(*) FROM in_json GROUP BY moment")
        rejected = {
            "INSERT INTO in_json (moment) VALUES ('2026-03-08 10:00')": "has no time zone",
            "INSERT INTO in_json (code) VALUES ('long')": "too long",
            "INSERT INTO in_avro SELECT * FROM in_json": "would round the values of IN_AVRO.N",
            "CREATE TABLE merged AS SELECT * FROM counts": "would round the key of COUNTS",
        }
        for statement, message in rejected.items():
            with self.assertRaisesRegex(psycopg.Error, message, msg=statement):
                self.sql.execute(statement)

    def test_a_view_keeps_its_settings_and_follows_its_tables(self):
        for connection in (self.database, self.sql):
            connection.execute("SET TIME ZONE 'Asia/Tokyo'")
        self.pipeline.create_view("SELECT moment::date AS day, min(feeling) AS least, max(feeling) AS feeling, sum(amount / 3) AS third FROM t GROUP BY 1")
        self.pipeline.compare_views()
        # The new connection of the restarted server has UTC.
        self.sql.kill()
        self.sql.start().execute("SET tidemill.dialect = ksqldb")
        self.sql.execute("REFRESH MATERIALIZED VIEW view0")
        for server in self.pipeline.deployment.servers:
            server.execute("SET tidemill.dialect = postgres")
            server.execute("SET TIME ZONE 'Asia/Tokyo'")
        self.database.execute("UPDATE t SET moment = '2026-03-08 16:00Z' WHERE small = 7")
        self.check_views()
        self.database.execute("ALTER TYPE mood ADD VALUE 'fine, ''mostly''' BEFORE 'ok'")
        self.database.execute("UPDATE t SET feeling = 'fine, ''mostly''' WHERE small = 7")
        self.check_views()
        self.database.execute("ALTER TABLE t ALTER amount TYPE numeric(20, 2)")
        self.check_views()
