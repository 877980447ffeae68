"""ACLs, SCRAM users and quotas survive SIGKILL, and no password is described or stored."""

from confluent_kafka.admin import ConfigResource, ResourceType

from system.security.broker.raw_connection import TOPIC_AUTHORIZATION_FAILED, produce_as
from system.security.broker.round_trips import LIBRDKAFKA, Login
from system.security.broker.secured_broker import (
    SCRAM_MECHANISMS,
    BrokerTest,
    SecuredBroker,
    require_no_secret,
    results,
)
from system.security.broker.test_quotas import RECORD_BYTES, await_throttling


class Restart(BrokerTest):
    @classmethod
    def setUpClass(cls):
        # Apache Kafka cannot register again until the session of the killed process has expired.
        timeouts = {"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500}
        cls.use_own_broker(SecuredBroker(["SASL"], timeouts))

    def test_acls_scram_users_and_quotas_survive_sigkill(self):
        broker = self.broker
        revoked = broker.new_topic("writer")
        broker.kafka_acls("--remove", "--force", "--topic", revoked)
        broker.kafka_configs("--alter", "--user", "writer", "--add-config", "producer_byte_rate=1024")
        topics = {mechanism: broker.new_topic("alice") for mechanism in SCRAM_MECHANISMS}
        limited = broker.new_topic("writer")
        broker.add_scram_user("alice")
        broker.kill()
        broker.start()

        for mechanism, topic in topics.items():
            LIBRDKAFKA.round_trip(broker, Login("SASL", mechanism), topic)
        self.assertEqual(produce_as(broker, "bob", limited).error, TOPIC_AUTHORIZATION_FAILED)
        self.assertEqual(produce_as(broker, "writer", revoked).error, TOPIC_AUTHORIZATION_FAILED)
        await_throttling(lambda: produce_as(broker, "writer", limited, RECORD_BYTES))


class Secrets(BrokerTest):
    def test_describe_configs_hides_passwords(self):
        client = self.broker.admin_client()
        (entries,) = results(client.describe_configs([ConfigResource(ResourceType.BROKER, "1")]))
        self.assertIn("ssl.keystore.location", entries)
        values = [(item.name, item.value) for entry in entries.values() for item in [entry, *entry.synonyms.values()]]
        require_no_secret(repr(values).encode(), "the DescribeConfigs response")

    def test_data_directory_contains_no_password(self):
        for mechanism in ["PLAIN", "OAUTHBEARER", *SCRAM_MECHANISMS]:
            LIBRDKAFKA.round_trip(self.broker, Login("SASLTLS", mechanism), self.broker.new_topic("alice"))
        files = [path for path in self.broker.data_directory.rglob("*") if path.is_file()]
        self.assertTrue(files)
        # Apache Kafka preallocates its indexes, which hold only numbers.
        for path in files:
            if not path.suffix.endswith("index"):
                require_no_secret(path.read_bytes(), path)
