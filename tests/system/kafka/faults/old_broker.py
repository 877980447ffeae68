"""One Apache Kafka 2.6 broker with ZooKeeper."""

import os

from checks import eventually, require
from kafka_admin import metadata
from processes import free_port, java, write_properties


def start(processes):
    """Returns the address of the broker once it serves metadata."""
    classpath, directory = os.environ["OLD_KAFKA_CLASSPATH"], processes.directory
    zookeeper_port, address = free_port(), f"127.0.0.1:{free_port()}"
    zookeeper = {
        "dataDir": directory / "zookeeper",
        "clientPortAddress": "127.0.0.1",
        "clientPort": zookeeper_port,
        "admin.enableServer": "false",
    }
    file = write_properties(directory / "zookeeper.properties", zookeeper)
    processes.start("zookeeper", java(classpath, "org.apache.zookeeper.server.ZooKeeperServerMain", file, heap="128m"))
    broker = {
        "broker.id": 1,
        "zookeeper.connect": f"127.0.0.1:{zookeeper_port}",
        "zookeeper.connection.timeout.ms": 60_000,
        "listeners": f"PLAINTEXT://{address}",
        "log.dirs": directory / "broker",
        "auto.create.topics.enable": "false",
        "offsets.topic.num.partitions": 1,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "log.cleaner.dedupe.buffer.size": 8 << 20,
    }
    file = write_properties(directory / "broker.properties", broker)
    process = processes.start("broker", java(classpath, "kafka.Kafka", file))

    def is_ready():
        process.require_alive()
        require(metadata(address).brokers, "the broker has not registered")

    eventually(is_ready, 90)
    return address
