"""Changes `group.protocol` in a running group while its coordinator moves."""

import re

from confluent_kafka import Consumer, ConsumerGroupType

from system.cluster.clients import WAIT, numbered, results_of
from system.cluster.cluster_case import ClusterCase
from system.support.checks import eventually, require, require_records
from system.support.files import TIDEMILL
from system.support.servers import Server

SETTINGS = {"offsets.topic.num.partitions": 1, "group.consumer.heartbeat.interval.ms": 200}
CONSUMER_PROTOCOL = {"group.protocol": "consumer"}


class ProtocolChangeTest(ClusterCase):
    def setUp(self) -> None:
        self.define(3, SETTINGS).start()
        self.clients.create_topic("events", 4)
        self.members: list[Consumer] = []
        self.received: list[str] = []
        self.produced: list[str] = []
        self.addCleanup(lambda: [member.close() for member in self.members])

    def join(self, settings: dict[str, object]) -> None:
        member = self.clients.consumer("readers", settings)
        member.subscribe(["events"], on_lost=lambda _consumer, partitions: self.fail(f"lost {partitions}"))
        self.members.append(member)

    def poll(self) -> None:
        for member in self.members:
            for message in member.consume(1000, 0.05):
                self.assertIsNone(message.error())
                self.received.append(message.value().decode())
        owned = [entry.partition for member in self.members for entry in member.assignment()]
        self.assertEqual(len(owned), len(set(owned)), "a partition has two owners")

    def describe(self):
        admin = self.clients.admin()
        return results_of(admin.describe_consumer_groups(["readers"], request_timeout=WAIT))[0]

    def wait_for_group(self, group_type: ConsumerGroupType, sizes: list[int]) -> None:
        def require_group() -> None:
            self.poll()
            found = [len(member.assignment()) for member in self.members]
            require(found == sizes, f"partitions by member: {found}")
            group = self.describe()
            require((group.type, group.state.name) == (group_type, "STABLE"), f"{group.type} {group.state}")

        eventually(require_group)

    def consume_and_commit(self) -> None:
        """Requires that each record so far was received exactly once."""
        self.produced += self.clients.produce("events", numbered(f"after-{len(self.produced)}", 40))

        def require_all() -> None:
            self.poll()
            require_records(self.received, self.produced)

        eventually(require_all)
        for member in self.members:
            member.commit(asynchronous=False)

    def roll(self, assignor: str) -> None:
        classic = {"partition.assignment.strategy": assignor, "heartbeat.interval.ms": 200}
        self.join(classic)
        self.join(classic)
        self.wait_for_group(ConsumerGroupType.CLASSIC, [2, 2])
        self.consume_and_commit()
        for settings, group_type, kills_coordinator in [
            (CONSUMER_PROTOCOL, ConsumerGroupType.CONSUMER, True),
            (CONSUMER_PROTOCOL, ConsumerGroupType.CONSUMER, False),
            (classic, ConsumerGroupType.CONSUMER, False),
            (classic, ConsumerGroupType.CLASSIC, True),
        ]:
            self.members.pop(0).close()
            self.join(settings)
            self.wait_for_group(group_type, [2, 2])
            if kills_coordinator:
                self.cluster[self.describe().coordinator.id].kill()
            self.consume_and_commit()
            self.cluster.start()

    def test_eager_members(self) -> None:
        self.roll("range")

    def test_cooperative_members(self) -> None:
        self.roll("cooperative-sticky")

    def test_own_client_stays_a_member_through_both_conversions(self) -> None:
        command = [TIDEMILL, "consume", "events", "--group=readers", "--follow", "--from-beginning"]
        own = self.enterContext(Server("consumer", [*command, "--bootstrap-server", self.cluster[1].address])).launch()
        eventually(lambda: require(len(self.describe().members) == 1, "the client has not joined"))
        self.join(CONSUMER_PROTOCOL)
        self.wait_for_group(ConsumerGroupType.CONSUMER, [2])
        values = self.clients.produce("events", numbered("record-mixed", 40))

        def require_all() -> None:
            self.poll()
            printed = re.findall(r"(?m)record-\S+$", own.log())
            require_records(self.received + printed, values)

        eventually(require_all)
        self.members[0].commit(asynchronous=False)
        self.members.pop().close()
        self.wait_for_group(ConsumerGroupType.CLASSIC, [])
        values += self.clients.produce("events", numbered("record-classic", 40))
        eventually(require_all)
