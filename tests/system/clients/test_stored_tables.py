"""Resumes the tables that SQL owns from a stored broker directory: their commands of version 10, and their records.

WRITE_FIXTURE=NAME writes stored/NAME.tar.gz with the current binary. An existing file records an earlier version and is never replaced.
"""

import unittest
from pathlib import Path

from system.clients.comparison import HERE
from system.support.checks import eventually, require_equal
from system.views.deployment import Deployment, fixtures, postgres

STORED = Path(__file__).with_name("stored")
BEFORE = (HERE / "items.sql").read_text() + """
    CREATE TABLE notes (note text); INSERT INTO notes VALUES ('a'), ('a'), (NULL);
    ALTER TABLE notes ADD COLUMN tag varchar(2);
    ALTER VIEW names RENAME TO titles;
    DELETE FROM orders WHERE line = 2;
"""
AFTER = """
    INSERT INTO orders (item, quantity) VALUES (1, 5), (3, 5) ON CONFLICT (item, line) DO UPDATE SET quantity = orders.quantity + 1;
    UPDATE notes SET tag = 'x' WHERE note = 'a';
    UPDATE items SET name = name || '!';
"""


def contents(connection, names):
    return [sorted(map(repr, connection.execute(f"SELECT * FROM {name}"))) for name in names]


class StoredTables(unittest.TestCase):
    def write(self, path):
        # The stored groups have a static member, which a new server must wait out.
        with Deployment(dialect=None, options=["-Xksql.streams.session.timeout.ms=6000"]) as deployment:
            deployment.sql.execute(BEFORE)
            eventually(lambda: require_equal(deployment.sql.execute("SELECT sum(total) FROM totals").fetchone(), (104,)))
            deployment.store(path)

    def test_stored_tables_keep_their_rows_keys_and_defaults(self):
        names = ["items", "orders", "notes", "titles", "totals"]
        for fixture in fixtures(STORED, self.write):
            with self.subTest(fixture.name), postgres() as database, Deployment(dialect=None, stored=fixture) as deployment:
                database.execute(BEFORE + AFTER + "REFRESH MATERIALIZED VIEW totals")
                deployment.sql.execute(AFTER)
                eventually(lambda: require_equal(contents(deployment.sql.connection, names), contents(database, names)))
