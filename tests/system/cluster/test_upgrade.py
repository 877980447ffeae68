"""The frozen data directory of release 0.1 becomes the first node of a cluster."""

import json
import shutil
from collections import Counter
from pathlib import Path

from system.cluster.clients import WAIT, text
from system.cluster.cluster_case import ClusterCase
from system.support.checks import eventually, require
from system.support.commands import output_of
from system.support.files import ROOT, TIDEMILL
from system.support.ports import free_port
from system.support.servers import Server

FROZEN = ROOT / "compatibility/v0.1/data"


def read_lines(name: str) -> list[dict]:
    return [json.loads(line) for line in (FROZEN / name).read_text().splitlines()]


def orders(name: str) -> list[dict]:
    return [record for record in read_lines(name) if record["topic"] == "orders"]


class UpgradeTest(ClusterCase):
    def require_frozen_data(self) -> None:
        events = [
            (message.partition(), text(message.key()), text(message.value()), message.timestamp()[1])
            for message in self.clients.read("events")
        ]
        expected = [
            (event["partition"], event["key"], event["value"], event["timestamp"])
            for event in read_lines("events.jsonl")
        ]
        self.assertCountEqual(events, expected)
        self.assertEqual(self.clients.values("truncated"), ["third"])
        self.assertEqual(self.clients.values("ledger"), ["committed"])
        self.assertEqual(self.clients.committed_offsets("readers"), {("events", index): 5 for index in range(3)})
        self.assertEqual(self.clients.committed_offsets("committed"), {("events", 0): 1})

    def start_sql_server(self, state_directory: Path) -> Server:
        address = f"127.0.0.1:{free_port()}"
        self.sql_url = f"http://{address}"
        command = [TIDEMILL, "sql", "-b", self.cluster.bootstrap, "--listen", address, f"-Xstate.dir={state_directory}"]
        return self.enterContext(Server("sql", command, self.cluster.directory)).launch()

    def wait_for_totals(self, records: list[dict]) -> None:
        expected = Counter()
        for record in records:
            expected[record["value"]["customer"]] += record["value"]["cents"]

        def require_totals() -> None:
            output = output_of(TIDEMILL, "sql", "--server", self.sql_url, "-o", "jsonl", "-e", "SELECT * FROM totals;")
            totals = {row["CUSTOMER"]: row["TOTAL"] for row in map(json.loads, output.splitlines())}
            require(totals == expected, f"{totals} instead of {dict(expected)}")

        eventually(require_totals)

    def test_standalone_broker_grows_to_three_nodes_and_survives_the_loss_of_the_first(self) -> None:
        cluster = self.define(3)
        cluster.settings.clear()
        # RocksDB state with an old modification time would expire.
        output_of("tar", "-xmzf", FROZEN / "data.tar.gz", "-C", cluster.directory)
        (cluster.directory / ".tidemill/broker").rename(cluster[1].data_directory)
        meta = dict(line.split("=") for line in (cluster[1].data_directory / "meta.properties").read_text().split())
        self.assertEqual(meta["node.id"], "1")
        cluster.settings["cluster.id"] = meta["cluster.id"]
        cluster.start()
        self.assertEqual([partition.replicas for partition in self.clients.partitions("events")], [[1]] * 3)
        self.require_frozen_data()
        self.assertIn("rebalance --min-replicas 3", cluster.command("cluster", "status").stderr)
        self.assertGreater(cluster[1].metric("tidemill_partitions_below_default_replication_factor"), 3)

        self.succeed("cluster", "rebalance", "--min-replicas", 3)
        cluster.wait_until_healthy()
        self.assertNotIn("warning", cluster.command("cluster", "status").stderr)
        admin = self.clients.admin()
        for name, topic in admin.list_topics(timeout=WAIT).topics.items():
            for partition in topic.partitions.values():
                self.assertCountEqual(partition.isrs, [1, 2, 3], name)
        state = cluster.directory / ".tidemill/state"
        server = self.start_sql_server(state)
        self.wait_for_totals(orders("before.jsonl"))

        cluster[1].wipe()
        self.require_frozen_data()
        for order in orders("after.jsonl"):
            options = ["--key", order["key"], "--value", json.dumps(order["value"]), "--timestamp", order["timestamp"]]
            self.succeed("produce", "orders", *options)
        all_orders = orders("before.jsonl") + orders("after.jsonl")
        self.wait_for_totals(all_orders)

        # The tasks are restored from the changelogs on nodes 2 and 3. The process ids stay, because a server with new
        # ones would wait for the session timeout of its predecessor.
        server.stop()
        tasks = list(state.glob("*/[0-9]_[0-9]"))
        self.assertTrue(tasks)
        for task in tasks:
            shutil.rmtree(task)
        self.start_sql_server(state)
        self.wait_for_totals(all_orders)
