"""`tidemill dev --brokers 3`."""

import json
import unittest

import pytest

from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.files import TIDEMILL, new_directory
from system.support.servers import DevServer, Server


class DevTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = new_directory("dev")

    def start(self, *options: object) -> Server:
        server = self.enterContext(DevServer("--registry-listen=127.0.0.1:0", *options, directory=self.directory)).start()
        self.addresses = server.addresses
        eventually(lambda: self.succeed("cluster", "status"))
        return server

    def succeed(self, *arguments: object) -> str:
        return output_of(TIDEMILL, *arguments, "--bootstrap-server", self.addresses["kafka"])

    def in_sync_replicas(self, topic: str) -> list[int]:
        (partition,) = json.loads(self.succeed("topic", "describe", topic, "-o", "json"))
        return sorted(partition["in_sync_replicas"])

    @pytest.mark.short
    def test_directory_grows_to_three_brokers_and_keeps_them(self) -> None:
        standalone = self.start()
        self.succeed("topic", "create", "old", "-p", 1)
        self.succeed("produce", "old", "--value", "standalone record")
        standalone.stop()

        grown = self.start("--brokers", 3)
        self.succeed("topic", "create", "new", "-p", 1)
        self.assertEqual(self.in_sync_replicas("new"), [1, 2, 3])
        self.assertEqual(self.in_sync_replicas("old"), [1])
        self.succeed("cluster", "rebalance", "--min-replicas", 3)
        grown.stop()

        self.start()
        self.assertEqual(self.in_sync_replicas("old"), [1, 2, 3])
        self.assertIn("standalone record", self.succeed("consume", "old", "--from-beginning"))

    def test_query_result_survives_a_crash_of_a_new_cluster(self) -> None:
        def sql(statements: str) -> str:
            url = f"http://{self.addresses['sql']}"
            return output_of(TIDEMILL, "sql", "--server", url, "-o", "jsonl", "-e", statements)

        def require_count(count: int) -> None:
            output = sql("SELECT total FROM counts WHERE page = 'home';")
            require(list(map(json.loads, output.splitlines())) == [{"TOTAL": count}], output)

        server = self.start("--brokers", 3)
        sql("""
            SET 'auto.offset.reset' = 'earliest';
            CREATE STREAM views (page STRING) WITH (KAFKA_TOPIC = 'views', VALUE_FORMAT = 'JSON', PARTITIONS = 1);
            CREATE TABLE counts AS SELECT page, COUNT(*) AS total FROM views GROUP BY page;
            INSERT INTO views VALUES ('home');
        """)
        self.assertEqual(self.in_sync_replicas("views"), [1, 2, 3])
        eventually(lambda: require_count(1))
        server.kill()
        self.start("--brokers", 3)
        sql("INSERT INTO views VALUES ('home');")
        eventually(lambda: require_count(2))
