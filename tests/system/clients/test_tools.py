"""Postgres's drivers and tools give the results that they give with Postgres."""

import os
import pty
import re
import select
import subprocess
import sys

import psycopg

from system.clients.comparison import SCRIPTS, Comparison
from system.support.checks import TIMEOUT, require
from system.support.files import new_directory
from system.support.tools import node_modules, psql

# The shapes of the statements with which Grafana's data source lists a schema, and of those that its macros expand to.
SEARCHED = """quote_ident(table_schema) IN (
    SELECT CASE WHEN trim(path[position]) = '"$user"' THEN user ELSE trim(path[position]) END
    FROM string_to_array(current_setting('search_path'), ',') path,
         generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1),
                         array_upper(string_to_array(current_setting('search_path'), ','), 1)) AS position)"""
GRAFANA = [
    "SELECT current_setting('server_version_num')::int / 10000 AS version",
    "SELECT extversion FROM pg_extension WHERE extname = 'timescaledb'",
    f"""SELECT CASE WHEN {SEARCHED} THEN quote_ident(table_name) ELSE table_schema || '.' || table_name END AS "table"
        FROM information_schema.tables WHERE quote_ident(table_schema) NOT IN ('information_schema', 'pg_catalog')
        ORDER BY CASE WHEN {SEARCHED} THEN 0 ELSE 1 END, 1""",
    *(
        f"""SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
            WHERE CASE WHEN array_length(parse_ident('{table}'), 1) = 2
                THEN table_schema = (parse_ident('{table}'))[1] AND table_name = (parse_ident('{table}'))[2]
                ELSE quote_ident(table_name) = '{table}' AND {SEARCHED} END ORDER BY 1"""
        for table in ["items", "public.orders"]
    ),
    """SELECT floor(extract(epoch from instant) / 300) * 300 AS "time", name AS metric, avg(small) FROM items
       WHERE instant BETWEEN '2026-01-01T00:00:00.000Z' AND '2027-01-01T00:00:00Z' GROUP BY 1, 2 ORDER BY 1""",
]


def completed_lines(url, lines):
    """Types each line into psql with a tab at its end, and returns what psql has made of them."""
    terminal, side = pty.openpty()
    process = subprocess.Popen([psql(), "-X", "-vPROMPT1=>> ", url], stdin=side, stdout=side, stderr=side, env=os.environ | {"TERM": "dumb"})
    os.close(side)

    def read_until(end):
        text = b""
        while not text.endswith(end):
            require(select.select([terminal], [], [], TIMEOUT)[0], f"psql printed only {text}")
            text += os.read(terminal, 4096)
        return text.decode()

    try:
        read_until(b">> ")
        completed = []
        for line in lines:
            # Ctrl-U clears the line.
            os.write(terminal, f"\x15{line}\t#".encode())
            completed.append(re.split("[\b\r]", read_until(b"#"))[-1].strip())
        return "\n".join(completed)
    finally:
        process.kill()
        process.wait()
        os.close(terminal)


class Tools(Comparison):
    def psql(self, url, *commands):
        return self.output(psql(), "-X", "-vON_ERROR_STOP=1", url, *(f"-c{command}" for command in commands))

    def test_psql_describes_the_catalog(self):
        commands = [r"\d", r"\dt", r"\dv", r"\dm", r"\di", r"\d items", r"\d orders", r"\d names", r"\d totals", r"\d orders_pkey"]
        commands += [r"\dt+ none", r"\df", r"\dT", r"\ds", r"\dp none", r"\dx none", r"\encoding", "SELECT * FROM items ORDER BY id"]
        self.assert_same(lambda url: self.psql(url, *commands), min_lines=80)
        shown = self.psql(self.urls[0], r"\l", r"\dn", r"\du", r"\d+ names", r"\d+ items", r"\d+")
        for text in ["UTF8", "public", "postgres", "SELECT id, note FROM items;", "items_pkey", "materialized view"]:
            self.assertIn(text, shown)

    def test_psql_completes_names(self):
        lines = ["SELECT * FROM ite", r"\d public.tot", "UPDATE orders SET quan", "SET statement_t", "DROP MATERIALIZED VIEW t"]
        completed = self.assert_same(lambda url: completed_lines(url, lines))
        self.assertIn("SELECT * FROM items", completed)

    def test_psql_copies_in_each_format(self):
        def round_trips(url):
            file = new_directory("copy") / "items"
            commands = ["CREATE TABLE copied (id integer PRIMARY KEY, name text, note text, data bytea, instant timestamptz, tags text[])"]
            for options in ["", "CSV HEADER", "WITH (FORMAT csv, DELIMITER ';', NULL 'NA', QUOTE '''')", "(FORMAT binary)"]:
                commands += [
                    rf"\copy (SELECT id, name, note, data, instant, tags FROM items ORDER BY id) TO '{file}' {options}",
                    rf"\! od -c '{file}'",
                    rf"\copy copied FROM '{file}' {options}",
                    "SELECT * FROM copied ORDER BY id",
                    "TRUNCATE copied",
                ]
            return self.psql(url, *commands, "DROP TABLE copied")

        self.assert_same(round_trips, min_lines=60)

    def test_psql_follows_changes(self):
        follow = r"\copy (SELECT id FROM items EMIT CHANGES LIMIT 3) TO STDOUT"
        self.assertEqual(self.psql(self.urls[0], "SET 'auto.offset.reset' = 'earliest'", follow), "SET\n1\tf\n2\tf\n3\tf\n")

    def test_pgcli(self):
        self.assert_same(lambda url: self.output(sys.executable, SCRIPTS / "with_pgcli.py", url), min_lines=40)

    def test_psycopg(self):
        self.check_driver(sys.executable, SCRIPTS / "with_psycopg.py")

    def test_asyncpg(self):
        self.check_driver(sys.executable, SCRIPTS / "with_asyncpg.py")

    def test_sqlalchemy_and_pandas(self):
        self.check_driver(sys.executable, SCRIPTS / "with_sqlalchemy.py")

    def test_node_postgres(self):
        self.check_driver("node", SCRIPTS / "with_node.js", environment={"NODE_PATH": node_modules()})

    def test_the_statements_of_grafana(self):
        self.assert_same(lambda url: self.psql(url, *GRAFANA), min_lines=40)

    def test_postgres_fdw(self):
        queries = [
            "SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns WHERE table_schema = 'remote' ORDER BY 1, ordinal_position",
            "SELECT * FROM remote.items ORDER BY id",
            "SELECT i.name, sum(o.quantity) FROM remote.items i JOIN remote.orders o ON o.item = i.id WHERE i.big > 5 GROUP BY 1 ORDER BY 1",
            "SELECT id, (SELECT total FROM remote.totals WHERE item = id) FROM generate_series(1, 3) id",
            "SELECT id FROM remote.items WHERE instant > '2026-03-02' AND tags @> '{x}' AND name LIKE 'it%' AND price IN (1, -10000.0001)",
        ]

        def through_wrapper(url):
            address = psycopg.conninfo.conninfo_to_dict(url)
            options = ", ".join(f"{name} '{address[name]}'" for name in ["host", "port", "dbname"])
            setup = f"""CREATE EXTENSION postgres_fdw; CREATE SERVER remote FOREIGN DATA WRAPPER postgres_fdw OPTIONS ({options});
                CREATE USER MAPPING FOR postgres SERVER remote; CREATE SCHEMA remote; IMPORT FOREIGN SCHEMA public FROM SERVER remote INTO remote"""
            return self.psql(self.urls[1], "BEGIN", setup, *queries, "ROLLBACK")

        self.assert_same(through_wrapper, min_lines=50)
