"""Produces records and consumes them in a group with Apache Kafka's Java client, librdkafka or KafkaJS.

The Java client and KafkaJS each run in one child process, which reads and writes a JSON object per line.
A request has `config`, `topic`, `values` (Base64) and `pauseMs`, the pause after each produced record.
A response has `error`, or the consumed `values`; the Java client adds `reauthentications`.
"""

import atexit
import base64
import functools
import json
import select
import subprocess
import time
from dataclasses import dataclass

from checks import CheckFailed, require
from confluent_kafka import Consumer, KafkaError, Producer
from identity_provider import identity_provider
from processes import DIE_WITH_PARENT
from secured_broker import (
    LISTENERS,
    PASSWORD,
    SCRAM_PASSWORD,
    STORE_PASSWORD,
    certificates,
    key_store,
    trust_store,
)
from servers import jaas, java
from token_endpoint import CLIENT_SECRET

OAUTH_CLIENT_ID = "admin"


@dataclass
class Login:
    """The security settings of a client, independent of its library."""

    listener: str
    mechanism: str = ""
    user: str = "alice"
    password: str = ""
    algorithm: str = "RS256"
    certificate: str = ""
    store_type: str = "PEM"

    def __post_init__(self):
        self.protocol = LISTENERS[self.listener]
        self.password = self.password or (PASSWORD if self.mechanism == "PLAIN" else SCRAM_PASSWORD)
        self.token_url = identity_provider().token_urls[self.algorithm]

    def file(self, suffix):
        return str(certificates() / f"{self.certificate}.{suffix}")


class Client:
    def round_trip(self, broker, login, topic, values=(b"first", b"second"), pause_ms=0):
        """Raises CheckFailed with the client's error, or if the consumed values differ from the produced ones."""
        response = self.run(self.config(broker.address(login.listener), login), topic, values, pause_ms)
        sizes = [len(value) for value in response["values"]]
        require(response["values"] == list(values), f"the consumed values differ; their sizes are {sizes}")
        return response


class ChildClient(Client):
    @functools.cached_property
    def process(self):
        command = [*DIE_WITH_PARENT, *self.command()]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        atexit.register(process.kill)
        return process

    def run(self, config, topic, values, pause_ms):
        encoded = [base64.b64encode(value).decode() for value in values]
        request = {"config": config, "topic": topic, "values": encoded, "pauseMs": pause_ms}
        print(json.dumps(request), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline() if select.select([self.process.stdout], [], [], 120)[0] else ""
        if not line:
            self.process.kill()
            del self.process
            raise CheckFailed("the client process did not respond")
        response = json.loads(line)
        require("error" not in response, response.get("error"))
        return {**response, "values": [base64.b64decode(value) for value in response["values"]]}


class JavaClient(ChildClient):
    def command(self):
        urls = ",".join(identity_provider().token_urls.values())
        allowed_urls = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={urls}"
        return java(allowed_urls, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "RoundTrip.java")

    def config(self, address, login):
        config = {"bootstrap.servers": address, "security.protocol": login.protocol, **trust_store(login.store_type)}
        if login.certificate:
            config |= key_store(login.certificate, login.store_type)
        if login.mechanism == "OAUTHBEARER":
            config |= {
                "sasl.mechanism": login.mechanism,
                "sasl.jaas.config": jaas("oauthbearer.OAuthBearer"),
                "sasl.login.callback.handler.class": (
                    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"
                ),
                "sasl.oauthbearer.token.endpoint.url": login.token_url,
                "sasl.oauthbearer.client.credentials.client.id": OAUTH_CLIENT_ID,
                "sasl.oauthbearer.client.credentials.client.secret": CLIENT_SECRET,
            }
        elif login.mechanism:
            module = "plain.Plain" if login.mechanism == "PLAIN" else "scram.Scram"
            entry = jaas(module, username=login.user, password=login.password)
            config |= {"sasl.mechanism": login.mechanism, "sasl.jaas.config": entry}
        return config


class KafkaJs(ChildClient):
    def command(self):
        return ["node", "round_trip.js"]

    def config(self, address, login):
        config = {"broker": address}
        if login.protocol.endswith("SSL"):
            config["sslFiles"] = {"ca": str(certificates() / "ca.crt")}
        if login.store_type == "PKCS12":
            config["sslFiles"]["pfx"] = login.file("p12")
            config["passphrase"] = STORE_PASSWORD
        elif login.certificate:
            config["sslFiles"] |= {"key": login.file("key"), "cert": login.file("crt")}
        if login.mechanism == "OAUTHBEARER":
            config["oauth"] = {"url": login.token_url, "credentials": f"{OAUTH_CLIENT_ID}:{CLIENT_SECRET}"}
        elif login.mechanism:
            config["sasl"] = {"mechanism": login.mechanism, "username": login.user, "password": login.password}
        return config


class Librdkafka(Client):
    def config(self, address, login):
        config = {"bootstrap.servers": address, "security.protocol": login.protocol, "log_level": 0}
        config["ssl.ca.location"] = str(certificates() / "ca.crt")
        if login.store_type == "PKCS12":
            config |= {"ssl.keystore.location": login.file("p12"), "ssl.keystore.password": STORE_PASSWORD}
        elif login.certificate:
            config |= {"ssl.key.location": login.file("key"), "ssl.certificate.location": login.file("crt")}
        if login.mechanism == "OAUTHBEARER":
            config |= {
                "sasl.mechanism": login.mechanism,
                "sasl.oauthbearer.method": "oidc",
                "sasl.oauthbearer.token.endpoint.url": login.token_url,
                "sasl.oauthbearer.client.id": OAUTH_CLIENT_ID,
                "sasl.oauthbearer.client.secret": CLIENT_SECRET,
            }
        elif login.mechanism:
            config |= {"sasl.mechanism": login.mechanism, "sasl.username": login.user, "sasl.password": login.password}
        return config

    def run(self, config, topic, values, pause_ms):
        self._produce(config, topic, values, pause_ms)
        return {"values": self._consume(config, topic, len(values))}

    @staticmethod
    def _produce(config, topic, values, pause_ms):
        errors = []

        def on_error(error):
            # librdkafka retries these until the delivery timeout.
            if error.code() in (KafkaError._AUTHENTICATION, KafkaError._SSL):
                errors.append(error)

        producer = Producer({**config, "error_cb": on_error, "message.timeout.ms": 30_000})
        for value in values:
            producer.produce(topic, value, on_delivery=lambda error, _: error and errors.append(error))
            while not errors and producer.flush(0.05):
                pass
            if errors:
                producer.purge()
                raise CheckFailed(str(errors[0]))
            time.sleep(pause_ms / 1000)

    @staticmethod
    def _consume(config, topic, count):
        consumer = Consumer({**config, "group.id": topic, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 50})
        values = []
        deadline = time.monotonic() + 30
        try:
            consumer.subscribe([topic])
            while len(values) < count and time.monotonic() < deadline:
                if (message := consumer.poll(0.1)) is not None:
                    require(not message.error(), str(message.error()))
                    values.append(message.value())
        finally:
            consumer.close()
        return values


JAVA, LIBRDKAFKA, KAFKAJS = JavaClient(), Librdkafka(), KafkaJs()
CLIENTS = {"Java": JAVA, "librdkafka": LIBRDKAFKA, "KafkaJS": KAFKAJS}
