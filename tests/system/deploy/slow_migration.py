"""Runs the blocks of docs/migrating-from-kafka.md: from Apache Kafka to three Tidemill brokers, and back."""

import json
import re
import unittest
from collections import defaultdict
from itertools import count

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

from system.cluster.clients import QUIET, WAIT
from system.cluster.cluster_case import SMALL
from system.cluster.nodes import Cluster
from system.support.broker import AUTHORIZER, Broker
from system.support.checks import CheckFailed, eventually, require, require_equal, require_none
from system.support.commands import run, succeeded
from system.support.files import ROOT, TIDEMILL, new_directory, write_properties
from system.support.java import java
from system.support.periodic import Periodic
from system.support.ports import free_port
from system.support.rest import RestClient
from system.support.servers import Server
from system.support.tools import mirror_maker_classpath

BLOCKS = re.findall(r"(?s)```\w+\n(.*?)```", (ROOT / "docs/migrating-from-kafka.md").read_text())
ACL_SETTINGS = {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
PARTITIONS = {"orders": 3, "customers": 2, "audit": 1, "empty": 1}
TOPIC_CONFIGS = {
    "orders": ["retention.ms=-1", "max.message.bytes=3000000"],
    "customers": ["cleanup.policy=compact", "min.insync.replicas=1"],
    "audit": ["message.timestamp.type=LogAppendTime"],
    "empty": [],
}
ACLS = [
    ["--allow-principal=User:ann", "--operation=Write,DescribeConfigs", "--topic=orders"],
    ["--allow-principal=User:ann", "--operation=Write", "--transactional-id=shop"],
    ["--allow-principal=User:CN=Bob O'Neil,O=Shop", "--operation=Read", "--group=bill", "--resource-pattern-type=prefixed"],
    ["--deny-principal=User:*", "--operation=All", "--topic=*", "--host=192.0.2.1"],
    ["--allow-principal=User:ann", "--operation=IdempotentWrite", "--cluster"],
]
LARGE = {"message.max.bytes": 3_000_000}


def block(marker):
    (found,) = [text for text in BLOCKS if marker in text]
    return found


class Side:
    """The applications' view of one cluster."""

    def __init__(self, name, bootstrap):
        self.name = name
        self.bootstrap = bootstrap
        self.config = {"bootstrap.servers": bootstrap, "logger": QUIET}
        self._numbers = count()

    def tidemill(self, *arguments, stdin=""):
        return succeeded(run(TIDEMILL, *arguments, f"--bootstrap-server={self.bootstrap}", stdin=stdin))

    def rows(self, *arguments):
        return json.loads(self.tidemill(*arguments, "--output=json"))

    def acls(self):
        return sorted(self.rows("acl", "list"), key=str)

    def own_configs(self):
        rows = self.rows("topic", "describe", "--configs", *PARTITIONS)
        return {(row["topic"], row["key"], row["value"]) for row in rows if row["source"] == "topic"}

    def transactional_producer(self):
        producer = Producer(self.config | LARGE | {"transactional.id": "shop"})
        producer.init_transactions(WAIT)
        return producer

    def write(self, producer):
        """Aborts one transaction and commits another, and returns the committed keys of `orders`."""
        for end in (producer.abort_transaction, producer.commit_transaction):
            keys = [f"{self.name}-{next(self._numbers)}" for _ in range(30)]
            producer.begin_transaction()
            for index, key in enumerate(keys):
                producer.produce("orders", b"\xff\n" + key.encode(), key, partition=index % 3, headers={"origin": self.name})
            producer.produce("customers", None, keys[0])
            producer.produce("audit", keys[0])
            producer.flush(WAIT)
            end(WAIT)
        return keys

    def read(self, topic, group=None):
        """Returns the committed records from the beginning, or from a group's offsets, which it then advances."""
        settings = {"group.id": group or "unused", "enable.auto.commit": False, "enable.partition.eof": True, "auto.offset.reset": "error"}
        consumer = Consumer(self.config | settings)
        unfinished = set(range(PARTITIONS[topic]))
        consumer.assign([TopicPartition(topic, index) if group else TopicPartition(topic, index, OFFSET_BEGINNING) for index in unfinished])
        messages = []
        while unfinished:
            message = consumer.poll(WAIT)
            require(message is not None, f"partitions {unfinished} of {topic} were not read to the end")
            if message.error():
                require(message.error().code() == KafkaError._PARTITION_EOF, message.error())
                unfinished.discard(message.partition())
            else:
                messages.append(message)
        if group and messages:
            consumer.commit(asynchronous=False)
        consumer.close()
        return messages

    def consume_orders(self, group):
        return sorted(message.key().decode() for message in self.read("orders", group))

    def contents(self, topic):
        """Returns the records of each partition in order. The broker assigns the timestamps of `audit`."""
        partitions = defaultdict(list)
        for message in self.read(topic):
            timestamp = None if topic == "audit" else message.timestamp()
            partitions[message.partition()].append((message.key(), message.value(), message.headers(), timestamp))
        return partitions

    def registry(self):
        return Server(f"registry-{self.name}", [TIDEMILL, "registry", "--listen=127.0.0.1:0", f"--bootstrap-server={self.bootstrap}"])

    def register_schema(self, name):
        """Starts a registry for one registration, and returns the ids of all subjects."""
        with self.registry() as server:
            registry = RestClient(server.start().addresses["registry"])
            schema = {"type": "record", "name": name, "fields": []}
            registry.call("POST", f"/subjects/{name}/versions", {"schema": json.dumps(schema)})
            ids = {entry["subject"]: entry["id"] for entry in registry.call("GET", "/schemas").json()}
            server.stop()
        return ids


class Migration(unittest.TestCase):
    def setUp(self):
        kafka = self.enterContext(Broker({"PLAINTEXT": "PLAINTEXT"}, ACL_SETTINGS, is_kafka=True)).start()
        cluster = self.enterContext(Cluster.of(3, SMALL | ACL_SETTINGS)).start()
        self.kafka = Side("kafka", kafka.address("PLAINTEXT"))
        self.tidemill = Side("tidemill", cluster.bootstrap)
        self.directory = new_directory("migration")
        self.write_profiles(kafka=self.kafka, tidemill=self.tidemill)
        (self.directory / "tidemill").symlink_to(TIDEMILL)

    def write_profiles(self, **sides):
        profiles = self.directory / ".config/tidemill/profiles"
        profiles.mkdir(parents=True, exist_ok=True)
        for name, side in sides.items():
            write_properties(profiles / f"{name}.properties", {"bootstrap.servers": side.bootstrap})

    def shell(self, script):
        variables = {"HOME": self.directory, "XDG_CONFIG_HOME": self.directory / ".config"}
        prelude = f"PATH={self.directory}:$PATH\n{block('topics() {')}"
        return succeeded(run("bash", "-euo", "pipefail", "-c", prelude + script, environment=variables))

    def mirror_maker(self, changes=""):
        """Returns what connect-mirror-maker.sh runs. In a properties file, the last value of a key wins."""
        properties = block("clusters=").replace("127.0.0.1:8084", f"127.0.0.1:{free_port()}")
        for side in (self.kafka, self.tidemill):
            properties = properties.replace(f"{side.name}.example.com:9092", side.bootstrap)
        (self.directory / "mm2.properties").write_text(properties + changes)
        command = java(mirror_maker_classpath(), "org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties", heap="768m")
        return self.enterContext(Server("mirror-maker", command, self.directory))

    def fill_kafka(self):
        for topic, configs in TOPIC_CONFIGS.items():
            self.kafka.tidemill("topic", "create", topic, f"--partitions={PARTITIONS[topic]}", *(f"--config={config}" for config in configs))
        for acl in ACLS:
            self.kafka.tidemill("acl", "add", *acl)
        self.kafka.tidemill("produce", "orders", "--key=large", "-Xmax.request.size=3000000", stdin="x" * 2_000_000)
        for group in ("billing", "reports"):
            self.kafka.tidemill("group", "reset-offsets", group, "--topic=orders", "--to-earliest", "--execute")

    def mirror_under_load(self, mirror):
        """Kills MirrorMaker 2 while records arrive. The group `reports` falls behind from then on."""

        def wait_for_progress():
            def end_offset():
                return self.tidemill.rows("topic", "describe", "orders")[0]["end_offset"] or 0

            target = eventually(end_offset) + 30
            eventually(lambda: require(end_offset() > target, f"the mirror is stalled{mirror.log_tail()}"), 300)

        producer = self.kafka.transactional_producer()
        with Periodic(lambda: self.kafka.write(producer), 0.5):
            mirror.launch()
            wait_for_progress()
            mirror.kill()
            self.kafka.consume_orders("reports")
            mirror.launch()
            wait_for_progress()

    def cut_over(self, mirror, source, target):
        def require_group_at_end():
            lags = [line.split()[4] for line in self.shell(block("group describe billing")).splitlines()[1:]]
            require(len(lags) == PARTITIONS["orders"] and set(lags) <= {"0", "1"}, f"the lags are {lags}")

        self.write_profiles(kafka=source, tidemill=target)
        source.consume_orders("billing")
        eventually(lambda: self.shell(block("last_records")))
        eventually(require_group_at_end)
        mirror.process.terminate()
        mirror.wait_for_exit()
        untranslated = f"untranslated on {source.name}"
        source.tidemill("group", "reset-offsets", untranslated, "--topic=orders", "--to-offset=1", "--execute")
        self.shell(block("reset-offsets"))
        self.assertEqual([row["committed_offset"] for row in target.rows("group", "describe", untranslated)], [0, 0, 0])
        self.shell(block("--configs"))
        for topic in PARTITIONS:
            self.assertEqual(target.contents(topic), source.contents(topic), topic)
        self.assertLessEqual(source.own_configs(), target.own_configs())

    def test_migration_and_the_way_back(self):
        self.fill_kafka()
        self.kafka.register_schema("First")
        self.shell(block("acl list"))
        self.assertEqual(len(self.kafka.acls()), 6)
        eventually(lambda: require_equal(self.tidemill.acls(), self.kafka.acls()))
        mirror = self.mirror_maker()
        self.mirror_under_load(mirror)
        self.kafka.register_schema("Second")
        self.cut_over(mirror, self.kafka, self.tidemill)
        self.assertEqual({len(row["replicas"]) for row in self.tidemill.rows("topic", "describe", *PARTITIONS, "_schemas")}, {3})
        unread = self.kafka.consume_orders("reports")
        replayed = self.tidemill.consume_orders("reports")
        self.assertTrue(unread)
        require_none(set(unread) - set(replayed), "records were skipped by the group that was behind")
        print(f"\n{len(self.kafka.read('orders'))} records; the group that was {len(unread)} behind read {len(replayed)}")

        self.shell(block("mm2-offsets"))
        self.shell(block("--delete-config"))
        producer = self.tidemill.transactional_producer()
        written = self.tidemill.write(producer)
        self.assertEqual(self.tidemill.consume_orders("billing"), sorted(written))
        self.assertEqual(self.tidemill.register_schema("Third"), {"First": 1, "Second": 2, "Third": 3})
        self.assertRaisesRegex(CheckFailed, "(?s)exit code 1.*tidemill-", self.shell, block("last_records"))
        mirror = self.mirror_maker(block("tidemill->kafka.enabled=true")).launch()
        self.tidemill.write(producer)
        self.cut_over(mirror, self.tidemill, self.kafka)
        written = self.kafka.write(self.kafka.transactional_producer())
        self.assertEqual(self.kafka.consume_orders("billing"), sorted(written))
        self.assertEqual(self.kafka.register_schema("Fourth"), {"First": 1, "Second": 2, "Third": 3, "Fourth": 4})
