"""The Postgres JDBC driver. It needs a JDK and Maven."""

import tempfile
import unittest
from pathlib import Path

from processes import java, run_command
from servers import Deployment

DRIVER = "org.postgresql:postgresql:42.7.15"


class Jdbc(unittest.TestCase):
    def test_the_driver_creates_queries_and_follows_a_view(self):
        with tempfile.TemporaryDirectory() as folder, Deployment() as deployment:
            run_command(["mvn", "-q", "-B", "dependency:copy", f"-Dartifact={DRIVER}", f"-DoutputDirectory={folder}"], timeout=600)
            url = f"jdbc:postgresql://127.0.0.1:{deployment.sql.port}/tidemill?user=test"
            output = run_command(java(f"{folder}/*", Path(__file__).with_name("FollowView.java"), url), timeout=300)
        totals = [f"{1.25 * count:.2f}" for count in range(1, 8)]
        self.assertEqual(output.splitlines(), totals + ["8.75 2026-01-07T12:00"] * 7)
