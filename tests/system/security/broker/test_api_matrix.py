"""Every API, called by every kind of principal, has the same authorization result as in Apache Kafka.

One Apache Kafka node and one Tidemill broker get the same properties, resources, ACLs and raw requests. The test
compares error codes, listed resources and authorized operations. With BROKER=kafka the second broker is another
Apache Kafka node, which shows that the results are deterministic. MATRIX_RESULTS names a file for Kafka's results.
"""

import itertools
import os
import re
import unittest
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from system.security.broker.matrix import coordinator_cases, security_cases, topic_cases  # noqa: F401 (register cases)
from system.security.broker.matrix.principals import PRINCIPALS, password
from system.security.broker.matrix.runner import CASES, BrokerConnections
from system.security.broker.raw_client import schema
from system.security.broker.secured_broker import IS_KAFKA
from system.support.broker import AUTHORIZER, Broker, jaas

WITHOUT_AUTHORIZATION = {"ApiVersions", "SaslHandshake", "SaslAuthenticate"}
USERS = {f"user_{user}": password(user) for user in PRINCIPALS}
PROPERTIES = {
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.client.plain.sasl.jaas.config": jaas(
        "plain.Plain", username="admin", password=password("admin"), **USERS
    ),
    "authorizer.class.name": AUTHORIZER,
    "super.users": "User:admin;User:ANONYMOUS",
    # The requests are sequential, so every write would wait for the whole linger time.
    "controller.quorum.append.linger.ms": 0,
    "group.coordinator.append.linger.ms": 0,
}
# Cases in which only the authorization errors must be equal, by a pattern of their names.
DIFFERENCES = {
    r"CreateTopics v7 validate_topics": "A topic that is only validated has no id, where Kafka invents one.",
    r"ConsumerGroupHeartbeat v1 leave_missing_group": "UNKNOWN_MEMBER_ID; Kafka returns GROUP_ID_NOT_FOUND.",
    r"CreateAcls v3 (any|match)_": "The invalid entry fails; Kafka fails the request with UNKNOWN_SERVER_ERROR.",
    r"\w+Acls v3 \w+_0": "Code 0 is treated like any unknown code; Kafka closes the connection.",
    r"AlterClientQuotas v1 (ip|controller_mutation_rate)": "The broker would not enforce the quota and rejects it.",
    r"AlterClientQuotas v1 (removal_of_unknown_key|repeated_entity_type)": "Rejected; Kafka ignores the mistake.",
}


def only_denials(results, expected):
    """Reduces each result line to its authorization errors. A line without a response from Kafka is dropped."""
    return {
        user: [
            " ".join(re.findall(r"\w+_AUTHORIZATION_FAILED", line))
            for line, kafka_line in zip(lines, expected[user], strict=True)
            if kafka_line != "connection closed"
        ]
        for user, lines in results.items()
    }


def run_cases(broker):
    """Returns the result lines by case and principal."""
    broker.create_resources()
    return {case.name: broker.run(case) for case in CASES}


def principal_list(users):
    others = [user for user in PRINCIPALS if user not in users]
    if len(users) <= len(others):
        return " ".join(users)
    return f"all except {' '.join(others)}" if others else "all"


def report(results, other_results=None):
    """Lists the results of one broker, or the differences between two. Principals with equal results share a line."""
    lines = []
    for name, by_user in results.items():
        groups = defaultdict(list)
        for user, expected in by_user.items():
            actual = other_results[name][user] if other_results else []
            for number, pair in enumerate(itertools.zip_longest(expected, actual), start=1):
                if pair[0] != pair[1]:
                    groups[number, *pair].append(user)
        for (number, expected, actual), users in sorted(groups.items(), key=lambda group: group[0][0]):
            lines += [f"{name}, request {number}: {principal_list(users)}", f"    Kafka:    {expected}"]
            lines += [f"    Tidemill: {actual}"] * bool(other_results)
    return "\n".join(lines)


class ApiMatrix(unittest.TestCase):
    @classmethod
    def start(cls, is_kafka):
        server = cls.enterClassContext(Broker({"CLIENT": "SASL_PLAINTEXT"}, PROPERTIES, is_kafka)).start()
        connections = BrokerConnections(server.ports["CLIENT"])
        cls.addClassCleanup(connections.close)
        return connections

    @classmethod
    def setUpClass(cls):
        cls.tested = cls.start(IS_KAFKA)

    if not IS_KAFKA:

        def test_every_advertised_api_has_a_case(self):
            covered = {schema(api)[0] for api in WITHOUT_AUTHORIZATION | {case.api for case in CASES}}
            self.assertEqual(self.tested.versions.keys() - covered, set(), "these API keys have no case")

        def test_every_api_has_a_case_for_its_highest_version(self):
            highest = {case.api: case.version for case in sorted(CASES, key=lambda case: case.version)}
            self.assertEqual(highest, {api: self.tested.versions[schema(api)[0]][-1] for api in highest})

    def test_results_equal_those_of_apache_kafka(self):
        with ThreadPoolExecutor() as pool:
            expected, actual = pool.map(run_cases, [self.start(is_kafka=True), self.tested])
        if file := os.environ.get("MATRIX_RESULTS"):
            Path(file).write_text(report(expected) + "\n")
        for pattern in DIFFERENCES if not IS_KAFKA else ():
            names = [name for name in expected if re.match(pattern, name)]
            self.assertTrue(any(expected[name] != actual[name] for name in names), f"{pattern} no longer differs")
            for name in names:
                expected[name], actual[name] = (only_denials(each[name], expected[name]) for each in (expected, actual))
        if differences := report(expected, actual):
            self.fail(f"results differ:\n{differences}")
