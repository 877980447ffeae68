"""The schemas topic: restarts, compaction, Confluent's record format, wrong settings and an unavailable broker."""

import functools
import json
import unittest

from system.registry.api import Api, avro, compact, json_schema, optional, protobuf, referencing
from system.registry.deployment import PlainBroker, Registry
from system.support.checks import eventually, require
from system.support.commands import output_of, run
from system.support.files import TIDEMILL

FIRST, SECOND, THIRD = [avro("id", *map(optional, names)) for names in ["", "a", "ab"]]


@functools.cache
def broker():
    return PlainBroker({"log.cleaner.backoff.ms": 100}).start()


def tidemill(*arguments, stdin=""):
    return output_of(TIDEMILL, *arguments, "--bootstrap-server", broker().bootstrap, stdin=stdin)


def schema_key(subject, version):
    return f'{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}'


def subject_key(keytype, subject):
    return f'{{"keytype":"{keytype}","subject":"{subject}","magic":0}}'


def schema_record(subject, version, schema_id, body, **fields):
    value = {"subject": subject, "version": version, "id": schema_id, **body, "deleted": False, **fields}
    return schema_key(subject, version), value


class SchemasTopic(unittest.TestCase):
    def setUp(self):
        self.topic = self.id()
        self.registry = Registry(broker().bootstrap, {"kafkastore.topic": self.topic})
        self.api = Api(self.registry.address)

    def start(self):
        self.registry.start()
        self.addCleanup(self.registry.kill)

    def create_topic(self, *configs, partitions=1):
        tidemill("topic", "create", self.topic, f"--partitions={partitions}", *(f"--config={item}" for item in configs))

    def produce(self, *records):
        """A value of None is a tombstone."""
        for key, value in records:
            tidemill(
                "produce", self.topic, "--key", key, "--tombstone" if value is None else f"--value={compact(value)}"
            )

    def records(self):
        lines = [line.split("\t") for line in tidemill("consume", self.topic, "--format", r"%k\t%S\t%s\n").splitlines()]
        return [(key, None if size == "-1" else json.loads(value)) for key, size, value in lines]

    def test_the_state_survives_a_shutdown_and_a_kill(self):
        self.start()
        for body in [FIRST, SECOND, THIRD]:
            self.api.register("orders", body)
        self.api.register("customer", referencing(avro({"name": "a", "type": "Order"}, name="C"), "Order", "orders"))
        self.api.register("proto", protobuf("message M { string a = 1; }"))
        self.api.register("json", json_schema({"type": "string"}))
        self.api.delete("/subjects/orders/versions/2")
        self.api.purge("/subjects/orders/versions/3")
        self.api.delete("/subjects/json")
        self.api.put("/config", compatibility="FULL")
        self.api.put("/config/orders", compatibility="NONE", normalize=True)
        self.api.put("/mode/proto", mode="READONLY")
        paths = ["/schemas?deleted=true", "/subjects", "/config", "/config/orders", "/mode/proto"]
        paths += ["/subjects/orders/versions/1/referencedby", "/schemas/ids/1?fetchMaxId=true"]
        expected = [self.api.get(path) for path in paths]
        self.assertEqual(len(expected[0]), 5)
        for stop in [self.registry.stop, self.registry.kill]:
            stop()
            self.start()
            self.assertEqual([self.api.get(path) for path in paths], expected)

    def test_an_id_is_not_reused_after_compaction(self):
        self.create_topic(
            "cleanup.policy=compact", "segment.ms=50", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0"
        )
        self.start()
        self.api.register("kept", FIRST)
        self.api.register("revived", FIRST)
        self.api.delete("/subjects/revived")
        self.api.register("revived", SECOND)
        self.assertEqual(self.api.register("purged", THIRD), 3)
        self.api.purge("/subjects/purged")

        def require_compacted():
            # Only a write rolls the active segment.
            self.api.put("/config", compatibility="BACKWARD")
            require(schema_key("purged", 1) not in dict(self.records()), "the schema is still in the topic")

        eventually(require_compacted)
        self.registry.kill()
        self.start()
        self.assertEqual(self.api.get("/subjects?deleted=true"), ["kept", "revived"])
        self.assertEqual(self.api.get("/subjects/revived/versions"), [2])
        self.assertEqual(self.api.register("purged", avro("other")), 4)
        self.assertEqual(self.api.get("/subjects/purged/versions"), [1])

    def test_records_have_confluents_format(self):
        self.start()
        subject = "größe"
        path = "gr%C3%B6%C3%9Fe"
        body = referencing(json_schema({"$ref": "a.json"}), "a.json", "a")
        self.api.register("a", json_schema({}))
        self.api.register("b", body)
        self.api.register(path, FIRST)
        self.api.register(path, SECOND)
        self.api.put("/config", compatibility="FULL")
        self.api.put("/mode", mode="READWRITE")
        self.api.put(f"/config/{path}", compatibility="NONE")
        self.api.put(f"/mode/{path}", mode="READWRITE")
        self.api.delete(f"/subjects/{path}/versions/1")
        self.api.purge(f"/subjects/{path}")
        expected = [
            schema_record("a", 1, 1, json_schema({})),
            schema_record("b", 1, 2, body),
            schema_record(subject, 1, 3, FIRST),
            schema_record(subject, 2, 4, SECOND),
            ('{"keytype":"CONFIG","magic":0}', {"compatibilityLevel": "FULL"}),
            ('{"keytype":"MODE","magic":0}', {"mode": "READWRITE"}),
            (subject_key("CONFIG", subject), {"compatibilityLevel": "NONE"}),
            (subject_key("MODE", subject), {"mode": "READWRITE"}),
            schema_record(subject, 1, 3, FIRST, deleted=True),
            (subject_key("DELETE_SUBJECT", subject), {"subject": subject, "version": 2}),
            ('{"keytype":"NOOP","magic":0}', {"maxId": 4}),
            (schema_key(subject, 2), None),
            (schema_key(subject, 1), None),
            (subject_key("MODE", subject), None),
            (subject_key("CONFIG", subject), None),
        ]
        self.assertEqual(self.records(), expected)

    def test_a_topic_of_confluents_registry_is_served(self):
        self.create_topic("cleanup.policy=compact")
        nulls = dict.fromkeys(["schemaType", "references", "metadata", "ruleSet"])
        proto = {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3";\n\nmessage M {\n  string a = 1;\n}\n'}
        self.produce(
            ('{"keytype":"NOOP","magic":0}', None),
            ('{"keytype":"CONFIG","subject":null,"magic":0}', {"compatibilityLevel": "FULL"}),
            ('{"keytype":"MODE","magic":0}', {"mode": "READWRITE", "offset": 2, "ts": 1}),
            (subject_key("CONFIG", "orders"), {"subject": "orders", "compatibilityLevel": "NONE", "alias": None}),
            (subject_key("MODE", "proto"), {"subject": "proto", "mode": "READONLY"}),
            (subject_key("CONFIG", "proto"), {"compatibilityLevel": "NONE"}),
            (subject_key("CONFIG", "proto"), None),
            (
                '{"subject":"orders","version":1,"magic":0,"keytype":"SCHEMA"}',
                {"subject": "orders", "version": 1, "id": 1, **FIRST},
            ),
            schema_record("orders", 2, 21, SECOND, **nulls),
            schema_record("orders", 3, 22, THIRD, schemaType="AVRO", md5="AAAA", guid="0", ts=1, deleted=True),
            schema_record("proto", 1, 23, proto, references=[]),
            schema_record("deleted", 1, 1, FIRST),
            (subject_key("DELETE_SUBJECT", "deleted"), {"subject": "deleted", "version": 1}),
            schema_record("cleared", 1, 24, avro("cleared"), deleted=True),
            (subject_key("CLEAR_SUBJECT", "cleared"), {"subject": "cleared"}),
            schema_record("purged", 1, 40, avro("purged")),
            (schema_key("purged", 1), None),
            schema_record("conflicting", 1, 21, avro("conflicting")),
            ('{"keytype":"CONTEXT","tenant":"default","context":"test","magic":0}', {"context": "test"}),
            schema_record(":.test:orders", 1, 1, avro("context")),
            ("not JSON", {}),
            (schema_key("broken", 1), {"subject": "broken"}),
        )
        self.start()
        entries = self.api.get("/schemas?deleted=true")
        found = [(*map(entry.get, ["subject", "version", "id", "schema"]), "deleted" in entry) for entry in entries]
        expected = [
            ("deleted", 1, 1, FIRST["schema"], True),
            ("orders", 1, 1, FIRST["schema"], False),
            ("orders", 2, 21, SECOND["schema"], False),
            ("orders", 3, 22, THIRD["schema"], True),
            ("proto", 1, 23, proto["schema"], False),
        ]
        self.assertEqual(found, expected)
        self.assertEqual(self.api.get("/config"), {"compatibilityLevel": "FULL"})
        self.assertEqual(self.api.get("/config/orders"), {"compatibilityLevel": "NONE"})
        self.assertEqual(self.api.get("/mode/proto"), {"mode": "READONLY"})
        self.api.fails(40408, "GET", "/config/proto")
        self.assertEqual(self.api.register("proto", protobuf("message M { string a = 1; }")), 23)
        self.assertEqual(self.api.register("copies", SECOND), 21)
        self.assertEqual(self.api.register("orders", avro("new")), 41)
        self.assertIn("contexts are not supported", self.registry.log())
        self.api.delete("/config")
        self.assertIsNone(dict(self.records())['{"keytype":"CONFIG","subject":null,"magic":0}'])

    def test_a_reference_cycle_in_the_topic_does_not_stop_the_registry(self):
        def referrer(name):
            return referencing(protobuf(f'import "{name}.proto";'), f"{name}.proto", name)

        self.create_topic("cleanup.policy=compact")
        self.produce(schema_record("a", 1, 1, referrer("b")), schema_record("b", 1, 2, referrer("a")))
        self.start()
        self.api.fails(42201, "POST", "/subjects/c/versions", referrer("a"))
        self.assertEqual(self.api.get("/schemas/ids/1")["references"], referrer("b")["references"])

    def test_a_topic_with_wrong_settings_is_rejected(self):
        for policy, partitions in [("delete", 1), ("compact,delete", 1), ("compact", 2)]:
            with self.subTest(policy=policy, partitions=partitions):
                self.topic = f"wrong-{policy.replace(',', '-')}-{partitions}"
                self.create_topic(f"cleanup.policy={policy}", partitions=partitions)
                options = ["--bootstrap-server", broker().bootstrap, "--listen=127.0.0.1:0"]
                result = run(TIDEMILL, "registry", *options, f"-Xkafkastore.topic={self.topic}")
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(f"{self.topic} needs one partition and cleanup.policy=compact", result.stderr)


class BrokerOutage(unittest.TestCase):
    def test_known_ids_are_served_and_writes_resume(self):
        own_broker = PlainBroker().start()
        registry = Registry(own_broker.bootstrap, {"tidemill.registry.timeout.ms": 1000}).start()
        self.addCleanup(registry.kill)
        api = Api(registry.address)
        api.register("orders", FIRST)
        own_broker.kill()
        self.assertEqual(api.get("/schemas/ids/1")["schema"], FIRST["schema"])
        self.assertEqual(api.get("/health/live"), {})
        api.fails(50001, "GET", "/health/ready")
        api.fails(50001, "POST", "/subjects/orders/versions", SECOND)
        own_broker.start()
        self.assertEqual(eventually(lambda: api.register("orders", THIRD)), 2)
        self.assertEqual(api.get("/subjects/orders/versions"), [1, 2])
