"""Runs the Java client's admin and consumer calls against Tidemill and Apache Kafka, and compares the outcomes."""

import json
import unittest
from pathlib import Path
from typing import NamedTuple

from system.support.broker import Broker
from system.support.commands import output_of
from system.support.files import new_directory
from system.support.java import java
from system.support.tools import kafka_classpath

SETTINGS = {
    "auto.create.topics.enable": "false",
    "group.consumer.heartbeat.interval.ms": 200,
    "group.consumer.min.heartbeat.interval.ms": 200,
    "group.consumer.assignment.interval.ms": 0,
}

Outcomes = dict[str, str]


class Difference(NamedTuple):
    tidemill: str
    kafka: str


UNSUPPORTED_CONFIG = Difference("InvalidRequestException", "ok")
ADMIN_DIFFERENCES = {
    "describe the configuration of a GROUP": UNSUPPORTED_CONFIG,
    "describe the configuration of a CLIENT_METRICS": UNSUPPORTED_CONFIG,
    "describe the configuration of a BROKER_LOGGER": UNSUPPORTED_CONFIG,
    "list config resources of type BROKER_LOGGER": Difference("false", "true"),
    "describe group.version": Difference("null", "FinalizedVersionRange[min_version_level:1, max_version_level:1]"),
    "validate a feature update": Difference("UnsupportedVersionException", "ok"),
    "describe delegation tokens": Difference("UnsupportedVersionException", "UnsupportedByAuthenticationException"),
}
GROUP_DIFFERENCES = {
    "administered-CONSUMER, running: describe as classic": Difference(
        "Stable consumer [administered-CONSUMER-CONSUMER /127.0.0.1 instance= upgraded=null partitions=2 target=null]",
        "GroupIdNotFoundException",
    ),
    "administered-CONSUMER, empty: describe as classic": Difference("Empty consumer []", "GroupIdNotFoundException"),
}
ROLLED_GROUPS = ["EAGER-dynamic", "EAGER-static", "COOPERATIVE-dynamic", "COOPERATIVE-static"]
# In some runs, a member loses its partitions while Apache Kafka changes the protocol. Only Tidemill's outcomes are checked.
VARYING_IN_KAFKA = [f"{group}: {outcome}" for group in ROLLED_GROUPS for outcome in ["problems", "deliveries"]]


class JavaClientTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        classes = new_directory("classes")
        output_of("javac", "-d", classes, "-cp", kafka_classpath(), *Path(__file__).parent.glob("*.java"), timeout=300)
        cls.classpath = f"{classes}:{kafka_classpath()}"

    def run_scenario(self, scenario: str, settings: dict[str, object], is_kafka: bool) -> Outcomes:
        with Broker({"PLAINTEXT": "PLAINTEXT"}, {**SETTINGS, **settings}, is_kafka) as broker:
            broker.start()
            quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
            command = java(self.classpath, quiet, "Calls", broker.address("PLAINTEXT"), scenario)
            outcomes = output_of(*command, timeout=600)
        (broker.directory / f"{scenario}.json").write_text(outcomes)
        return json.loads(outcomes)

    def compare(self, scenario: str, intended: dict[str, Difference], settings: dict[str, object] | None = None) -> Outcomes:
        """Requires exactly the intended differences, and returns Tidemill's outcomes.

        docs/compatibility/broker.md lists the intended differences.
        """
        tidemill = self.run_scenario(scenario, settings or {}, is_kafka=False)
        kafka = self.run_scenario(scenario, settings or {}, is_kafka=True)
        self.assertCountEqual(tidemill, kafka)
        compared = [call for call in kafka if call not in VARYING_IN_KAFKA]
        differences = {call: Difference(tidemill[call], kafka[call]) for call in compared if tidemill[call] != kafka[call]}
        print(f"{scenario}: {len(compared)} calls, {len(differences)} differences")
        self.assertEqual(differences, intended)
        return tidemill

    def test_admin_calls(self) -> None:
        outcomes = self.compare("admin", ADMIN_DIFFERENCES)
        self.assertRegex(outcomes["describe a topic by id"], r"^defaults \[0 leader=1")

    def test_subscriptions_and_group_administration(self) -> None:
        outcomes = self.compare("groups", GROUP_DIFFERENCES)
        self.assertEqual(outcomes["broker-pattern-orders.*: offsets"].count("offset=5"), 4)
        self.assertEqual(outcomes["removal-CONSUMER: remaining members"], "[two]")

    def test_rolling_protocol_change_in_both_directions(self) -> None:
        outcomes = self.compare("rolling", {})
        for group in ROLLED_GROUPS:
            self.assertEqual(outcomes[f"{group}: problems"], "[]")
            self.assertEqual(outcomes[f"{group}: deliveries"], "36")

    def test_disabled_migration(self) -> None:
        outcomes = self.compare("policy", {}, {"group.consumer.migration.policy": "disabled"})
        self.assertEqual(outcomes["CONSUMER joins EAGER: problems"], "[GroupIdNotFoundException]")
