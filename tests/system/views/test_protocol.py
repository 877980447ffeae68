"""The Postgres wire protocol, with psycopg and psql."""

import datetime
import re
import socket
import struct
import threading
import unittest
import uuid
from decimal import Decimal

import psycopg

from system.support.checks import TIMEOUT, eventually, require
from system.support.commands import output_of
from system.support.files import TIDEMILL
from system.support.servers import DevServer
from system.support.tools import psql
from system.views.deployment import Deployment

VALUES = {
    "BOOLEAN": True,
    "BIGINT": -(2**62),
    "DOUBLE": -1.5e-300,
    "DECIMAL(20, 6)": Decimal("-10000.000100"),
    "VARCHAR": "it's \\ $1 ${x}; -- é",
    "BYTES": b"\0\xff'",
    "DATE": datetime.date(1999, 12, 31),
    "TIME": datetime.time(1, 2, 3, 450_000),
    "TIMESTAMP": datetime.datetime.fromisoformat("1969-12-31T23:59:59.120"),
}
EXACT_VALUES = {
    "SMALLINT": -7,
    "REAL": 1.5,
    "NUMERIC": Decimal("1" + "0" * 45 + ".250"),
    "UUID": uuid.UUID(int=7),
    "INTERVAL": datetime.timedelta(days=3, microseconds=1),
    "TIME WITHOUT TIME ZONE": datetime.time(1, 2, 3, 456_001),
    "TIMESTAMP WITHOUT TIME ZONE": datetime.datetime.fromisoformat("2026-03-01T10:00:00.123456"),
    "TIMESTAMPTZ": datetime.datetime.fromisoformat("2026-03-01T10:00:00.123456+02:00"),
}


