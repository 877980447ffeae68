"""`tidemill dev --brokers 3`."""

import json
import unittest

from checks import require
from nodes import TIDEMILL, WAIT, succeeded, tidemill, wait_until
from processes import Process
from servers import new_directory


class DevTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = new_directory("dev")
        self.starts = 0

    def start(self, *options: object) -> Process:
        self.starts += 1
        listeners = [f"--{role}-listen=127.0.0.1:0" for role in ("kafka", "connect", "sql", "registry")]
        command = [TIDEMILL, "dev", "--no-samples", "--data-dir", self.directory / "data", *listeners, *options]
        process = Process(command, self.directory / f"start-{self.starts}.log")
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def ready_lines() -> list[str]:
            lines = [line for line in process.log.read_text().splitlines() if line.startswith("READY ")]
            require(lines or process.poll() is not None, f"not ready{process.log_tail()}")
            return lines

        lines = wait_until(ready_lines)
        process.require_alive()
        self.addresses = dict(word.split("=") for word in lines[0].split()[1:])
        wait_until(lambda: self.succeed("cluster", "status"))
        return process

    def succeed(self, *arguments: object) -> str:
        return succeeded(tidemill(*arguments, "--bootstrap-server", self.addresses["kafka"]))

    def in_sync_replicas(self, topic: str) -> list[int]:
        (partition,) = json.loads(self.succeed("topic", "describe", topic, "-o", "json"))
        return sorted(partition["in_sync_replicas"])

    def test_directory_grows_to_three_brokers_and_keeps_them(self) -> None:
        standalone = self.start()
        self.succeed("topic", "create", "old", "-p", 1)
        self.succeed("produce", "old", "--value", "standalone record")
        standalone.require_clean_shutdown()

        grown = self.start("--brokers", 3)
        self.succeed("topic", "create", "new", "-p", 1)
        self.assertEqual(self.in_sync_replicas("new"), [1, 2, 3])
        self.assertEqual(self.in_sync_replicas("old"), [1])
        self.succeed("cluster", "rebalance", "--min-replicas", 3)
        grown.require_clean_shutdown()

        self.start()
        self.assertEqual(self.in_sync_replicas("old"), [1, 2, 3])
        self.assertIn("standalone record", self.succeed("consume", "old", "--from-beginning"))

    def test_query_result_survives_a_crash_of_a_new_cluster(self) -> None:
        def sql(statements: str) -> str:
            url = f"http://{self.addresses['sql']}"
            return succeeded(tidemill("sql", "--server", url, "-o", "jsonl", "-e", statements))

        def require_count(count: int) -> None:
            output = sql("SELECT total FROM counts WHERE page = 'home';")
            require(list(map(json.loads, output.splitlines())) == [{"TOTAL": count}], output)

        process = self.start("--brokers", 3)
        sql("""
            SET 'auto.offset.reset' = 'earliest';
            CREATE STREAM views (page STRING) WITH (KAFKA_TOPIC = 'views', VALUE_FORMAT = 'JSON', PARTITIONS = 1);
            CREATE TABLE counts AS SELECT page, COUNT(*) AS total FROM views GROUP BY page;
            INSERT INTO views VALUES ('home');
        """)
        self.assertEqual(self.in_sync_replicas("views"), [1, 2, 3])
        wait_until(lambda: require_count(1))
        process.kill()
        process.wait()
        self.start("--brokers", 3)
        sql("INSERT INTO views VALUES ('home');")
        wait_until(lambda: require_count(2), 2 * WAIT)
