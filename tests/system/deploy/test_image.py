"""Lints the Dockerfile, and runs its default command on loopback with the variables of Apache Kafka's image."""

import json
import re
import sys
import unittest
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from system.cluster.clients import QUIET
from system.deploy.loopback import DEPLOY, Network, fetch, require_no_warnings
from system.support.commands import output_of

DOCKERFILE = DEPLOY / "Dockerfile"
DEFAULT_LOG_DIR = "/var/lib/tidemill/log"


class Image(unittest.TestCase):
    def start(self, environment):
        self.network = self.enterContext(Network())
        self.network.add("broker")
        self.host = self.network.addresses["broker"]
        command = json.loads(re.search(r"^CMD (.*)", DOCKERFILE.read_text(), re.MULTILINE)[1])
        require_no_warnings(self.network.launch_container("broker", command, environment).wait_until_ready())
        self.assertEqual(fetch(f"http://{self.host}:9404/health/ready"), "ready\n")

    def has_data(self, directory):
        return Path(self.network.localize("broker", directory), "meta.properties").exists()

    def advertised_addresses(self, port, settings=None, timeout=60):
        admin = AdminClient({"bootstrap.servers": f"{self.host}:{port}", "logger": QUIET, **(settings or {})})
        return [f"{broker.host}:{broker.port}" for broker in admin.list_topics(timeout=timeout).brokers.values()]

    def test_the_default_command_is_a_healthy_broker(self):
        output_of(Path(sys.executable).with_name("hadolint"), DOCKERFILE)
        self.start({})
        self.assertTrue(self.has_data(DEFAULT_LOG_DIR))

    def test_a_variable_moves_the_data_directory(self):
        for variable in ("KAFKA_LOG_DIRS", "KAFKA_LOG_DIR"):
            with self.subTest(variable):
                self.start({variable: "/var/lib/tidemill/mounted"})
                self.assertTrue(self.has_data("/var/lib/tidemill/mounted"))
                self.assertFalse(self.has_data(DEFAULT_LOG_DIR))

    def test_a_sasl_listener_replaces_the_anonymous_one(self):
        self.start({
            "KAFKA_LISTENERS": "SASL_PLAINTEXT://0.0.0.0:9092",
            "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
            "KAFKA_SASL_SCRAM_INITIAL_CREDENTIALS": "SCRAM-SHA-512=[name=ann,password=secret]",
        })
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "ann", "sasl.password": "secret"}
        self.assertEqual(self.advertised_addresses(9092, login), [f"{self.host}:9092"])
        with self.assertRaises(KafkaException):
            self.advertised_addresses(9092, timeout=1)

    def test_the_variables_of_a_kraft_compose_file_with_a_host_listener(self):
        self.start({
            "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
            "KAFKA_NODE_ID": "1",
            "KAFKA_PROCESS_ROLES": "broker,controller",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
            "KAFKA_LISTENERS": "CONTROLLER://0.0.0.0:29093,PLAINTEXT_HOST://0.0.0.0:9092,PLAINTEXT://0.0.0.0:19092",
            "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT_HOST://broker:9092,PLAINTEXT://broker:19092",
            "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
            "KAFKA_LOG_DIRS": "/var/lib/tidemill/kraft-combined-logs",
        })
        for port in (9092, 19092):
            self.assertEqual(self.advertised_addresses(port), [f"{self.host}:{port}"])
        self.assertTrue(self.has_data("/var/lib/tidemill/kraft-combined-logs"))
