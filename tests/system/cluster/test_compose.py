"""Three nodes with the variables of a KRaft compose file for Apache Kafka."""

from system.cluster.clients import WAIT, numbered, poll_values
from system.cluster.cluster_case import ClusterCase
from system.cluster.nodes import Cluster, Node, voter_list
from system.support.checks import require_records
from system.support.ports import free_port


def compose_settings(node: Node) -> dict[str, object]:
    """Returns the settings of docker/examples/docker-compose-files/cluster/combined/plaintext in Apache Kafka.

    Only addresses and paths differ. The node adds `http.listener`.
    """
    internal = f"PLAINTEXT://{node.host}:{free_port()}"
    return {
        "node.id": node.id,
        "process.roles": "broker,controller",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
        "controller.quorum.voters": voter_list(node.cluster.voters),
        "listeners": f"{internal},CONTROLLER://{node.controller_address},PLAINTEXT_HOST://{node.address}",
        "inter.broker.listener.name": "PLAINTEXT",
        "advertised.listeners": f"{internal},PLAINTEXT_HOST://localhost:{node.port}",
        "controller.listener.names": "CONTROLLER",
        "offsets.topic.replication.factor": 1,
        "group.initial.rebalance.delay.ms": 0,
        "transaction.state.log.min.isr": 1,
        "transaction.state.log.replication.factor": 1,
        "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
    }


class ComposeFileTest(ClusterCase):
    def start(self) -> Cluster:
        cluster = self.define(3)
        cluster.settings.clear()
        for node in cluster:
            node.settings = compose_settings(node)
        return cluster.start()

    def test_groups_transactions_and_failover_work(self) -> None:
        cluster = self.start()
        admin = self.clients.admin()
        brokers = admin.list_topics(timeout=WAIT).brokers.values()
        self.assertCountEqual(
            [(broker.id, broker.host, broker.port) for broker in brokers],
            [(node.id, "localhost", node.port) for node in cluster],
        )
        for topic in ("input", "output"):
            self.clients.create_topic(topic, 3, replicas=3)
        self.assertCountEqual([partition.leader for partition in self.clients.partitions("input")], [1, 2, 3])
        values = self.clients.produce("input", numbered("record", 60))

        consumer = self.clients.consumer("copier")
        consumer.subscribe(["input"])
        producer = self.clients.producer({"transactional.id": "copier"})
        producer.init_transactions(WAIT)
        producer.begin_transaction()
        producer.produce("output", "aborted")
        producer.flush(WAIT)
        producer.abort_transaction(WAIT)
        producer.begin_transaction()
        for value in poll_values(consumer, len(values)):
            producer.produce("output", value, value)
        positions = consumer.position(consumer.assignment())
        producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), WAIT)
        producer.commit_transaction(WAIT)
        consumer.close()
        require_records(self.clients.consume_in_group("output", "readers", len(values)), values)
        self.assertEqual(sum(self.clients.committed_offsets("copier").values()), len(values))

        cluster[1].kill()
        self.clients.require_values("output", values)