class Protocol(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.sql = cls.enterClassContext(Deployment(dialect=None)).sql
        cls.sql.execute("CREATE TABLE items (id INT PRIMARY KEY, price DECIMAL(8, 2)) WITH (KAFKA_TOPIC='items', FORMAT='JSON', PARTITIONS=2)")

    def psql(self, *commands):
        return output_of(psql(), "-XAt", "-vON_ERROR_STOP=1", "-Utest", "-h127.0.0.1", f"-p{self.sql.port}", *(f"-c{command}" for command in commands))

    def check_round_trips(self, table, values):
        columns = ", ".join(f"c{number} {kind}" for number, kind in enumerate(values))
        self.sql.execute(f"CREATE TABLE {table} (id INT PRIMARY KEY, {columns}) WITH (KAFKA_TOPIC='{table}', FORMAT='JSON', PARTITIONS=1)")
        self.sql.execute(f"CREATE MATERIALIZED VIEW {table}_copy AS SELECT * FROM {table}")
        rows = [(0, *values.values()), (1, *values.values()), (2, *[None] * len(values))]
        for row, placeholder in zip(rows, ["%t", "%b", "%s"], strict=True):
            self.sql.execute(f"INSERT INTO {table} VALUES ({', '.join([placeholder] * len(row))})", row)
        eventually(lambda: require(len(self.sql.execute(f"SELECT * FROM {table}_copy").fetchall()) == 3, "rows are missing"))
        for binary in [False, True]:
            for row in rows:
                found = self.sql.connection.execute(f'SELECT * FROM public."{table}_copy" WHERE id = %s', row[:1], binary=binary, prepare=True)
                self.assertEqual(found.fetchall(), [row])

    def test_values_survive_as_text_and_binary_parameters_and_results(self):
        self.check_round_trips("typed", VALUES)
        with self.sql.connect() as connection:
            connection.execute("SET 'auto.offset.reset' = 'earliest'")
            pushed = connection.execute("SELECT c0 FROM typed WHERE c0 = %s AND c2 = %s EMIT CHANGES LIMIT 1", [True, VALUES["DOUBLE"]])
            self.assertEqual(pushed.fetchall(), [(True, False)])

    def test_exact_values_survive_as_parameters_and_results(self):
        self.check_round_trips("exact", EXACT_VALUES)

    def test_inserted_times_are_cut_to_the_digits_of_their_columns(self):
        self.sql.execute("CREATE STREAM coarse (a TIMESTAMP, b TIMESTAMP, c TIME) WITH (KAFKA_TOPIC='coarse', FORMAT='JSON', PARTITIONS=1)")
        times = [EXACT_VALUES[kind] for kind in ("TIMESTAMP WITHOUT TIME ZONE", "TIMESTAMPTZ", "TIME WITHOUT TIME ZONE")]
        for placeholder in ["%t", "%b"]:
            self.sql.execute(f"INSERT INTO coarse VALUES ({placeholder}, {placeholder}, {placeholder})", times)
        found = self.sql.execute("SELECT a::text, b::text, c::text FROM coarse").fetchall()
        self.assertEqual(found, [("2026-03-01 10:00:00.123", "2026-03-01 08:00:00.123", "01:02:03.456")] * 2)

    def test_a_view_is_followed_until_the_client_cancels(self):
        self.sql.execute("CREATE MATERIALIZED VIEW cheap AS SELECT id, price FROM items WHERE price < 5")
        self.sql.execute("INSERT INTO items VALUES (1, 2.5)")
        with self.sql.connect() as connection:
            connection.execute("SET 'auto.offset.reset' = 'earliest'")
            changes = connection.cursor().stream("SELECT * FROM cheap EMIT CHANGES")
            self.assertEqual(next(changes), ({"ID": 1}, 1, Decimal("2.50"), False))
            self.sql.execute("INSERT INTO items VALUES (1, 7)")
            self.assertEqual(next(changes), ({"ID": 1}, None, None, True))
            threading.Timer(1, connection.cancel).start()
            self.assertRaises(psycopg.errors.QueryCanceled, next, changes)
            connection.rollback()
            self.assertEqual(connection.execute("SELECT 1").fetchall(), [(1,)])
        copied = self.psql("SET 'auto.offset.reset' = 'earliest'", "COPY (SELECT id, price FROM cheap EMIT CHANGES LIMIT 2) TO STDOUT")
        self.assertEqual(copied, "SET\n1\t2.50\tf\n\\N\t\\N\tt\n")

    def test_a_struct_is_json_and_a_row_is_a_record(self):
        self.sql.execute("CREATE STREAM places (spot STRUCT<city STRING>) WITH (KAFKA_TOPIC='places', FORMAT='JSON', PARTITIONS=1)")
        self.sql.execute("INSERT INTO places VALUES (STRUCT(city := 'Oslo'))")
        found = self.sql.execute("SELECT spot, ARRAY[spot], (1, spot->city) FROM places").fetchall()
        self.assertEqual(found, [({"CITY": "Oslo"}, [{"CITY": "Oslo"}], ("1", "Oslo"))])
        found = self.sql.execute("SELECT spot->*, STRUCT(n := 1), whole FROM places, (SELECT 'Bern' AS city) whole").fetchall()
        self.assertEqual(found, [("Oslo", {"N": 1}, ("Bern",))])

    def test_psql_creates_and_describes_a_view(self):
        self.assertEqual(self.psql("CREATE MATERIALIZED VIEW total AS SELECT COUNT(*) AS n FROM items"), "CREATE MATERIALIZED VIEW\n")
        self.assertIn("public|total|materialized view|test\n", self.psql(r"\d"))
        self.assertEqual(self.psql(r"\dt it*"), "public|items|table|test\n")
        self.assertEqual(self.psql(r"\d items"), "id|integer||not null|\nprice|numeric(8,2)|||\n")
        self.assertEqual(self.psql(r"\d total"), "n|bigint|||\n")

    def test_unsupported_requests_are_errors(self):
        with self.sql.connect() as connection:
            connection.execute("INSERT INTO items VALUES (9, 9)")
            self.assertRaisesRegex(psycopg.NotSupportedError, "already taken effect", connection.rollback)
            for statement in ["SET lock_timeout = 5", "SELECT * FROM pg_catalog.pg_locks", "DEFINE a = 'b'", "SELECT $1"]:
                with self.subTest(statement):
                    self.assertRaises(psycopg.Error, connection.execute, statement)
                    connection.rollback()
            self.assertEqual(connection.execute("SELECT %s", ["a"]).fetchall(), [("a",)])

    def test_a_malformed_message_ends_only_its_connection(self):
        for message in [b"POST / HTTP/1.1\r\n\r\n", struct.pack("!ii", 8, 1), struct.pack("!ii", 3, 3 << 16)]:
            with self.subTest(message), socket.create_connection(("127.0.0.1", self.sql.port), TIMEOUT) as raw:
                raw.sendall(message)
                self.assertIn(b"08P01", raw.recv(1000))
        self.assertEqual(self.psql("SELECT 1"), "1\n")


class Secured(unittest.TestCase):
    def test_tls_passwords_and_acls_are_those_of_the_rest_api(self):
        dev = self.enterContext(DevServer("--secure", "--no-registry")).start()
        ready = dev.addresses
        security = dev.security_directory
        password = re.search(r'password="([^"]+)"', (security / "client.properties").read_text())[1]

        def connect(**options):
            known = {"user": "admin", "password": password, "sslmode": "verify-full", "sslrootcert": str(security / "ca.pem")}
            return psycopg.connect(f"postgresql://{ready['pg']}", autocommit=True, **known | options)

        def admin(*arguments, stdin=""):
            output_of(TIDEMILL, *arguments, "--bootstrap-server", ready["kafka"], "--client-config", security / "client.properties", stdin=stdin)

        self.assertRaisesRegex(psycopg.OperationalError, "requires TLS", connect, sslmode="disable")
        self.assertRaisesRegex(psycopg.OperationalError, "authentication failed", connect, password="wrong")
        with connect(require_auth="scram-sha-256") as connection:
            connection.execute("CREATE TABLE owned (v int); INSERT INTO owned VALUES (1)")
            self.assertNotIn(password, str(connection.execute("SHOW PROPERTIES").fetchall()))
            connection.execute("CREATE STREAM secrets (v INT) WITH (KAFKA_TOPIC='secrets', FORMAT='JSON', PARTITIONS=1)")
            connection.execute("CREATE VIEW shown AS SELECT * FROM secrets")
            self.assertEqual(connection.execute("SELECT * FROM shown").fetchall(), [])
        admin("user", "set", "guest", "--password-stdin", stdin="guest-secret\n")
        guest = {"user": "guest", "password": "guest-secret"}
        self.assertRaisesRegex(psycopg.OperationalError, "guest", connect, **guest)
        admin("acl", "add", "--allow-principal", "User:guest", "--group", "tidemill:sql:default_", "--operation", "DescribeConfigs", "--operation", "AlterConfigs")

        def log_in():
            try:
                return connect(**guest)
            except psycopg.OperationalError as error:
                return require(False, error)

        with eventually(log_in) as connection:
            for statement in ["SELECT * FROM secrets", "SELECT * FROM shown", *(f"CREATE {kind} leak AS SELECT * FROM shown" for kind in ["VIEW", "MATERIALIZED VIEW"])]:
                self.assertRaises(psycopg.errors.InsufficientPrivilege, connection.execute, statement)
            writes = ["INSERT INTO owned VALUES (2)", "COPY owned FROM STDIN", "CREATE TABLE mine (v int)", "DROP TABLE owned"]
            reads = ["DELETE FROM owned", "UPDATE owned SET v = 2", "INSERT INTO owned SELECT v FROM secrets", "COPY owned TO STDOUT"]
            for statement in writes + reads:
                self.assertRaises(psycopg.errors.InsufficientPrivilege, connection.execute, statement)
            listing = "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'"
            self.assertEqual(connection.execute(listing).fetchall(), [])
            self.assertRaises(psycopg.errors.UndefinedTable, connection.execute, "SELECT pg_get_viewdef('shown'::regclass)")
            admin("acl", "add", "--allow-principal", "User:guest", "--topic", "owned", "--operation", "Write")
            eventually(lambda: require(connection.execute(listing).fetchall() == [("owned",)], "the table is not listed"))
            connection.execute("INSERT INTO owned VALUES (2)")
            for statement in reads:
                self.assertRaises(psycopg.errors.InsufficientPrivilege, connection.execute, statement)
