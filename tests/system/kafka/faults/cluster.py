"""Three Apache Kafka or Tidemill nodes with the same properties, each a broker and a controller."""

import os
import signal
import uuid
from abc import ABC, abstractmethod

from checks import eventually, require, require_none
from kafka_admin import metadata
from processes import free_port, java, run_command, write_properties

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
        self.processes = environment.processes
        self.cluster_id = uuid.uuid4().hex[:21] + "A"
        self.addresses = {node: f"127.0.0.1:{free_port()}" for node in NODE_IDS}
        self.bootstrap = ",".join(self.addresses.values())
        self.running = {}

    @abstractmethod
    def _format_node(self, properties_file):
        """Prepares the data directory of a node."""

    @abstractmethod
    def _node_command(self, properties_file):
        """Returns the command that runs a node."""

    def _properties_file(self, node):
        return self.processes.directory / f"node-{node}.properties"

    def format(self):
        controllers = {node: f"127.0.0.1:{free_port()}" for node in NODE_IDS}
        for node, address in self.addresses.items():
            properties = {
                **SETTINGS,
                "node.id": node,
                "controller.quorum.voters": ",".join(f"{voter}@{at}" for voter, at in controllers.items()),
                "listeners": f"PLAINTEXT://{address},CONTROLLER://{controllers[node]}",
                "advertised.listeners": f"PLAINTEXT://{address}",
                "log.dirs": self.processes.directory / f"node-{node}",
            }
            self._format_node(write_properties(self._properties_file(node), properties))

    def start(self, *nodes):
        for node in nodes:
            command = self._node_command(self._properties_file(node))
            self.running[node] = self.processes.start(f"node-{node}", command)

    def kill(self, *nodes):
        for node in nodes:
            self.running[node].require_alive()
            self.running[node].kill()
        for node in nodes:
            self.running[node].wait()

    def suspend(self, node):
        self.running[node].require_alive()
        self.running[node].send_signal(signal.SIGSTOP)

    def resume(self, node):
        self.running[node].send_signal(signal.SIGCONT)

    def wait_until_healthy(self):
        """Waits until every node reports three brokers, full ISRs and preferred leaders."""
        eventually(self._require_healthy, 180, interval=1)

    def _require_healthy(self):
        for node, address in self.addresses.items():
            self.running[node].require_alive()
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
    def _format_node(self, properties_file):
        arguments = ["format", "-t", self.cluster_id, "-c", properties_file]
        run_command(java(os.environ["KAFKA_CLASSPATH"], "kafka.tools.StorageTool", *arguments))

    def _node_command(self, properties_file):
        return java(os.environ["KAFKA_CLASSPATH"], "kafka.Kafka", properties_file)


class TidemillCluster(Cluster):
    def _format_node(self, properties_file):
        """A Tidemill node formats its directory at its first start."""

    def _node_command(self, properties_file):
        return [self.environment.tidemill, "broker", properties_file, f"-Xcluster.id={self.cluster_id}"]


CLUSTERS = {"kafka": KafkaCluster, "tidemill": TidemillCluster}
