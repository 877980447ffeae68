"""A connection that sends single requests, for behaviour that client libraries hide or prevent."""

import ssl
from collections import namedtuple

from system.security.broker.raw_client import Connection, record_batch
from system.security.broker.secured_broker import PASSWORD, certificates
from system.support.certificates import tls_context
from system.support.checks import TIMEOUT

TOPIC_AUTHORIZATION_FAILED = 29
UNSUPPORTED_SASL_MECHANISM = 33
SASL_AUTHENTICATION_FAILED = 58
# Shorter than socket.connection.setup.timeout.ms, so that this timeout cannot pass for a prompt rejection.
REJECTION_TIMEOUT = 8

Authentication = namedtuple("Authentication", "error message challenge session_lifetime_ms")
Outcome = namedtuple("Outcome", "error throttle_time_ms")


class RawConnection(Connection):
    def __init__(self, broker, listener):
        super().__init__(broker.ports[listener], REJECTION_TIMEOUT)

    def is_closed(self):
        self.socket.settimeout(REJECTION_TIMEOUT)
        return super().is_closed()

    def start_tls(self, certificate=None, version=ssl.TLSVersion.TLSv1_3):
        context = tls_context(certificates() / "ca.crt", certificate and certificates() / f"{certificate}.pem")
        context.minimum_version = context.maximum_version = version
        self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")

    def sasl_handshake(self, mechanism):
        """Returns the error code and the enabled mechanisms."""
        response = self.call("SaslHandshake", 1, Mechanism=mechanism)
        return response["ErrorCode"], response["Mechanisms"]

    def sasl_authenticate(self, message):
        return Authentication(*self.call("SaslAuthenticate", 1, AuthBytes=message.encode()).values())

    def plain(self, user, password=PASSWORD):
        assert self.sasl_handshake("PLAIN")[0] == 0
        return self.sasl_authenticate(f"\0{user}\0{password}")

    def oauthbearer(self, token):
        assert self.sasl_handshake("OAUTHBEARER")[0] == 0
        result = self.sasl_authenticate(f"n,,\1auth=Bearer {token}\1\1")
        # RFC 7628: the server rejects a token with a challenge, which the client acknowledges.
        return self.sasl_authenticate("\1") if result.challenge and not result.error else result

    def send_metadata(self):
        self.send("Metadata", 5, AllowAutoTopicCreation=False)

    def metadata_throttle_time_ms(self):
        return self.call("Metadata", 5, AllowAutoTopicCreation=False)["ThrottleTimeMs"]


def logged_in(broker, user):
    connection = RawConnection(broker, "SASL")
    connection.socket.settimeout(TIMEOUT)
    result = connection.plain(user)
    assert result.error == 0, result
    return connection


# These two use a new connection for each request, because the broker mutes a throttled connection.
def produce_as(broker, user, topic, size=1):
    topics = [{"Name": topic, "PartitionData": [{"Records": record_batch(value=bytes(size))}]}]
    with logged_in(broker, user) as connection:
        response = connection.call("Produce", 7, TransactionalId=None, Acks=-1, TimeoutMs=60_000, TopicData=topics)
    return Outcome(response["Responses"][0]["PartitionResponses"][0]["ErrorCode"], response["ThrottleTimeMs"])


def fetch_as(broker, user, topic):
    topics = [{"Topic": topic, "Partitions": [{"PartitionMaxBytes": 1 << 20}]}]
    with logged_in(broker, user) as connection:
        response = connection.call("Fetch", 11, MinBytes=1, Topics=topics)
    # A throttled response has no partitions.
    result = response["Responses"][0]["Partitions"][0] if response["Responses"] else response
    return Outcome(result["ErrorCode"], response["ThrottleTimeMs"])
