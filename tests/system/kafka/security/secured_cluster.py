"""Three Apache Kafka nodes with an authorizer and one listener for each kind of client. All tests share them."""

import functools

from system.support.broker import AUTHORIZER, jaas
from system.support.certificates import CANARY, CLIENT_AUTH, KEY_PASSWORD, STORE_PASSWORD, Generator
from system.support.checks import eventually
from system.support.commands import run, succeeded
from system.support.files import TIDEMILL, write_properties
from system.support.java import kafka_node, kafka_tool
from system.support.ports import free_port
from system.support.servers import ServerGroup

USERS = ["admin", "streams", "sql", "connect", "tenant"]
# Quotes, a backslash and a non-ASCII letter exercise JAAS escapes and SCRAM's encoding.
PASSWORD = f'p"\\é {CANARY}'
SCRAM_PASSWORD = f"scram-{CANARY}"
SESSION_SECONDS = 4
LISTENERS = {"INTERNAL": "PLAINTEXT", "SECURE": "SASL_SSL", "SASLONLY": "SASL_PLAINTEXT", "MUTUAL": "SSL"}
# Each of these presents the certificate of its name, on node 1 only.
CERTIFICATE_LISTENERS = {"EXPIRED": "SSL", "OTHERHOST": "SSL", "SELFSIGNED": "SSL"}


def escaped_jaas(module, **options):
    """Returns a JAAS entry, escaped for a properties file."""
    return jaas(module, **options).replace("\\", "\\\\").replace("é", "\\u00e9")


def generate_certificates(directory):
    generator = Generator(directory)
    generator.self_signed("ca")
    generator.self_signed("selfsigned")
    generator.signed("broker")
    generator.signed("admin", CLIENT_AUTH)
    generator.signed("otherhost", "subjectAltName=DNS:other.invalid")
    generator.signed("expired", days=0)

    generator.key_stores("admin")
    generator.pkcs12("admin", "legacy.p12", "-legacy")
    generator.run(f"openssl pkcs8 -topk8 -in admin.key -out encrypted.key -passout pass:{KEY_PASSWORD}")
    generator.run("openssl rsa -traditional -in admin.key -out pkcs1.key")
    generator.trust_stores()


class SecuredCluster(ServerGroup):
    def __init__(self):
        super().__init__("secured-kafka")
        generate_certificates(self.directory)
        names = [*LISTENERS, *CERTIFICATE_LISTENERS, "CONTROLLER"]
        self.ports = {node: {name: free_port() for name in names} for node in (1, 2, 3)}
        for server in [self._launch_node(node) for node in self.ports]:
            server.wait_until_ready()
        eventually(lambda: succeeded(self.tidemill("health", *self.anonymous())))
        for user in USERS:
            for mechanism in ["SCRAM-SHA-512", "SCRAM-SHA-256"][: 2 if user == "admin" else 1]:
                credential = f"{mechanism}=[password={SCRAM_PASSWORD}]"
                self.tool("kafka.admin.ConfigCommand", "--alter", "--user", user, "--add-config", credential)

    def _launch_node(self, node):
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
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:ANONYMOUS;User:admin;User:CN=admin",
            "connections.max.reauth.ms": SESSION_SECONDS * 1000,
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "listener.name.saslonly.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.saslonly.plain.sasl.jaas.config": escaped_jaas("plain.Plain", user_admin=PASSWORD),
            "listener.name.secure.plain.sasl.jaas.config": escaped_jaas("plain.Plain", user_admin=PASSWORD),
            "listener.name.secure.scram-sha-256.sasl.jaas.config": escaped_jaas("scram.Scram"),
            "listener.name.secure.scram-sha-512.sasl.jaas.config": escaped_jaas("scram.Scram"),
            "listener.name.secure.oauthbearer.sasl.jaas.config": escaped_jaas(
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
        return self.enter_context(kafka_node(file)).launch()

    def address(self, listener):
        return f"127.0.0.1:{self.ports[1][listener]}"

    def anonymous(self):
        """Returns the options of a superuser connection without TLS or SASL."""
        return ["--bootstrap-server", self.address("INTERNAL")]

    def tool(self, name, *arguments):
        return kafka_tool(name, *self.anonymous(), *arguments)

    def tidemill(self, *arguments, stdin="", environment=None):
        """Runs the binary, and checks that its output contains no secret."""
        result = run(TIDEMILL, *arguments, stdin=stdin, environment=environment, directory=self.directory)
        assert CANARY not in result.stdout + result.stderr, result
        return result

    def scram_client(self, user):
        return {
            "bootstrap.servers": self.address("SECURE"),
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": escaped_jaas("scram.Scram", username=user, password=SCRAM_PASSWORD),
            "ssl.truststore.location": "trust.jks",
            "ssl.truststore.password": STORE_PASSWORD,
        }


@functools.cache
def cluster():
    return SecuredCluster()
