"""Apache Kafka's administration tools against a cluster."""

import json
import re
from pathlib import Path

from system.cluster.clients import WAIT, numbered
from system.cluster.nodes import BROKER, CONTROLLER
from system.cluster.repair_case import RepairCase
from system.support.checks import eventually, require, require_records
from system.support.commands import output_of
from system.support.files import write_properties
from system.support.java import java
from system.support.servers import Server
from system.support.tools import kafka_classpath

REASSIGN_PARTITIONS = "reassign.ReassignPartitionsCommand"
LEADER_ELECTION = "LeaderElectionCommand"
CONSOLE_CONSUMER = "consumer.ConsoleConsumer"
CONSUMER_GROUPS = "consumer.group.ConsumerGroupCommand"
METADATA_QUORUM = "MetadataQuorumCommand"
TRANSACTIONS = "TransactionsCommand"


class KafkaToolsTest(RepairCase):
    def tool_command(self, name: str, *arguments: object) -> list[object]:
        bootstrap = ",".join(node.address for node in self.cluster.live_nodes if node.is_broker)
        return java(kafka_classpath(), f"org.apache.kafka.tools.{name}", "--bootstrap-server", bootstrap, *arguments)

    def tool(self, name: str, *arguments: object) -> str:
        return output_of(*self.tool_command(name, *arguments), timeout=300)

    def json_file(self, content: object) -> Path:
        path = self.cluster.directory / "input.json"
        path.write_text(json.dumps(content))
        return path

    def test_reassignment_is_generated_throttled_listed_cancelled_and_verified(self) -> None:
        cluster = self.define(3)
        cluster.add(4, BROKER)
        cluster.start()
        self.clients.create_topic("events", [[1, 2, 3]])
        values = self.clients.produce("events", [value.ljust(10_000) for value in numbered("record", 1000)])
        topics = self.json_file({"version": 1, "topics": [{"topic": "events"}]})
        options = ["--topics-to-move-json-file", topics, "--broker-list=2,3,4"]
        output = self.tool(REASSIGN_PARTITIONS, "--generate", *options)
        proposal = json.loads(output.splitlines()[-1])
        target = proposal["partitions"][0]["replicas"]
        self.assertCountEqual(target, [2, 3, 4])
        plan = ["--reassignment-json-file", self.json_file(proposal)]

        self.tool(REASSIGN_PARTITIONS, "--execute", *plan, "--throttle", 10_000)
        self.assertRegex(self.tool(REASSIGN_PARTITIONS, "--list"), r"events-0: .*adding: 4.*removing: 1")
        self.assertIn("Successfully cancelled", self.tool(REASSIGN_PARTITIONS, "--cancel", *plan))
        self.clients.wait_for_partitions("events", lambda partition: sorted(partition.replicas) == [1, 2, 3])

        self.tool(REASSIGN_PARTITIONS, "--execute", *plan)
        self.clients.wait_for_partitions("events", lambda partition: partition.replicas == target)
        self.assertIn("events-0 is completed", self.tool(REASSIGN_PARTITIONS, "--verify", *plan))
        self.clients.require_values("events", values)

    def test_preferred_and_unclean_elections(self) -> None:
        cluster = self.define(0, {"default.replication.factor": 2, "auto.leader.rebalance.enable": "false"})
        cluster.add(10, CONTROLLER)
        first = cluster.add(1, BROKER)
        second = cluster.add(2, BROKER)
        cluster.start()
        self.clients.create_topic("events", [[1, 2]])
        first.stop()
        cluster.start()
        self.assertEqual(self.clients.partitions("events")[0].leader, 2)
        self.assertIn("events-0", self.tool(LEADER_ELECTION, "--election-type=preferred", "--all-topic-partitions"))
        self.clients.wait_for_partitions("events", lambda partition: partition.leader == 1)

        second.stop()
        first.kill()
        second.start()
        self.wait_for_status("offline")
        self.tool(LEADER_ELECTION, "--election-type=unclean", "--topic=events", "--partition=0")
        self.clients.wait_for_partitions("events", lambda partition: partition.leader == 2)

    def test_console_consumer_with_the_consumer_protocol_survives_its_coordinator(self) -> None:
        cluster = self.define(3, {"offsets.topic.num.partitions": 1}).start()
        self.clients.create_topic("events", 3)
        options = ["--include=event.*", "--group=readers", "--from-beginning"]
        options += ["--command-property=group.protocol=consumer", "--command-property=auto.commit.interval.ms=200"]
        consumer = self.enterContext(Server("consumer", self.tool_command(CONSOLE_CONSUMER, *options))).launch()

        def require_consumed(values: list[str]) -> None:
            consumer.require_alive()
            require_records(re.findall(r"(?m)^record-.*", consumer.log()), values)
            offsets = self.clients.committed_offsets("readers")
            require(sum(offsets.values()) == len(values), f"committed offsets: {offsets}")

        values = self.clients.produce("events", numbered("record-before", 30))
        eventually(lambda: require_consumed(values))
        cluster[self.clients.partitions("__consumer_offsets")[0].leader].kill()
        values += self.clients.produce("events", numbered("record-after", 30))
        eventually(lambda: require_consumed(values))

        self.assertRegex(self.tool(CONSUMER_GROUPS, "--list", "--type", "--state"), r"readers +Consumer +Stable")
        describe = ["--describe", "--group=readers"]
        self.assertRegex(self.tool(CONSUMER_GROUPS, *describe, "--state"), r"uniform +Stable +1")
        self.assertIn("events:0,1,2", self.tool(CONSUMER_GROUPS, *describe, "--members", "--verbose"))
        consumer.process.terminate()
        consumer.wait_for_exit()
        self.tool(CONSUMER_GROUPS, "--reset-offsets", "--group=readers", "--all-topics", "--to-earliest", "--execute")
        self.assertEqual(set(self.clients.committed_offsets("readers").values()), {0})
        self.assertIn("successful", self.tool(CONSUMER_GROUPS, "--delete", "--group=readers"))

    def quorum_status(self) -> dict[str, str]:
        lines = self.tool(METADATA_QUORUM, "describe", "--status").splitlines()
        return {name: value.strip() for name, value in (line.split(":", 1) for line in lines)}

    def voter_directories(self) -> dict[int, str]:
        return {voter["id"]: voter["directoryId"] for voter in json.loads(self.quorum_status()["CurrentVoters"])}

    def test_quorum_is_described_and_its_voters_are_changed(self) -> None:
        cluster = self.define(3)
        cluster.add(4, BROKER)
        cluster.start()
        new = cluster.add(5, CONTROLLER, voter=False)
        new.launch()
        new.wait_for_log("not a voter")
        status = self.quorum_status()
        self.assertIn(status["LeaderId"], ["1", "2", "3"])
        self.assertCountEqual([observer["id"] for observer in json.loads(status["CurrentObservers"])], [4, 5])
        replication = self.tool(METADATA_QUORUM, "describe", "--replication")
        roles = re.findall(r"Leader|Follower|Observer", replication)
        self.assertCountEqual(roles, ["Leader", "Follower", "Follower", "Observer", "Observer"])

        properties = {
            "node.id": new.id,
            "process.roles": new.roles,
            "log.dirs": new.data_directory,
            "controller.listener.names": "CONTROLLER",
            "listeners": f"CONTROLLER://{new.controller_address}",
        }
        file = write_properties(cluster.directory / "controller.properties", properties)
        self.tool(METADATA_QUORUM, "--command-config", file, "add-controller")
        directories = self.voter_directories()
        self.assertCountEqual(directories, [1, 2, 3, 5])
        voter = ["--controller-id=3", f"--controller-directory-id={directories[3]}"]
        self.tool(METADATA_QUORUM, "remove-controller", *voter)
        self.assertCountEqual(self.voter_directories(), [1, 2, 5])

    def test_transaction_that_has_lost_its_marker_is_aborted(self) -> None:
        node = self.define(3).start()[1]
        self.write_segments(0, [1])
        producer = self.clients.producer({"transactional.id": "writer"})
        producer.init_transactions(WAIT)
        producer.begin_transaction()
        # The second segment has the second record and the marker.
        for _ in range(2):
            producer.produce("events", "x" * 600_000)
            producer.flush(WAIT)
        producer.commit_transaction(WAIT)
        eventually(lambda: require(len(self.clients.values("events")) == 2, "the transaction is open"))
        node.stop()
        self.remove_segments(1, [1])
        for snapshot in (node.data_directory / "events-0").glob("*.snapshot"):
            snapshot.unlink()
        node.start().wait_for_log("end it with `kafka-transactions.sh abort`")
        self.cluster.wait_until_healthy()
        later = self.clients.produce("events", ["later"])

        partition = ["--topic", "events", "--partition", 0]
        open_since_offset_0 = r"\s0\s*$"
        self.assertRegex(self.tool(TRANSACTIONS, "describe-producers", *partition), re.compile(open_since_offset_0, re.M))
        self.tool(TRANSACTIONS, "abort", *partition, "--start-offset", 0)
        eventually(lambda: self.clients.require_values("events", later))
