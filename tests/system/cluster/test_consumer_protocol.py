"""Consumer groups with `group.protocol=consumer` (KIP-848)."""

from confluent_kafka import Consumer, ConsumerGroupType, KafkaError

from system.cluster.clients import WAIT, numbered, results_of
from system.cluster.cluster_case import ClusterCase
from system.support.checks import eventually, require, require_records

SETTINGS = {
    "offsets.topic.num.partitions": 1,
    "group.consumer.heartbeat.interval.ms": 200,
}


class ConsumerProtocolTest(ClusterCase):
    def setUp(self) -> None:
        self.define(3, SETTINGS).start()
        self.clients.create_topic("events", 4)
        self.members: list[Consumer] = []
        self.received: list[str] = []
        self.errors: list[KafkaError] = []
        self.revocations: list[Consumer] = []
        self.addCleanup(self.leave_all)

    def join(self, subscription: str = "events", settings: dict[str, object] | None = None) -> Consumer:
        member = self.clients.consumer("readers", {"group.protocol": "consumer", **(settings or {})})
        member.subscribe([subscription], on_revoke=lambda consumer, _partitions: self.revocations.append(consumer))
        self.members.append(member)
        return member

    def leave(self, member: Consumer) -> None:
        self.members.remove(member)
        member.close()

    def leave_all(self) -> None:
        while self.members:
            self.leave(self.members[0])

    def poll(self) -> None:
        for member in self.members:
            for message in member.consume(1000, 0.05):
                if message.error():
                    self.errors.append(message.error())
                else:
                    self.received.append(message.value().decode())

    def wait_for_assignment(self, sizes: list[int]) -> None:
        """Polls until the members have these numbers of partitions. No partition may ever have two owners."""

        def require_sizes() -> None:
            self.poll()
            assignments = [member.assignment() for member in self.members]
            owned = [(entry.topic, entry.partition) for assignment in assignments for entry in assignment]
            self.assertEqual(len(owned), len(set(owned)), assignments)
            require(list(map(len, assignments)) == sizes, f"assignments: {assignments}; errors: {self.errors}")

        eventually(require_sizes)

    def wait_for_records(self, values: list[str]) -> None:
        def require_values() -> None:
            self.poll()
            require_records(self.received, values)

        eventually(require_values)

    def commit(self) -> None:
        for member in self.members:
            member.commit(asynchronous=False)

    def test_members_share_partitions_and_keep_them_when_the_coordinator_is_killed(self) -> None:
        first = self.join()
        self.wait_for_assignment([4])
        self.join()
        self.wait_for_assignment([2, 2])
        values = self.clients.produce("events", numbered("before", 40))
        self.wait_for_records(values)
        self.commit()
        admin = self.clients.admin()
        (group,) = results_of(admin.describe_consumer_groups(["readers"], request_timeout=WAIT))
        self.assertEqual((group.type, len(group.members)), (ConsumerGroupType.CONSUMER, 2))

        self.revocations.clear()
        self.cluster[group.coordinator.id].kill()
        values += self.clients.produce("events", numbered("after", 40))
        self.wait_for_records(values)
        self.commit()
        self.assertEqual(self.revocations, [])

        self.leave(first)
        self.wait_for_assignment([4])
        self.wait_for_records(values + self.clients.produce("events", numbered("alone", 40)))

    def test_regular_expression_follows_new_and_deleted_topics(self) -> None:
        self.clients.create_topic("other-events", 1)
        self.join("^events.*")
        self.wait_for_assignment([4])
        self.clients.create_topic("events-new", 2)
        self.wait_for_assignment([6])
        self.wait_for_records(self.clients.produce("events-new", numbered("record", 10)))
        self.succeed("topic", "delete", "events")
        self.wait_for_assignment([2])

    def test_static_member_restarts_without_a_rebalance_and_its_duplicate_is_rejected(self) -> None:
        self.join(settings={"group.instance.id": "stays"})
        restarting = self.join(settings={"group.instance.id": "restarts"})
        self.wait_for_assignment([2, 2])
        partitions = restarting.assignment()
        self.revocations.clear()
        self.leave(restarting)
        restarted = self.join(settings={"group.instance.id": "restarts"})
        self.wait_for_assignment([2, 2])
        self.assertEqual(restarted.assignment(), partitions)
        self.assertNotIn(self.members[0], self.revocations)

        self.join(settings={"group.instance.id": "stays"})

        def require_rejection() -> None:
            self.poll()
            require(any("instance" in error.str().lower() for error in self.errors), f"errors: {self.errors}")

        eventually(require_rejection)
        self.wait_for_assignment([2, 2, 0])

    def test_transaction_commits_offsets_that_a_classic_member_resumes_from(self) -> None:
        member = self.join()
        self.wait_for_records(self.clients.produce("events", numbered("record", 40)))
        producer = self.clients.producer({"transactional.id": "copier"})
        producer.init_transactions(WAIT)
        for end, total in [(producer.abort_transaction, 0), (producer.commit_transaction, 40)]:
            producer.begin_transaction()
            positions = member.position(member.assignment())
            producer.send_offsets_to_transaction(positions, member.consumer_group_metadata(), WAIT)
            end(WAIT)
            self.assertEqual(sum(max(entry.offset, 0) for entry in member.committed(positions, WAIT)), total)

        self.leave(member)
        later = self.clients.produce("events", numbered("later", 10))
        require_records(self.clients.consume_in_group("events", "readers", len(later)), later)
