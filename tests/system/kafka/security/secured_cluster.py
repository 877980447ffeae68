"""Three Apache Kafka nodes with an authorizer and one listener for each kind of client. All tests share them."""

import atexit
import functools
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import certificates
from processes import Processes, free_port, java, run_command, write_properties

TIDEMILL = os.environ["TIDEMILL"]
USERS = ["admin", "streams", "sql", "connect", "tenant"]
# Quotes, a backslash and a non-ASCII letter exercise JAAS escapes and SCRAM's encoding.
PASSWORD = f'p"\\é {certificates.CANARY}'
SCRAM_PASSWORD = f"scram-{certificates.CANARY}"
SESSION_SECONDS = 4
LISTENERS = {"INTERNAL": "PLAINTEXT", "SECURE": "SASL_SSL", "SASLONLY": "SASL_PLAINTEXT", "MUTUAL": "SSL"}
# Each of these presents the certificate of its name, on node 1 only.
CERTIFICATE_LISTENERS = {"EXPIRED": "SSL", "OTHERHOST": "SSL", "SELFSIGNED": "SSL"}
MODULES = "org.apache.kafka.common.security"


def jaas(module, **options):
    """Returns a JAAS entry, escaped for a properties file."""
    quoted = {name: value.replace("\\", "\\\\").replace('"', '\\"') for name, value in options.items()}
    entry = f"{MODULES}.{module}LoginModule required " + " ".join(f'{name}="{value}"' for name, value in quoted.items())
    return entry.replace("\\", "\\\\").replace("é", "\\u00e9") + ";"


def eventually(read, expected, seconds=120):
    deadline = time.monotonic() + seconds
    while (found := read()) != expected and time.monotonic() < deadline:
        time.sleep(0.5)
    assert found == expected, f"expected {expected!r}, found {found!r}"


class SecuredCluster:
    def __init__(self):
        root = Path(tempfile.mkdtemp(prefix="tidemill-kafka-security-"))
        if not os.environ.get("KEEP"):
            atexit.register(shutil.rmtree, root)
        self.processes = Processes(root / "run")
        atexit.register(self.processes.__exit__)
        self.directory = self.processes.directory
        certificates.generate(self.directory)
        names = [*LISTENERS, *CERTIFICATE_LISTENERS, "CONTROLLER"]
        self.ports = {node: {name: free_port() for name in names} for node in (1, 2, 3)}
        for node in self.ports:
            self._start(node)
        eventually(lambda: self.tidemill("health", *self.anonymous()).returncode, 0)
        for user in USERS:
            for mechanism in ["SCRAM-SHA-512", "SCRAM-SHA-256"][: 2 if user == "admin" else 1]:
                credential = f"{mechanism}=[password={SCRAM_PASSWORD}]"
                self.tool("kafka.admin.ConfigCommand", "--alter", "--user", user, "--add-config", credential)

    def _start(self, node):
        ports = self.ports[node]
        listeners = {**LISTENERS, **(CERTIFICATE_LISTENERS if node == 1 else {})}
        advertised = ",".join(f"{name}://127.0.0.1:{ports[name]}" for name in listeners)
        voters = [f"{voter}@127.0.0.1:{own['CONTROLLER']}" for voter, own in self.ports.items()]
        protocols = {**LISTENERS, **CERTIFICATE_LISTENERS, "CONTROLLER": "PLAINTEXT"}
        properties = {
            "process.roles": "broker,controller",
            "node.id": node,
            "controller.quorum.voters": ",".join(voters),
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "INTERNAL",
            "listeners": f"{advertised},CONTROLLER://127.0.0.1:{ports['CONTROLLER']}",
            "advertised.listeners": advertised,
            "listener.security.protocol.map": ",".join(f"{name}:{kind}" for name, kind in protocols.items()),
            "log.dirs": self.directory / f"data-{node}",
            "default.replication.factor": 3,
            "min.insync.replicas": 2,
            "auto.create.topics.enable": "false",
            "offsets.topic.num.partitions": 3,
            "transaction.state.log.num.partitions": 3,
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.dedupe.buffer.size": 2 << 20,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:admin;User:CN=admin",
            "connections.max.reauth.ms": SESSION_SECONDS * 1000,
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "listener.name.saslonly.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.saslonly.plain.sasl.jaas.config": jaas("plain.Plain", user_admin=PASSWORD),
            "listener.name.secure.plain.sasl.jaas.config": jaas("plain.Plain", user_admin=PASSWORD),
            "listener.name.secure.scram-sha-256.sasl.jaas.config": jaas("scram.Scram"),
            "listener.name.secure.scram-sha-512.sasl.jaas.config": jaas("scram.Scram"),
            "listener.name.secure.oauthbearer.sasl.jaas.config": jaas(
                "oauthbearer.OAuthBearer", unsecuredLoginStringClaim_sub="broker"
            ),
            "listener.name.mutual.ssl.client.auth": "required",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": "broker.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": "ca.crt",
        }
        for name in map(str.lower, CERTIFICATE_LISTENERS):
            properties[f"listener.name.{name}.ssl.keystore.location"] = f"{name}.pem"
        file = write_properties(self.directory / f"node-{node}.properties", properties)
        run_command(self._java("kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAw", "-c", file))
        self.processes.start(f"node-{node}", self._java("kafka.Kafka", file))

    @staticmethod
    def _java(*arguments):
        return java(os.environ["KAFKA_CLASSPATH"], *arguments)

    def address(self, listener):
        return f"127.0.0.1:{self.ports[1][listener]}"

    def anonymous(self):
        """Returns the options of a superuser connection without TLS or SASL."""
        return ["--bootstrap-server", self.address("INTERNAL")]

    def tool(self, name, *arguments):
        return run_command(self._java(name, *self.anonymous(), *arguments), timeout=120)

    def tidemill(self, *arguments, stdin="", environment=None):
        """Runs the binary, and checks that its output contains no secret."""
        result = subprocess.run(
            [TIDEMILL, *map(str, arguments)],
            input=stdin,
            cwd=self.directory,
            env={**os.environ, **(environment or {})},
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        assert certificates.CANARY not in result.stdout + result.stderr, result
        return result

    def scram_client(self, user):
        return {
            "bootstrap.servers": self.address("SECURE"),
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": jaas("scram.Scram", username=user, password=SCRAM_PASSWORD),
            "ssl.truststore.location": "trust.jks",
            "ssl.truststore.password": certificates.STORE_PASSWORD,
        }


@functools.cache
def cluster():
    return SecuredCluster()
