"""The Postgres JDBC driver."""

import unittest
from pathlib import Path

from system.support.commands import output_of
from system.support.java import java
from system.support.tools import jdbc_classpath
from system.views.deployment import Deployment


class Jdbc(unittest.TestCase):
    def test_the_driver_creates_queries_and_follows_a_view(self):
        with Deployment() as deployment:
            url = f"jdbc:postgresql://127.0.0.1:{deployment.sql.port}/tidemill?user=test"
            output = output_of(*java(jdbc_classpath(), Path(__file__).with_name("FollowView.java"), url), timeout=300)
        totals = [f"{1.25 * count:.2f}" for count in range(1, 8)]
        self.assertEqual(output.splitlines(), totals + ["8.75 2026-01-07T12:00"] * 7)
