"""One Apache Kafka 2.6 broker with ZooKeeper."""

from system.kafka.admin import metadata
from system.support.checks import eventually, require
from system.support.files import write_properties
from system.support.java import java
from system.support.ports import free_port
from system.support.tools import old_kafka_classpath


def start_old_broker(servers):
    """Returns the address of the broker once it serves metadata."""
    classpath = old_kafka_classpath()
    directory = servers.directory
    zookeeper_port = free_port()
    address = f"127.0.0.1:{free_port()}"
    zookeeper = {
        "dataDir": directory / "zookeeper",
        "clientPortAddress": "127.0.0.1",
        "clientPort": zookeeper_port,
        "admin.enableServer": "false",
    }
    file = write_properties(directory / "zookeeper.properties", zookeeper)
    servers.launch("zookeeper", java(classpath, "org.apache.zookeeper.server.ZooKeeperServerMain", file, heap="128m"))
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
    server = servers.launch("broker", java(classpath, "kafka.Kafka", file))

    def is_ready():
        server.require_alive()
        require(metadata(address).brokers, "the broker has not registered")

    eventually(is_ready)
    return address
