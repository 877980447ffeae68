"""Compares everyday queries over captured tables with Postgres, as views and as batch queries, before and after changes."""

import unittest
from pathlib import Path

import psycopg

from system.support.checks import eventually, require
from system.views.deployment import postgres
from system.views.dialect.comparison import captured
from system.views.oracle import read

CASES = Path(__file__).with_name("application")
# No view supports a recursive query.
NO_VIEWS = ["tree"]
# Postgres fails on this expression, so it has no result to compare with.
OVERFLOW = "cents::smallint"
EXPRESSIONS_PER_VIEW = 8


def cases(name):
    return [line.split("|", 1) for line in (CASES / name).read_text().splitlines()]


def expression_queries():
    by_table = {}
    for number, (table, expression) in enumerate(cases("expressions.txt")):
        if expression != OVERFLOW:
            by_table.setdefault(table, []).append(f"{expression} AS x{number}")
    for table, items in by_table.items():
        for start in range(0, len(items), EXPRESSIONS_PER_VIEW):
            yield f"SELECT id, {', '.join(items[start : start + EXPRESSIONS_PER_VIEW])} FROM {table}"


class Applications(unittest.TestCase):
    def test_results_equal_postgres(self):
        named = dict(cases("queries.txt") + cases("constructs.txt"))
        queries = [query for name, query in named.items() if name not in NO_VIEWS] + list(expression_queries())
        with postgres() as database:
            database.execute((CASES / "schema.sql").read_text())
            with captured(database, servers=2) as pipeline:
                for query in queries:
                    pipeline.create_view(query)
                pipeline.compare_views()
                database.execute((CASES / "changes.sql").read_text())
                pipeline.compare_views()
                for query in queries:
                    pipeline.compare_batch(query)
                require(not pipeline.verdicts.report(), pipeline.verdicts.report())
                self.check_overflow(pipeline.deployment.sql)

    def check_overflow(self, server):
        with self.assertRaisesRegex(psycopg.Error, "smallint out of range"):
            server.execute(f"SELECT {OVERFLOW} FROM invoice")
        server.execute(f"CREATE MATERIALIZED VIEW overflow AS SELECT id, {OVERFLOW} FROM invoice")
        notices = []
        server.connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        eventually(lambda: require(read(server, "SELECT * FROM overflow") and "smallint out of range" in "".join(notices), notices))
