"""Compares the queries of other projects' test suites with Postgres, which is the only oracle. Their own results are not read.

RISINGWAVE is a checkout of github.com/risingwavelabs/risingwave, and POSTGRES_SOURCE the source of Postgres 15; otherwise they are fetched.
The tables and inserts of all files are loaded and captured first. The updates and deletes follow once the views exist.
With ONLY_BATCH=1, no views are created.
"""

import os
import re
import unittest

import psycopg

from system.support.checkouts import checkout
from system.support.checks import require
from system.views.deployment import postgres
from system.views.dialect.comparison import captured, result_of

VIEWS_AT_ONCE = 30
# A point is captured as a struct.
POINT = 600
MAX_ROWS = 2_000
REGRESSION_FILES = ["join", "subselect", "aggregates", "window", "jsonb", "timestamp", "timestamptz"]
CREATE_TABLE = re.compile(r"create\s+(?:temp(?:orary)?\s+)?table\s+(\w+)(.*?)(?:append only.*)?$", re.IGNORECASE | re.DOTALL)
CREATE_VIEW = re.compile(r"create\s+(?:materialized\s+|temp\s+)?view\s+(\w+)\s*(\([^)]*\))?\s*as\b(.*)", re.IGNORECASE | re.DOTALL)
TIE_DEPENDENT = re.compile(r"\b(row_number|lag|lead|first_value|last_value)\(|array_agg\(\w+\)|from \w+ limit", re.IGNORECASE)
# The result depends on the time, on Postgres's catalog, or on chance.
UNREPEATABLE = re.compile(r"\bnow\b|current_|localtime|today|tomorrow|yesterday|random|\bpg_|information_schema|\binto\b|nextval", re.IGNORECASE)


def slt_statements(path):
    for block in re.split(r"\n\s*\n", re.sub(r"(?m)^#.*\n", "", path.read_text())):
        head, _, body = block.strip().partition("\n")
        if head.startswith("include"):
            for pattern in re.findall(r"include (\S+)", block):
                for included in sorted(path.parent.glob(pattern)):
                    yield from slt_statements(included)
        elif head.startswith(("statement ok", "statement count")):
            yield body.strip().rstrip(";")


def sql_statements(path):
    text = re.sub(r"(?m)^\\.*|--[^'\n]*$|^\s*--.*", "", path.read_text(errors="replace"))
    return [statement.strip() for statement in re.split(r";[ \t]*\n", text)]


class Suite:
    """The statements of many files in one database. Each table gets a name of its own, and a view is inlined."""

    def __init__(self, database):
        self.database = database
        self.queries = {}
        self.changes = []
        self.table_count = 0

    def attempt(self, statement):
        try:
            return self.database.execute(statement)
        except (psycopg.Error, UnicodeError):
            return None

    def load(self, statements, names):
        views = {}
        for given in statements:
            if table := CREATE_TABLE.match(given):
                self.table_count += 1
                names[table[1].lower()] = f"{table[1].lower()}_{self.table_count}"
            statement = f"CREATE TABLE {table[1]}{table[2]}" if table else given
            statement = re.sub(r"'[^']*'|\w+", lambda word: names.get(word[0].lower(), word[0]), statement)
            verb = statement[:6].lower()
            if view := CREATE_VIEW.match(statement):
                query = self.add_query(view[3], views)
                views[view[1].lower()] = f"{view[1]}{view[2] or ''} AS ({query}\n)"
            elif verb == "select" or verb.startswith("with"):
                self.add_query(statement, views)
            elif verb in ("update", "delete"):
                self.changes.append(statement)
            elif verb == "insert" or (table and not re.search("inherits|partition", statement, re.IGNORECASE)):
                self.attempt(statement)
        return names

    def add_query(self, query, views):
        used = [definition for name, definition in views.items() if re.search(rf"(from|join|,)\s+{name}\b", query, re.IGNORECASE)]
        query = f"WITH {', '.join(used)} SELECT * FROM ({query}\n) inlined" if used else query.strip()
        self.queries[query] = None
        return query

    def valid_queries(self):
        for (table,) in self.database.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").fetchall():
            is_empty = not self.database.execute(f"SELECT FROM {table} LIMIT 1").rowcount
            # Columns are inferred from a row, and a source table needs one.
            types = [column.type_code for column in self.database.execute(f"SELECT * FROM {table} LIMIT 0").description or []]
            if not types or POINT in types or (is_empty and not self.attempt(f"INSERT INTO {table} DEFAULT VALUES")):
                self.database.execute(f"DROP TABLE {table} CASCADE")
        results = {query: self.attempt(f"SELECT * FROM ({query}\n) q") for query in self.queries if not UNREPEATABLE.search(query)}
        return [query for query, result in results.items() if result and result.rowcount <= MAX_ROWS]

    def drop_tables_except(self, queries):
        for (table,) in self.database.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").fetchall():
            if not any(re.search(rf"\b{table}\b", query) for query in queries):
                self.database.execute(f"DROP TABLE {table} CASCADE")

    def run(self, title):
        self.database.execute("SET statement_timeout = '2s'")
        queries = self.valid_queries()
        self.drop_tables_except(queries)
        with captured(self.database) as pipeline:
            for start in range(0, 0 if os.environ.get("ONLY_BATCH") else len(queries), VIEWS_AT_ONCE):
                self.run_views(pipeline, queries[start : start + VIEWS_AT_ONCE])
            for query in queries:
                if self.attempt(query):
                    pipeline.compare_batch(query)
            verdicts = pipeline.verdicts
            print(verdicts.report())
            print(f"{title}: {len(queries)} queries, {len(verdicts.rejected)} rejected, {len(verdicts.different)} differ")
            # These constructs depend on an order that the query leaves open, so their differences are only reported.
            different = [query for query in verdicts.different if not TIE_DEPENDENT.search(query)]
            require(not different, f"{len(different)} queries differ")

    def run_views(self, pipeline, queries):
        tables = {table for table in pipeline.tables if any(table in query for query in queries)}
        for query in queries:
            names = result_of(self.database, query).names
            # A view reads a table, and its columns have distinct names.
            if any(table in query for table in tables) and len(set(names)) == len(names):
                pipeline.create_view(query)
        pipeline.compare_views(timeout=10)
        for statement in [change for change in self.changes if any(table in change for table in tables)]:
            self.changes.remove(statement)
            # An empty table would make the remaining comparisons trivial.
            if re.search(r"\bwhere\b|^update", statement, re.IGNORECASE):
                self.attempt(statement)
        pipeline.compare_views(timeout=10)
        pipeline.drop_views()


class PublicSuites(unittest.TestCase):
    def test_risingwave(self):
        folder = checkout("RISINGWAVE", "risingwavelabs/risingwave", "448c6570b1b9d636736708340f61a85900c2b7d7") / "e2e_test/streaming"
        with postgres() as database:
            suite = Suite(database)
            for path in sorted(folder.rglob("*.slt")):
                suite.load(slt_statements(path), {})
            suite.run("RisingWave")

    def test_postgres_regression(self):
        folder = checkout("POSTGRES_SOURCE", "postgres/postgres", "REL_15_18") / "src/test/regress/sql"
        with postgres() as database:
            suite = Suite(database)
            shared = suite.load(sql_statements(folder / "test_setup.sql"), {})
            for name in REGRESSION_FILES:
                suite.load(sql_statements(folder / f"{name}.sql"), dict(shared))
            suite.run("Postgres")
