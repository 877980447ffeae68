"""Three Apache Kafka or Tidemill nodes with the same properties, each a broker and a controller."""

from abc import ABC, abstractmethod

from system.kafka.admin import metadata
from system.support.checks import TIMEOUT, eventually, require, require_none
from system.support.files import TIDEMILL, write_properties
from system.support.java import CLUSTER_ID, kafka_node
from system.support.ports import free_port
from system.support.servers import Server

NODE_IDS = (1, 2, 3)
SETTINGS = {
    "process.roles": "broker,controller",
    "controller.listener.names": "CONTROLLER",
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "auto.create.topics.enable": "false",
    # All clients share one group coordinator and one transaction coordinator, so that a fault
    # affects the control and the workloads equally.
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    # A recovered node leads its partitions again before the next fault.
    "leader.imbalance.check.interval.seconds": 2,
    "log.cleaner.dedupe.buffer.size": 8 << 20,
}


class Cluster(ABC):
    def __init__(self, environment):
        self.environment = environment
        self.directory = environment.directory
        self.addresses = {node: f"127.0.0.1:{free_port()}" for node in NODE_IDS}
        self.bootstrap = ",".join(self.addresses.values())
        self.nodes = {}

    @abstractmethod
    def _new_node(self, properties_file):
        """Returns the server of a node without launching it."""

    def format(self):
        controllers = {node: f"127.0.0.1:{free_port()}" for node in NODE_IDS}
        for node, address in self.addresses.items():
            properties = {
                **SETTINGS,
                "node.id": node,
                "controller.quorum.voters": ",".join(f"{voter}@{at}" for voter, at in controllers.items()),
                "listeners": f"PLAINTEXT://{address},CONTROLLER://{controllers[node]}",
                "advertised.listeners": f"PLAINTEXT://{address}",
                "log.dirs": self.directory / f"node-{node}",
            }
            file = write_properties(self.directory / f"node-{node}.properties", properties)
            self.nodes[node] = self.environment.enter_context(self._new_node(file))

    def start(self, *nodes):
        for node in nodes:
            self.nodes[node].launch()

    def kill(self, *nodes):
        for node in nodes:
            self.nodes[node].require_alive()
            self.nodes[node].process.kill()
        for node in nodes:
            self.nodes[node].wait_for_exit()

    def wait_until_healthy(self):
        """Waits until every node reports three brokers, full ISRs and preferred leaders."""
        eventually(self._require_healthy, 2 * TIMEOUT)

    def _require_healthy(self):
        for node, address in self.addresses.items():
            self.nodes[node].require_alive()
            view = metadata(address)
            require(len(view.brokers) == len(NODE_IDS), f"node {node} reports the brokers {list(view.brokers)}")
            degraded = [
                f"{name}-{partition.id}"
                for name, topic in view.topics.items()
                for partition in topic.partitions.values()
                if len(partition.isrs) < len(partition.replicas) or partition.leader != partition.replicas[0]
            ]
            require_none(degraded, "partitions lack an in-sync replica or their preferred leader")


class KafkaCluster(Cluster):
    def _new_node(self, properties_file):
        return kafka_node(properties_file)


class TidemillCluster(Cluster):
    def _new_node(self, properties_file):
        command = [TIDEMILL, "broker", properties_file, f"-Xcluster.id={CLUSTER_ID}"]
        return Server(properties_file.stem, command, self.directory)


CLUSTERS = {"kafka": KafkaCluster, "tidemill": TidemillCluster}
