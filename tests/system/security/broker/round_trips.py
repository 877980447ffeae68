"""Produces records and consumes them in a group with Apache Kafka's Java client, librdkafka or KafkaJS.

The Java client and KafkaJS each run in one child process, which reads and writes a JSON object per line.
A request has `config`, `topic`, `values` (Base64) and `pauseMs`, the pause after each produced record.
A response has `error`, or the consumed `values`; the Java client adds `reauthentications`.
"""

import base64
import functools
import time
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer

from system.security.broker.secured_broker import (
    LISTENERS,
    PASSWORD,
    SCRAM_PASSWORD,
    certificates,
    key_store,
    trust_store,
)
from system.support.broker import jaas
from system.support.certificates import STORE_PASSWORD
from system.support.checks import TIMEOUT, CheckFailed, require
from system.support.identity_provider import CLIENT_ID, CLIENT_SECRET, identity_provider
from system.support.java import java
from system.support.servers import Agent
from system.support.tools import kafka_classpath, node_modules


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
    def run(self, config, topic, values, pause_ms):
        encoded = [base64.b64encode(value).decode() for value in values]
        response = self.agent.request({"config": config, "topic": topic, "values": encoded, "pauseMs": pause_ms})
        require("error" not in response, response.get("error"))
        return {**response, "values": [base64.b64decode(value) for value in response["values"]]}


class JavaClient(ChildClient):
    @functools.cached_property
    def agent(self):
        urls = ",".join(identity_provider().token_urls.values())
        allowed_urls = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={urls}"
        quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"
        return Agent("java-client", java(kafka_classpath(), allowed_urls, quiet, Path(__file__).with_name("RoundTrip.java")))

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
                "sasl.oauthbearer.client.credentials.client.id": CLIENT_ID,
                "sasl.oauthbearer.client.credentials.client.secret": CLIENT_SECRET,
            }
        elif login.mechanism:
            module = "plain.Plain" if login.mechanism == "PLAIN" else "scram.Scram"
            entry = jaas(module, username=login.user, password=login.password)
            config |= {"sasl.mechanism": login.mechanism, "sasl.jaas.config": entry}
        return config


class KafkaJs(ChildClient):
    @functools.cached_property
    def agent(self):
        command = ["node", Path(__file__).with_name("round_trip.js")]
        return Agent("kafkajs", command, environment={"NODE_PATH": node_modules()})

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
            config["oauth"] = {"url": login.token_url, "credentials": f"{CLIENT_ID}:{CLIENT_SECRET}"}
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
                "sasl.oauthbearer.client.id": CLIENT_ID,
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

        producer = Producer({**config, "error_cb": on_error, "message.timeout.ms": TIMEOUT * 1000})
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
        deadline = time.monotonic() + TIMEOUT
        try:
            consumer.subscribe([topic])
            while len(values) < count and time.monotonic() < deadline:
                if (message := consumer.poll(0.1)) is not None:
                    require(not message.error(), str(message.error()))
                    values.append(message.value())
        finally:
            consumer.close()
        return values


JAVA = JavaClient()
LIBRDKAFKA = Librdkafka()
KAFKAJS = KafkaJs()
CLIENTS = {"Java": JAVA, "librdkafka": LIBRDKAFKA, "KafkaJS": KAFKAJS}
