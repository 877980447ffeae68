"""A connection that sends single requests, for behaviour that client libraries hide or prevent."""

import ssl
from collections import namedtuple

from batches import batch
from codes import FETCH, METADATA, PRODUCE
from secured_broker import PASSWORD, certificates
from wire import (
    Wire,
    array,
    blob,
    fetch_body,
    i8,
    parse_fetch,
    parse_produce,
    produce_body,
    string,
)

SASL_HANDSHAKE = 17
SASL_AUTHENTICATE = 36
TOPIC_AUTHORIZATION_FAILED = 29
UNSUPPORTED_SASL_MECHANISM = 33
SASL_AUTHENTICATION_FAILED = 58
# Shorter than socket.connection.setup.timeout.ms, so that this timeout cannot pass for a prompt rejection.
TIMEOUT_SECONDS = 8

Authentication = namedtuple("Authentication", "error message challenge session_lifetime_ms")
Response = namedtuple("Response", "error throttle_time_ms")


class RawConnection(Wire):
    def __init__(self, broker, listener):
        self.socket = broker.connect(listener, TIMEOUT_SECONDS)
        self.correlation = 0

    def start_tls(self, certificate=None, version=ssl.TLSVersion.TLSv1_3):
        context = ssl.create_default_context(cafile=certificates() / "ca.crt")
        context.minimum_version = context.maximum_version = version
        if certificate:
            context.load_cert_chain(certificates() / f"{certificate}.pem")
        self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")

    def sasl_handshake(self, mechanism):
        """Returns the error code and the enabled mechanisms."""
        response = self.call(SASL_HANDSHAKE, 1, string(mechanism))
        return response.i16(), response.array(response.string)

    def sasl_authenticate(self, message):
        response = self.call(SASL_AUTHENTICATE, 1, blob(message.encode()))
        return Authentication(response.i16(), response.string(), response.blob(), response.i64())

    def plain(self, user, password=PASSWORD):
        assert self.sasl_handshake("PLAIN")[0] == 0
        return self.sasl_authenticate(f"\0{user}\0{password}")

    def oauthbearer(self, token):
        assert self.sasl_handshake("OAUTHBEARER")[0] == 0
        result = self.sasl_authenticate(f"n,,\1auth=Bearer {token}\1\1")
        # RFC 7628: the server rejects a token with a challenge, which the client acknowledges.
        return self.sasl_authenticate("\1") if result.challenge and not result.error else result

    def send_metadata(self):
        self.send(METADATA, 5, array() + i8(0))

    def metadata_throttle_time_ms(self):
        self.send_metadata()
        return self.receive().i32()


def logged_in(broker, user):
    connection = RawConnection(broker, "SASL")
    result = connection.plain(user)
    assert result.error == 0, result
    return connection


# These two use a new connection for each request, because the broker mutes a throttled connection.
def produce_as(broker, user, topic, size=1):
    with logged_in(broker, user) as connection:
        response = connection.call(PRODUCE, 7, produce_body(topic, batch([bytes(size)])))
    return Response(parse_produce(response)[0], int.from_bytes(response.content[-4:], "big"))


def fetch_as(broker, user, topic):
    with logged_in(broker, user) as connection:
        response = connection.call(FETCH, 11, fetch_body(topic, 0, max_wait_ms=0))
    return Response(parse_fetch(response)[0], int.from_bytes(response.content[4:8], "big"))
