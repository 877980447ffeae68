"""Resumes stored views of the ksqldb dialect that compare intervals, hold a sum beyond 128 bits, or have a watermark.

WRITE_FIXTURE=NAME writes stored/corrections/NAME.tar.gz with the current binary. An existing file is never replaced.
"""

import json
import re
import unittest
from decimal import Decimal
from pathlib import Path

from system.support.checks import eventually
from system.support.commands import output_of
from system.support.files import TIDEMILL
from system.views.deployment import Deployment, fixtures
from system.views.oracle import await_idle, compare, read

STORED = Path(__file__).with_name("stored") / "corrections"
COMMANDS = "_tidemill-sql-default_-commands"
LARGE = 9 * 10**27
SCRIPT = [
    "CREATE TABLE t (id INT PRIMARY KEY, d DECIMAL(38, 10), sent TIMESTAMP, paid TIMESTAMP) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1)",
    "CREATE STREAM e (ts TIMESTAMP) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1, TIMESTAMP='ts')",
    "CREATE MATERIALIZED VIEW total AS SELECT COUNT(*) AS n, SUM(d) AS d FROM t",
    "CREATE MATERIALIZED VIEW slow AS SELECT id FROM t WHERE paid - sent > INTERVAL '7 days'",
    "CREATE MATERIALIZED VIEW timely WITH (WATERMARK_DELAY='0 SECONDS', IDLE_TIMEOUT='1 HOUR') AS SELECT COUNT(*) AS n FROM e",
    "INSERT INTO t VALUES " + ", ".join(f"({key}, {LARGE}.0, '2026-03-01', '2026-03-{2 + key * 8:02}')" for key in range(4)),
    "INSERT INTO e VALUES ('2020-01-02')",
]


def expect(sql, query, rows):
    eventually(lambda: compare(read(sql, query), rows), 60)


def expect_stored_rows(sql):
    await_idle(sql, 300)
    expect(sql, "SELECT * FROM total", [(4, None)])
    expect(sql, "SELECT * FROM slow", [(1,), (2,), (3,)])
    expect(sql, "SELECT * FROM timely", [(1,)])


class StoredCorrections(unittest.TestCase):
    def write(self, path):
        # The stored groups have a static member, which a new server must wait out.
        with Deployment(options=["-Xksql.streams.session.timeout.ms=6000"]) as deployment:
            for statement in SCRIPT:
                deployment.sql.execute(statement)
            expect_stored_rows(deployment.sql)
            deployment.store(path)

    def test_stored_views_continue_from_their_state(self):
        for fixture in fixtures(STORED, self.write):
            with self.subTest(fixture.name), Deployment(stored=fixture) as deployment:
                sql = deployment.sql
                expect_stored_rows(sql)
                for key in (1, 2, 3):
                    sql.execute(f"INSERT INTO t VALUES ({key}, 1.0, '2026-03-01', '2026-03-0{6 + key}')")
                expect(sql, "SELECT * FROM total", [(4, Decimal(LARGE + 3))])
                expect(sql, "SELECT * FROM slow", [(3,)])
                # The first row is late, and the times from the future leave the watermark before the last row.
                sql.execute("INSERT INTO e VALUES ('2020-01-01'), ('2200-01-01'), ('2200-01-02'), ('2020-01-03')")
                expect(sql, "SELECT * FROM timely", [(4,)])

    def test_a_partitioned_view_has_the_earliest_version_with_its_features(self):
        with Deployment() as deployment:
            for statement in SCRIPT[:4]:
                deployment.sql.execute(re.sub(r"(MATERIALIZED VIEW \w+)", r"\1 WITH (EXECUTION='PARTITIONED')", statement))
            consume = [TIDEMILL, "consume", COMMANDS, "--bootstrap-server", deployment.broker.addresses["kafka"]]
            commands = map(json.loads, output_of(*consume, "--from-beginning", "--raw").splitlines())
            versions = [(command["version"], command["plan"]["version"]) for command in commands if command.get("plan")]
            self.assertEqual(versions, [(6, 4), (10, 7)])
