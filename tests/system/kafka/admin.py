"""Client settings, topic creation and metadata through librdkafka, independently of Tidemill's client."""

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from system.support.checks import CheckFailed, eventually, require

PARTITIONS = 3


def client_config(bootstrap):
    """Short timeouts, so that the suite's own clients fail over before the clients under test."""
    return {
        "bootstrap.servers": bootstrap,
        "socket.timeout.ms": 3000,
        "socket.connection.setup.timeout.ms": 3000,
        "topic.metadata.refresh.interval.ms": 1000,
        "metadata.max.age.ms": 900_000,
        "reconnect.backoff.max.ms": 500,
        "log_level": 0,
    }


def metadata(bootstrap):
    try:
        return AdminClient(client_config(bootstrap)).list_topics(timeout=3)
    except KafkaException as error:
        raise CheckFailed(f"no metadata from {bootstrap}: {error}") from None


def partitions_of(bootstrap, topic):
    description = metadata(bootstrap).topics.get(topic)
    require(description and description.partitions, f"topic {topic} does not exist")
    return list(description.partitions.values())


def create_topics(bootstrap, names, replicas=-1):
    """Creates the topics and waits until every broker reports a leader for each partition."""
    admin = AdminClient({**client_config(bootstrap), "socket.timeout.ms": 60_000})
    topics = [NewTopic(name, PARTITIONS, replicas) for name in names]
    for creation in admin.create_topics(topics, operation_timeout=30).values():
        creation.result()

    def have_leaders():
        for broker in bootstrap.split(","):
            for name in names:
                require(all(p.leader >= 0 for p in partitions_of(broker, name)), f"{name} has no leader")

    eventually(have_leaders)
