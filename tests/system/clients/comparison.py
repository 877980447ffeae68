"""Runs one script against Tidemill and against Postgres, which have the same tables."""

import difflib
import unittest
from pathlib import Path

from system.support.checks import eventually, require, require_equal
from system.support.commands import run, succeeded
from system.views.deployment import Deployment, postgres

HERE = Path(__file__).parent
SCRIPTS = HERE / "scripts"
# It is not UTC, and it changes its offset within an hour of the stored instant.
ZONE = "Europe/Berlin"


class Comparison(unittest.TestCase):
    """`self.connections` and `self.urls` have Tidemill first."""

    servers = 1

    @classmethod
    def setUpClass(cls):
        options = ["-Xksql.logging.processing.stream.auto.create=false"]
        cls.deployment = cls.enterClassContext(Deployment(cls.servers, options, dialect=None))
        oracle = cls.enterClassContext(postgres())
        cls.connections = [cls.deployment.sql.connection, oracle]
        cls.urls = [f"postgresql://postgres@127.0.0.1:{own.info.port}/{oracle.info.dbname}" for own in cls.connections]
        for connection in cls.connections:
            connection.execute((HERE / "items.sql").read_text())
        eventually(lambda: require_equal(cls.deployment.sql.execute("SELECT sum(total) FROM totals").fetchone(), (113,)))

    def output(self, *command, **options):
        return succeeded(run(*command, environment={"TZ": ZONE, "PGTZ": ZONE} | options.pop("environment", {}), **options))

    def assert_same(self, function, min_lines=1):
        """Calls `function` with each URL, and compares the texts."""
        found, expected = map(function, self.urls)
        differences = difflib.unified_diff(expected.splitlines(), found.splitlines(), "Postgres", "Tidemill", n=0, lineterm="")
        require(found == expected, "\n".join(differences))
        self.assertGreaterEqual(len(expected.splitlines()), min_lines)
        return found

    def check_driver(self, *command, **options):
        """With a URL, a driver's script lists the catalog and uses each value of an item as a parameter. With `follow`
        after it, the script prints the first rows of a push query that has no end."""
        self.assert_same(lambda url: self.output(*command, url, **options), min_lines=40)
        self.assertEqual(self.output(*command, self.urls[0], "follow", **options).split(), ["1", "2", "3"])
