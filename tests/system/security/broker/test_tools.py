"""kafka-acls and kafka-configs manage ACLs and SCRAM users, and the changes take effect."""

from system.security.broker.raw_connection import TOPIC_AUTHORIZATION_FAILED, fetch_as, produce_as
from system.security.broker.round_trips import LIBRDKAFKA, Login
from system.security.broker.secured_broker import SCRAM_PASSWORD, BrokerTest
from system.support.checks import CheckFailed, eventually, require


class KafkaAcls(BrokerTest):
    def await_error(self, request, user, topic, error):
        eventually(lambda: require(request(self.broker, user, topic).error == error, f"no error code {error}"))

    def test_add_list_and_remove(self):
        topic = self.broker.new_topic()
        self.await_error(produce_as, "bob", topic, TOPIC_AUTHORIZATION_FAILED)

        self.broker.kafka_acls("--add", "--allow-principal", "User:bob", "--producer", "--topic", topic)
        self.await_error(produce_as, "bob", topic, 0)
        self.await_error(fetch_as, "bob", topic, TOPIC_AUTHORIZATION_FAILED)
        self.await_error(produce_as, "alice", topic, TOPIC_AUTHORIZATION_FAILED)

        deny = ["--deny-principal", "User:bob", "--deny-host", "127.0.0.1", "--operation", "Write"]
        deny += ["--topic", topic, "--resource-pattern-type", "prefixed"]
        self.broker.kafka_acls("--add", *deny)
        self.await_error(produce_as, "bob", topic, TOPIC_AUTHORIZATION_FAILED)

        listing = self.broker.kafka_acls("--list", "--topic", topic, "--resource-pattern-type", "match")
        for operation in ("WRITE", "DESCRIBE", "CREATE"):
            self.assertIn(f"(principal=User:bob, host=*, operation={operation}, permissionType=ALLOW)", listing)
        self.assertIn(f"name={topic}, patternType=PREFIXED", listing)
        self.assertIn("(principal=User:bob, host=127.0.0.1, operation=WRITE, permissionType=DENY)", listing)

        self.broker.kafka_acls("--remove", "--force", *deny)
        self.await_error(produce_as, "bob", topic, 0)
        self.broker.kafka_acls("--remove", "--force", "--topic", topic)
        self.await_error(produce_as, "bob", topic, TOPIC_AUTHORIZATION_FAILED)
        self.assertNotIn("User:", self.broker.kafka_acls("--list", "--topic", topic, "--resource-pattern-type", "any"))


class KafkaConfigs(BrokerTest):
    def round_trip(self, mechanism, password=SCRAM_PASSWORD):
        LIBRDKAFKA.round_trip(self.broker, Login("SASL", mechanism, "dave", password), self.broker.new_topic("dave"))

    def assert_rejected(self, mechanism):
        with self.assertRaisesRegex(CheckFailed, "SASL authentication error"):
            self.round_trip(mechanism)

    def test_add_describe_change_and_delete_scram_user(self):
        alter = ["--alter", "--user", "dave"]
        self.broker.kafka_configs(*alter, "--add-config", f"SCRAM-SHA-256=[iterations=8192,password={SCRAM_PASSWORD}]")
        self.round_trip("SCRAM-SHA-256")
        self.assert_rejected("SCRAM-SHA-512")
        self.assertIn("SCRAM-SHA-256=iterations=8192", self.broker.kafka_configs("--describe", "--user", "dave"))

        self.broker.kafka_configs(*alter, "--add-config", f"SCRAM-SHA-256=[password=new-{SCRAM_PASSWORD}]")
        self.assert_rejected("SCRAM-SHA-256")
        self.round_trip("SCRAM-SHA-256", f"new-{SCRAM_PASSWORD}")

        self.broker.kafka_configs(*alter, "--delete-config", "SCRAM-SHA-256")
        with self.assertRaisesRegex(CheckFailed, "SASL authentication error"):
            self.round_trip("SCRAM-SHA-256", f"new-{SCRAM_PASSWORD}")
